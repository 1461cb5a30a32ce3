/*
 * The client of holdfast.h. It is one file so that it can be copied into any build. Each part uses only those above it:
 * decoding, time, heartbeat, back-off, output, queue, packets from the server, input, connecting, the public functions.
 */
#include "holdfast.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))

enum { CONNECT = 1, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK };
enum { PINGREQ = 12, PINGRESP, DISCONNECT };
enum { RETAIN = 1, DUP = 8 };
enum { STOPPED, OFFLINE, CONNECTING, ONLINE };

/* Reason Codes. All from FAILURE upwards are errors. */
enum {
	FAILURE = 0x80, BAD_VERSION = 0x84, BAD_CLIENT_ID, BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, SERVER_BUSY, BANNED,
	BAD_AUTH_METHOD = 0x8C, TAKEN_OVER = 0x8E, ID_IN_USE = 0x91, MESSAGE_RATE = 0x96, QUOTA_EXCEEDED,
	USE_ANOTHER_SERVER = 0x9C, SERVER_MOVED, CONNECTION_RATE = 0x9F
};

#define ANSWER_MS UINT32_C(10000) /* for an answer; a packet gets 1 ms more for each byte */
#define STALL_MS UINT32_C(30000)  /* of silence inside a packet, however large it claims to be */
#define STABLE_MS UINT32_C(30000) /* a connection that has lasted so long ends the back-off */
#define OWED_MS UINT32_C(120000)  /* in which a server may answer pings but no message */
#define MAX_LENGTH UINT32_C(268435455)
#define SUBSCRIBE_ID 0xFFFFu /* the queue never uses it */
#define WINDOW 8             /* unacknowledged messages in each direction */
#define MAX_STRIKES 3        /* connections that one message may end */
#define MAX_EXCUSES 3        /* hang-ups that are blamed on the line after a server has accepted MQTT 5 */
#define READS_PER_POLL 64    /* a server that never pauses must not keep hf_poll from returning */

/* ---- Decoding ---- */

/* A reader gives zeros after its end, so that a decoder checks once, when it is done. */
typedef struct {
	const uint8_t *at;
	size_t left;
	bool bad, truncated;
} reader;

typedef struct {
	uint8_t type, reason, maximum_qos;
	bool session_present, retain_available;
	uint16_t id, keep_alive_s, receive_maximum, topic_alias;
	uint32_t maximum_packet_size;
	hf_bytes server_reference, reasons;
	hf_message message;
} packet;

static void require(reader *r, bool condition)
{
	r->bad |= !condition;
}

static hf_bytes get_bytes(reader *r, uint32_t size)
{
	if (size > r->left) {
		r->truncated |= !r->bad;
		r->bad = true;
		size = 0;
	}
	hf_bytes b = {r->at, size};
	r->at += size;
	r->left -= size;
	return b;
}

static uint32_t get_number(reader *r, uint32_t size)
{
	hf_bytes b = get_bytes(r, size);
	uint32_t n = 0;
	for (size_t i = 0; i < b.size; i++)
		n = n << 8 | b.data[i];
	return n;
}

static uint16_t get_id(reader *r)
{
	uint16_t id = (uint16_t)get_number(r, 2);
	require(r, id != 0);
	return id;
}

/* Adds byte number i to a Variable Byte Integer, and reports whether it may stand there, v5 [MQTT-1.5.5-1]. */
static bool add_varint_byte(uint32_t *n, unsigned i, uint32_t byte)
{
	*n |= (byte & 0x7F) << 7 * i;
	return (i == 0 || byte != 0) && (i < 3 || byte < 0x80);
}

static uint32_t get_varint(reader *r)
{
	uint32_t n = 0, byte = 0x80;
	for (unsigned i = 0; byte >= 0x80 && !r->bad; i++) {
		byte = get_number(r, 1);
		require(r, add_varint_byte(&n, i, byte));
	}
	return n;
}

static hf_bytes text(const char *s)
{
	hf_bytes b = {(const uint8_t *)s, 0};
	while (s && s[b.size])
		b.size++;
	return b;
}

static bool contains(hf_bytes b, uint8_t byte)
{
	for (size_t i = 0; i < b.size; i++)
		if (b.data[i] == byte)
			return true;
	return false;
}

/* Reports whether b is UTF-8 without U+0000, v5 [MQTT-1.5.4-1] [MQTT-1.5.4-2]; control characters only if allowed. */
static bool is_utf8(hf_bytes b, bool controls)
{
	static const uint32_t least[] = {1, 0x80, 0x800, 0x10000};
	for (size_t i = 0; i < b.size;) {
		uint32_t c = b.data[i++];
		unsigned more = c >= 0xF0 ? 3 : c >= 0xE0 ? 2 : c >= 0xC0 ? 1 : 0;
		if ((c & 0xC0) == 0x80 || more > b.size - i)
			return false;
		c &= 0x7Fu >> more;
		for (unsigned k = 0; k < more; k++) {
			if ((b.data[i] & 0xC0) != 0x80)
				return false;
			c = c << 6 | (b.data[i++] & 0x3Fu);
		}
		if (c < least[more] || c > 0x10FFFF || (c >= 0xD800 && c <= 0xDFFF))
			return false;
		bool noncharacter = (c & 0xFFFE) == 0xFFFE || (c >= 0xFDD0 && c <= 0xFDEF);
		if (!controls && (c < 0x20 || (c >= 0x7F && c <= 0x9F) || noncharacter))
			return false;
	}
	return true;
}

static bool has_wildcard(hf_bytes b)
{
	return contains(b, '+') || contains(b, '#');
}

static hf_bytes get_string(reader *r)
{
	hf_bytes b = get_bytes(r, get_number(r, 2));
	require(r, is_utf8(b, true));
	return b;
}

