/*
 * Follows the cluster's log while undo writes. The servers keep no tombstones, so the condition
 * "the key is missing" also holds for a key that the application has just deleted. The log shows
 * such deletes: the plan skips the keys that are not sent yet, and the follower deletes the others
 * again, provided that undo's write is still their last one.
 */
#ifndef TOOLS_UNDO_LOG_FOLLOWER_H
#define TOOLS_UNDO_LOG_FOLLOWER_H

#include "client/log.h"
#include "tools/undo/plan.h"

/* The caller sets the first four fields, which are borrowed, and zeroes the rest. */
struct log_follower {
    struct plan *plan;
    struct log_fetch *fetch; /* applies the entries to plan->later */
    const struct kvapp_client_options *options;
    struct kvapp_client *client; /* for the deletes; not the writer's */

    struct kvapp_client *reader; /* has a short timeout, to move on from a failed server */
    uint64_t due_ns;
    char error[512]; /* why following has ended early; empty: it has not */
};

/* Call it before the first write. The replay must be current. */
void log_follower_begin(struct log_follower *follower);

/* Catches up about once per second. Returns false after an error; then writing must stop. */
bool log_follower_poll(struct log_follower *follower);

/* Catches up after the last write, also after Ctrl-C, and frees the follower's resources. Returns
 * false if a deleted key may have come back. */
bool log_follower_finish(struct log_follower *follower);

#endif
