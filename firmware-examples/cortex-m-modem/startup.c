/* What a vendor's start-up code and C library would bring: vectors, variables, and the functions that compilers call. */
#include "board.h"

extern uint8_t stack_top[], bss_begin[], bss_end[], data_begin[], data_end[], data_image[];
int main(void);

void *memcpy(void *to, const void *from, size_t size)
{
	for (size_t i = 0; i < size; i++)
		((uint8_t *)to)[i] = ((const uint8_t *)from)[i];
	return to;
}

void *memset(void *to, int byte, size_t size)
{
	for (size_t i = 0; i < size; i++)
		((uint8_t *)to)[i] = (uint8_t)byte;
	return to;
}

void on_reset(void)
{
	memcpy(data_begin, data_image, (uintptr_t)data_end - (uintptr_t)data_begin);
	memset(bss_begin, 0, (uintptr_t)bss_end - (uintptr_t)bss_begin);
	main();
	for (;;)
		board_sleep();
}

static void on_fault(void)
{
	board_print("fault: restarting\n");
	*(volatile uint32_t *)0xE000ED0C = 0x05FA0004; /* AIRCR: key and SYSRESETREQ */
	for (;;)
		board_sleep();
}

__attribute__((section(".vectors"), used)) static const union {
	void (*handler)(void);
	void *stack;
} vectors[] = {
	[0] = {.stack = stack_top},
	[1] = {on_reset},
	[2] = {on_fault}, /* NMI */
	[3] = {on_fault}, /* HardFault */
	[15] = {board_on_tick},
	[16 + BOARD_MODEM_IRQ] = {board_on_modem},
};
