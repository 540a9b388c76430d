/* The leader's checks of the first queued script request, before it runs and before its effects are
 * logged. `entries` are as script_run returns them. */
#ifndef CLUSTER_SCRIPT_QUEUE_SCRIPT_CHECKS_H
#define CLUSTER_SCRIPT_QUEUE_SCRIPT_CHECKS_H

#include "base/bytes.h"

struct kvapp_node;
struct request;

/* Rejects and dequeues the request if one of its non-script commands needs disk space that is not
 * available. */
bool script_commands_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);

/* The same if one of its scripts or commands has crashed a server. */
bool script_suspects_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);
/* The same if one of its non-script commands has an absolute expiry time that would come early. */
bool script_expiries_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);
/* The same if a split has moved one of the request's keys since the front checked them. */
bool script_slots_rejected(struct kvapp_node *node, const struct request *request,
                           struct slice bytes);

/* Whether the script has to wait until the cluster has reached a feature level. Then it stays in
 * the queue, and runs again. */
bool script_needs_level(struct kvapp_node *node, struct slice entries);

/* Rejects the request if the disk is full, or if its effects have crashed a server. */
bool script_effects_rejected(struct kvapp_node *node, const struct request *request,
                             struct slice entries, size_t messages_size);

/* Fails a request whose reply could not be logged ahead of its effects. It cannot run again under
 * the same tag, because the client's server may have a part of this reply. */
void script_fail_undelivered(const struct request *request, bool lacks_memory);

/* Returns the limit on a script's changes, which every member must be able to apply. */
size_t script_changes_size_max(const struct kvapp_node *node);

#endif
