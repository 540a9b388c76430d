/*
 * Redis's scripts (EVAL and its variants) in a cluster. The leader runs a script on a fork of the
 * state (script_state.h), and logs the writes that changed something there as one entry.
 * Scripts are therefore atomic, as in Redis, and all servers reach the same state, even if a run
 * depends on random numbers, the time, or the order of a table's fields.
 */
#ifndef SCRIPTS_STATE_SCRIPT_H
#define SCRIPTS_STATE_SCRIPT_H

#include "redis/state/resp/resp_write.h"
#include "scripts/state/lua/lua_interpreter.h"
#include "wire/peer_frames/script_request.h"

/*
 * Appends the script request for an EVAL to `out`. The text has passed script_check. `arguments`
 * are those of EVAL, beginning with the number of keys. Returns false and appends an error to the
 * writer if they are invalid.
 */
bool script_translate(struct slice text, const struct slice *arguments, size_t count,
                      const struct script_caller *caller, const struct resp_writer *writer,
                      struct buf *out);

/* Appends what FUNCTION STATS tells about the function that runs on the state, or null. */
void script_put_running(const struct script_state *state, const struct resp_writer *writer);
/* Returns the time since the running script began. */
uint64_t script_duration_ms(const struct script_state *state);

/* Checks the size of a script and that it compiles, or appends an error. */
bool script_check(struct lua_interpreter *interpreter, struct slice text,
                  const struct resp_writer *writer);

/*
 * Executes a request, which has passed script_request_check, on the state. Appends the reply in
 * Redis's protocol, or for a transaction the reply to a batch. Appends the commands that are to be
 * logged to `entries`, each with its size (u32) in front: none if the script has changed nothing,
 * and otherwise usually one. Several are applied as one (store/kv/multi_entry.c). If the changes
 * are too large for that, the one entry is a JOIN, and state->upload_bytes must be logged before
 * it. Returns false if the state must not be used any more. `seed` is for the script's random
 * numbers.
 */
bool script_run(struct lua_interpreter *interpreter, struct script_state *state,
                struct slice request, uint32_t seed, struct buf *answer, struct buf *entries);

/* As script_run, but only for a single script with its text in place, and leaves the changes in the
 * state: for script_transaction.c. */
bool script_answer(struct lua_interpreter *interpreter, struct script_state *state,
                   struct slice request, uint32_t seed, struct buf *answer);

/* The first line of a script can say how it is to be run: "#!lua flags=no-writes,allow-oom". */
struct script_header {
    size_t size;    /* bytes, without the line break; 0: the script has no header */
    unsigned flags; /* enum function_flag */
};

/* Returns false and appends an error if the header is invalid. `writer` may be NULL. */
bool script_header_read(struct slice text, const struct resp_writer *writer,
                        struct script_header *ret_header);

/* ---- script_transaction.c ---- */

/* Executes a transaction or a pipeline, and appends the replies. Returns false if its first request
 * took too much work or has replies that are too large. The replies then report that, and the state
 * must not be used any more. */
bool script_transaction_run(struct lua_interpreter *interpreter, struct script_state *state,
                            struct slice request, uint32_t seed, struct buf *replies);

/* Appends a reply with this status for every command; in a pipeline, of the first request only. */
void script_transaction_refuse(struct slice request, int status, struct buf *replies);

#endif
