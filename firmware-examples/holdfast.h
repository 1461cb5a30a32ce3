/*
 * An MQTT 3.1.1 and 5 client that keeps a device reachable. C99, no allocation, no C library.
 *
 * Fill in an hf_config, call hf_init, then call hf_poll for as long as the device runs. The client connects, keeps the
 * connection alive and connects again by itself. Its Session is always persistent.
 *
 * A client belongs to one thread. on_message and on_event may call hf_publish, hf_unsubscribe and the functions that
 * only read; nothing else may be called from a callback.
 */
#ifndef HOLDFAST_H
#define HOLDFAST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* hf_strerror has a sentence for each error. */
enum hf_error {
	HF_OK = 0,
	/* From calls. */
	HF_INVALID = -1,
	HF_QUEUE_FULL = -2,
	HF_TOO_LARGE = -3,
	/* From the transport. */
	HF_NO_ADDRESS = -4,
	HF_UNREACHABLE = -5,
	HF_TLS = -6,
	HF_MODEM = -7,
	HF_CLOSED = -8,
	HF_TIMEOUT = -9,
	/* From the server. */
	HF_NOT_MQTT = -10,
	HF_PROTOCOL = -11,
	HF_VERSION = -12,
	HF_BUSY = -13,
	HF_TAKEN_OVER = -14,
	HF_MOVED = -15,
	HF_DENIED = -16,
	HF_REFUSED = -17,
	HF_UNSUPPORTED = -18,
	/* From the application. */
	HF_DECLINED = -19,
	HF_NEW_NETWORK = -20
};

#define HF_FOREVER UINT32_MAX /* from hf_poll: the client has stopped */
#define HF_QUEUE_OVERHEAD 12  /* bytes that a queued message takes beside its topic and payload */

/* Bytes that somebody else owns. Text has no NUL at its end. */
typedef struct {
	const uint8_t *data;
	size_t size;
} hf_bytes;

/*
 * A message, valid until the callback returns. One that is larger than the input buffer comes in pieces, in order. The
 * last piece has offset + payload.size == total. After a lost connection the message begins again at offset 0.
 */
typedef struct {
	hf_bytes topic, payload;
	hf_bytes response_topic, correlation_data; /* MQTT 5; empty if there is none */
	uint32_t offset, total;
	uint8_t qos;
	bool retain;
} hf_message;

typedef enum {
	HF_CONNECTED,
	HF_DISCONNECTED, /* an attempt has failed or a connection has ended; after HF_DENIED the client stops */
	HF_SUBSCRIBED,   /* the server has answered for the Topic Filter in message.topic */
	HF_SENT,         /* message leaves the queue: the server has it, or error says why it never will */
	HF_SKIPPED       /* a message is dropped, because its topic and properties alone fill the input buffer */
} hf_event_type;

/* What has happened, valid until the callback returns. */
typedef struct {
	hf_event_type type;
	int error;      /* an hf_error */
	uint8_t reason; /* the server's Reason Code in the numbers of MQTT 5, or 0 */
	hf_message message;
} hf_event;

/* The platform. All functions are required, and get context. Errors are those of hf_error. */
typedef struct {
	void *context;
	/* Connects. May block, and must give up by itself. After an error nothing is left open. */
	int (*open)(void *context, const char *host, uint16_t port);
	/* Returns how many bytes it has read, 0 if none are there yet, or an error. Does not wait for the network. */
	int (*read)(void *context, uint8_t *data, size_t size);
	/* Writes all bytes, 256 at most, and returns HF_OK or an error. May block, and must give up by itself. */
	int (*write)(void *context, const uint8_t *data, size_t size);
	/* Is called once for each successful open, before the next one. */
	void (*close)(void *context);
	/* Returns milliseconds since any moment. The clock may wrap and jump, and should run while the device sleeps. */
	uint32_t (*now_ms)(void *context);
} hf_transport;

typedef struct {
	const char *host;
	uint16_t port;
} hf_server;

typedef struct {
	const char *filter;
	uint8_t qos;
} hf_subscription;

/* The settings. hf_init copies them; what they point to must live as long as the client. */
typedef struct {
	/* Required. */
	hf_transport transport;
	const hf_server *servers; /* tried in turn, the last good one first */
	size_t server_count;
	const char *client_id; /* always the same, and of this device alone */
	uint8_t *input;        /* for one packet from the server, 128 bytes at least */
	size_t input_size;
	/*
	 * Returns true if the device has taken the message; only then is it acknowledged. After false the client sends its
	 * queue and connects anew, so that the server repeats this message and the later ones. QoS 0 is never repeated.
	 */
	bool (*on_message)(void *user, const hf_message *message);

	/* Optional. */
	void (*on_event)(void *user, const hf_event *event);
	void *user;
	uint8_t *queue; /* for what is published, until the server has it */
	size_t queue_size;
	const char *user_name, *password;     /* a password needs a User Name */
	const char *will_topic, *will_text;   /* the Will, with QoS 1 */
	const hf_subscription *subscriptions; /* made after hf_init and for each new Session; inbox/CLIENT_ID needs none */
	size_t subscription_count;
	uint32_t seed;             /* a random number, new at each start; it is mixed with client_id */
	uint32_t session_expiry_s; /* MQTT 5; 0 is 7 days */
	uint16_t keep_alive_s;     /* the longest heartbeat; 0 is 600 */
	uint8_t version;           /* 4 is MQTT 3.1.1, 5 is MQTT 5; 0 tries 5, then 3.1.1 */
} hf_config;

