/* The client against a scripted server, in fake time. */
#include "holdfast.c"

#include "fake.h"

#define NEW_SESSION "20 03 00 00 00"
#define OLD_SESSION "20 03 01 00 00"
#define ENDED fake.error[HF_DISCONNECTED]

static void online(void)
{
	begin();
	answer_connect(NEW_SESSION);
}

static int publish(const char *payload, uint8_t qos)
{
	return hf_publish(&client, "t", payload, strlen(payload), qos, false);
}

static void test_connect_falls_back(void)
{
	config.user_name = "u", config.password = "p", config.will_topic = "w", config.will_text = "x";
	begin();
	WANT_WRITTEN("10 23 0004 'MQTT' 05 cc 0258 08 11 00093a80 21 0008 0001 'd' 00 0001 'w' 0001 'x' 0001 'u' 0001 'p'");
	arrive("20 02 00 01");
	WANT_WRITTEN("10 19 0004 'MQTT' 04 cc 0258 0001 'd' 0001 'w' 0001 'x' 0001 'u' 0001 'p'");
	arrive("20 02 00 01");
	CHECK(ENDED == HF_VERSION && !fake.open);
}

/* Waits for the next CONNECT, and returns its protocol level. */
static int next_version(void)
{
	if (!fake.open)
		sleep_once();
	return fake.written.data[8];
}

static void test_old_server_hangs_up(void)
{
	begin();
	cut();
	CHECK(fake.open && next_version() == 4);
	cut();
	CHECK(!fake.open && next_version() == 5);
	arrive("20 02 00 84");
	answer_connect("20 02 00 00");
	WANT(client.state, ONLINE);
	fake.clock += STABLE_MS;
	cut();
	WANT(next_version(), 5); /* it may have been the line that hung up */

	answer_connect(OLD_SESSION);
	for (int i = 0; i < 4; i++) {
		cut();
		WANT(next_version(), 5);
	}
	cut();
	WANT(next_version(), 4);

	reset();
	config.version = 5;
	begin();
	cut();
	CHECK(!fake.open && next_version() == 5);
}

static void test_server_answers_only_pings(void)
{
	online();
	CHECK(!publish("a", 1) && !publish("b", 1));
	sleep_once();
	arrive("d0 00");
	sleep_once();
	arrive("40 02 0001 d0 00");
	CHECK(fake.open); /* it is slow, but gets on */
	sleep_once();
	arrive("d0 00");
	WANT(ENDED, HF_TIMEOUT);
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("3a 07 0001 't' 0002 00 'b'");
}

static void test_bad_arguments(void)
{
	static const char *const topics[] = {NULL, "", "a/+", "#", "a\n", "\xff", "\xc0\x80", "\xed\xa0\x80", "\xef\xbf\xbf"};
	begin();
	for (size_t i = 0; i < COUNT(topics); i++)
		WANT(hf_publish(&client, topics[i], "", 0, 1, false), HF_INVALID);
	WANT(hf_publish(&client, "t\xc3\xbcr/\xf0\x9f\x9a\xaa", NULL, 0, 1, false), HF_OK);
	WANT(publish("", 3), HF_INVALID);
	WANT(hf_publish(&client, "t", "", SIZE_MAX, 1, false), HF_TOO_LARGE);
	WANT(hf_unsubscribe(&client, "#/a"), HF_INVALID);
	WANT(hf_unsubscribe(&client, "a+"), HF_INVALID);
	config.client_id = "";
	WANT(hf_init(&client, &config), HF_INVALID);
	hf_start(&client);
	WANT(hf_poll(&client), HF_FOREVER);
}

static void test_bad_servers(void)
{
	static const struct {
		const char *answer;
		int error;
		uint32_t after_ms;
	} rows[] = {
		{"'HTTP/1.1 302 Found'", HF_NOT_MQTT, 0},
		{"", HF_TIMEOUT, 10000},
		{"20 03 00", HF_TIMEOUT, 10000},
		{"20 03 00 80 00", HF_REFUSED, 0},
		{NEW_SESSION "30 64 0001", HF_TIMEOUT, 10100},
		{NEW_SESSION "30 ffffff7f 0001", HF_TIMEOUT, 30000},
		{NEW_SESSION "30 ffffffff", HF_PROTOCOL, 0},
		{NEW_SESSION NEW_SESSION, HF_PROTOCOL, 0},
		{NEW_SESSION "30 06 0000 03 23 0001", HF_PROTOCOL, 0},
		{NEW_SESSION "90 04 ffff 00 00", HF_PROTOCOL, 0},
		{NEW_SESSION "e0 01 8b", HF_CLOSED, 0},
	};
	for (size_t i = 0; i < COUNT(rows); i++) {
		reset();
		begin();
		arrive(rows[i].answer);
		WANT(fake.open ? sleep_once() : 0, rows[i].after_ms);
		WANT(ENDED, rows[i].error);
		answer_connect(NEW_SESSION);
		WANT(client.state, ONLINE);
	}
}

