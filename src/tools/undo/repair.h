/*
 * Carries out the plan in rounds, until it has nothing left to write:
 *
 *     plan ─► write ─► read the cluster's log ─► plan ─► ...
 *
 * The servers keep no tombstones, so no condition can detect that the application has just removed
 * something that was missing. The log shows it, and the next round corrects it.
 */
#ifndef TOOLS_UNDO_REPAIR_H
#define TOOLS_UNDO_REPAIR_H

#include "tools/undo/undo_replay.h"
#include "tools/undo/writers.h"

/* Returns how many bytes undo may add to the data, which leaves room for the application.
 * UINT64_MAX: the cluster does not tell. */
uint64_t repair_room(struct kvapp_client *client);

/* Returns false if it had to stop early, with the reason in writer->error. Of `ret_writer`, only
 * the two texts remain valid. */
bool repair_run(struct plan *plan, struct undo_replay *replay,
                const struct kvapp_client_options *options, struct key_writer *ret_writer);

#endif
