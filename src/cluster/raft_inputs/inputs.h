/* What the clock, the disk and other servers tell Raft. The other parts may hold an input back, or
 * take note of it. cluster/step.h carries out the effects. */
#ifndef CLUSTER_RAFT_INPUTS_INPUTS_H
#define CLUSTER_RAFT_INPUTS_INPUTS_H

#include "base/bytes.h"
#include "kvapp/raft.h"

struct kvapp_node;

void inputs_start(struct kvapp_node *node);
void inputs_stored(struct kvapp_node *node);
/* Tells Raft the time if core.wake_ms has been reached. Returns whether it did. */
bool inputs_time(struct kvapp_node *node);
/* Hands a message of another server to Raft, with the encoded entries if it is an append. Returns
 * an error if the entries are malformed. */
int inputs_message(struct kvapp_node *node, const struct raft_message *message,
                   struct slice entries);

/* For node_callbacks. */
void inputs_on_leadership_lost(struct kvapp_node *node);

/* Turns this new server of a split into a voter of the child. Returns false if its log does not
 * allow that now. */
bool inputs_cut(struct kvapp_node *node, struct raft_cut cut);

#endif
