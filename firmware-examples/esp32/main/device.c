#include "device.h"

#include <stdio.h>

#include "transport.h"

#define LOOK_MS 5000                 /* how often joined is asked; this does not use the radio */
#define DENIED_WAIT_MS (3600 * 1000) /* the account may have been put right by then */

static hf_client client;
static char answer_topic[80];

/* Your own work goes here. */
static bool on_message(void *user, const hf_message *m)
{
	(void)user;
	if (m->payload.size == m->total)
		return hf_publish(&client, answer_topic, m->payload.data, m->payload.size, 1, false) != HF_QUEUE_FULL;
	return m->offset > 0 || hf_publish(&client, answer_topic, "too long", 8, 1, false) != HF_QUEUE_FULL;
}

static void on_event(void *user, const hf_event *e)
{
	(void)user;
	if (e->error || e->type == HF_CONNECTED)
		fprintf(stderr, "holdfast: %s\n", e->error ? hf_strerror(e->error) : "connected");
}

int device_run(hf_server server, const char *client_id, uint32_t seed, bool (*joined)(void))
{
	static uint8_t input[1024], queue[16384];
	static hf_network wifi;
	hf_config config = {
		.transport = transport,
		.servers = &server, .server_count = 1,
		.client_id = client_id, .seed = seed,
		.input = input, .input_size = sizeof input,
		.queue = queue, .queue_size = sizeof queue,
		.on_message = on_message, .on_event = on_event,
	};
	int size = snprintf(answer_topic, sizeof answer_topic, "devices/%s/up", client_id);
	if (size >= (int)sizeof answer_topic || hf_init(&client, &config))
		return HF_INVALID;
	for (;;) {
		if (joined())
			hf_set_network(&client, &wifi);
		uint32_t wait_ms = hf_poll(&client);
		if (wait_ms == HF_FOREVER) {
			transport_wait(DENIED_WAIT_MS);
			hf_start(&client);
		} else {
			transport_wait(wait_ms < LOOK_MS ? wait_ms : LOOK_MS);
		}
	}
}