/* What the client has learned about one network. All zeros is a new one. It may be stored and loaded as bytes. */
typedef struct {
	uint32_t lost_s;     /* the silence that last lost a connection, or 0 */
	uint16_t interval_s; /* the silence to try next */
	uint16_t streak;     /* heartbeats answered since that loss */
} hf_network;

/* The fields below are private. They are here so that a client can be a static variable. */

/* Everything that ends with the Network Connection. Times are those of hf_client.now; a deadline of 0 is none. */
struct hf_connection {
	uint64_t accepted_at, sent_at, heard_at;
	uint64_t answer_by; /* CONNACK or PINGRESP */
	uint64_t ack_by;    /* if the server is still silent then, PINGREQ asks whether it is there */
	uint64_t packet_by; /* the rest of a packet that has begun */
	uint64_t leave_by;  /* set once a message was declined */
	uint64_t resume_at; /* the queue pauses, because the server could not take a message */
	uint64_t owed_by;   /* the server answers pings, and must acknowledge a message by then */
	int error;          /* the first one; hf_poll then closes the connection */
	uint8_t reason;
	bool probing, subscribing, took_message;
	bool alone; /* the message in flight may have ended an earlier connection */

	/* The server's limits; in_flight <= receive_maximum. */
	uint32_t maximum_packet_size;
	uint16_t keep_alive_s, receive_maximum, in_flight;
	uint8_t maximum_qos;
	bool retain_available;

	/* The packet being read; buffered <= received <= length. */
	struct hf_input {
		uint32_t length, received, buffered;
		uint32_t id_at; /* of a PUBLISH that is skipped: where its Packet Identifier is, else 0 */
		uint16_t id;
		uint8_t first, header_size;
		bool in_body;
	} in;

	uint16_t output_size;
	uint8_t output[256];
};

typedef struct {
	hf_config config;
	struct hf_connection conn;
	uint64_t now, connect_at; /* milliseconds that never wrap or go back */
	uint32_t clock, random;
	struct hf_backoff {
		uint32_t window, rest, place;
	} backoff;
	hf_network *network, default_network;
	size_t server, failures; /* the server in use; how many have failed since the last wait */
	size_t queued;           /* bytes of config.queue */
	uint16_t last_id, moved_port;
	uint16_t unreleased[64]; /* QoS 2 messages that were taken and wait for PUBREL */
	uint8_t unreleased_count, state, version;
	uint8_t excuses; /* hang-ups that may yet come before MQTT 3.1.1 is tried */
	bool subscribed;
	bool own_session; /* it has begun after hf_init */
	char moved_host[128];
} hf_client;

/* Prepares a client, which must not be moved afterwards. Returns HF_OK or HF_INVALID. */
int hf_init(hf_client *client, const hf_config *config);

/*
 * Does what is due, and returns how many milliseconds the device may sleep. Call it sooner when bytes arrive, and after
 * any call that changes the client. It blocks only in callbacks.
 */
uint32_t hf_poll(hf_client *client);

/*
 * Copies a message into the queue, also while there is no connection. Returns HF_OK, HF_QUEUE_FULL (try later),
 * HF_TOO_LARGE (larger than the whole queue) or HF_INVALID. After HF_OK it leaves only with an HF_SENT event.
 */
int hf_publish(hf_client *client, const char *topic, const void *payload, size_t size, uint8_t qos, bool retain);

/* Ends a subscription of the Session, such as one of an older firmware. It is queued and reported like a message. */
int hf_unsubscribe(hf_client *client, const char *filter);

/*
 * Says that the device has joined a network. The client drops its connection and connects without waiting. It keeps
 * what it learns in *network until the next call. With NULL it learns anew, in memory of its own.
 */
void hf_set_network(hf_client *client, hf_network *network);

/* Sends DISCONNECT and closes the connection. Session and queue stay. */
void hf_stop(hf_client *client);

/* Lets a client connect again after hf_stop or HF_DENIED. */
void hf_start(hf_client *client);

/* Returns how many bytes of the queue are in use. */
size_t hf_queued(const hf_client *client);

/* Returns a static text for an hf_error. */
const char *hf_strerror(int error);

#ifdef __cplusplus
}
#endif
#endif
