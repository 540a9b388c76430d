/* Runs the queued scripts of the leader: script_runner.c. */
#ifndef CLUSTER_SCRIPT_QUEUE_SCRIPT_RUNNER_H
#define CLUSTER_SCRIPT_QUEUE_SCRIPT_RUNNER_H

#include "cluster/requests/request.h"

struct script_state;

/* Runs queued scripts, and stages at most `room` entries for them, starting at index `first`. The
 * whole log must be applied. Returns the number of entries. A long script continues in the next
 * call. */
uint64_t script_runner_batch(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                             uint64_t room);

/* Whether script_runner_batch may continue although entries are not applied yet: it has paused
 * between two requests, and its fork has the effects of the whole log. */
bool script_runner_may_continue(const struct kvapp_node *node);

/* Returns the state of the script that has paused, or NULL. */
struct script_state *script_runner_paused(const struct kvapp_node *node);

/* Whether a fork, or a result that waits for its entries, shares the nodes of the state. */
bool script_runner_shares_state(const struct kvapp_node *node);

/* Returns the feature level that the first script's writes need, once, or 0. The script runs again
 * when the cluster has that level. */
uint32_t script_runner_take_level(struct kvapp_node *node);

/* Serves a SCRIPT_KILL request: ends the running script, and replies. */
void script_runner_kill(const struct request *request, struct slice command);

/* Cancels the script that has paused, and drops the results of scripts. All scripts are in the
 * queue afterwards, unless the task needs more slices to end and has borrowed its request. */
void script_runner_cancel(struct kvapp_node *node);

/* Within a script whose index is being built: cancels the script, so that it has no effect. It
 * starts again when a scan has ended, and fails if that takes too long. */
void script_runner_await_index(struct kvapp_node *node);

/* Gives such a task its slices, and queues the scripts that have given way to searches again. */
void script_runner_step(struct kvapp_node *node);

/* Whether a script is running or deferred, so that requests may take longer than usual. */
bool script_runner_is_busy(const struct kvapp_node *node);
bool script_runner_is_drained(const struct kvapp_node *node);

/* As script_runner_cancel, but waits for the end of the task. */
void script_runner_stop(struct kvapp_node *node);

#endif
