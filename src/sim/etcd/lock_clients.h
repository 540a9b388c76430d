/*
 * Clients of etcd's auth and locks, which some runs have instead of those of clients.h. A stranger
 * enables auth at some time, and reads without a token before and after that. Two contenders take
 * turns with a lock, and log in when a server asks them to.
 *
 *   - A server that has refused the stranger never answers it again, also after a restart. No
 *     linearizable read is answered after AuthEnable was.
 *   - At the revision of a Lock's response, its key is the oldest one of the lock.
 *   - The holder's key stays the oldest one until the holder unlocks or its lease ends.
 *   - After the last fault, each contender's Lock gets an answer.
 */
#ifndef SIM_ETCD_LOCK_CLIENTS_H
#define SIM_ETCD_LOCK_CLIENTS_H

#include "base/bytes.h"

struct lock_clients;
struct workload;

/* Returns NULL if this run has no such clients. All other functions accept NULL. */
struct lock_clients *lock_clients_new(struct workload *workload);
void lock_clients_free(struct lock_clients *clients);
void lock_clients_begin(struct lock_clients *clients);

/* Whether these clients, or the leader for their leases, have logged the command. */
bool lock_clients_wrote(const struct lock_clients *clients, struct slice command);

/* Whether the workload is quiet, and each contender has had its last turn. */
bool lock_clients_are_finished(const struct lock_clients *clients);

#endif
