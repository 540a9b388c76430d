/*
 * The Redis clients of a run. Each is a process on its own host and connects to any server. A
 * client sends one pipeline at a time. After an error, a lost connection, or sometimes for no
 * reason, it connects to another server.
 */
#ifndef SIM_REDIS_CLIENTS_H
#define SIM_REDIS_CLIENTS_H

#include "sim/run.h"

enum { REDIS_CLIENTS_MAX = 2 };

size_t redis_clients_count(const struct simulation *simulation);

/* Makes every client send a request, unless it is already waiting for a reply. */
void redis_clients_probe(struct simulation *simulation);
/* Returns the longest timeout of all clients. */
uint64_t redis_clients_timeout_us(const struct simulation *simulation);

#endif
