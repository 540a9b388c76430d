/*
 * Redis's "transactions" commands. MULTI starts to queue requests, which are translated
 * immediately. EXEC moves them into the pipeline batch, where they count as one request.
 *
 *     WATCH key        reads the key's revision and notes it
 *     KV.FENCE key n   notes a revision that the client knows, such as the token of a lock. It may
 *                      come before MULTI or after it, since many clients put all commands of a
 *                      pipeline between MULTI and EXEC
 *     EXEC             guard: key 1 has its revision │ guard: key 2 ... │ the queued commands
 *
 * Every server checks the guards when it applies the batch, so no other write can come between. A
 * key gets a new revision when it is written, and also when it is created again after it expired or
 * was deleted. So a comparison of revisions notices every change, except to a key that is absent
 * both times: see redis/client_state/watched_keys.h.
 *
 * A search must not run in a log entry. So the leader runs a transaction with a search on a fork,
 * as it does one with a script, and logs only the writes. It also runs those that might copy more
 * than the free memory (store/executor/copies.h).
 */
#include "base/amounts.h"
#include "redis/client_state/cmd_watch.h"
#include "redis/execute.h"
#include "redis/large_requests/large.h"
#include "redis/request_job.h"
#include "redis/state/message_limit.h"
#include "server/connections/front.h"
#include "store/records/follow.h"

enum {
    /* EXEC cannot pause between administrative commands, and holds all their replies. */
    QUEUED_ADMIN_MAX = 1024,
    ADMIN_REPLY_SIZE = 8 * 1024, /* an estimate */
    QUEUED_SLACK = 1024 * 1024,  /* bytes of text that a queue may have beyond the request limit */
    GRANTED_AHEAD = 64 * 1024,
};

#define TOO_LARGE "%s the transaction is too large: the limit is "

static struct redis_transaction *transaction_of(const struct client_connection *connection)
{
    return &redis_of(connection)->transaction;
}

/* Ends the transaction and forgets the watched keys, but not the queued requests. */
static void end_transaction(struct redis_connection *redis)
{
    if (redis->mode == REDIS_MODE_MULTI) {
        redis->mode = REDIS_MODE_NORMAL;
        pubsub_update_mode(redis);
    }
    redis->lacks_room = false;
    watched_keys_clear(&redis->transaction.watched);
    redis->transaction = (struct redis_transaction){.queued = redis->transaction.queued};
}

static void reset(struct client_connection *connection)
{
    end_transaction(redis_of(connection));
    pipeline_batch_clear(&transaction_of(connection)->queued);
}

void transaction_put_aborted(struct slice error, const struct resp_writer *writer)
{
    /* Without "-" and the end of the line. */
    resp_error(writer, "EXECABORT Transaction discarded because of: %.*s", (int)error.size - 3,
               (const char *)error.data + 1);
}

/* ---- the queue ---- */

/* Returns the most bytes that the commands of the transaction can have, with its guards. */
static size_t commands_size(const struct redis_transaction *transaction)
{
    return pipeline_batch_commands_size(&transaction->queued) + transaction->watched.size;
}

/* Whether EXEC would lack the memory to copy the queue. Each check grants a little extra, or a
 * small request would get the error for memory that the previous request used up. */
static bool lacks_memory(struct redis_connection *redis)
{
    struct redis_transaction *transaction = &redis->transaction;
    const size_t size = transaction_memory(transaction);
    if (size <= CLIENT_MEMORY_MIN || size <= transaction->granted) {
        return redis->lacks_room;
    }
    transaction->granted = size + GRANTED_AHEAD;
    const uint64_t room = memory_request_room(redis->connection->front->memory);
    return redis->lacks_room || size > room + redis->request_text.size; /* The text is freed. */
}

