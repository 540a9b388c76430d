/* Runs the queued scripts of the leader: script_runner.c. */
#ifndef SCRIPTS_RUNNER_SCRIPT_RUNNER_H
#define SCRIPTS_RUNNER_SCRIPT_RUNNER_H

#include "cluster/requests/request.h"

struct resp_writer;
struct script_state;

/* Call it after the Redis front and the search engine exist. */
void script_runner_init(struct kvapp_node *node);
void script_runner_done(struct kvapp_node *node);

/* See struct runner_hooks in cluster/feature.h. */
uint64_t script_runner_batch(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                             uint64_t room);
bool script_runner_may_continue(const struct kvapp_node *node);
void script_runner_cancel(struct kvapp_node *node);
void script_runner_kill(const struct request *request, struct slice command);
bool script_runner_is_busy(const struct kvapp_node *node);
bool script_runner_shares_state(const struct kvapp_node *node);

/* Gives a cancelled task its slices, and queues the scripts that have given way to searches again.
 */
void script_runner_step(struct kvapp_node *node);
bool script_runner_is_drained(const struct kvapp_node *node);
/* As script_runner_cancel, but waits for the end of the task. */
void script_runner_stop(struct kvapp_node *node);

/* Returns the state of the script that has paused, or NULL. */
struct script_state *script_runner_paused(const struct kvapp_node *node);

/* Appends the running function's details for FUNCTION STATS, or null. */
void script_runner_describe(const struct kvapp_node *node, const struct resp_writer *writer);

#endif
