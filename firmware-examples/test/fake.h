/* A network and a clock for client_test.c. Packets are written as hex digits and 'text'. */
#include <string.h>

#include "check.h"
#include "holdfast.h"

struct bytes {
	uint8_t data[4096];
	size_t size;
};

static hf_client client;
static hf_config config;
static struct fake {
	struct bytes arriving, written, taken; /* taken: the payloads that on_message has accepted */
	uint32_t clock;
	int open_error, read_error, write_error, opens;
	bool open, answering;
	char address[160];
	int events[HF_SKIPPED + 1], error[HF_SKIPPED + 1]; /* by type: how many, and the last error */
} fake;

static void append(struct bytes *b, const void *data, size_t size)
{
	CHECK(size <= sizeof b->data - b->size);
	memcpy(b->data + b->size, data, size);
	b->size += size;
}

static void append_notation(struct bytes *b, const char *s)
{
	for (bool quoted = false; *s; s++) {
		uint8_t byte = (uint8_t)*s;
		quoted ^= *s == '\'';
		if (*s == '\'' || (*s == ' ' && !quoted))
			continue;
		if (!quoted)
			WANT(sscanf(s++, "%2hhx", &byte), 1);
		append(b, &byte, 1);
	}
}

static int fake_open(void *context, const char *host, uint16_t port)
{
	struct fake *f = context;
	CHECK(!f->open); /* never two connections */
	snprintf(f->address, sizeof f->address, "%s %d", host, port);
	f->opens++;
	f->open = !f->open_error;
	f->arriving.size = f->written.size = 0;
	f->read_error = f->write_error = 0;
	return f->open_error;
}

static int fake_read(void *context, uint8_t *data, size_t size)
{
	struct bytes *b = &((struct fake *)context)->arriving;
	size = size < b->size ? size : b->size;
	memcpy(data, b->data, size);
	memmove(b->data, b->data + size, b->size -= size);
	return size ? (int)size : fake.read_error;
}

static int fake_write(void *context, const uint8_t *data, size_t size)
{
	append(&((struct fake *)context)->written, data, size);
	return fake.write_error;
}

static void fake_close(void *context)
{
	CHECK(fake.open);
	((struct fake *)context)->open = false;
}

static uint32_t fake_now(void *context)
{
	return ((struct fake *)context)->clock;
}

static bool take_message(void *user, const hf_message *m)
{
	if (fake.answering && hf_publish(user, "t", m->payload.data, m->payload.size, 1, false))
		return false;
	append(&fake.taken, m->payload.data, m->payload.size);
	return true;
}

static void count_event(void *user, const hf_event *e)
{
	(void)user;
	fake.events[e->type]++;
	fake.error[e->type] = e->error;
}

static void reset(void)
{
	static uint8_t input[128], queue[256];
	static const hf_server servers[] = {{"a", 1}, {"b", 2}};
	fake = (struct fake){.clock = UINT32_MAX - 5000}; /* it wraps in most tests */
	config = (hf_config){{&fake, fake_open, fake_read, fake_write, fake_close, fake_now}, servers, 1, "d",
			     input, sizeof input, take_message, count_event, &client, .queue = queue, sizeof queue};
}

/* Polls until the client wants to sleep, and returns for how long. */
static uint32_t settle(void)
{
	uint32_t ms;
	for (int polls = 0; !(ms = hf_poll(&client)); polls++)
		CHECK(polls < 10);
	return ms;
}

/* Sleeps as long as the client wants, lets it act, and returns how long that was. */
static uint32_t sleep_once(void)
{
	uint32_t ms = settle();
	fake.clock += ms;
	settle();
	return ms;
}

static void arrive(const char *notation)
{
	append_notation(&fake.arriving, notation);
	settle();
}

static void begin(void)
{
	WANT(hf_init(&client, &config), HF_OK);
	client.last_id = 0;
	settle();
}

/* Waits for the client's next CONNECT, and answers it. */
static void answer_connect(const char *connack)
{
	if (!fake.open)
		sleep_once();
	CHECK(fake.open && fake.written.data[0] == 0x10);
	fake.written.size = 0;
	arrive(connack);
}

static void cut(void)
{
	fake.read_error = HF_CLOSED;
	settle();
}

#define WANT_WRITTEN(notation) want_bytes(__LINE__, &fake.written, notation)
#define WANT_TAKEN(notation) want_bytes(__LINE__, &fake.taken, notation)

/* Compares what has come since the last comparison. */
static void want_bytes(int line, struct bytes *got, const char *notation)
{
	struct bytes want = {.size = 0};
	append_notation(&want, notation);
	settle();
	if (got->size != want.size || memcmp(got->data, want.data, want.size)) {
		fprintf(stderr, "line %d: got ", line);
		for (size_t i = 0; i < got->size; i++)
			fprintf(stderr, "%02x", got->data[i]);
		fprintf(stderr, ", want %s\n", notation);
		abort();
	}
	got->size = 0;
}