/* The properties that a server may send, v5 section 2.2.2.2. FLAG, TWO and FOUR are also sizes in bytes. */
enum { FLAG = 1, TWO = 2, FOUR = 4, VARINT, STRING, NAME, BINARY, PAIR, FORM = 0x0F, NOT_ZERO = 0x10, REPEATS = 0x20 };
enum {
	RESPONSE_TOPIC = 0x08, CORRELATION_DATA = 0x09, SESSION_EXPIRY = 0x11, SERVER_KEEP_ALIVE = 0x13,
	SERVER_REFERENCE = 0x1C, RECEIVE_MAXIMUM = 0x21, TOPIC_ALIAS = 0x23, MAXIMUM_QOS = 0x24, RETAIN_AVAILABLE = 0x25,
	MAXIMUM_PACKET_SIZE = 0x27
};
#define IN(type) (1u << (type))
static const struct {
	uint8_t id, form;
	uint16_t packets;
} properties[] = {
	{0x01, FLAG, IN(PUBLISH)},   /* Payload Format Indicator */
	{0x02, FOUR, IN(PUBLISH)},   /* Message Expiry Interval */
	{0x03, STRING, IN(PUBLISH)}, /* Content Type */
	{RESPONSE_TOPIC, NAME, IN(PUBLISH)},
	{CORRELATION_DATA, BINARY, IN(PUBLISH)},
	{0x0B, VARINT | NOT_ZERO | REPEATS, IN(PUBLISH)}, /* Subscription Identifier */
	{SESSION_EXPIRY, FOUR, IN(CONNACK)},
	{0x12, STRING, IN(CONNACK)}, /* Assigned Client Identifier */
	{SERVER_KEEP_ALIVE, TWO, IN(CONNACK)},
	{0x15, STRING, IN(CONNACK)}, /* Authentication Method */
	{0x16, BINARY, IN(CONNACK)}, /* Authentication Data */
	{0x1A, STRING, IN(CONNACK)}, /* Response Information */
	{SERVER_REFERENCE, STRING, IN(CONNACK) | IN(DISCONNECT)},
	{0x1F, STRING, 0xFFFF & ~IN(PUBLISH)}, /* Reason String */
	{RECEIVE_MAXIMUM, TWO | NOT_ZERO, IN(CONNACK)},
	{0x22, TWO, IN(CONNACK)}, /* Topic Alias Maximum */
	{TOPIC_ALIAS, TWO | NOT_ZERO, IN(PUBLISH)},
	{MAXIMUM_QOS, FLAG, IN(CONNACK)},
	{RETAIN_AVAILABLE, FLAG, IN(CONNACK)},
	{0x26, PAIR | REPEATS, 0xFFFF}, /* User Property */
	{MAXIMUM_PACKET_SIZE, FOUR | NOT_ZERO, IN(CONNACK)},
	{0x28, FLAG, IN(CONNACK)}, /* Wildcard Subscription Available */
	{0x29, FLAG, IN(CONNACK)}, /* Subscription Identifiers Available */
	{0x2A, FLAG, IN(CONNACK)}, /* Shared Subscription Available */
};

static void get_property(reader *r, packet *p, size_t row)
{
	uint32_t form = properties[row].form & FORM, n = 0;
	hf_bytes b = {NULL, 0};
	if (form == PAIR)
		get_string(r);
	if (form <= VARINT)
		n = form == VARINT ? get_varint(r) : get_number(r, form);
	else
		b = form == BINARY ? get_bytes(r, get_number(r, 2)) : get_string(r);
	require(r, form != FLAG || n <= 1);
	require(r, form != NAME || (b.size && !has_wildcard(b)));
	require(r, n || !(properties[row].form & NOT_ZERO));

	switch (properties[row].id) {
	case RESPONSE_TOPIC: p->message.response_topic = b; break;
	case CORRELATION_DATA: p->message.correlation_data = b; break;
	case SERVER_KEEP_ALIVE: p->keep_alive_s = (uint16_t)n; break;
	case SERVER_REFERENCE: p->server_reference = b; break;
	case RECEIVE_MAXIMUM: p->receive_maximum = (uint16_t)n; break;
	case TOPIC_ALIAS: p->topic_alias = (uint16_t)n; break;
	case MAXIMUM_QOS: p->maximum_qos = (uint8_t)n; break;
	case RETAIN_AVAILABLE: p->retain_available = n; break;
	case MAXIMUM_PACKET_SIZE: p->maximum_packet_size = n; break;
	}
}

static void get_properties(reader *outer, packet *p)
{
	hf_bytes block = get_bytes(outer, get_varint(outer));
	reader r = {.at = block.data, .left = block.size};
	for (uint32_t seen = 0; r.left && !r.bad;) {
		uint32_t id = get_number(&r, 1);
		size_t row = 0;
		while (row < COUNT(properties) - 1 && properties[row].id != id)
			row++;
		require(&r, properties[row].id == id && (properties[row].packets & IN(p->type)));
		require(&r, !(seen >> row & 1) || (properties[row].form & REPEATS));
		seen |= UINT32_C(1) << row;
		get_property(&r, p, row);
	}
	require(outer, !r.bad);
}

/* Reads a Reason Code that a packet of this type may have, v5 section 2.4. Before MQTT 5 only SUBACK has such codes. */
static uint8_t get_reason(reader *r, uint8_t type, bool v5)
{
	static const char *const allowed[] = {
		[CONNACK] = "\x80\x81\x82\x83\x84\x85\x86\x87\x88\x89\x8A\x8C\x90\x95\x97\x99\x9A\x9B\x9C\x9D\x9F",
		[PUBACK] = "\x10\x80\x83\x87\x90\x91\x97\x99",
		[PUBREC] = "\x10\x80\x83\x87\x90\x91\x97\x99",
		[PUBREL] = "\x92",
		[PUBCOMP] = "\x92",
		[SUBACK] = "\x01\x02\x80\x83\x87\x8F\x91\x97\x9E\xA1\xA2",
		[UNSUBACK] = "\x11\x80\x83\x87\x8F\x91",
		[DISCONNECT] = ("\x80\x81\x82\x83\x87\x89\x8B\x8C\x8D\x8E\x8F\x90\x93\x94\x95\x96\x97\x98\x99\x9A\x9B\x9C\x9D"
				"\x9E\x9F\xA0\xA1\xA2"),
	};
	uint8_t code = (uint8_t)get_number(r, 1);
	require(r, code == 0 || contains(text(v5 ? allowed[type] : "\x01\x02\x80"), code));
	return code;
}

/* Reads the end of a packet that may leave out its properties, or its Reason Code too. */
static void get_optional_reason(reader *r, packet *p, bool v5)
{
	if (v5 && r->left)
		p->reason = get_reason(r, p->type, v5);
	if (v5 && r->left)
		get_properties(r, p);
}

static void get_connack(reader *r, packet *p, bool v5)
{
	static const uint8_t from_v3[] = {0, BAD_VERSION, BAD_CLIENT_ID, UNAVAILABLE, BAD_PASSWORD, NOT_AUTHORIZED};
	uint32_t flags = get_number(r, 1);
	if (v5) {
		p->reason = get_reason(r, CONNACK, v5);
		get_properties(r, p);
	} else {
		uint32_t code = get_number(r, 1);
		require(r, code < COUNT(from_v3));
		p->reason = r->bad ? FAILURE : from_v3[code];
	}
	require(r, flags == 0 || (flags == 1 && p->reason == 0)); /* v5 [MQTT-3.2.2-1] [MQTT-3.2.2-6] */
	p->session_present = flags;
}

static uint8_t qos_of(uint8_t first)
{
	return first >> 1 & 3;
}

static void get_publish(reader *r, packet *p, uint8_t first, bool v5)
{
	hf_message *m = &p->message;
	m->qos = qos_of(first);
	m->retain = first & RETAIN;
	require(r, m->qos < 3 && (m->qos || !(first & DUP))); /* v5 [MQTT-3.3.1-2] [MQTT-3.3.1-4] */
	m->topic = get_string(r);
	if (m->qos)
		p->id = get_id(r);
	if (v5)
		get_properties(r, p);
	require(r, (m->topic.size || p->topic_alias) && !has_wildcard(m->topic));
	m->payload = get_bytes(r, (uint32_t)r->left);
}

