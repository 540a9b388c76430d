/*
 * Replies of any size. When the reply to a request with REPLIES_STREAMED outgrows its room, the
 * executor freezes the state and sets the remaining commands aside as a *continuation*:
 *
 *     every server           command 1 │ command 2 │ commands 3, 4: effects only
 *     the client's server    reply 1   │ reply 2   └─freeze─► commands 3, 4 again, on the frozen
 *                                                             state, as fast as the client reads
 *
 * Commands are deterministic, so the second execution returns what the first one would have. Its
 * writes only change the private copy. Other clients do not wait for it, and the reply never
 * crosses the network between servers.
 *
 * The request's reply has `is_continued`, and its data name the continuation:
 *
 *     VALUE_LOAN u8 │ server u64 │ number u64
 *
 * Until the client's connection takes it, a continuation is one of its server's loans
 * (large/loans.h), and expires like them.
 */
#ifndef STATE_COMMANDS_EXECUTOR_CONTINUATION_H
#define STATE_COMMANDS_EXECUTOR_CONTINUATION_H

#include "state/commands/store.h"

struct continuation;
struct value_sink;

/* ---- for the executor ---- */

/* Freezes the store for `commands`, which are encoded as in a batch. Takes over store->replies and
 * the loans of the request so far. Returns the continuation's number. Only the client's server
 * does that, because writes to frozen trees take memory. */
uint64_t continuation_begin(struct store *store, struct slice commands, bool is_logged);

/* Makes `reply` refer to a continuation. */
void continuation_refer(struct store *store, uint64_t number, struct reply *reply);

/* ---- for the client's server ---- */

/* Returns the continuation of a reply, which the caller then owns. Returns NULL if it has expired,
 * or belongs to another server. */
struct continuation *continuation_take(struct loans *loans, const struct reply *reply);

/* Frees the continuation of a reply that no client of this server will read, if it has one. */
void continuation_drop(struct loans *loans, const struct reply *reply);

/*
 * Returns the reply to the next command of the request, starting with the first. The reply is valid
 * until the next call. A large value goes to sink->put_values in chunks, and the returned reply has
 * only its last chunk. May pause (base/pause.h).
 */
struct reply continuation_next(struct continuation *continuation, const struct value_sink *sink);

/* Returns the loans to which these replies refer. They do not expire. */
struct loans *continuation_loans(struct continuation *continuation);

/* Returns the frozen keys. */
const struct map *continuation_map(const struct continuation *continuation);

/* Limits the scratch memory of a read. The commands of a log entry have no such limit here, because
 * the entry has already taken effect. */
void continuation_limit_scratch(struct continuation *continuation, size_t size);

/* Makes the running command stop soon, and all later ones fail. */
void continuation_cancel(struct continuation *continuation);

/* Returns the size of its buffers. */
size_t continuation_memory(const struct continuation *continuation);

/* No command may be running. The frozen trees go to `garbage`. Takes NULL. */
void continuation_free(struct continuation *continuation, struct elements_garbage *garbage);

#endif
