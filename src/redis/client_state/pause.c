#include "redis/client_state/pause.h"

#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/number.h"

static struct client_pause *pause_of(const struct client_connection *connection)
{
    return &connection->front->redis->pause;
}

/* ---- what may write ---- */

/* Users and settings are written here, but not in Redis. */
bool pause_may_write(const struct command_row *row)
{
    return redis_may_write(row) && (row->flags & ROW_ADMIN) == 0;
}

static bool may_transaction_write(const struct pipeline_batch *queued)
{
    for (size_t i = 0; i < pipeline_batch_count(queued); i++) {
        if (pause_may_write(pipeline_batch_requests(queued)[i].form.row)) {
            return true;
        }
    }
    return false;
}

static bool may_request_write(const struct client_connection *connection,
                              const struct command_row *row, const struct resp_request *request)
{
    const struct front *front = connection->front;
    const struct redis_connection *redis = redis_of(connection);
    if (redis_id(row) == REDIS_EXEC) {
        return redis->mode == REDIS_MODE_MULTI && may_transaction_write(&redis->transaction.queued);
    }
    return pause_may_write(row) &&
           !(redis_runs_script(row) && front->redis->scripting->only_reads(front, row, request));
}

/* ---- waiting ---- */

static bool is_over(struct client_connection *connection)
{
    return connection->ended || front_now_ms(connection->front) >= pause_of(connection)->until_ms;
}

static enum redis_taken before(struct handler_call *call)
{
    static const struct redis_wait paused = {
        .is_over = is_over, .end = redis_end_delay, .is_blocked = true};
    struct client_pause *pause = pause_of(call->connection);
    if (front_now_ms(call->front) >= pause->until_ms) {
        *pause = (struct client_pause){0};
        return REDIS_NOT_HANDLED;
    }
    return pause->is_for_all ||
                   may_request_write(call->connection, call->redis->request.form.row, call->request)
               ? redis_delay(call->connection, &paused, 0)
               : REDIS_NOT_HANDLED;
}

static bool is_paused(const struct redis_connection *redis)
{
    return pause_of(redis->connection)->until_ms != 0;
}

const struct redis_hooks pause_hooks = {.watches = is_paused, .before = before};

/* ---- CLIENT PAUSE, CLIENT UNPAUSE ---- */

static void cmd_client_pause(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const uint64_t now_ms = front_now_ms(call->front);
    struct client_pause *pause = pause_of(call->connection);
    const bool is_for_writes = argument_is(request, 3, "write");
    int64_t duration_ms = 0;
    if (request->count > 4) {
        refuse_subcommand(request, "CLIENT", call->writer);
    } else if (request->count == 4 && !is_for_writes && !argument_is(request, 3, "all")) {
        resp_error(call->writer, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    } else if (!number_parse(request->arguments[2], &duration_ms) ||
               duration_ms > INT64_MAX - (int64_t)now_ms) {
        resp_error(call->writer, "ERR timeout is not an integer or out of range");
    } else if (duration_ms < 0) {
        resp_error(call->writer, "ERR timeout is negative");
    } else {
        /* A second pause can only add to the first one. */
        const uint64_t until_ms = now_ms + (uint64_t)duration_ms;
        const bool is_over = pause->until_ms <= now_ms;
        pause->is_for_all = !is_for_writes || (!is_over && pause->is_for_all);
        pause->until_ms = until_ms > pause->until_ms ? until_ms : pause->until_ms;
        resp_status(call->writer, "OK");
    }
}

static void cmd_client_unpause(const struct handler_call *call)
{
    *pause_of(call->connection) = (struct client_pause){0};
    node_wake(call->front->node); /* The next turn ends the waits. */
    resp_status(call->writer, "OK");
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "client|pause",
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "connection",
     .since = "2.9.50",
     .complexity = "O(1)",
     .summary = "Delays all client requests, or only writes, for a given time",
     .syntax = "timeout [WRITE | ALL]",
     .redis = HANDLER(.execute = cmd_client_pause)},
    {.name = "client|unpause",
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .group = "connection",
     .since = "6.2.0",
     .complexity = "O(N), N waiting clients",
     .summary = "Cancels CLIENT PAUSE",
     .redis = HANDLER(.execute = cmd_client_unpause)},
};

const struct command_rows redis_pause_rows = COMMAND_ROWS(rows);
