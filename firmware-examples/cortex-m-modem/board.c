/* Arm's MPS2 with the AN385 image, as QEMU has it: a Cortex-M3 with CMSDK UARTs. */
#include "board.h"

struct uart {
	volatile uint32_t data, state, control, interrupts, divider;
};
struct systick {
	volatile uint32_t control, reload, value;
};

#define CONSOLE ((struct uart *)0x40004000)
#define MODEM ((struct uart *)0x40005000)
#define RESET_PIN ((struct uart *)0x40006000) /* QEMU leads no GPIO of this board outside, so a byte is the pulse */
#define SYSTICK ((struct systick *)0xE000E010)
#define NVIC_ENABLE (*(volatile uint32_t *)0xE000E100)

enum { CPU_HZ = 25000000, BAUD = 115200, TICK_MS = 10 };
enum { TX = 1, RX = 2, RX_INTERRUPT = 8 }; /* in state: full; in control: enabled */

static volatile uint32_t now_ms;

/* Bytes from the modem. The interrupt owns head, the program tail; head - tail <= sizeof ring. */
static volatile uint8_t ring[512];
static volatile uint32_t head, tail;

void board_init(void)
{
	CONSOLE->divider = CPU_HZ / BAUD;
	CONSOLE->control = TX;
	RESET_PIN->divider = CPU_HZ / BAUD;
	RESET_PIN->control = TX;
	MODEM->divider = CPU_HZ / BAUD;
	MODEM->control = TX | RX | RX_INTERRUPT;
	NVIC_ENABLE = 1 << BOARD_MODEM_IRQ;
	SYSTICK->reload = CPU_HZ / 1000 * TICK_MS - 1;
	SYSTICK->value = 0;
	SYSTICK->control = 7; /* on, with interrupt, from the processor's clock */
}

void board_on_tick(void)
{
	now_ms += TICK_MS;
}

/* A full ring drops bytes. modem.c asks for less than fits, and notices a loss. */
void board_on_modem(void)
{
	MODEM->interrupts = RX;
	while (MODEM->state & RX) {
		uint8_t byte = (uint8_t)MODEM->data;
		if (head - tail < sizeof ring)
			ring[head++ % sizeof ring] = byte;
	}
}

uint32_t board_now_ms(void)
{
	return now_ms;
}

/* WFI also ends for an interrupt that is masked, so none is missed between the check and the sleep. */
void board_sleep(void)
{
	__asm__ volatile("cpsid i" ::: "memory");
	if (head == tail)
		__asm__ volatile("wfi");
	__asm__ volatile("cpsie i" ::: "memory");
}

static void put(struct uart *uart, uint8_t byte)
{
	while (uart->state & TX) {
	}
	uart->data = byte;
}

void board_print(const char *text)
{
	while (*text)
		put(CONSOLE, (uint8_t)*text++);
}

int board_modem_get(void)
{
	if (head == tail)
		return -1;
	uint8_t byte = ring[tail % sizeof ring];
	tail++;
	return byte;
}

void board_modem_put(uint8_t byte)
{
	put(MODEM, byte);
}

void board_modem_reset(void)
{
	put(RESET_PIN, 0);
}
