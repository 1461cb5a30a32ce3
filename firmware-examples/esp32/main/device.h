/* The part of the example that needs only lwIP, and nothing else of ESP-IDF. */
#ifndef DEVICE_H
#define DEVICE_H

#include "holdfast.h"

/*
 * Answers each message with a copy, for ever. Returns only if a setting is not valid.
 * joined reports whether the device has joined a network since the last call.
 */
int device_run(hf_server server, const char *client_id, uint32_t seed, bool (*joined)(void));

#endif
