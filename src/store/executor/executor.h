/*
 * The executor enforces the limits, so that no command can crash or exhaust a server by forgetting
 * a check. Every decision depends only on the state and the entry, so all servers agree.
 *
 *     limit     amount                               beyond it
 *     reply     store->room                          KV_ERR_REPLY_TOO_LARGE, unless the reply is
 *                                                    streamed (continuation.h) or discarded
 *     work      work_budget.h                        KV_ERR_TOO_MUCH_WORK
 *     memory    the entry's struct entry_budget     KV_ERR_FULL; in a cache that can make room,
 *                                                    KV_ERR_BUSY, and the client's server retries
 *
 *     form of the entry    what exceeding a limit does
 *     single command       it has no effect
 *     pipeline             it ends before that command, and the rest is sent again
 *     transaction          none of its commands has an effect
 *
 * Below LEVEL_WORK, a reply that is too large fails only its own command in a transaction.
 *
 * The memory budget is a ceiling for the weight of the whole state (map_weight), not an amount for
 * one entry. So it also covers the entries that were in flight when the leader chose it.
 * A transaction or script is judged by its net growth. What it adds and removes again, and the old
 * values that it keeps for a rollback, only have to fit the budget's scratch memory.
 *
 * Changes are undone with a savepoint (store/values/savepoint.h). That costs a copy of each tree
 * path that is written, so a savepoint is taken only for a write near a limit, or a transaction
 * that could reach a limit. Commands that build a large result also call growth_fits as they go, to
 * stop in time.
 *
 * Entries without a budget are those below LEVEL_BUDGETS, and the effects of scripts below
 * LEVEL_WORK. They have no memory limit and the work limits of those releases.
 */
#ifndef STORE_EXECUTOR_EXECUTOR_H
#define STORE_EXECUTOR_EXECUTOR_H

#include "store/commands/store.h"
#include "store/encoding/command.h"

/* Executes a write that is a whole entry, or the content of a JOIN: a batch or a single command.
 * The caller has set store->room and store->budget. */
void executor_run(struct store *store, const struct command *command, struct reply *reply);

/* Executes one write, which is not a batch, within the limits that `store` has now. */
void executor_write(struct store *store, const struct command *command, struct reply *reply);

/* The same for any command of a batch: a write, a read or a guard. */
void executor_one(struct store *store, const struct command *command, struct reply *reply);

/* The same with a drain that discards the reply to a write, or that probes a read. A read whose
 * reply overflows has the status 0. */
void executor_drained(struct store *store, const struct command *command, struct drain *drain,
                      struct reply *reply);

/* The same for a command whose reply is not needed. A read only finds out whether it exceeds a
 * limit. The reply has no data. */
void executor_discarded(struct store *store, const struct command *command, struct reply *reply);

/* Whether a command has failed only because its reply has to be streamed. */
static inline bool executor_must_continue(const struct store *store, const struct reply *reply)
{
    return reply->status == KV_ERR_REPLY_TOO_LARGE && store->budget.replies == REPLIES_STREAMED &&
           !store->lacks_scratch;
}

/* Makes a continuation for such a command, which is not in a batch. Executes it if it is a write.
 */
void executor_continue(struct store *store, const struct command *command, struct reply *reply);

/* Frees the map's deleted trees now, with pause points. */
void executor_free_garbage(struct map *map);

/* Whether the reply says that the command has exceeded one of the executor's limits. */
bool reply_exceeds_limit(const struct reply *reply);

/* Call this when a command exceeds a limit on functions or users, which Redis does not have. It
 * rolls back the enclosing script, and from LEVEL_WORK on also the enclosing transaction. */
void note_limit(struct store *store);

/* Returns the work that a single command may do on this state. */
uint64_t executor_single_work(const struct store *store);

static inline bool executor_has_budget(const struct store *store)
{
    return store->budget.weight_max != 0;
}

/* Whether the entry follows the rules of LEVEL_BUDGETS. A fork follows the rules of the entry that
 * will log its effects, which has a budget only from LEVEL_WORK on. */
static inline bool executor_logs_budget(const struct store *store)
{
    return store->notes == NULL ? executor_has_budget(store) : executor_has_work_limit(store);
}

/* Whether the reply says that the memory budget was exceeded. */
static inline bool reply_lacks_memory(const struct reply *reply)
{
    return (reply->status == KV_ERR_FULL || reply->status == KV_ERR_BUSY) && reply->count > 0;
}

/* Returns by how many bytes the state may still grow. */
uint64_t growth_left(const struct store *store);

/* Whether the state may grow by `weight` more. Returns false with the status set: the command must
 * then change nothing. */
bool growth_fits(struct store *store, uint64_t weight, struct reply *reply);

/* Whether a finished transaction or script has left the state within the budget, or no larger than
 * it was. Returns false with the status set: the caller must then undo it. */
bool net_growth_fits(const struct store *store, struct reply *reply);

/* Returns the room for a write's reply that need not fit a frame. Every server builds that reply,
 * so it is smaller when memory is short. */
size_t executor_large_room(const struct store *store, size_t request_size);

/* Whether the commands of a transaction may exceed a budget, so that they must be undone. Many
 * light deletes count only if `counts_deletes`. */
bool transaction_needs_savepoint(struct slice batch, bool counts_deletes);

/* Whether an encoded command may make the state larger, so that it is refused when memory or disk
 * are full. A batch does if one of its commands does. */
bool write_needs_space(struct slice bytes);

#endif
