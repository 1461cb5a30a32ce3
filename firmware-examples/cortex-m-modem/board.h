/* All that the example needs of its hardware. For another board, write board.c anew. */
#ifndef BOARD_H
#define BOARD_H

#include <stddef.h>
#include <stdint.h>

void board_init(void);
uint32_t board_now_ms(void);
void board_sleep(void); /* until a byte from the modem or the next tick of the clock */
void board_print(const char *text);

int board_modem_get(void); /* the next byte, or -1 if there is none yet */
void board_modem_put(uint8_t byte);
void board_modem_reset(void); /* pulses the modem's reset pin */

/* For the vector table. */
#define BOARD_MODEM_IRQ 2
void board_on_tick(void);
void board_on_modem(void);

#endif