static void get_suback(reader *r, packet *p, bool v5)
{
	p->id = get_id(r);
	if (v5)
		get_properties(r, p);
	else if (p->type == UNSUBACK)
		return;
	p->reasons = (hf_bytes){r->at, r->left};
	do
		p->reason = get_reason(r, p->type, v5);
	while (r->left);
}

/* Decodes the body of a packet from a server; p then points into it. r says whether it was valid. */
static void decode(reader *r, packet *p, uint8_t first, bool v5)
{
	*p = (packet){.type = first >> 4, .maximum_qos = 2, .retain_available = true};
	require(r, p->type == PUBLISH || (first & 15) == (p->type == PUBREL ? 2 : 0)); /* v5 [MQTT-2.1.3-1] */
	switch (p->type) {
	case CONNACK: get_connack(r, p, v5); break;
	case PUBLISH: get_publish(r, p, first, v5); break;
	case SUBACK: case UNSUBACK: get_suback(r, p, v5); break;
	case PINGRESP: break;
	case PUBACK: case PUBREC: case PUBREL: case PUBCOMP:
		p->id = get_id(r);
		get_optional_reason(r, p, v5);
		break;
	case DISCONNECT:
		require(r, v5);
		get_optional_reason(r, p, v5);
		break;
	default: r->bad = true; /* AUTH too, because CONNECT names no method, v5 [MQTT-4.12.0-6] */
	}
	require(r, r->left == 0);
}

/* Takes the next byte of a fixed header, and reports whether it may stand there. */
static bool add_header_byte(struct hf_input *in, uint8_t byte)
{
	if (in->header_size++ == 0) {
		in->first = byte;
		return true;
	}
	in->in_body = byte < 0x80;
	return add_varint_byte(&in->length, in->header_size - 2u, byte);
}

/* ---- Time ---- */

/* Reads the clock. A step backwards counts as no time. */
static uint64_t tick(hf_client *c)
{
	uint32_t clock = c->config.transport.now_ms(c->config.transport.context), step = clock - c->clock;
	c->clock = clock;
	if (step <= INT32_MAX)
		c->now += step;
	return c->now;
}

static bool is_due(const hf_client *c, uint64_t deadline)
{
	return deadline && deadline <= c->now;
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
	return !a || (b && b < a) ? b : a;
}

/* Returns 16 random bits. Devices whose identifiers differ in one letter must get unrelated ones. */
static uint16_t random16(hf_client *c)
{
	uint32_t x = ++c->random;
	for (int round = 0; round < 3; round++)
		x = (x ^ x >> 15) * UINT32_C(0x9E3779B1);
	return (uint16_t)(x >> 16);
}

/* ---- Heartbeat: a search for the longest silence that the network allows ---- */

enum { HEARTBEAT_MIN_S = 30, HEARTBEAT_FIRST_S = 180, HEARTBEAT_TRUST = 64 };

static uint16_t heartbeat_clamp(uint32_t s, uint32_t max_s)
{
	return (uint16_t)MIN(MAX(s, HEARTBEAT_MIN_S), max_s);
}

static uint32_t heartbeat_s(const hf_network *n, uint32_t max_s)
{
	return heartbeat_clamp(n->interval_s ? n->interval_s : HEARTBEAT_FIRST_S, max_s);
}

static void heartbeat_held(hf_network *n, uint32_t max_s)
{
	uint32_t s = heartbeat_s(n, max_s);
	if (n->streak < HEARTBEAT_TRUST)
		n->streak++;
	else if (n->lost_s)
		n->lost_s += n->lost_s / 16 + 1; /* that loss may have been a tunnel, so in time the limit is tried again */
	if (n->lost_s > 2 * max_s)
		n->lost_s = 0;
	if (!n->lost_s)
		s += s / 4;
	else if (n->lost_s > s + s / 16)
		s += (n->lost_s - s) / 2;
	n->interval_s = heartbeat_clamp(s, max_s);
}

static void heartbeat_lost(hf_network *n, uint32_t max_s)
{
	n->lost_s = heartbeat_s(n, max_s);
	n->interval_s = heartbeat_clamp(n->lost_s * 3 / 4, max_s);
	n->streak = 0;
}

/* ---- Back-off ---- */

#define BACKOFF_FIRST_MS UINT32_C(5000)
#define BACKOFF_BUSY_MS UINT32_C(30000)
#define BACKOFF_MAX_MS UINT32_C(120000)

/*
 * Returns the next wait. Growing windows follow each other, and a device tries once in each, at a random place that it
 * keeps during the outage. So a fleet stays evenly spread, whenever its server returns.
 */
static uint32_t backoff_ms(struct hf_backoff *b, uint16_t random, bool busy)
{
	if (b->window)
		b->window = MIN(b->window + b->window / 2, BACKOFF_MAX_MS);
	else
		*b = (struct hf_backoff){.window = BACKOFF_FIRST_MS, .place = random};
	if (busy)
		b->window = MAX(b->window, BACKOFF_BUSY_MS);
	uint32_t at = (uint32_t)((uint64_t)b->window * b->place >> 16), wait = b->rest + at;
	b->rest = b->window - at;
	return wait;
}

/* ---- Output: packets are gathered, because each write costs a modem a command and TLS a record ---- */

static void fail(hf_client *c, int error)
{
	if (!c->conn.error)
		c->conn.error = error;
}

static void report(hf_client *c, hf_event_type type, int error, uint8_t reason, const hf_message *m)
{
	hf_event event = {.type = type, .error = error, .reason = reason};
	if (m)
		event.message = *m;
	if (c->config.on_event)
		c->config.on_event(c->config.user, &event);
}

static void flush(hf_client *c)
{
	if (c->conn.output_size && !c->conn.error) {
		fail(c, c->config.transport.write(c->config.transport.context, c->conn.output, c->conn.output_size));
		c->conn.sent_at = tick(c);
	}
	c->conn.output_size = 0;
}

static void put(hf_client *c, uint32_t n, unsigned size)
{
	while (size--) {
		if (c->conn.output_size == sizeof c->conn.output)
			flush(c);
		c->conn.output[c->conn.output_size++] = (uint8_t)(n >> 8 * size);
	}
}

static void put_bytes(hf_client *c, hf_bytes b)
{
	for (size_t i = 0; i < b.size; i++)
		put(c, b.data[i], 1);
}

/* A string whose data is NULL is left out. */
static void put_string(hf_client *c, hf_bytes b)
{
	put(c, (uint32_t)b.size, b.data ? 2 : 0);
	put_bytes(c, b);
}

static uint32_t string_size(const char *s)
{
	return s ? 2 + (uint32_t)text(s).size : 0;
}

