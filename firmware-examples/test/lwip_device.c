/*
 * Runs the ESP32 example on lwIP itself, in a process. The stack has one interface that leads nowhere. A listener
 * inside it relays the device's connection to descriptor 3, which the test has connected to a node.
 */
#include <pthread.h>
#include <unistd.h>

#include "check.h"
#include "esp32/main/device.h"
#include "lwip/sockets.h"
#include "lwip/tcpip.h"

#define ADDRESS "10.0.0.1"
enum { NODE_FD = 3, PORT = 1883 };

static int listener, device;

static void *relay_down(void *unused)
{
	char data[512];
	for (ssize_t n; (n = read(NODE_FD, data, sizeof data)) > 0;)
		WANT(lwip_send(device, data, (size_t)n, 0), n);
	lwip_shutdown(device, SHUT_WR);
	return unused;
}

static void *relay_up(void *unused)
{
	char data[512];
	pthread_t thread;
	CHECK((device = lwip_accept(listener, NULL, NULL)) >= 0);
	lwip_close(listener);
	WANT(pthread_create(&thread, NULL, relay_down, NULL), 0);
	for (ssize_t n; (n = lwip_recv(device, data, sizeof data, 0)) > 0;)
		if (write(NODE_FD, data, (size_t)n) != n)
			break;
	return unused;
}

static err_t init_interface(struct netif *interface)
{
	interface->mtu = 1500;
	interface->flags = NETIF_FLAG_UP | NETIF_FLAG_LINK_UP;
	return ERR_OK;
}

static bool joined(void)
{
	static int calls;
	return calls++ == 0;
}

int main(void)
{
	static struct netif interface;
	ip4_addr_t address = {ipaddr_addr(ADDRESS)}, mask = {ipaddr_addr("255.255.255.0")};
	tcpip_init(NULL, NULL);
	LOCK_TCPIP_CORE();
	CHECK(netif_add(&interface, &address, &mask, NULL, NULL, init_interface, tcpip_input));
	UNLOCK_TCPIP_CORE();

	struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = lwip_htons(PORT)};
	pthread_t thread;
	listener = lwip_socket(AF_INET, SOCK_STREAM, 0);
	WANT(lwip_bind(listener, (struct sockaddr *)&at, sizeof at), 0);
	WANT(lwip_listen(listener, 1), 0);
	WANT(pthread_create(&thread, NULL, relay_up, NULL), 0);
	return device_run((hf_server){ADDRESS, PORT}, "door-7", 0, joined);
}
