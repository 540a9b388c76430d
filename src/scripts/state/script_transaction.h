/*
 * Requests that mix scripts and commands (script_request.h). A command batch of the store cannot
 * have scripts. So the leader runs such a request on a script state, and logs its changes as one
 * entry, as for a single script:
 *
 *     GET a │ EVAL ... │ INCR b         what the client has sent
 *     SET x ...  │ INCR b               what is logged
 *
 * A transaction is executed completely or not at all, and begins with the guards of WATCH. Of a
 * pipeline, the leader may execute only the first requests. The store's executor
 * (store/executor/batch.c) executes each command, skips what a guard covers, and writes
 * the replies.
 *
 * The reply has the form of a reply to a batch, with one reply for each command and script. For a
 * script, the reply's data is the script's result.
 *
 * On a fork, the leader can roll back a transaction that does not fit, so the log needs no marks
 * for transactions.
 */
#ifndef SCRIPTS_STATE_SCRIPT_TRANSACTION_H
#define SCRIPTS_STATE_SCRIPT_TRANSACTION_H

#include "scripts/state/lua_interpreter.h"

/* Executes a transaction or a pipeline, and appends the replies. Returns false if its first request
 * took too much work or has replies that are too large. The replies then report that, and the state
 * must not be used any more. */
bool script_transaction_run(struct lua_interpreter *interpreter, struct script_state *state,
                            struct slice request, uint32_t seed, struct buf *replies);

/* Appends a reply with this status for every command; in a pipeline, of the first request only. */
void script_transaction_refuse(struct slice request, int status, struct buf *replies);

#endif
