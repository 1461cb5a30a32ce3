#include "net.h"

#include <errno.h>
#include <mbedtls/error.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TIMEOUT_MS 20000 /* for each address, for the handshake, and for each write */

/* CLOCK_BOOTTIME runs on during suspend, as the timers of NATs and servers do. */
static uint32_t now_ms(void *context)
{
	(void)context;
	struct timespec t;
	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint32_t)t.tv_sec * 1000 + (uint32_t)(t.tv_nsec / 1000000);
}

/* mbedtls_net_send and mbedtls_net_recv use these codes for plain sockets too. */
static bool would_block(int result)
{
	return result == MBEDTLS_ERR_SSL_WANT_READ || result == MBEDTLS_ERR_SSL_WANT_WRITE;
}

/* Reports whether the socket has become ready for what is wanted within TIMEOUT_MS after began. */
static bool await(int fd, int wanted, uint32_t began)
{
	struct pollfd p = {.fd = fd, .events = wanted == MBEDTLS_ERR_SSL_WANT_READ ? POLLIN : POLLOUT};
	int ready;
	do {
		uint32_t spent = now_ms(NULL) - began;
		ready = spent < TIMEOUT_MS ? poll(&p, 1, (int)(TIMEOUT_MS - spent)) : 0;
	} while (ready < 0 && errno == EINTR);
	return ready > 0;
}

static bool succeeded(const char *what, int result)
{
	if (result < 0) {
		char cause[160];
		mbedtls_strerror(result, cause, sizeof cause);
		fprintf(stderr, "%s: %s\n", what, cause);
	}
	return result >= 0;
}

static int connect_to(const struct addrinfo *a)
{
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = -1;
	if (fd < 0)
		return -1;
	socklen_t size = sizeof error;
	bool begun = connect(fd, a->ai_addr, a->ai_addrlen) == 0 || errno == EINPROGRESS;
	if (begun && await(fd, MBEDTLS_ERR_SSL_WANT_WRITE, now_ms(NULL)))
		getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
	if (!error)
		return fd;
	close(fd);
	return -1;
}

static int handshake(struct net *n, const char *host)
{
	if (mbedtls_ssl_session_reset(&n->ssl) || mbedtls_ssl_set_hostname(&n->ssl, host))
		return HF_TLS;
	mbedtls_ssl_set_bio(&n->ssl, &n->socket, mbedtls_net_send, mbedtls_net_recv, NULL);
	uint32_t began = now_ms(NULL);
	int result;
	while (would_block(result = mbedtls_ssl_handshake(&n->ssl)))
		if (!await(n->socket.fd, result, began))
			return HF_TIMEOUT;
	char cause[256];
	if (result == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED &&
	    mbedtls_x509_crt_verify_info(cause, sizeof cause, "", mbedtls_ssl_get_verify_result(&n->ssl)) > 0)
		fputs(cause, stderr);
	return succeeded(host, result) ? HF_OK : HF_TLS;
}

static void net_close(void *context)
{
	struct net *n = context;
	if (n->tls)
		mbedtls_ssl_close_notify(&n->ssl);
	mbedtls_net_free(&n->socket);
}

static int net_open(void *context, const char *host, uint16_t port)
{
	struct net *n = context;
	char service[6];
	snprintf(service, sizeof service, "%d", port);
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *addresses;
	if (getaddrinfo(host, service, &hints, &addresses))
		return HF_NO_ADDRESS;
	for (struct addrinfo *a = addresses; a && n->socket.fd < 0; a = a->ai_next)
		n->socket.fd = connect_to(a);
	freeaddrinfo(addresses);
	if (n->socket.fd < 0)
		return HF_UNREACHABLE;
	int error = n->tls ? handshake(n, host) : HF_OK;
	if (error)
		net_close(n);
	return error;
}

static int net_read(void *context, uint8_t *data, size_t size)
{
	struct net *n = context;
	int got = n->tls ? mbedtls_ssl_read(&n->ssl, data, size) : mbedtls_net_recv(&n->socket, data, size);
	if (would_block(got))
		return 0;
	return got > 0 ? got : HF_CLOSED;
}

static int net_write(void *context, const uint8_t *data, size_t size)
{
	struct net *n = context;
	for (uint32_t began = now_ms(NULL); size;) {
		int sent = n->tls ? mbedtls_ssl_write(&n->ssl, data, size) : mbedtls_net_send(&n->socket, data, size);
		if (sent > 0) {
			data += sent;
			size -= (size_t)sent;
		} else if (!would_block(sent)) {
			return HF_CLOSED;
		} else if (!await(n->socket.fd, sent, began)) {
			return HF_TIMEOUT;
		}
	}
	return HF_OK;
}

hf_transport net_init(struct net *n)
{
	n->tls = false;
	mbedtls_net_init(&n->socket);
	return (hf_transport){n, net_open, net_read, net_write, net_close, now_ms};
}

static bool use_certificate(struct net *n, const char *cert_file, const char *key_file)
{
	mbedtls_x509_crt_init(&n->certificate);
	mbedtls_pk_init(&n->key);
	return succeeded(cert_file, mbedtls_x509_crt_parse_file(&n->certificate, cert_file)) &&
	       succeeded(key_file, mbedtls_pk_parse_keyfile(&n->key, key_file, NULL)) &&
	       succeeded(cert_file, mbedtls_ssl_conf_own_cert(&n->config, &n->certificate, &n->key));
}

bool net_use_tls(struct net *n, const char *ca_file, const char *cert_file, const char *key_file)
{
	n->tls = true;
	mbedtls_ssl_init(&n->ssl);
	mbedtls_ssl_config_init(&n->config);
	mbedtls_x509_crt_init(&n->authorities);
	mbedtls_entropy_init(&n->entropy);
	mbedtls_ctr_drbg_init(&n->random);
	if (!succeeded("random numbers", mbedtls_ctr_drbg_seed(&n->random, mbedtls_entropy_func, &n->entropy, NULL, 0)) ||
	    !succeeded(ca_file, mbedtls_x509_crt_parse_file(&n->authorities, ca_file)) ||
	    !succeeded("TLS", mbedtls_ssl_config_defaults(&n->config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
							  MBEDTLS_SSL_PRESET_DEFAULT)))
		return false;
	mbedtls_ssl_conf_min_version(&n->config, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3); /* TLS 1.2 */
	mbedtls_ssl_conf_authmode(&n->config, MBEDTLS_SSL_VERIFY_REQUIRED);
	mbedtls_ssl_conf_ca_chain(&n->config, &n->authorities, NULL);
	mbedtls_ssl_conf_rng(&n->config, mbedtls_ctr_drbg_random, &n->random);
	if (cert_file && !use_certificate(n, cert_file, key_file))
		return false;
	return succeeded("TLS", mbedtls_ssl_setup(&n->ssl, &n->config));
}