static void put_header(hf_client *c, uint32_t first, uint32_t length)
{
	put(c, first, 1);
	for (; length >= 0x80; length >>= 7)
		put(c, length | 0x80, 1);
	put(c, length, 1);
}

static unsigned no_properties_size(const hf_client *c)
{
	return c->version == 5;
}

static void put_no_properties(hf_client *c)
{
	put(c, 0, no_properties_size(c));
}

static void send_ack(hf_client *c, uint32_t type, uint16_t id, uint8_t reason)
{
	unsigned reason_size = reason && c->version == 5;
	put_header(c, type << 4 | (type == PUBREL ? 2 : 0), 2 + reason_size);
	put(c, id, 2);
	put(c, reason, reason_size);
}

/* CONNECT names no Maximum Packet Size, because a server would drop larger messages, v5 [MQTT-3.1.2-25]. */
static void send_connect(hf_client *c)
{
	enum { HAS_USER_NAME = 0x80, HAS_PASSWORD = 0x40, HAS_WILL_QOS_1 = 0x0C, HEADER_SIZE = 10, PROPERTIES_SIZE = 8 };
	const hf_config *f = &c->config;
	uint32_t length = HEADER_SIZE + string_size(f->client_id) + string_size(f->user_name) + string_size(f->password);
	if (f->will_topic)
		length += no_properties_size(c) + string_size(f->will_topic) + string_size(f->will_text);
	put_header(c, CONNECT << 4, length + (c->version == 5 ? 1 + PROPERTIES_SIZE : 0));
	put_string(c, text("MQTT"));
	put(c, c->version, 1);
	put(c, (f->user_name ? HAS_USER_NAME : 0u) | (f->password ? HAS_PASSWORD : 0u) | (f->will_topic ? HAS_WILL_QOS_1 : 0u), 1);
	put(c, f->keep_alive_s, 2);
	if (c->version == 5) {
		put(c, PROPERTIES_SIZE, 1);
		put(c, SESSION_EXPIRY, 1);
		put(c, f->session_expiry_s, 4);
		put(c, RECEIVE_MAXIMUM, 1);
		put(c, WINDOW, 2);
	}
	put_string(c, text(f->client_id));
	if (f->will_topic) {
		put_no_properties(c);
		put_string(c, text(f->will_topic));
		put_string(c, text(f->will_text));
	}
	put_string(c, text(f->user_name));
	put_string(c, text(f->password));
}

static void send_subscribe(hf_client *c)
{
	const hf_config *f = &c->config;
	uint32_t length = 2 + no_properties_size(c);
	for (size_t i = 0; i < f->subscription_count; i++)
		length += string_size(f->subscriptions[i].filter) + 1;
	put_header(c, SUBSCRIBE << 4 | 2, length);
	put(c, SUBSCRIBE_ID, 2);
	put_no_properties(c);
	for (size_t i = 0; i < f->subscription_count; i++) {
		put_string(c, text(f->subscriptions[i].filter));
		put(c, f->subscriptions[i].qos, 1);
	}
	c->conn.subscribing = true;
}

/* ---- Queue: entries lie one after the other, oldest first, each followed by its topic and payload ---- */

typedef struct {
	uint32_t payload_size;
	uint16_t topic_size;
	uint16_t id;    /* 0 until it is sent */
	uint8_t first;  /* byte of its packet */
	uint8_t awaits; /* the type of the next answer; 0 for QoS 0 */
	bool in_flight; /* on this connection */
	uint8_t strikes; /* see blame_messages */
} entry;

typedef char entry_fits_its_overhead[sizeof(entry) <= HF_QUEUE_OVERHEAD ? 1 : -1];

/* The areas may overlap if to < from. */
static void copy(void *to, const void *from, size_t size)
{
	for (size_t i = 0; i < size; i++)
		((uint8_t *)to)[i] = ((const uint8_t *)from)[i];
}

/* Reads the entry at an offset, and reports whether there is one. Entries are copied because they are not aligned. */
static bool load(const hf_client *c, size_t at, entry *e)
{
	if (at >= c->queued)
		return false;
	copy(e, c->config.queue + at, sizeof *e);
	return true;
}

static void store(hf_client *c, size_t at, const entry *e)
{
	copy(c->config.queue + at, e, sizeof *e);
}

static size_t entry_size(const entry *e)
{
	return HF_QUEUE_OVERHEAD + (size_t)e->topic_size + e->payload_size;
}

static hf_message entry_message(const hf_client *c, size_t at, const entry *e)
{
	const uint8_t *topic = c->config.queue + at + HF_QUEUE_OVERHEAD;
	return (hf_message){.topic = {topic, e->topic_size}, .payload = {topic + e->topic_size, e->payload_size},
			    .total = e->payload_size, .qos = qos_of(e->first), .retain = e->first & RETAIN};
}

static bool find(const hf_client *c, uint16_t id, size_t *at, entry *e)
{
	for (*at = 0; load(c, *at, e); *at += entry_size(e))
		if (e->id == id)
			return true;
	return false;
}

static uint16_t unused_id(hf_client *c)
{
	size_t at;
	entry e;
	do
		c->last_id++;
	while (c->last_id == 0 || c->last_id == SUBSCRIBE_ID || find(c, c->last_id, &at, &e));
	return c->last_id;
}

static int enqueue(hf_client *c, uint8_t first, uint8_t awaits, hf_bytes topic, hf_bytes payload)
{
	uint32_t most = (uint32_t)MIN(c->config.queue_size, MAX_LENGTH);
	if (payload.size > most || HF_QUEUE_OVERHEAD + (uint32_t)topic.size > most - payload.size)
		return HF_TOO_LARGE;
	entry e = {.payload_size = (uint32_t)payload.size, .topic_size = (uint16_t)topic.size, .first = first, .awaits = awaits};
	if (entry_size(&e) > c->config.queue_size - c->queued)
		return HF_QUEUE_FULL;
	store(c, c->queued, &e);
	uint8_t *to = c->config.queue + c->queued + HF_QUEUE_OVERHEAD;
	copy(to, topic.data, topic.size);
	copy(to + topic.size, payload.data, payload.size);
	c->queued += entry_size(&e);
	return HF_OK;
}

/* Reports an entry and removes it. This is the only way out of the queue. */
static void finish(hf_client *c, size_t at, const entry *e, int error, uint8_t reason)
{
	hf_message m = entry_message(c, at, e);
	report(c, HF_SENT, error, reason, &m);
	c->queued -= entry_size(e);
	copy(c->config.queue + at, c->config.queue + at + entry_size(e), c->queued - at);
}

static uint32_t remaining_length(const hf_client *c, const entry *e)
{
	return e->payload_size + 2 + e->topic_size + (e->awaits ? 2 : 0) + no_properties_size(c);
}

