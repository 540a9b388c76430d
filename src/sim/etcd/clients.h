/*
 * Clients of etcd's API, which some runs have. Each has one connection to any server, with some
 * calls in flight and a stream of watches. It changes the server after an error, when a call takes
 * too long, and now and then without a reason.
 */
#ifndef SIM_ETCD_CLIENTS_H
#define SIM_ETCD_CLIENTS_H

#include "base/bytes.h"

struct etcd_clients;
struct record;
struct workload;

/* Returns NULL if this run has no such clients. All other functions accept NULL. */
struct etcd_clients *etcd_clients_new(struct workload *workload);
void etcd_clients_free(struct etcd_clients *clients);
void etcd_clients_begin(struct etcd_clients *clients);

/* Takes the command of a committed entry. Returns false if it is none of etcd's calls. */
bool etcd_clients_applied(struct etcd_clients *clients, const struct record *record,
                          struct slice command);

/* When the workload is quiet, the clients wait until all leases have ended, read all keys, let
 * their watches catch up, and compact. Returns what is still missing, or NULL. */
const char *etcd_clients_missing(const struct etcd_clients *clients);

#endif
