/*
 * A client that subscribes to a channel on any server, and clients that publish to it on others.
 *
 * A message names the connection on which it was published, and counts from 1 there. The subscriber
 * gets the messages of each such connection in this order, none twice, and after the faults none is
 * missing. When the run ends, messages are published until some have arrived.
 */
#ifndef SIM_CLIENTS_SUBSCRIPTION_CLIENTS_H
#define SIM_CLIENTS_SUBSCRIPTION_CLIENTS_H

#include "sim/run.h"

struct subscription_clients;

enum { SUBSCRIPTION_CLIENTS_MAX = 3 };

struct subscription_clients *subscription_clients_new(struct workload *workload);
void subscription_clients_free(struct subscription_clients *clients);
void subscription_clients_begin(struct subscription_clients *clients);

/* The next functions are like those of redis_clients.h. */
void subscription_clients_heal(struct subscription_clients *clients);
/* Returns 1 as long as messages must still arrive. */
size_t subscription_clients_open(const struct subscription_clients *clients);

#endif