/* Returns why the server would close the connection over e, v5 [MQTT-3.2.2-11] [MQTT-3.2.2-14] [MQTT-3.2.2-15]. */
static int check_limits(const hf_client *c, const entry *e)
{
	if (e->awaits == PUBCOMP)
		return HF_OK;
	uint32_t length = remaining_length(c, e), size = 2 + length;
	while (length >>= 7)
		size++;
	if (c->conn.maximum_packet_size && size > c->conn.maximum_packet_size)
		return HF_TOO_LARGE;
	bool supported = qos_of(e->first) <= c->conn.maximum_qos && (c->conn.retain_available || !(e->first & RETAIN));
	return supported || e->awaits == UNSUBACK ? HF_OK : HF_UNSUPPORTED;
}

static void send_entry(hf_client *c, size_t at, entry *e)
{
	hf_message m = entry_message(c, at, e);
	uint32_t dup = e->id ? DUP : 0;
	if (e->awaits && !e->id)
		e->id = unused_id(c);
	/* If the Session holds this identifier from before a restart, the server would drop the message as a repetition. */
	if (e->awaits == PUBREC && !dup && !c->own_session)
		send_ack(c, PUBREL, e->id, 0);
	if (e->awaits == PUBCOMP) {
		send_ack(c, PUBREL, e->id, 0);
	} else if (e->awaits == UNSUBACK) {
		put_header(c, e->first, remaining_length(c, e));
		put(c, e->id, 2);
		put_no_properties(c);
		put_string(c, m.topic);
	} else {
		put_header(c, e->first | dup, remaining_length(c, e));
		put_string(c, m.topic);
		put(c, e->id, e->id ? 2 : 0);
		put_no_properties(c);
		put_bytes(c, m.payload);
	}
	if (e->awaits) {
		e->in_flight = true;
		store(c, at, e);
		c->conn.in_flight++;
		c->conn.alone = e->strikes;
		c->conn.ack_by = (c->conn.ack_by ? c->conn.ack_by : c->now + ANSWER_MS) + e->payload_size;
	}
}

/* Sends what waits, in order. Reports whether callbacks have added more, which is left to the next call. */
static bool send_queue(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	if (is_due(c, n->resume_at))
		n->resume_at = 0;
	size_t at = 0;
	entry e;
	for (size_t left = c->queued; left && load(c, at, &e); left -= entry_size(&e)) {
		if (n->error || n->resume_at || n->in_flight == n->receive_maximum)
			return false;
		if (n->in_flight && (n->alone || e.strikes))
			return false;
		int error = check_limits(c, &e);
		if (!error && !e.in_flight)
			send_entry(c, at, &e);
		if (!e.awaits)
			flush(c); /* QoS 0 stays until it is written */
		if (error || (!e.awaits && !n->error))
			finish(c, at, &e, error, 0);
		else
			at += entry_size(&e);
	}
	return at < c->queued;
}

/* Marks all entries to be sent again, v5 [MQTT-4.4.0-1]. A new Session gets them as new messages. */
static void rewind_queue(hf_client *c, bool session_present)
{
	entry e;
	for (size_t at = 0; load(c, at, &e); at += entry_size(&e)) {
		e.in_flight = false;
		if (!session_present) {
			e.id = 0;
			if (e.awaits == PUBCOMP)
				e.awaits = PUBREC; /* some servers pass a message on only at PUBREL: better twice than never */
		}
		store(c, at, &e);
	}
}

/*
 * After a DISCONNECT that can be the fault of a message, those in flight get a strike and travel alone from then on.
 * The one that ends MAX_STRIKES connections is given up, or it would keep the device away for ever.
 */
static void blame_messages(hf_client *c, uint8_t reason)
{
	/* Not authorized, Topic Filter or Name invalid, too large, payload format invalid, RETAIN or QoS not supported. */
	if (!contains(text("\x87\x8F\x90\x95\x99\x9A\x9B"), reason))
		return;
	entry e;
	for (size_t at = 0; load(c, at, &e); at += entry_size(&e)) {
		if (e.in_flight && e.awaits != PUBCOMP && ++e.strikes == MAX_STRIKES) {
			finish(c, at, &e, HF_REFUSED, reason);
			return;
		}
		store(c, at, &e);
	}
}

/* ---- Packets from the server ---- */

/* Remembers the first HOST, HOST:PORT or [IPv6]:PORT of a Server Reference, v5 section 4.11, if it is usable. */
static void remember_move(hf_client *c, hf_bytes ref)
{
	bool brackets = ref.size && ref.data[0] == '[';
	size_t i = brackets, size = 0;
	for (; i < ref.size && size < sizeof c->moved_host - 1; i++) {
		uint8_t ch = ref.data[i], lower = ch | 0x20;
		/* Nothing else may pass: a transport can put the name into a command for its modem. */
		if (!(lower >= 'a' && lower <= 'z') && !contains(text("0123456789.-_"), ch) && !(brackets && ch == ':'))
			break;
		c->moved_host[size++] = (char)ch;
	}
	bool valid = !brackets || (i < ref.size && ref.data[i++] == ']');
	uint32_t port = c->config.servers[c->server].port;
	if (i < ref.size && ref.data[i] == ':')
		for (port = 0, i++; i < ref.size && ref.data[i] >= '0' && ref.data[i] <= '9' && port <= 0xFFFF; i++)
			port = port * 10 + ref.data[i] - '0';
	valid = valid && port && port <= 0xFFFF && (i == ref.size || ref.data[i] == ' ');
	c->moved_host[valid ? size : 0] = 0;
	c->moved_port = (uint16_t)port;
}

static void on_refusal(hf_client *c, const packet *p)
{
	c->conn.reason = p->reason;
	switch (p->reason) {
	case BAD_VERSION: fail(c, HF_VERSION); break;
	case TAKEN_OVER: fail(c, HF_TAKEN_OVER); break;
	case UNAVAILABLE: case SERVER_BUSY: case MESSAGE_RATE: case QUOTA_EXCEEDED: case CONNECTION_RATE:
		fail(c, HF_BUSY);
		break;
	case USE_ANOTHER_SERVER: case SERVER_MOVED:
		remember_move(c, p->server_reference);
		fail(c, HF_MOVED);
		break;
	case BAD_CLIENT_ID: case BAD_PASSWORD: case NOT_AUTHORIZED: case BANNED: case BAD_AUTH_METHOD:
		fail(c, p->type == CONNACK ? HF_DENIED : HF_REFUSED);
		break;
	default: fail(c, p->type == CONNACK ? HF_REFUSED : HF_CLOSED);
	}
}

