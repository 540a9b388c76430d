/*
 * Replies of any size. When the reply to a request with REPLIES_STREAMED outgrows its room, the
 * executor continues to execute each command once, and the client's server collects the replies in
 * a *continuation*. It keeps each reply in the cheapest of these forms:
 *
 *     the reply to                 is kept as                      and produced by
 *     any command, if it is small  a copy
 *     a read                       the values that it names        executing the read
 *     a pop, or SET with GET       the value before the write      the command, up to result_fits
 *     XREADGROUP, XCLAIM, HGETDEL  that value, and an outline      outline_render
 *
 * Values are held by reference (store/values/held_values.h), and released as the client reads. Only
 * a command that does not name its keys, such as KEYS, holds a whole database. Other clients do not
 * wait for the reply, and it never crosses the network between servers.
 *
 * The request's reply has `is_continued`, and its data name the continuation:
 *
 *     VALUE_LOAN u8 │ server u64 │ number u64
 *
 * Until the client's connection takes it, a continuation is one of its server's loans
 * (store/large_values/loans.h), and expires like them.
 */
#ifndef STORE_EXECUTOR_CONTINUATION_H
#define STORE_EXECUTOR_CONTINUATION_H

#include "store/commands/store.h"

struct continuation;
struct reply_recorder;
struct value_sink;

/* ---- reply_recorder.c: for the executor ---- */

/* Replies may hold this many strings of VALUE_SIZE_MAX bytes even if memory is full. */
enum { HELD_FREE_VALUES = 4 };

/* Begins a continuation for the `commands` of a batch, or for a single command if empty. Takes over
 * store->replies and the loans of the request so far. Returns NULL if this server has no use for
 * the replies; the other functions accept that. */
struct reply_recorder *recorder_new(struct store *store, struct slice commands, bool is_logged);

/*
 * Executes a command with the same effect as executor_discarded, and keeps its reply. The returned
 * reply has no data. Its status is a limit error if the replies need too much memory and the
 * request can still fail without an effect.
 */
void recorder_execute(struct reply_recorder *recorder, struct store *store,
                      const struct command *command, struct reply *reply);

/* Returns the buffer for the replies to commands that are not executed (batch_add_reply), or NULL.
 */
struct buf *recorder_copies(struct reply_recorder *recorder);

/* Frees the recorder. Unless `reply` has an error status, makes it refer to the continuation. */
void recorder_finish(struct reply_recorder *recorder, struct store *store, struct reply *reply);

/* ---- continuation.c: for the client's server ---- */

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

/* Whether a reply that is still to be produced holds a whole database. */
bool continuation_holds_database(const struct continuation *continuation);

/* Limits the scratch memory of a read. The commands of a log entry have no such limit here, because
 * the entry has already taken effect. */
void continuation_limit_scratch(struct continuation *continuation, size_t size);

/* Returns the size of its buffers. */
size_t continuation_memory(const struct continuation *continuation);

/* No command may be running. The held values go to `garbage`. Takes NULL. */
void continuation_free(struct continuation *continuation, struct elements_garbage *garbage);

#endif
