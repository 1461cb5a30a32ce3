/*
 * The modem's driver on a fake board. Each byte that the modem says in a conversation is swallowed once, and repeated
 * once. The driver must never pass on wrong data or hang, and the next conversation must work.
 */
#include <string.h>

#include "check.h"
#include "cortex-m-modem/modem.c"

#define DATA "11,\r\nCLOSED\r\n\r\nOK\r\n>\r" /* looks like the modem's own words */

static struct board {
	char said[2048], command[64];
	size_t head, tail, command_size;
	long fault_in; /* bytes until the fault */
	int copies;    /* of the byte that it hits */
	uint32_t clock;
	bool has_data, babbling;
} board;

static void reply(const char *text)
{
	for (; *text; text++)
		for (int n = board.fault_in-- == 0 ? board.copies : 1; n; n--)
			board.said[board.head++] = *text;
}

uint32_t board_now_ms(void)
{
	return board.clock += board.babbling;
}

void board_sleep(void)
{
	board.clock += 100;
}

int board_modem_get(void)
{
	if (board.babbling)
		return 'x';
	return board.tail < board.head ? board.said[board.tail++] : -1;
}

void board_modem_reset(void)
{
	board.has_data = false;
	reply("\r\nready\r\nWIFI CONNECTED\r\nWIFI GOT IP\r\n");
}

void board_modem_put(uint8_t byte)
{
	board.command[board.command_size++] = (char)byte;
	if (byte != '\n')
		return;
	board.command[board.command_size] = 0;
	board.command_size = 0;
	if (strstr(board.command, "CIPSEND=3")) {
		reply("\r\nOK\r\n\r\n>");
	} else if (!strcmp(board.command, "hi\n")) {
		reply("\r\nRecv 3 bytes\r\n\r\nSEND OK\r\n\r\n+IPD,21\r\n");
		board.has_data = true;
	} else if (strstr(board.command, "CIPRECVLEN")) {
		reply(board.has_data ? "+CIPRECVLEN:21,-1\r\n\r\nOK\r\n" : "+CIPRECVLEN:0,-1\r\n\r\nOK\r\n");
	} else if (strstr(board.command, "CIPRECVDATA")) {
		reply("+CIPRECVDATA:21," DATA "\r\nOK\r\n");
		board.has_data = false;
	} else {
		reply(strstr(board.command, "nowhere") ? "\r\nERROR\r\n" : "\r\nOK\r\n");
	}
}

/* Reports whether the data has come. If not, the driver has returned an error. */
static bool converse(void)
{
	uint8_t data[64];
	if (modem_open(NULL, "host", 1883))
		return false;
	int result = modem_write(NULL, (const uint8_t *)"hi\n", 3);
	if (!result)
		result = modem_read(NULL, data, sizeof data);
	if (result >= 0) {
		WANT(result, strlen(DATA));
		WANT(memcmp(data, DATA, strlen(DATA)), 0);
		CHECK(modem_read(NULL, data, sizeof data) <= 0);
	}
	modem_close(NULL);
	return result > 0;
}

static void want_sleep(void)
{
	uint32_t began = board.clock;
	modem_wait(1000);
	WANT(board.clock - began, 1000);
}

int main(void)
{
	int failures = 0;
	for (long at = 0; board.fault_in <= 0; at++) {
		for (int copies = 0; copies <= 2; copies += 2) {
			memset(&modem, 0, sizeof modem);
			board = (struct board){.fault_in = at, .copies = copies};
			failures += !converse();
			want_sleep();
			CHECK(board.fault_in >= 0 || converse());
		}
	}
	CHECK(failures >= 2 * (int)strlen(DATA));

	board = (struct board){.fault_in = -1};
	WANT(modem_open(NULL, "nowhere", 1883), HF_NO_ADDRESS);
	WANT(modem_open(NULL, "host", 1883), HF_OK);
	WANT(modem_read(NULL, (uint8_t[1]){0}, 1), 0);
	want_sleep();
	board_modem_reset(); /* by itself, as when its supply dips */
	WANT(modem_read(NULL, (uint8_t[1]){0}, 1), HF_MODEM);
	modem_close(NULL);
	board.babbling = true;
	WANT(modem_open(NULL, "host", 1883), HF_MODEM);
	return 0;
}
