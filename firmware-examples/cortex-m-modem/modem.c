/*
 * The modem keeps what arrives until it is asked for it, so the UART needs no flow control.
 *
 * A UART can lose and repeat bytes, and MQTT has no checksum. So received data is passed on only if the modem's OK
 * follows exactly where it should. After any such fault the modem is reset by its pin: it may still be waiting for
 * data, and would send a command to the server as the end of a message.
 */
#include "modem.h"

#include "board.h"

enum { COMMAND_MS = 2000, NETWORK_MS = 30000 };

static struct {
	bool in_step;   /* it is set up, and has answered every command as expected */
	bool in_use;    /* between open and close */
	bool connected; /* it has not said CLOSED */
	bool has_news;  /* data may be waiting in it */
	uint32_t began, limit_ms; /* of the current wait */
	char line[32];            /* the beginning of the line being read */
	size_t line_size;
	uint8_t data[256]; /* checked data; taken <= size */
	size_t taken, size;
} modem;

static void allow(uint32_t ms)
{
	modem.began = board_now_ms();
	modem.limit_ms = ms;
}

/* Returns the next byte, or -1 when the time is over, even if the modem keeps talking. */
static int next_byte(void)
{
	while (board_now_ms() - modem.began < modem.limit_ms) {
		int byte = board_modem_get();
		if (byte >= 0)
			return byte;
		board_sleep();
	}
	return -1;
}

static bool line_is(const char *text)
{
	size_t i = 0;
	while (i < modem.line_size && text[i] && text[i] == modem.line[i])
		i++;
	return i == modem.line_size && !text[i];
}

/* Follows the lines that nobody waits for. Any of them may be a damaged "+IPD", which announces data. */
static void overhear(int byte)
{
	if (byte != '\r' && byte != '\n') {
		if (modem.line_size < sizeof modem.line)
			modem.line[modem.line_size++] = (char)byte;
		return;
	}
	if (line_is("ready"))
		modem.in_step = false; /* it has restarted */
	if (line_is("CLOSED"))
		modem.connected = false;
	modem.has_news |= modem.line_size > 0;
	modem.line_size = 0;
}

static int out_of_step(void)
{
	modem.in_step = false;
	return HF_MODEM;
}

/* Reads until a line begins with text. Returns HF_OK, HF_CLOSED if the modem reports an error, or HF_MODEM. */
static int expect(const char *text, uint32_t ms)
{
	allow(ms);
	for (int byte; (byte = next_byte()) >= 0;) {
		overhear(byte);
		bool found = line_is(text);
		if (found || line_is("ERROR") || line_is("SEND FAIL")) {
			modem.line_size = 0;
			return found ? HF_OK : HF_CLOSED;
		}
		if (line_is("busy")) /* it has got more bytes than it expected */
			break;
	}
	return out_of_step();
}

/* Reads digits and the byte behind them. Returns -1 if there are none, or too many. */
static int32_t read_number(int *behind)
{
	int32_t n = -1;
	while ((*behind = next_byte()) >= '0' && *behind <= '9') {
		if (n > 999999)
			return -1;
		n = (n < 0 ? 0 : n * 10) + *behind - '0';
	}
	return n;
}

static void say(const char *text)
{
	while (*text)
		board_modem_put((uint8_t)*text++);
}

/* Says text and a number, and ends the command. */
static void say_with(const char *text, size_t number)
{
	size_t unit = 1;
	while (number / unit >= 10)
		unit *= 10;
	for (say(text); unit; unit /= 10)
		board_modem_put((uint8_t)('0' + number / unit % 10));
	say("\r\n");
}

static int set(const char *command, size_t value)
{
	say_with(command, value);
	return expect("OK", COMMAND_MS);
}

static int restart(void)
{
	board_modem_reset();
	if (expect("ready", NETWORK_MS))
		return HF_MODEM;
	if (expect("WIFI GOT IP", NETWORK_MS))
		return HF_UNREACHABLE;
	modem.in_step = !set("ATE", 0) && !set("AT+CIPDINFO=", 0) && !set("AT+CIPRECVMODE=", 1);
	return modem.in_step ? HF_OK : HF_MODEM;
}