static void on_accepted(hf_client *c, const packet *p)
{
	struct hf_connection *n = &c->conn;
	c->state = ONLINE;
	c->excuses = c->version == 5 ? MAX_EXCUSES : 0;
	n->accepted_at = c->now;
	n->answer_by = 0;
	n->keep_alive_s = p->keep_alive_s ? MIN(p->keep_alive_s, c->config.keep_alive_s) : c->config.keep_alive_s;
	n->receive_maximum = p->receive_maximum ? MIN(p->receive_maximum, WINDOW) : WINDOW;
	n->maximum_packet_size = p->maximum_packet_size;
	n->maximum_qos = p->maximum_qos;
	n->retain_available = p->retain_available;
	if (!p->session_present) {
		c->unreleased_count = 0;
		c->subscribed = false;
		c->own_session = true;
	}
	rewind_queue(c, p->session_present);
	if (!c->subscribed && c->config.subscription_count)
		send_subscribe(c);
	report(c, HF_CONNECTED, HF_OK, 0, NULL);
}

static size_t find_unreleased(const hf_client *c, uint16_t id)
{
	size_t i = 0;
	while (i < c->unreleased_count && c->unreleased[i] != id)
		i++;
	return i;
}

/*
 * Hands a message, or a piece of it, to the application. If it declines, the connection stays for a while. The usual
 * cause is a full queue, and the acknowledgements that empty the queue come behind this message.
 */
static void on_publish(hf_client *c, const packet *p)
{
	const hf_message *m = &p->message;
	if (m->qos == 0) {
		c->config.on_message(c->config.user, m);
		return;
	}
	bool known = m->qos == 2 && find_unreleased(c, p->id) < c->unreleased_count; /* v5 [MQTT-4.3.3-10] */
	bool repeated = known && (c->conn.in.first & DUP); /* without DUP it is of a new Session whose CONNACK was lost */
	bool room = m->qos < 2 || known || c->unreleased_count < COUNT(c->unreleased);
	if (!repeated && (c->conn.leave_by || !room || !c->config.on_message(c->config.user, m))) {
		c->conn.leave_by = earlier(c->conn.leave_by, tick(c) + ANSWER_MS);
		return;
	}
	if (m->offset + m->payload.size < m->total)
		return;
	c->conn.took_message = true;
	if (m->qos == 2 && !known)
		c->unreleased[c->unreleased_count++] = p->id;
	send_queue(c); /* an answer leaves first, so that a power cut between the two repeats the question */
	send_ack(c, m->qos == 1 ? PUBACK : PUBREC, p->id, 0);
}

static void on_pubrel(hf_client *c, const packet *p)
{
	size_t i = find_unreleased(c, p->id);
	if (i < c->unreleased_count)
		c->unreleased[i] = c->unreleased[--c->unreleased_count];
	send_ack(c, PUBCOMP, p->id, 0);
}

static void on_ack(hf_client *c, const packet *p)
{
	size_t at;
	entry e;
	bool awaited = find(c, p->id, &at, &e) && e.in_flight && e.awaits == p->type;
	if (!awaited)
		return; /* servers repeat answers, also for what the device sent before it was restarted */
	c->conn.owed_by = 0;
	if (p->type == PUBREC && p->reason < FAILURE) {
		e.awaits = PUBCOMP;
		store(c, at, &e);
		send_ack(c, PUBREL, e.id, 0);
		return;
	}
	c->conn.in_flight--;
	if (p->reason == QUOTA_EXCEEDED || p->reason == ID_IN_USE || p->reason == FAILURE) {
		e.in_flight = false;
		e.id = 0;
		store(c, at, &e);
		c->conn.resume_at = c->now + ANSWER_MS;
		return;
	}
	finish(c, at, &e, p->reason < FAILURE || p->type == PUBCOMP ? HF_OK : HF_REFUSED, p->reason);
}

static void on_suback(hf_client *c, const packet *p)
{
	if (!c->conn.subscribing || p->id != SUBSCRIBE_ID || p->reasons.size != c->config.subscription_count) {
		fail(c, HF_PROTOCOL);
		return;
	}
	c->conn.subscribing = false;
	c->subscribed = true;
	for (size_t i = 0; i < p->reasons.size; i++) {
		hf_message m = {.topic = text(c->config.subscriptions[i].filter)};
		bool granted = p->reasons.data[i] < FAILURE;
		c->subscribed &= granted; /* the next connection asks again */
		report(c, HF_SUBSCRIBED, granted ? HF_OK : HF_REFUSED, p->reasons.data[i], &m);
	}
}

/* A message can only be sent again on a new connection, v5 [MQTT-4.4.0-1]. */
static void on_pingresp(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	n->answer_by = 0;
	if (is_due(c, n->owed_by))
		fail(c, HF_TIMEOUT);
	else if (n->in_flight && !n->owed_by)
		n->owed_by = c->now + OWED_MS;
}

static void on_packet(hf_client *c, const packet *p)
{
	switch (p->type) {
	case CONNACK:
		if (c->state != CONNECTING)
			fail(c, HF_PROTOCOL);
		else if (p->reason)
			on_refusal(c, p);
		else
			on_accepted(c, p);
		break;
	case DISCONNECT:
		blame_messages(c, p->reason);
		on_refusal(c, p);
		break;
	case PUBLISH: on_publish(c, p); break;
	case PUBREL: on_pubrel(c, p); break;
	case SUBACK: on_suback(c, p); break;
	case PINGRESP: on_pingresp(c); break;
	default: on_ack(c, p);
	}
}

/* ---- Input ---- */

/* Passes over a PUBLISH that cannot be decoded in the buffer. Without an answer it would block all later ones. */
static void skip_buffer(hf_client *c)
{
	struct hf_input *in = &c->conn.in;
	if (!in->id_at)
		in->id_at = 2 + ((uint32_t)c->config.input[0] << 8 | c->config.input[1]);
	for (uint32_t i = 0, at = in->received - in->buffered; i < in->buffered; i++, at++)
		if (at == in->id_at || at == in->id_at + 1)
			in->id = (uint16_t)(in->id << 8 | c->config.input[i]);
	in->buffered = 0;
	if (in->received < in->length || c->conn.leave_by)
		return;
	uint8_t qos = qos_of(in->first);
	if (qos && (!in->id || in->id_at + 2 > in->length)) {
		fail(c, HF_PROTOCOL);
		return;
	}
	report(c, HF_SKIPPED, HF_TOO_LARGE, 0, NULL);
	if (qos)
		send_ack(c, qos == 1 ? PUBACK : PUBREC, in->id, FAILURE);
}

