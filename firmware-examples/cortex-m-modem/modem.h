/* A transport over a modem that speaks Espressif's AT commands and joins its network by itself. */
#ifndef MODEM_H
#define MODEM_H

#include "holdfast.h"

extern const hf_transport modem_transport;

/* Sleeps for ms, or until the modem has news about its connection. */
void modem_wait(uint32_t ms);

#endif