/* Checks the limits of a queue to which a request was just added. False: an error was appended. */
static bool check_queue(struct redis_connection *redis, const struct resp_writer *writer)
{
    struct redis_transaction *transaction = &redis->transaction;
    const struct pipeline_batch *queued = &transaction->queued;
    /* The limit follows the free memory, which the queue itself uses up. */
    if (redis->decoder.size_max > transaction->size_max) {
        transaction->size_max = least(redis->decoder.size_max, LARGE_COMMANDS_SIZE_MAX);
    }
    const char *code = large_room_error_code(transaction->size_max);
    if (pipeline_batch_commands_size(queued) > transaction->size_max ||
        commands_size(transaction) > LARGE_COMMANDS_SIZE_MAX) {
        resp_error(writer, TOO_LARGE "%zu bytes of keys and values on this server: split it", code,
                   transaction->size_max);
    } else if (pipeline_batch_count(queued) > LARGE_BATCH_COUNT_MAX ||
               queued->command_count - transaction->guard_count + transaction->watched.count >
                   LARGE_BATCH_COUNT_MAX) {
        resp_error(writer, TOO_LARGE "%d commands or keys, including watched keys: split it", "ERR",
                   LARGE_BATCH_COUNT_MAX);
    } else if (transaction->admin_count > QUEUED_ADMIN_MAX) {
        resp_error(writer, TOO_LARGE "%d administrative commands: split it", "ERR",
                   QUEUED_ADMIN_MAX);
    } else if (transaction->messages_size > transaction->size_max) {
        resp_error(writer, TOO_LARGE "%zu bytes of messages on this server: split it", code,
                   transaction->size_max);
    } else if (queued->bytes.size + (size_t)transaction->admin_count * ADMIN_REPLY_SIZE >
               transaction->size_max + QUEUED_SLACK + 2 * queued->commands.size +
                   transaction->messages_size) {
        resp_error(writer,
                   TOO_LARGE "%zu bytes of commands that use no keys on this server: split it",
                   code, transaction->size_max + QUEUED_SLACK);
    } else if (lacks_memory(redis)) {
        large_room_put_error(writer);
    } else {
        return true;
    }
    return false;
}

/* Moves the newest request into the queue, with what the writer has for it. The client gets QUEUED,
 * or an error if this request exceeds a limit. An aborted transaction keeps no requests. */
static enum redis_taken enqueue(struct redis_connection *redis, const struct resp_writer *writer)
{
    const bool is_kept = !redis->transaction.is_aborted;
    if (is_kept) {
        pipeline_batch_add(&redis->transaction.queued, &redis->request, redis->request_text,
                           buf_slice(writer->out));
    }
    redis->request = (struct redis_request){.form.row = redis->request.form.row};
    buf_clear(writer->out);
    if (is_kept && !check_queue(redis, writer)) {
        return REDIS_REJECTED;
    }
    redis->request.is_uncounted = true;
    redis->request_text = slice_of(NULL, 0);
    resp_status(writer, "QUEUED");
    return REDIS_TAKEN;
}

/* ---- KV.FENCE, UNWATCH ---- */

static enum redis_taken take_fence(struct redis_connection *redis,
                                   const struct resp_request *request,
                                   const struct resp_writer *writer)
{
    uint64_t revision = 0;
    if (!watch_read_fence(redis, request, writer, &revision)) {
        redis->transaction.has_failed_watch = true;
        return REDIS_TAKEN;
    }
    watched_keys_add(&redis->transaction.watched, redis_database(redis), request->arguments[1],
                     revision);
    resp_status(writer, "OK");
    /* In a transaction, OK becomes part of EXEC's reply. */
    return redis->mode == REDIS_MODE_MULTI ? enqueue(redis, writer) : REDIS_TAKEN;
}

static void cmd_unwatch(const struct handler_call *call)
{
    /* Within a transaction there is nothing to do: EXEC has already forgotten the watched keys. */
    if (!call->redis->is_executing_local) {
        watched_keys_clear(&call->redis->transaction.watched);
        call->redis->transaction.has_failed_watch = false;
    }
    resp_status(call->writer, "OK");
}

/* ---- between MULTI and EXEC ---- */

/* The requests behind a queued SELECT use its database. EXEC appends the error of a wrong one. */
static void note_queued_select(struct redis_connection *redis, const struct command_row *row,
                               const struct resp_request *request)
{
    struct buf error = {0};
    const struct resp_writer writer = {.out = &error, .version = 2};
    if (redis_id(row) == REDIS_SELECT) {
        (void)redis_parse_database(request->arguments[1], &writer, &redis->transaction.database);
        redis->request.database = redis->transaction.database;
    }
    buf_done(&error);
}

/* Whether EXEC would be refused. Only the leader knows that now; other servers learn it from its
 * answer. */
static bool lacks_space(const struct front *front)
{
    return view_is_leader(front->node) && view_space(front->node).is_full;
}

