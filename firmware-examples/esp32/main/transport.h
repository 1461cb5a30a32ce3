/* A transport over lwIP's sockets, for one connection. */
#ifndef TRANSPORT_H
#define TRANSPORT_H

#include "holdfast.h"

extern const hf_transport transport;

/* Blocks the task for ms, or until bytes arrive. */
void transport_wait(uint32_t ms);

#endif
