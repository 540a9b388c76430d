/*
 * A client that publishes messages which need several parts between servers, and a subscriber at
 * any server. The messages come from pipelines and from transactions.
 *
 * The subscriber must get each message whole and at most once. The messages of one connection must
 * arrive in order. To keep runs cheap, the servers use tiny parts.
 */
#ifndef SIM_SCENARIOS_LARGE_MESSAGES_H
#define SIM_SCENARIOS_LARGE_MESSAGES_H

#include "sim/run.h"

struct large_messages;

/* Returns NULL if this run has no such clients. The other functions accept NULL. */
struct large_messages *large_messages_new(struct workload *workload);
void large_messages_begin(struct large_messages *clients);
void large_messages_free(struct large_messages *clients);

#endif
