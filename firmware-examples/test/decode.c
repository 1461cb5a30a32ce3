/* Prints a line for each packet on standard input. Before each packet stand its version and two bytes of size. */
#include <stdio.h>
#include <stdlib.h>

#include "holdfast.c"

static void print_bytes(hf_bytes b)
{
	putchar(' ');
	for (size_t i = 0; i < b.size; i++)
		printf("%02x", b.data[i]);
}

static void print_packet(const packet *p)
{
	printf("%d", p->id);
	if (p->type == PUBLISH) {
		printf(" %d %d %d", p->message.qos, p->message.retain, p->topic_alias);
		print_bytes(p->message.topic);
		print_bytes(p->message.response_topic);
		print_bytes(p->message.correlation_data);
		print_bytes(p->message.payload);
	} else if (p->type == SUBACK || p->type == UNSUBACK) {
		print_bytes(p->reasons);
	} else {
		printf(" %d", p->reason);
		print_bytes(p->server_reference);
	}
	if (p->type == CONNACK)
		printf(" %d %d %d %d %d %u", p->session_present, p->retain_available, p->maximum_qos, p->keep_alive_s,
		       p->receive_maximum, p->maximum_packet_size);
	putchar('\n');
}

int main(void)
{
	for (uint8_t head[3]; fread(head, sizeof head, 1, stdin);) {
		size_t size = (size_t)head[1] << 8 | head[2];
		uint8_t *data = malloc(size); /* exactly as large, so that ASan sees a read behind it */
		if (fread(data, 1, size, stdin) != size)
			abort();
		reader r = {.at = data, .left = size};
		struct hf_input in = {0};
		while (!in.in_body && !r.bad)
			require(&r, add_header_byte(&in, (uint8_t)get_number(&r, 1)));
		require(&r, in.length == r.left);
		packet p;
		decode(&r, &p, in.first, head[0] == 5);
		if (r.bad)
			puts("refused");
		else
			print_packet(&p);
		free(data);
	}
	return 0;
}