/* Whether the transaction comes from kvapp migrate. The state machine never sees a command with
 * wrong arguments, so it would store the source's position as if that command had been applied. */
static bool is_followed(const struct redis_transaction *transaction)
{
    return pipeline_batch_count(&transaction->queued) > 0 &&
           pipeline_batch_requests(&transaction->queued)->form.row->number == FOLLOW_NUMBER;
}

static enum redis_taken queue_request(struct client_connection *connection,
                                      const struct resp_request *request,
                                      const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    const struct command_row *row = redis->request.form.row;
    const bool needs_store = redis_needs_store(row);
    if ((row->flags & ROW_NO_MULTI) != 0) {
        return WITH_ERROR(REDIS_REJECTED, writer, "ERR Command not allowed inside a transaction");
    }
    if ((row->flags & ROW_DENYOOM) != 0 && needs_store && !redis->request.is_relayed &&
        lacks_space(connection->front)) {
        return WITH_ERROR(REDIS_REJECTED, writer,
                          "OOM command not allowed when used memory > 'maxmemory'.");
    }
    if (redis_redirect_write(connection, row, request, writer)) {
        return REDIS_REJECTED;
    }
    const bool loads_script = redis_id(row) == REDIS_SCRIPT_LOAD;
    if (redis->transaction.is_aborted) {
        return enqueue(redis, writer);
    }
    if ((needs_store || loads_script) && request_job_delays(redis, request)) {
        return REDIS_NEXT_BATCH;
    }
    /* If the arguments are wrong, the error becomes part of EXEC's reply, as in Redis. If the
     * command exceeds a limit of kvapp, the whole transaction is aborted instead. */
    const struct reply_form *form = &redis->request.form;
    struct resp_request prepared = *request;
    const bool is_valid =
        needs_store
            ? redis_translate_into(connection, &redis->transaction.queued, request, writer)
            : !loads_script ||
                  connection->front->redis->scripting->prepare(connection, &prepared, writer);
    if (!is_valid && large_room_retries(connection, writer)) {
        return REDIS_NEXT_BATCH;
    }
    if (!is_valid &&
        ((form->flags & FORM_EXCEEDS_LIMIT) != 0 || is_followed(&redis->transaction))) {
        return REDIS_REJECTED;
    }
    if (needs_store) {
        redis->transaction.guard_count +=
            (form->flags & FORM_HALF_GUARDS) != 0 ? form->count / 2 : 0;
        if ((row->traits & READS_INDEX) != 0 && is_valid) {
            redis->request.traits |= TRAIT_ON_FORK;
            redis->transaction.has_search = true;
        }
    } else if (is_valid) {
        redis->request.kind = REPLY_LOCAL;
        redis->request.traits = ((row->flags & ROW_PUBSUB) != 0 ? TRAIT_MESSAGE : 0) |
                                (redis->request.is_relayed ? TRAIT_RELAYED : 0);
        redis->transaction.admin_count += redis_is_administrative(row);
        note_queued_select(redis, row, request);
        redis->transaction.messages_size += redis_publishes(row) ? redis->request_text.size : 0;
    }
    return enqueue(redis, writer);
}

/* ---- EXEC ---- */

/* If a transaction has a script, all its commands run on a script state. Returns the first command
 * that it does not allow, or NULL. */
static const struct command_row *find_unsuited(const struct pipeline_batch *queued)
{
    for (size_t i = 0; (queued->traits & TRAIT_ON_FORK) != 0 && i < pipeline_batch_count(queued);
         i++) {
        const struct redis_request *request = &pipeline_batch_requests(queued)[i];
        if (request->kind == REPLY_STORE && !redis_runs_on_fork(request->form.row)) {
            return request->form.row;
        }
    }
    return NULL;
}

/* Checks whether EXEC can execute the queued requests. False: an error was appended. */
static bool check_exec(const struct redis_connection *redis, const struct resp_writer *writer)
{
    const struct pipeline_batch *queued = &redis->transaction.queued;
    const struct command_row *unsuited = find_unsuited(queued);
    if (redis->transaction.has_failed_watch) {
        resp_error(writer, "EXECABORT Transaction discarded because a WATCH or KV.FENCE failed.");
    } else if (redis->transaction.is_aborted) {
        resp_error(writer, "EXECABORT Transaction discarded because of previous errors.");
    } else if (redis->transaction.has_new_rules && redis->connection->limits != NULL) {
        resp_error(writer, "EXECABORT Transaction discarded because of: NOPERM ACLs rules changed "
                           "between the moment the transaction was accumulated and the EXEC call.");
    } else if (unsuited != NULL) {
        resp_error(writer,
                   "EXECABORT Transaction discarded because '%s' cannot be combined with a %s: "
                   "revisions are not known until the %s's writes are logged",
                   unsuited->name, redis->transaction.has_search ? "search" : "script",
                   redis->transaction.has_search ? "transaction" : "script");
    } else {
        return true;
    }
    return false;
}

