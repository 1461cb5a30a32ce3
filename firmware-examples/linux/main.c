/* A gateway that can be pushed to. It prints each message and answers with a copy. Your own work goes into on_message. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "net.h"

static const char usage[] =
	"Usage: gateway -i CLIENT_ID [OPTION]... HOST [HOST]...\n"
	"Prints what is sent to inbox/CLIENT_ID, and answers to devices/CLIENT_ID/up.\n\n"
	"  -p PORT    default 1883, with -a 8883\n"
	"  -a FILE    use TLS, and trust the authorities in this PEM file\n"
	"  -c FILE    the device's certificate; needs -a and -k\n"
	"  -k FILE    its key\n"
	"  -u NAME    User Name; the password is taken from MQTT_PASSWORD\n"
	"  -t FILTER  also subscribe to this\n"
	"  -w TEXT    the Will, to devices/CLIENT_ID/up\n"
	"  -V 4|5     speak only MQTT 3.1.1, or only MQTT 5\n";

enum { MAX_HOSTS = 8 };

static hf_client client;
static struct net net;
static char answer_topic[256];
static const char *ca_file, *cert_file, *key_file;

static bool on_message(void *user, const hf_message *m)
{
	(void)user;
	if (m->topic.size == strlen(answer_topic) && !memcmp(m->topic.data, answer_topic, m->topic.size))
		return true; /* with -t '#' it would answer its own answers */
	bool last = m->offset + m->payload.size == m->total;
	hf_bytes answer = m->offset ? (hf_bytes){(const uint8_t *)"too long", 8} : m->payload;
	if (last && hf_publish(&client, answer_topic, answer.data, answer.size, m->qos, false) == HF_QUEUE_FULL)
		return false;
	if (m->offset == 0)
		printf("%.*s ", (int)m->topic.size, (const char *)m->topic.data);
	fwrite(m->payload.data, 1, m->payload.size, stdout);
	if (last)
		putchar('\n');
	if (fflush(stdout) || ferror(stdout)) {
		perror("gateway: standard output");
		exit(1); /* the message is not acknowledged, and comes again */
	}
	return true;
}

static void on_event(void *user, const hf_event *e)
{
	static const char *const names[] = {"connected", "disconnected", "subscribed", "sent", "skipped a message"};
	(void)user;
	bool failed = e->error && (e->type == HF_SUBSCRIBED || e->type == HF_SENT);
	fprintf(stderr, "%s%s", failed ? "not " : "", names[e->type]);
	if (e->message.topic.size)
		fprintf(stderr, " to %.*s", (int)e->message.topic.size, (const char *)e->message.topic.data);
	if (e->error)
		fprintf(stderr, ": %s", hf_strerror(e->error));
	if (e->error && e->reason)
		fprintf(stderr, " (0x%02X)", (unsigned)e->reason);
	fputc('\n', stderr);
}

static void need(bool condition, const char *advice)
{
	if (!condition) {
		fprintf(stderr, "gateway: %s\n\n%s", advice, usage);
		exit(2);
	}
}

static long number(long least, long most, const char *advice)
{
	char *end;
	long n = strtol(optarg, &end, 10);
	need(!*end && n >= least && n <= most, advice);
	return n;
}

static void parse_arguments(hf_config *config, int argc, char **argv)
{
	static hf_server servers[MAX_HOSTS];
	static hf_subscription subscription = {.qos = 2};
	uint16_t port = 0;
	for (int option; (option = getopt(argc, argv, "i:p:a:c:k:u:t:w:V:")) != -1;) {
		switch (option) {
		case 'i': config->client_id = optarg; break;
		case 'p': port = (uint16_t)number(1, 65535, "-p takes a number from 1 to 65535"); break;
		case 'a': ca_file = optarg; break;
		case 'c': cert_file = optarg; break;
		case 'k': key_file = optarg; break;
		case 'u': config->user_name = optarg; break;
		case 't': need(!subscription.filter, "give -t once"); subscription.filter = optarg; break;
		case 'w': config->will_text = optarg; break;
		case 'V': config->version = (uint8_t)number(4, 5, "-V takes 4 or 5"); break;
		default: need(false, "check the options");
		}
	}
	const char *id = config->client_id;
	need(id && strlen(id) <= 200 && !strpbrk(id, "+#"), "give -i a name of up to 200 bytes, without + and #");
	need(optind < argc && argc - optind <= MAX_HOSTS, "name 1 to 8 hosts");
	need(!cert_file == !key_file && (ca_file || !cert_file), "-c and -k need each other, and -a");
	if (!port)
		port = ca_file ? 8883 : 1883;
	for (; optind < argc; optind++) {
		need(argv[optind][0] != '-', "put the options before the hosts");
		servers[config->server_count++] = (hf_server){argv[optind], port};
	}
	snprintf(answer_topic, sizeof answer_topic, "devices/%s/up", id);
	config->servers = servers;
	config->subscriptions = &subscription;
	config->subscription_count = subscription.filter ? 1 : 0;
	config->password = config->user_name ? getenv("MQTT_PASSWORD") : NULL;
	config->will_topic = config->will_text ? answer_topic : NULL;
}

/* Returns a descriptor that becomes readable at SIGINT or SIGTERM. If there is none, they end the program as usual. */
static int watch_signals(void)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	int fd = signalfd(-1, &set, SFD_CLOEXEC);
	if (fd >= 0)
		sigprocmask(SIG_BLOCK, &set, NULL);
	return fd;
}

int main(int argc, char **argv)
{
	static uint8_t input[4096], queue[65536];
	hf_config config = {
		.transport = net_init(&net),
		.input = input, .input_size = sizeof input,
		.queue = queue, .queue_size = sizeof queue,
		.on_message = on_message, .on_event = on_event,
	};
	parse_arguments(&config, argc, argv);
	if (getrandom(&config.seed, sizeof config.seed, GRND_NONBLOCK) < 0)
		config.seed = config.transport.now_ms(&net);
	need(hf_init(&client, &config) == HF_OK, "a host, or the value of -i, -u or -t, is empty or not valid");
	if (ca_file && !net_use_tls(&net, ca_file, cert_file, key_file))
		return 2;

	signal(SIGPIPE, SIG_IGN);
	int signals = watch_signals();
	for (uint32_t wait_ms; (wait_ms = hf_poll(&client)) != HF_FOREVER;) {
		struct pollfd fds[] = {{.fd = signals, .events = POLLIN}, {.fd = net.socket.fd, .events = POLLIN}};
		if (poll(fds, 2, (int)wait_ms) > 0 && fds[0].revents) {
			hf_stop(&client);
			return 0;
		}
	}
	return 1;
}