/* Handles a buffer that is full or holds the end of a packet. Between pieces, topic and properties stay in it. */
static void take_buffer(hf_client *c)
{
	struct hf_input *in = &c->conn.in;
	bool partial = in->received < in->length;
	/* A server that does not know MQTT 5 refuses in its own format, v3.1.1 [MQTT-3.1.2-2]. */
	bool old_refusal = c->state == CONNECTING && in->length == 2 && c->config.input[1];
	reader r = {.at = c->config.input, .left = in->buffered};
	packet p;
	decode(&r, &p, in->first, c->version == 5 && !old_refusal);
	if (partial && p.type != PUBLISH) {
		fail(c, HF_TOO_LARGE);
	} else if (old_refusal && c->config.input[1] == BAD_VERSION) { /* some mix the two formats */
		fail(c, HF_VERSION);
	} else if (partial && (r.truncated || (!r.bad && !p.message.payload.size))) {
		skip_buffer(c);
	} else if (r.bad || p.topic_alias) { /* CONNECT allows no alias, v5 [MQTT-3.1.2-27] */
		fail(c, HF_PROTOCOL);
	} else {
		p.message.offset = in->received - in->buffered;
		in->buffered -= (uint32_t)p.message.payload.size;
		p.message.total = in->length - in->buffered;
		uint64_t began = c->now;
		on_packet(c, &p);
		c->conn.heard_at = tick(c);
		c->conn.packet_by += c->now - began; /* a slow application is not the network's fault */
	}
}

static void on_header_byte(hf_client *c, uint8_t byte)
{
	struct hf_connection *n = &c->conn;
	if (!add_header_byte(&n->in, byte))
		fail(c, HF_PROTOCOL);
	if (c->state == CONNECTING && n->in.first != CONNACK << 4)
		fail(c, HF_NOT_MQTT);
	if (n->probing)
		heartbeat_held(c->network, n->keep_alive_s);
	n->probing = false;
	n->ack_by = 0;
	n->packet_by = c->now + ANSWER_MS + n->in.length;
}

/* Reads once, never past the end of a packet, and reports whether there were bytes. */
static bool receive(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	struct hf_input *in = &n->in;
	uint8_t *to = c->config.input + in->buffered;
	size_t want = in->in_body ? MIN(in->length - in->received, c->config.input_size - in->buffered) : 1;
	int got = c->config.transport.read(c->config.transport.context, to, want);
	if (got <= 0) {
		fail(c, got);
		return false;
	}
	n->heard_at = tick(c);
	if (in->in_body) {
		in->buffered += (uint32_t)got;
		in->received += (uint32_t)got;
	} else {
		on_header_byte(c, *to);
	}
	bool whole = in->in_body && in->received == in->length;
	if (n->error || (!whole && in->buffered < c->config.input_size))
		return true;
	if (in->id_at)
		skip_buffer(c);
	else
		take_buffer(c);
	if (whole) {
		*in = (struct hf_input){0};
		n->packet_by = 0;
		if (n->answer_by)
			n->answer_by = c->now + ANSWER_MS; /* PINGRESP may be behind many messages */
	}
	return true;
}

/* ---- Connecting, and staying connected ---- */

static uint32_t heartbeat_ms(const hf_client *c)
{
	return 1000 * heartbeat_s(c->network, c->conn.keep_alive_s);
}

/* Returns when PINGREQ is due. A device that only sends needs it too, or it would never notice a dead link. */
static uint64_t ping_at(const hf_client *c)
{
	const struct hf_connection *n = &c->conn;
	if (c->state != ONLINE)
		return 0;
	if (n->answer_by)
		return n->sent_at + heartbeat_ms(c); /* Keep Alive also holds while a long message delays the answer */
	return earlier(MIN(n->sent_at, n->heard_at + ANSWER_MS) + heartbeat_ms(c), n->ack_by);
}

static uint64_t give_up_at(const hf_client *c)
{
	const struct hf_connection *n = &c->conn;
	return n->packet_by && c->state == ONLINE ? MIN(n->packet_by, n->heard_at + STALL_MS) : n->answer_by;
}

static void ping(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	uint64_t planned = n->sent_at + heartbeat_ms(c);
	/* Only a silence of the planned length says something about the network. After a jump of the clock it is unknown. */
	n->probing = n->heard_at <= n->sent_at + ANSWER_MS && c->now >= planned && c->now <= planned + ANSWER_MS;
	put_header(c, PINGREQ << 4, 0);
	flush(c);
	n->answer_by = earlier(n->answer_by, c->now + ANSWER_MS);
}

static void open_connection(hf_client *c)
{
	hf_server to = c->moved_host[0] ? (hf_server){c->moved_host, c->moved_port} : c->config.servers[c->server];
	fail(c, c->config.transport.open(c->config.transport.context, to.host, to.port));
	if (c->conn.error)
		return;
	c->state = CONNECTING;
	send_connect(c);
	flush(c);
	c->conn.answer_by = c->now + ANSWER_MS;
}

static void close_connection(hf_client *c, int error, uint8_t next_state)
{
	uint8_t reason = c->conn.reason;
	if (c->state == CONNECTING && !reason)
		c->subscribed = false; /* this CONNECT may have begun a new Session, which the next CONNACK calls present */
	if (c->state >= CONNECTING)
		c->config.transport.close(c->config.transport.context);
	for (size_t i = 0; i < sizeof c->conn; i++)
		((uint8_t *)&c->conn)[i] = 0; /* an assignment could put a copy on the stack */
	c->state = next_state;
	report(c, HF_DISCONNECTED, error, reason, NULL);
}

static void say_goodbye(hf_client *c)
{
	put_header(c, DISCONNECT << 4, 0);
	flush(c);
}

/* Chooses the server and version for the next attempt, and reports whether it may follow at once. */
static bool choose_server(hf_client *c, int error, bool good)
{
	/* Some old servers just hang up. So does a proxy whose server is restarting. */
	bool hung_up = error == HF_CLOSED && c->state == CONNECTING;
	if (hung_up && c->excuses) {
		c->excuses--;
	} else if ((hung_up || error == HF_VERSION) && c->version == 5 && !c->config.version) {
		c->version = 4;
		return true;
	}
	c->version = c->config.version ? c->config.version : 5;
	if (good && error != HF_MOVED)
		return false;
	if (!c->moved_host[0]) {
		c->server = (c->server + 1) % c->config.server_count;
		return c->state != ONLINE && error != HF_BUSY && ++c->failures < c->config.server_count;
	}
	if (error != HF_MOVED)
		c->moved_host[0] = 0;
	return false;
}

/* Learns from the error of a connection or an attempt, closes it, and plans the next one. */
static void recover(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	c->connect_at = tick(c);
	bool stable = c->state == ONLINE && c->now - n->accepted_at >= STABLE_MS;
	bool lost_probe = n->probing && c->now <= n->answer_by + ANSWER_MS;
	if (lost_probe)
		heartbeat_lost(c->network, n->keep_alive_s);
	if (stable || (n->error == HF_DECLINED && n->took_message))
		c->backoff.window = 0;
	if (!choose_server(c, n->error, stable || n->error == HF_DECLINED)) {
		c->failures = 0;
		if (!(stable && lost_probe))
			c->connect_at += backoff_ms(&c->backoff, random16(c), n->error == HF_BUSY || n->error == HF_TAKEN_OVER);
	}
	close_connection(c, n->error, n->error == HF_DENIED ? STOPPED : OFFLINE);
}