/* Whether the requests behind the transaction must wait for its reply: it changes the connection or
 * the server's settings. Without commands, its last guard would skip the next request's. */
static bool has_consequences(const struct pipeline_batch *queued)
{
    for (size_t i = 0; i < pipeline_batch_count(queued); i++) {
        const struct redis_request *request = &pipeline_batch_requests(queued)[i];
        if (request->kind == REPLY_LOCAL && redis_id(request->form.row) != REDIS_PUBLISH) {
            return true;
        }
    }
    return queued->command_count == 0 || (queued->traits & TRAIT_APPLIED_HERE) != 0;
}

static enum redis_taken take_exec(struct client_connection *connection,
                                  const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct pipeline_batch *batch = &redis->batch;
    struct pipeline_batch *queued = &redis->transaction.queued;
    if (redis->mode != REDIS_MODE_MULTI) {
        return WITH_ERROR(REDIS_TAKEN, writer, "ERR EXEC without MULTI");
    }
    if (!check_exec(redis, writer)) {
        reset(connection);
        return REDIS_TAKEN;
    }
    const bool has_search = redis->transaction.has_search;
    if ((has_search || (queued->traits & TRAIT_ALL_KEYS) != 0) && batch->command_count > 0) {
        return REDIS_NEXT_BATCH;
    }
    if ((queued->traits & (TRAIT_MESSAGE | TRAIT_RELAYED)) == TRAIT_MESSAGE &&
        connection->front->redis->scripting != NULL) {
        connection->front->redis->scripting->order_messages(connection->front, queued);
    }
    queued->traits |= large_room_needs_fork(connection->front, queued) ? TRAIT_ON_FORK : 0;
    struct redis_request *exec = &redis->request;
    exec->kind = REPLY_EXEC;
    exec->queued_count = (uint32_t)pipeline_batch_count(queued);
    exec->form.number = redis->transaction.watched.count;
    exec->form.count = redis->transaction.watched.count + queued->command_count;
    exec->traits = queued->traits | (exec->is_relayed ? TRAIT_RELAYED : 0);
    exec->form.count += (exec->traits & TRAIT_RELAYED) != 0 && exec->form.count == 0; /* SPUBLISH */
    if (exec->form.count > 1 && (queued->traits & (TRAIT_WRITES | TRAIT_ON_FORK)) != 0) {
        exec->traits |= TRAIT_ATOMIC;
    } else if (has_search) {
        exec->traits &= (uint16_t)~TRAIT_ON_FORK; /* The only command is an ordinary read. */
    }
    if (!redis_batch_has_room(redis, pipeline_batch_commands_size(batch) +
                                         commands_size(&redis->transaction))) {
        return REDIS_NEXT_BATCH;
    }
    struct buf *commands = pipeline_batch_out(batch);
    const size_t before = commands->size;
    watched_keys_put_guards(&redis->transaction.watched, view_keys(connection->front->node),
                            queued->command_count, commands);
    pipeline_batch_take_commands(batch, &queued->commands);
    exec->commands_size = (uint32_t)(commands->size - before);
    batch->is_complete = has_search || has_consequences(queued);
    end_transaction(redis);
    return REDIS_TAKEN;
}

/* ---- all requests ---- */

static void take_multi(struct redis_connection *redis, const struct resp_writer *writer)
{
    if (redis->mode == REDIS_MODE_MULTI) {
        resp_error(writer, "ERR MULTI calls can not be nested");
    } else {
        redis->mode = REDIS_MODE_MULTI;
        redis->transaction.database = redis->database;
        resp_status(writer, "OK");
    }
}

static void take_discard(struct redis_connection *redis, const struct resp_writer *writer)
{
    if (redis->mode != REDIS_MODE_MULTI) {
        resp_error(writer, "ERR DISCARD without MULTI");
    } else {
        reset(redis->connection);
        resp_status(writer, "OK");
    }
}

