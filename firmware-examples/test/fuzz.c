/*
 * A libFuzzer target for the whole client. The first byte of an input chooses the version. Then come steps of two bytes,
 * an action and a number; ARRIVE is followed by that many bytes from the server.
 */
#include <string.h>

#include "check.h"
#include "holdfast.h"

enum { ARRIVE, PUBLISH, SLEEP, JUMP, DECLINE, BREAK, NEW_NETWORK, RESTART, ACTIONS };

static hf_client client;
static struct state {
	hf_bytes arriving;
	uint32_t clock, next_offset;
	size_t owed; /* bytes of the messages that were accepted and not yet reported */
	bool open, broken, declining;
} s;

static int fake_open(void *context, const char *host, uint16_t port)
{
	CHECK(!context && !s.open && port && *host && !strpbrk(host, "\"\r\n"));
	s.open = !s.broken;
	return s.open ? HF_OK : HF_UNREACHABLE;
}

static int fake_read(void *context, uint8_t *data, size_t size)
{
	CHECK(!context && s.open && size);
	size = size < s.arriving.size ? size : s.arriving.size;
	memcpy(data, s.arriving.data, size);
	s.arriving.data += size;
	s.arriving.size -= size;
	return (int)size;
}

static int fake_write(void *context, const uint8_t *data, size_t size)
{
	CHECK(!context && s.open && data && size && size <= 256);
	return s.broken ? HF_CLOSED : HF_OK;
}

static void fake_close(void *context)
{
	CHECK(!context && s.open);
	s.open = false;
	s.arriving.size = 0;
}

static uint32_t fake_now(void *context)
{
	(void)context;
	return s.clock;
}

static void publish(hf_bytes payload, uint8_t qos)
{
	if (hf_publish(&client, "t", payload.data, payload.size, qos, payload.size & 1) == HF_OK)
		s.owed += HF_QUEUE_OVERHEAD + 1 + payload.size;
}

static bool on_message(void *user, const hf_message *m)
{
	CHECK(!user && m->topic.size && (m->offset == 0 || m->offset == s.next_offset));
	s.next_offset = m->offset + (uint32_t)m->payload.size;
	CHECK(s.next_offset <= m->total);
	publish(m->payload, m->qos);
	return !s.declining;
}

static void on_event(void *user, const hf_event *e)
{
	CHECK(!user && strcmp(hf_strerror(e->error), "unknown error"));
	if (e->type == HF_SENT)
		s.owed -= HF_QUEUE_OVERHEAD + e->message.topic.size + e->message.payload.size;
}

static uint32_t settle(void)
{
	uint32_t wait_ms;
	for (int polls = 0; !(wait_ms = hf_poll(&client)); polls++)
		CHECK(polls < 20); /* no busy loop */
	WANT(hf_queued(&client), s.owed);
	return wait_ms;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t input[128], queue[400], payload[255];
	static const hf_server servers[] = {{"a", 1}, {"b", 2}};
	static const hf_subscription subscription = {"s/#", 2};
	hf_config config = {
		{NULL, fake_open, fake_read, fake_write, fake_close, fake_now}, servers, 2, "d", input, sizeof input, on_message,
		on_event, NULL, queue, sizeof queue, .subscriptions = &subscription, 1, .version = size && data[0] == 4 ? 4 : 0,
	};
	s = (struct state){.arriving = {payload, 0}};
	WANT(hf_init(&client, &config), HF_OK);
	client.last_id = 0; /* so that the fuzzer need not guess */
	uint32_t wait_ms = settle();
	for (size_t at = 1; at + 2 <= size; wait_ms = settle()) {
		uint8_t action = data[at++] % ACTIONS, n = data[at++];
		switch (action) {
		case ARRIVE:
			s.arriving = (hf_bytes){data + at, n < size - at ? n : size - at};
			at += n;
			break;
		case PUBLISH: publish((hf_bytes){payload, n}, n % 3); break;
		case SLEEP: s.clock += wait_ms; break;
		case JUMP: s.clock += UINT32_C(1) << n % 32; break;
		case DECLINE: s.declining = n & 1; break;
		case BREAK: s.broken = n & 1; break;
		case NEW_NETWORK: hf_set_network(&client, NULL); break;
		case RESTART: hf_stop(&client); hf_start(&client); break;
		}
	}
	return 0;
}
