/* A device without an operating system. It answers each message with a copy. Your own work goes into on_message. */
#include "board.h"
#include "modem.h"

#define CLIENT_ID "door-7"
static const hf_server servers[] = {{"broker.example", 1883}};

#define DENIED_WAIT_MS (3600 * 1000) /* nobody is there to restart the device when its account is put right */

static hf_client client;

static bool on_message(void *user, const hf_message *m)
{
	(void)user;
	if (m->offset + m->payload.size < m->total)
		return true;
	hf_bytes answer = m->offset ? (hf_bytes){(const uint8_t *)"too long", 8} : m->payload;
	return hf_publish(&client, "devices/" CLIENT_ID "/up", answer.data, answer.size, 1, false) != HF_QUEUE_FULL;
}

static void on_event(void *user, const hf_event *e)
{
	(void)user;
	if (e->error) {
		board_print(hf_strerror(e->error));
		board_print("\n");
	} else if (e->type == HF_CONNECTED) {
		board_print("connected\n");
	}
}

int main(void)
{
	static uint8_t input[512], queue[2048];
	hf_config config = {
		.transport = modem_transport,
		.servers = servers, .server_count = sizeof servers / sizeof *servers,
		.client_id = CLIENT_ID,
		.input = input, .input_size = sizeof input,
		.queue = queue, .queue_size = sizeof queue,
		.on_message = on_message, .on_event = on_event,
	};
	board_init();
	board_print("booted\n");
	int error = hf_init(&client, &config);
	while (!error) {
		uint32_t wait_ms = hf_poll(&client);
		if (wait_ms == HF_FOREVER) {
			wait_ms = DENIED_WAIT_MS;
			hf_start(&client);
		}
		modem_wait(wait_ms);
	}
	board_print(hf_strerror(error));
	return 1;
}
