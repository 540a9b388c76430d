/*
 * Clients that share queues and collections. The first one only pushes elements and writes; the
 * others also wait for elements, on any server, with timeouts from a millisecond on, or without
 * one. Each has one request at a time. When the run ends, the first one pushes elements until no
 * client waits.
 */
#ifndef SIM_COLLECTIONS_COLLECTION_CLIENTS_H
#define SIM_COLLECTIONS_COLLECTION_CLIENTS_H

#include "sim/collections/collection_requests.h"

struct collection_clients;

enum { COLLECTION_CLIENTS_MAX = 3 };

struct collection_clients *collection_clients_new(struct workload *workload);
void collection_clients_free(struct collection_clients *clients);
void collection_clients_begin(struct collection_clients *clients);

/* The next functions are like those of redis_clients.h. */
void collection_clients_heal(struct collection_clients *clients);
size_t collection_clients_open(const struct collection_clients *clients);

struct collection_requests *collection_clients_requests(struct collection_clients *clients);

#endif
