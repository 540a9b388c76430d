/*
 * A Redis replica, which moves to a random server every few seconds and asks to resume there.
 *
 * Whatever a server sends under a replication id and offset must equal the effects of the committed
 * entries, as the reference state machine has them. So all servers send the same bytes, and none of
 * an uncommitted write. The replica skips the RDB file of a full sync.
 */
#ifndef SIM_SCENARIOS_REPLICA_CLIENT_H
#define SIM_SCENARIOS_REPLICA_CLIENT_H

#include "base/bytes.h"
#include "sim/run.h"

/* Returns NULL if this run has no replica. The other functions accept NULL. */
struct replica_client *replica_client_new(struct simulation *simulation);
void replica_client_free(struct replica_client *client);

/* Records the entry that the reference has just applied. Returns true if the model must ignore the
 * entry, because it is a KV.SOURCE. */
bool replica_client_applied(struct replica_client *client, struct slice command);

#endif
