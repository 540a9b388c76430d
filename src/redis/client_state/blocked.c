/* Clients that wait for an element, for replicas or for the end of a pause, and CLIENT UNBLOCK. */
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/number.h"

bool redis_is_blocked(const struct client_connection *connection)
{
    return connection->protocol == &redis_protocol && connection->stream != NULL &&
           ((redis_of(connection)->wait != NULL && redis_of(connection)->wait->is_blocked) ||
            waits_is_blocked(&connection->caller));
}

size_t redis_blocked_count(const struct front *front)
{
    size_t count = view_stats(front->node).blocked_callers;
    LIST_EACH (struct redis_connection, redis, &front->redis->waiting, waiting) {
        count += redis_is_blocked(redis->connection);
    }
    return count;
}

/* ---- CLIENT UNBLOCK ---- */

const char client_unblocked_text[] = "UNBLOCKED client unblocked via CLIENT UNBLOCK";

/* Returns whether the client has waited. One that CLIENT PAUSE holds back goes on waiting. */
static bool unblock(struct client_connection *client, bool is_error)
{
    const struct slice error = slice_of_string(is_error ? client_unblocked_text : "");
    return wait_unblock(client, is_error) || waits_unblock(&client->caller, error) ||
           (redis_of(client)->relay != NULL &&
            client->front->redis->relaying->unblock(client, error));
}

static void cmd_client_unblock(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const bool is_error = argument_is(request, 3, "error");
    int64_t id = 0;
    if (request->count > 4) {
        refuse_subcommand(request, "CLIENT", call->writer);
    } else if (request->count == 4 && !is_error && !argument_is(request, 3, "timeout")) {
        resp_error(call->writer, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    } else if (!number_parse(request->arguments[2], &id)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
    } else {
        const struct redis_connection *found = redis_find_client(call->front, (uint64_t)id);
        resp_integer(call->writer, found != NULL && unblock(found->connection, is_error));
    }
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "client|unblock",
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "connection",
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Wakes a client that is blocked in a command such as BLPOP",
     .syntax = "client-id [TIMEOUT | ERROR]",
     .redis = HANDLER(.execute = cmd_client_unblock)},
};

const struct command_rows redis_blocked_rows = COMMAND_ROWS(rows);