/* Reads, writes and checks the deadlines of an open connection. Returns when it has more to do. */
static uint64_t serve(hf_client *c)
{
	struct hf_connection *n = &c->conn;
	bool more = true;
	for (int i = 0; i < READS_PER_POLL && more && !n->error; i++)
		more = receive(c);
	if (!more && is_due(c, give_up_at(c)))
		fail(c, HF_TIMEOUT);
	if (c->state == ONLINE)
		more |= send_queue(c);
	flush(c);
	if (is_due(c, n->leave_by) || (n->leave_by && !c->queued && !c->unreleased_count)) {
		say_goodbye(c);
		fail(c, HF_DECLINED);
	}
	if (!n->error && is_due(c, ping_at(c)))
		ping(c);
	return more ? c->now : earlier(earlier(give_up_at(c), ping_at(c)), earlier(n->leave_by, n->resume_at));
}

/* ---- Public functions ---- */

/* Servers close the connection over a bad name. In the queue, one would keep the device away for ever. */
static bool is_name(hf_bytes b)
{
	return b.size && b.size <= 0xFFFF && is_utf8(b, false);
}

static bool is_topic_name(hf_bytes b)
{
	return is_name(b) && !has_wildcard(b);
}

static bool is_topic_filter(hf_bytes b)
{
	for (size_t i = 0; i < b.size; i++) {
		bool begins_level = i == 0 || b.data[i - 1] == '/', last = i + 1 == b.size;
		if (b.data[i] == '#' && !(begins_level && last))
			return false;
		if (b.data[i] == '+' && !(begins_level && (last || b.data[i + 1] == '/')))
			return false;
	}
	return is_name(b);
}

static bool is_config(const hf_config *f)
{
	const hf_transport *t = &f->transport;
	bool ok = t->open && t->read && t->write && t->close && t->now_ms && f->on_message;
	ok &= f->server_count && f->input && f->input_size >= 128 && (f->queue || !f->queue_size);
	ok &= is_name(text(f->client_id)) && (f->version == 0 || f->version == 4 || f->version == 5);
	ok &= f->user_name ? is_name(text(f->user_name)) && text(f->password).size <= 0xFFFF : !f->password;
	ok &= !f->will_topic || (is_topic_name(text(f->will_topic)) && f->will_text && text(f->will_text).size <= 0xFFFF);
	for (size_t i = 0; i < f->server_count; i++)
		ok &= f->servers && text(f->servers[i].host).size && f->servers[i].port;
	for (size_t i = 0; i < f->subscription_count; i++)
		ok &= f->subscriptions && is_topic_filter(text(f->subscriptions[i].filter)) && f->subscriptions[i].qos <= 2;
	return ok;
}

int hf_init(hf_client *c, const hf_config *config)
{
	for (size_t i = 0; i < sizeof *c; i++)
		((uint8_t *)c)[i] = 0;
	if (!is_config(config))
		return HF_INVALID;
	c->config = *config;
	if (!config->keep_alive_s)
		c->config.keep_alive_s = 600;
	if (!config->session_expiry_s)
		c->config.session_expiry_s = UINT32_C(7) * 24 * 3600;
	c->version = config->version ? config->version : 5;
	c->network = &c->default_network;
	c->random = config->seed;
	for (const char *s = config->client_id; *s; s++)
		c->random = (c->random ^ (uint8_t)*s) * UINT32_C(16777619);
	c->last_id = random16(c); /* the Session may still hold identifiers from before a restart */
	hf_start(c);
	return HF_OK;
}

uint32_t hf_poll(hf_client *c)
{
	if (c->state == STOPPED)
		return HF_FOREVER;
	tick(c);
	if (c->state == OFFLINE && c->now >= c->connect_at)
		open_connection(c);
	uint64_t next = c->state == OFFLINE ? c->connect_at : serve(c);
	if (c->conn.error) {
		recover(c);
		next = c->connect_at;
	}
	if (c->state == STOPPED)
		return HF_FOREVER;
	return next > tick(c) ? (uint32_t)(next - c->now) : 0;
}

int hf_publish(hf_client *c, const char *topic, const void *payload, size_t size, uint8_t qos, bool retain)
{
	static const uint8_t awaits[] = {0, PUBACK, PUBREC};
	if (qos > 2 || !is_topic_name(text(topic)) || (size && !payload))
		return HF_INVALID;
	return enqueue(c, (uint8_t)(PUBLISH << 4 | qos << 1 | retain), awaits[qos], text(topic), (hf_bytes){payload, size});
}

int hf_unsubscribe(hf_client *c, const char *filter)
{
	if (!is_topic_filter(text(filter)))
		return HF_INVALID;
	return enqueue(c, UNSUBSCRIBE << 4 | 2, UNSUBACK, text(filter), text(NULL));
}

void hf_set_network(hf_client *c, hf_network *network)
{
	if (c->state >= CONNECTING)
		close_connection(c, HF_NEW_NETWORK, OFFLINE);
	c->default_network = (hf_network){0};
	c->network = network ? network : &c->default_network;
	c->backoff.window = 0;
	c->failures = 0;
	c->connect_at = c->now;
}

void hf_stop(hf_client *c)
{
	if (c->state >= CONNECTING) {
		say_goodbye(c);
		close_connection(c, HF_OK, STOPPED);
	}
	c->state = STOPPED;
}

void hf_start(hf_client *c)
{
	if (c->state == STOPPED && c->config.client_id)
		c->state = OFFLINE;
}

size_t hf_queued(const hf_client *c)
{
	return c->queued;
}

const char *hf_strerror(int error)
{
	switch (error) {
	case HF_OK: return "no error";
	case HF_INVALID: return "a setting, topic or QoS is not valid";
	case HF_QUEUE_FULL: return "the queue is full";
	case HF_TOO_LARGE: return "too large for the buffer or the server";
	case HF_NO_ADDRESS: return "the server's name does not resolve";
	case HF_UNREACHABLE: return "the server cannot be reached";
	case HF_TLS: return "TLS has failed: check port, certificates and date";
	case HF_MODEM: return "the modem is silent or garbles bytes";
	case HF_CLOSED: return "the connection was closed";
	case HF_TIMEOUT: return "the server does not answer in time";
	case HF_NOT_MQTT: return "the answer is not MQTT: a captive portal, or the wrong port";
	case HF_PROTOCOL: return "the server has sent an invalid packet";
	case HF_VERSION: return "the server does not speak this version of MQTT";
	case HF_BUSY: return "the server is busy";
	case HF_TAKEN_OVER: return "another device uses this Client Identifier";
	case HF_MOVED: return "the server has moved";
	case HF_DENIED: return "access denied: check Client Identifier, User Name and password";
	case HF_REFUSED: return "refused by the server";
	case HF_UNSUPPORTED: return "the server does not support this QoS or RETAIN";
	case HF_DECLINED: return "the device could not take a message";
	case HF_NEW_NETWORK: return "the network has changed";
	default: return "unknown error";
	}
}