/* The modem says only ERROR, whatever keeps it from connecting. This asks whether it was the name. */
static int why_not_connected(const char *host)
{
	say("AT+CIPDOMAIN=\"");
	say(host);
	say("\"\r\n");
	int error = expect("OK", NETWORK_MS);
	modem.in_step = false; /* it may be stuck: the next attempt restarts it */
	return error == HF_CLOSED ? HF_NO_ADDRESS : HF_UNREACHABLE;
}

static int modem_open(void *context, const char *host, uint16_t port)
{
	(void)context;
	int error = modem.in_step ? HF_OK : restart();
	if (error)
		return error;
	say("AT+CIPSTART=\"TCP\",\"");
	say(host);
	say_with("\",", port);
	error = expect("OK", NETWORK_MS);
	modem.in_use = modem.connected = !error;
	modem.taken = modem.size = 0;
	return error == HF_CLOSED ? why_not_connected(host) : error;
}

/* Returns how many bytes wait in the modem, or an error. */
static int32_t count_waiting(void)
{
	say("AT+CIPRECVLEN?\r\n");
	int behind, error = expect("+CIPRECVLEN:", COMMAND_MS);
	if (error)
		return error;
	int32_t n = read_number(&behind);
	bool closed = n < 0 && behind == '-';
	while (behind >= 0 && behind != '\n')
		behind = next_byte(); /* the numbers of other connections */
	if (expect("OK", COMMAND_MS) || (n < 0 && !closed))
		return out_of_step();
	return closed ? HF_CLOSED : n;
}

static int fetch(void)
{
	modem.has_news = false;
	int32_t size = count_waiting();
	if (size <= 0)
		return (int)size;
	say_with("AT+CIPRECVDATA=", sizeof modem.data);
	int behind, error = expect("+CIPRECVDATA:", COMMAND_MS);
	if (error)
		return error;
	size = read_number(&behind);
	if (size <= 0 || (size_t)size > sizeof modem.data || behind != ',')
		return out_of_step();
	for (int32_t i = 0; i < size; i++)
		modem.data[i] = (uint8_t)next_byte();
	for (const char *end = "\r\nOK\r\n"; *end; end++)
		if (next_byte() != *end)
			return out_of_step();
	modem.taken = 0;
	modem.size = (size_t)size;
	modem.has_news = true;
	return HF_OK;
}

static int modem_read(void *context, uint8_t *data, size_t size)
{
	(void)context;
	if (modem.taken == modem.size) {
		for (int byte, most = 512; most && (byte = board_modem_get()) >= 0; most--)
			overhear(byte);
		if (!modem.in_step)
			return HF_MODEM;
		int error = modem.has_news ? fetch() : HF_OK;
		if (error)
			return error;
	}
	size_t n = 0;
	while (n < size && modem.taken < modem.size)
		data[n++] = modem.data[modem.taken++];
	return n || modem.connected ? (int)n : HF_CLOSED;
}

static int modem_write(void *context, const uint8_t *data, size_t size)
{
	(void)context;
	say_with("AT+CIPSEND=", size);
	int behind, error = expect(">", COMMAND_MS);
	if (error)
		return error;
	for (size_t i = 0; i < size; i++)
		board_modem_put(data[i]);
	if (expect("Recv ", COMMAND_MS) || read_number(&behind) != (int32_t)size)
		return out_of_step();
	return expect("SEND OK", NETWORK_MS);
}

static void modem_close(void *context)
{
	(void)context;
	if (modem.in_step && modem.connected) {
		say("AT+CIPCLOSE\r\n");
		if (expect("OK", NETWORK_MS))
			modem.in_step = false;
	}
	modem.in_use = false;
}

static uint32_t now_ms(void *context)
{
	(void)context;
	return board_now_ms();
}

const hf_transport modem_transport = {NULL, modem_open, modem_read, modem_write, modem_close, now_ms};

void modem_wait(uint32_t ms)
{
	allow(ms);
	for (int byte; !(modem.in_use && modem.has_news) && (byte = next_byte()) >= 0;)
		overhear(byte);
}