static void test_busy_and_denied(void)
{
	static const char *const busy[] = {"20 03 00 89 00", "20 02 00 03", (NEW_SESSION "e0 01 8e")};
	for (size_t i = 0; i < COUNT(busy); i++) {
		reset();
		config.server_count = 2;
		begin();
		arrive(busy[i]);
		WANT(settle(), 30000 * client.backoff.place >> 16);
	}
	answer_connect("20 03 00 86 00");
	WANT(ENDED, HF_DENIED);
	hf_set_network(&client, NULL);
	WANT(settle(), HF_FOREVER);
	hf_start(&client);
	settle();
	answer_connect(NEW_SESSION);
	hf_stop(&client);
	WANT_WRITTEN("e0 00");
	CHECK(!fake.open);
}

static void test_moved(void)
{
	static const char *const rows[][2] = {
		{"x.example", "x.example 1"}, {"x:8883 y:1", "x 8883"}, {"[::1]:9", "::1 9"}, {"", "a 1"}, {"[::1", "a 1"},
		{"x:65537", "a 1"}, {"x:", "a 1"}, {"x\"\r\nAT", "a 1"},
	};
	for (size_t i = 0; i < COUNT(rows); i++) {
		char notation[80];
		size_t n = strlen(rows[i][0]);
		snprintf(notation, sizeof notation, "e0 %02zx 9d %02zx 1c %04zx '%s'", n + 5, n + 3, n, rows[i][0]);
		reset();
		online();
		arrive(notation);
		WANT(ENDED, HF_MOVED);
		sleep_once();
		WANT(strcmp(fake.address, rows[i][1]), 0);
		cut();
		sleep_once();
		WANT(strcmp(fake.address, "a 1"), 0);
	}
}

static void test_servers_in_turn(void)
{
	config.server_count = 2;
	fake.open_error = HF_NO_ADDRESS;
	begin();
	CHECK(ENDED == HF_NO_ADDRESS && fake.opens == 2);
	for (uint32_t ms = 0; ms < 3600000;)
		ms += sleep_once();
	CHECK(fake.opens <= 2 * 40);
	fake.open_error = 0;
	sleep_once();
	arrive("'HTTP'");
	answer_connect(NEW_SESSION);
	fake.clock += STABLE_MS;
	cut();
	CHECK(sleep_once() < 5000);
	WANT(strcmp(fake.address, "b 2"), 0);
}

/* The Go client has the same series. */
static void test_backoff(void)
{
	static const uint32_t want[] = {2500, 6250, 9375, 14062, 21094, 31640, 47460, 71190, 102714, 120000, 120000};
	struct hf_backoff b = {0};
	for (size_t i = 0; i < COUNT(want); i++)
		WANT(backoff_ms(&b, 0x8000, false), want[i]);
}

static void test_fleet_spreads_without_a_seed(void)
{
	int per_slot[50] = {0};
	char id[16];
	config.client_id = id;
	fake.open_error = HF_UNREACHABLE;
	for (int i = 0; i < 10000; i++) {
		snprintf(id, sizeof id, "door-%d", i);
		WANT(hf_init(&client, &config), HF_OK);
		CHECK(++per_slot[hf_poll(&client) / 100] < 300);
	}
}

/* A NAT forgets after 240 s. The Go client has the same series. */
static void test_heartbeat(void)
{
	static const uint32_t want[] = {180, 225, 281, 210, 245, 183, 214, 229, 237, 237};
	hf_network mobile = {0}, wifi = {0};
	begin();
	hf_set_network(&client, &mobile);
	settle();
	answer_connect(NEW_SESSION);
	uint32_t dark_s = 0, week_s = 7 * 24 * 3600;
	for (uint32_t i = 0, s, total = 0; total < week_s; i++, total += s) {
		s = sleep_once() / 1000;
		if (i < COUNT(want))
			WANT(s, want[i]);
		WANT_WRITTEN("c0 00");
		if (s < 240) {
			arrive("d0 00");
			continue;
		}
		dark_s += s - 240 + sleep_once() / 1000;
		CHECK(ENDED == HF_TIMEOUT && fake.open);
		answer_connect(OLD_SESSION);
	}
	CHECK(dark_s < week_s / 100);
	uint32_t learned = settle();
	hf_network *networks[] = {&wifi, &mobile};
	for (int i = 0; i < 2; i++) {
		hf_set_network(&client, networks[i]);
		settle();
		answer_connect(OLD_SESSION);
		WANT(settle(), i ? learned : 180000);
	}
	cut();
	answer_connect("20 06 01 00 03 13 0014");
	WANT(settle(), 20000);
}