static enum redis_taken before(struct handler_call *call)
{
    if (call->redis->mode == REDIS_MODE_SUBSCRIBED) {
        return REDIS_NOT_HANDLED; /* cmd_pubsub.c rejects what it may not send. */
    }
    switch (redis_id(call->row)) {
    case REDIS_MULTI:
        take_multi(call->redis, call->writer);
        return REDIS_TAKEN;
    case REDIS_EXEC:
        return take_exec(call->connection, call->writer);
    case REDIS_DISCARD:
        take_discard(call->redis, call->writer);
        return REDIS_TAKEN;
    case REDIS_WATCH:
        return watch_take(call->connection, call->request, call->writer);
    case REDIS_KV_FENCE:
        return take_fence(call->redis, call->request, call->writer);
    case REDIS_QUIT:
    case REDIS_RESET:
        return REDIS_NOT_HANDLED;
    default:
        return call->redis->mode == REDIS_MODE_MULTI
                   ? queue_request(call->connection, call->request, call->writer)
                   : REDIS_NOT_HANDLED;
    }
}

/* A request that is rejected makes the open transaction fail. */
static void taken(const struct handler_call *call)
{
    const enum redis_id id = call->row == NULL ? REDIS_FOR_STORE : redis_id(call->row);
    if (!call->redis->request.is_rejected || call->redis->mode == REDIS_MODE_SUBSCRIBED) {
        return;
    }
    if (id == REDIS_EXEC) {
        reset(call->connection);
    }
    /* The console sends a transaction in one request, whose writes must not run without it. */
    call->redis->is_ending |= id == REDIS_MULTI && call->connection->console.is_active;
    if (call->redis->mode == REDIS_MODE_MULTI) {
        call->redis->transaction.is_aborted = true;
        call->redis->lacks_room = false;
        pipeline_batch_clear(&call->redis->transaction.queued);
    }
    /* The next transaction must not run unprotected, unless the client sends it elsewhere. */
    call->redis->transaction.has_failed_watch |=
        id == REDIS_KV_FENCE || (id == REDIS_WATCH && !redis_is_moved(call->writer->out));
}

static bool watches(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_MULTI;
}

static void closed(struct client_connection *connection)
{
    pipeline_batch_done(&transaction_of(connection)->queued);
    watched_keys_clear(&transaction_of(connection)->watched);
}

const struct redis_hooks transactions_hooks = {
    .reset = reset, .closed = closed, .watches = watches, .before = before, .taken = taken};

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "transactions"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("discard"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY,
     .since = "2.0.0",
     .complexity = "O(N), N commands in the transaction",
     .summary = "Discards the transaction and its queued commands",
     .redis = HANDLER(.id = REDIS_DISCARD)},
    {.name = WITH_DEFAULTS("exec"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_SKIP_SLOWLOG,
     .since = "1.2.0",
     .complexity = "depends on the queued commands",
     .summary = "Executes all commands of the transaction, or none",
     .redis = HANDLER(.id = REDIS_EXEC)},
    {.name = "kv.fence",
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY,
     .key_uses = {"RO"},
     .group = "generic",
     .since = "0.1",
     .complexity = "O(1)",
     .summary = "Makes the next EXEC fail unless the key has this revision",
     .syntax = "key revision",
     .categories = "transaction",
     .redis = HANDLER(.id = REDIS_KV_FENCE)},
    {.name = WITH_DEFAULTS("multi"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY,
     .since = "1.2.0",
     .complexity = "O(1)",
     .summary = "Starts a transaction",
     .redis = HANDLER(.id = REDIS_MULTI)},
    {.name = WITH_DEFAULTS("unwatch"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY,
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Stops watching all keys",
     .redis = HANDLER(.execute = cmd_unwatch)},
    {.name = WITH_DEFAULTS("watch"),
     .arity = -2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY,
     .key_uses = {"RO"},
     .since = "2.2.0",
     .complexity = "O(N), N keys",
     .summary = "Makes the next EXEC fail if one of the keys is modified",
     .syntax = "key...",
     .redis = HANDLER(.id = REDIS_WATCH)},
};

const struct command_rows redis_transactions_rows = COMMAND_ROWS(rows);
