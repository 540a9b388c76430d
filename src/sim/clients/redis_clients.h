/*
 * The Redis clients of a run. Each is a process on its own host and connects to any server. A
 * client sends one pipeline at a time. After an error, a lost connection, or sometimes for no
 * reason, it connects to another server.
 */
#ifndef SIM_CLIENTS_REDIS_CLIENTS_H
#define SIM_CLIENTS_REDIS_CLIENTS_H

#include "sim/run.h"

struct redis_clients;

enum { REDIS_CLIENTS_MAX = 2 };

struct redis_clients *redis_clients_new(struct workload *workload);
void redis_clients_free(struct redis_clients *clients);
size_t redis_clients_count(const struct redis_clients *clients);
void redis_clients_begin(struct redis_clients *clients);

/* Starts all clients that are down. */
void redis_clients_heal(struct redis_clients *clients);
/* Makes every client send a request, unless it waits for a reply. */
void redis_clients_probe(struct redis_clients *clients);
/* Returns how many pipelines still wait for replies. */
size_t redis_clients_open(const struct redis_clients *clients);
/* Returns the longest timeout of all clients. */
uint64_t redis_clients_timeout_us(const struct redis_clients *clients);

#endif