static void test_clock_jumps(void)
{
	online();
	fake.clock -= 86400000;
	WANT(settle(), 180000);
	fake.clock += 86400000;
	WANT_WRITTEN("c0 00");
	fake.clock += 86400000;
	arrive("d0 00");
	WANT_WRITTEN("c0 00");
	arrive("d0 00");
	WANT(sleep_once(), 180000);
	WANT(fake.opens, 1);
	fake.clock += 86400000;
	settle();
	WANT(ENDED, HF_TIMEOUT);
	answer_connect(OLD_SESSION);
	WANT(settle(), 180000);
}

static void test_dead_link_is_noticed(void)
{
	online();
	int seconds = 0;
	for (; fake.open; seconds++) {
		publish("", 0);
		fake.clock += 1000;
		settle();
	}
	WANT(seconds, 200);
	answer_connect(OLD_SESSION);
	publish("", 1);
	WANT(sleep_once() + sleep_once(), 20000);
	CHECK(!fake.open);
}

static void test_queue_survives_cuts(void)
{
	config.queue_size = 3 * (HF_QUEUE_OVERHEAD + 2);
	online();
	CHECK(!publish("a", 0) && !publish("b", 1) && !publish("c", 2));
	WANT(publish("d", 1), HF_QUEUE_FULL);
	fake.write_error = HF_TIMEOUT;
	settle();
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("30 05 0001 't' 00 'a'  32 07 0001 't' 0001 00 'b'  34 07 0001 't' 0002 00 'c'");
	arrive("40 02 0002  70 02 0001  40 02 0009  50 02 0002"); /* only the last one fits */
	WANT_WRITTEN("62 02 0002");
	cut();
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("3a 07 0001 't' 0001 00 'b'  62 02 0002");
	cut();
	answer_connect(NEW_SESSION);
	WANT_WRITTEN("32 07 0001 't' 0003 00 'b'  34 07 0001 't' 0004 00 'c'");
	arrive("50 02 0004  70 02 0004  40 02 0003");
	CHECK(!hf_queued(&client) && fake.events[HF_SENT] == 3 && !fake.error[HF_SENT]);
}

static void test_limits_of_the_server(void)
{
	begin();
	answer_connect("20 0d 00 00 0a 21 0001 24 01 27 00000009");
	publish("a", 2);
	WANT_WRITTEN("");
	WANT(fake.error[HF_SENT], HF_UNSUPPORTED);
	client.last_id = 0xFFFE;
	CHECK(!publish("aa", 1) && !publish("b", 1) && !publish("c", 1));
	WANT_WRITTEN("32 07 0001 't' 0001 00 'b'");
	WANT(fake.error[HF_SENT], HF_TOO_LARGE);
	arrive("40 03 0001 97");
	WANT_WRITTEN("");
	WANT(sleep_once(), 10000);
	WANT_WRITTEN("32 07 0001 't' 0002 00 'b'");
	arrive("40 03 0002 87");
	WANT(fake.error[HF_SENT], HF_REFUSED);
	WANT_WRITTEN("32 07 0001 't' 0003 00 'c'");
}

static void test_qos_2_arrives_once(void)
{
	online();
	arrive("34 07 0001 't' 0007 00 'a'");
	cut();
	answer_connect(OLD_SESSION "3c 07 0001 't' 0007 00 'a'  62 02 0007  34 07 0001 't' 0007 00 'b'");
	WANT_WRITTEN("50 02 0007  70 02 0007  50 02 0007");
	cut();
	answer_connect(NEW_SESSION "34 07 0001 't' 0007 00 'c'");
	WANT_TAKEN("'abc'");
	for (unsigned id = 100; id < 200; id++) {
		char notation[40];
		snprintf(notation, sizeof notation, "34 07 0001 't' %04x 00 'x'", id);
		arrive(notation);
	}
	CHECK(fake.taken.size == 63 && fake.written.size == 64 * 4);
	sleep_once();
	WANT(ENDED, HF_DECLINED);
}

static void test_qos_2_after_restart(void)
{
	begin();
	publish("a", 2);
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("62 02 0001  34 07 0001 't' 0001 00 'a'");
	arrive("70 03 0001 92");
	cut();
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("3c 07 0001 't' 0001 00 'a'");
}

static void test_full_queue_declines(void)
{
	config.queue_size = HF_QUEUE_OVERHEAD + 2;
	fake.answering = true;
	online();
	arrive("32 07 0001 'i' 0007 00 'a'  32 07 0001 'i' 0008 00 'b'");
	WANT_WRITTEN("32 07 0001 't' 0001 00 'a'  40 02 0007");
	arrive("40 02 0001  32 07 0001 'i' 0009 00 'c'");
	WANT_WRITTEN("e0 00");
	WANT(ENDED, HF_DECLINED);
	answer_connect(OLD_SESSION "3a 07 0001 'i' 0008 00 'b'");
	WANT_TAKEN("'ab'");
}

