#include "transport.h"

#include <errno.h>

#include "lwip/api.h"
#include "lwip/sockets.h"
#include "lwip/sys.h"

#define TIMEOUT_MS 20000 /* to connect, and for each write */

static int fd = -1;

static bool ready_for(short events, uint32_t ms)
{
	struct pollfd p = {.fd = fd, .events = events};
	return lwip_poll(&p, 1, (int)ms) > 0;
}

static bool resolve(const char *host, ip_addr_t *ip)
{
#if LWIP_DNS
	return netconn_gethostbyname(host, ip) == ERR_OK && IP_IS_V4_VAL(*ip);
#else
	return ipaddr_aton(host, ip) && IP_IS_V4_VAL(*ip);
#endif
}

static void close_socket(void *context)
{
	(void)context;
	lwip_close(fd);
	fd = -1;
}

static int open_socket(void *context, const char *host, uint16_t port)
{
	ip_addr_t ip;
	if (!resolve(host, &ip))
		return HF_NO_ADDRESS;
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = lwip_htons(port), .sin_addr = {ip_2_ip4(&ip)->addr}};
	fd = lwip_socket(AF_INET, SOCK_STREAM, 0);
	if (fd < 0)
		return HF_UNREACHABLE;
	int error = -1;
	socklen_t size = sizeof error;
	lwip_fcntl(fd, F_SETFL, O_NONBLOCK);
	if ((lwip_connect(fd, (struct sockaddr *)&to, sizeof to) == 0 || errno == EINPROGRESS) && ready_for(POLLOUT, TIMEOUT_MS))
		lwip_getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
	if (error)
		close_socket(context);
	return error ? HF_UNREACHABLE : HF_OK;
}

static int read_socket(void *context, uint8_t *data, size_t size)
{
	(void)context;
	ssize_t got = lwip_recv(fd, data, size, 0);
	if (got > 0)
		return (int)got;
	return got < 0 && errno == EWOULDBLOCK ? 0 : HF_CLOSED;
}

static int write_socket(void *context, const uint8_t *data, size_t size)
{
	(void)context;
	uint32_t began = sys_now();
	for (size_t done = 0; done < size;) {
		uint32_t spent = sys_now() - began;
		if (spent >= TIMEOUT_MS || !ready_for(POLLOUT, TIMEOUT_MS - spent))
			return HF_TIMEOUT;
		ssize_t sent = lwip_send(fd, data + done, size - done, 0);
		if (sent > 0)
			done += (size_t)sent;
		else if (errno != EWOULDBLOCK)
			return HF_CLOSED;
	}
	return HF_OK;
}

static uint32_t now_ms(void *context)
{
	(void)context;
	return sys_now();
}

const hf_transport transport = {NULL, open_socket, read_socket, write_socket, close_socket, now_ms};

void transport_wait(uint32_t ms)
{
	if (fd >= 0)
		ready_for(POLLIN, ms);
	else
		sys_msleep(ms);
}