/* Topics of every size around that of the buffer, with 300 bytes of payload, arrive byte by byte. */
static void test_large_messages(void)
{
	online();
	for (unsigned topic = 1; topic < 270; topic++) {
		char notation[700];
		struct bytes b = {.size = 0};
		unsigned length = topic + 305;
		snprintf(notation, sizeof notation, "32 %02x%02x %04x '%*s' 1234 00", (length & 127) | 128, length >> 7, topic, (int)topic, "t");
		append_notation(&b, notation);
		for (int i = 0; i < 300; i++)
			b.data[b.size++] = (uint8_t)i;
		fake.taken.size = 0;
		fake.events[HF_SKIPPED] = 0;
		for (size_t i = 0; i < b.size; i++) {
			WANT(fake.written.size, 0);
			append(&fake.arriving, b.data + i, 1);
			settle();
		}
		bool fits = topic + 5 < config.input_size;
		WANT_WRITTEN(fits ? "40 02 1234" : "40 03 1234 80");
		WANT(fake.events[HF_SKIPPED], !fits);
		WANT(fake.taken.size, fits ? 300 : 0);
		WANT(memcmp(fake.taken.data, b.data + b.size - 300, fake.taken.size), 0);
	}
}

static void test_subscriptions(void)
{
	static const hf_subscription list[] = {{"+", 1}, {"#", 2}};
	const char *subscribe = "82 0b ffff 00 0001 '+' 01 0001 '#' 02";
	config.subscriptions = list, config.subscription_count = 2;
	begin();
	answer_connect(OLD_SESSION "90 05 ffff 00 01 87");
	WANT_WRITTEN(subscribe);
	WANT(fake.error[HF_SUBSCRIBED], HF_REFUSED);
	cut();
	answer_connect(OLD_SESSION "90 05 ffff 00 01 02");
	WANT_WRITTEN(subscribe);
	cut();
	WANT(hf_unsubscribe(&client, "x"), HF_OK);
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("a2 06 0001 00 0001 'x'");
	arrive("b0 04 0001 00 11");
	cut();
	answer_connect(NEW_SESSION);
	WANT_WRITTEN(subscribe);
}

/* The server has lost the Session, and the CONNACK that says so is lost too. */
static void test_lost_connack(void)
{
	static const hf_subscription list[] = {{"t", 2}};
	config.subscriptions = list, config.subscription_count = 1;
	online();
	arrive("90 04 ffff 00 02  34 07 0001 't' 0001 00 'a'");
	cut();
	answer_connect("");
	cut();
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("82 07 ffff 00 0001 't' 02");
	arrive("34 07 0001 't' 0001 00 'b'  62 02 0001");
	WANT_TAKEN("'ab'");
	WANT(client.unreleased_count, 0);
}

/* holdfast says 0x80 when it could not store a message. */
static void test_failing_server_gets_it_again(void)
{
	online();
	publish("a", 1);
	WANT_WRITTEN("32 07 0001 't' 0001 00 'a'");
	arrive("40 03 0001 80");
	WANT(sleep_once(), 10000);
	WANT_WRITTEN("32 07 0001 't' 0002 00 'a'");
}

static void test_message_that_ends_each_connection(void)
{
	begin();
	CHECK(!publish("a", 1) && !publish("b", 1) && !publish("c", 1));
	answer_connect(NEW_SESSION);
	arrive("e0 01 90");
	answer_connect(OLD_SESSION);
	WANT_WRITTEN("3a 07 0001 't' 0001 00 'a'");
	arrive("40 02 0001");
	for (int i = 0; i < 2; i++) {
		WANT_WRITTEN("3a 07 0001 't' 0002 00 'b'");
		arrive("e0 01 90");
		answer_connect(OLD_SESSION);
	}
	WANT_WRITTEN("3a 07 0001 't' 0003 00 'c'");
	CHECK(fake.events[HF_SENT] == 2 && fake.error[HF_SENT] == HF_REFUSED);
}

int main(void)
{
	void (*const tests[])(void) = {
		test_connect_falls_back, test_bad_arguments, test_bad_servers, test_busy_and_denied, test_moved,
		test_servers_in_turn, test_backoff, test_fleet_spreads_without_a_seed, test_heartbeat, test_clock_jumps,
		test_dead_link_is_noticed, test_queue_survives_cuts, test_limits_of_the_server, test_qos_2_arrives_once,
		test_qos_2_after_restart, test_full_queue_declines, test_large_messages, test_subscriptions,
		test_lost_connack, test_failing_server_gets_it_again, test_message_that_ends_each_connection,
		test_old_server_hangs_up, test_server_answers_only_pings,
	};
	for (size_t i = 0; i < COUNT(tests); i++) {
		reset();
		tests[i]();
	}
	return 0;
}
