/*
 * Redis's "connection" commands, except for CLIENT: the protocol version, the login and so on.
 * These commands read no keys, so they are executed immediately, or in queue order within EXEC.
 */
#include "redis/members.h"
#include "server/connections/front.h"
#include "server/logins/login.h"

#include "base/number.h"
#include "redis/execute.h"
#include "redis/info.h"

/* ---- HELLO, AUTH ---- */

static void cmd_auth(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const struct account *account = accounts_default(&call->front->users->accounts);
    if (request->count > 3) {
        resp_error(call->writer, "ERR syntax error");
    } else if (request->count == 2 && (account->user->flags & USER_NO_PASSWORD) != 0) {
        resp_error(call->writer,
                   "ERR AUTH <password> called without any password configured for the "
                   "default user. Are you sure your configuration is correct?");
    } else if (login_with(call->connection, request,
                          request->count == 2 ? slice_of_string(user_default_name)
                                              : request->arguments[1],
                          request->arguments[request->count - 1], call->writer)) {
        resp_status(call->writer, "OK");
    }
}

/* Reads the version and options of HELLO. False: an error was appended. */
static bool read_hello(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const struct resp_writer *writer = call->writer;
    int64_t version = call->redis->version;
    if (request->count > 1) {
        if (!number_parse(request->arguments[1], &version)) {
            return WITH_ERROR(false, writer,
                              "ERR Protocol version is not an integer or out of range");
        }
        if (version != 2 && version != 3) {
            return WITH_ERROR(false, writer, "NOPROTO unsupported protocol version");
        }
    }
    for (size_t i = 2; i < request->count; i++) {
        size_t left = request->count - 1 - i;
        if (argument_is(request, i, "auth") && left >= 2) {
            if (!login_with(call->connection, request, request->arguments[i + 1],
                            request->arguments[i + 2], writer)) {
                return false;
            }
            i += 2;
        } else if (argument_is(request, i, "setname") && left >= 1) {
            if (!client_set_name(call->redis, request->arguments[i + 1], writer)) {
                return false;
            }
            i += 1;
        } else {
            return WITH_ERROR(false, writer, "ERR Syntax error in HELLO option '%.*s'",
                              SLICE_ARGS(request->arguments[i]));
        }
    }
    if (login_is_denied(call->connection)) {
        return login_put_denial(call->connection, "", writer);
    }
    if (login_is_missing(call->connection)) {
        return WITH_ERROR(false, writer,
                          "NOAUTH HELLO must be called with the client already authenticated, "
                          "otherwise the HELLO AUTH <user> <pass> option can be used to "
                          "authenticate the client and select the RESP protocol version at the "
                          "same time");
    }
    call->redis->version = (unsigned)version;
    pubsub_update_mode(call->redis);
    return true;
}

static void cmd_hello(const struct handler_call *call)
{
    if (!read_hello(call)) {
        return;
    }
    /* The reply already uses the new version. */
    const struct resp_writer reply = {.out = call->writer->out, .version = call->redis->version};
    resp_map(&reply, 7);
    resp_field_string(&reply, "server", "redis");
    resp_field_string(&reply, "version", view_redis_version(call->front->node));
    resp_field_integer(&reply, "proto", (int64_t)call->redis->version);
    resp_field_integer(&reply, "id", (int64_t)call->connection->id);
    resp_field_string(&reply, "mode",
                      members_mode(call->front, call->connection) == KVAPP_REDIS_STANDALONE
                          ? "standalone"
                          : "cluster");
    resp_field_string(&reply, "role", members_is_master(call->front) ? "master" : "replica");
    resp_bulk_string(&reply, "modules");
    put_module_list(&reply);
}

/* ---- SELECT ---- */

static void cmd_select(const struct handler_call *call)
{
    if (redis_parse_database(call->request->arguments[1], call->writer, &call->redis->database)) {
        resp_status(call->writer, "OK");
    }
}

/* ---- PING, ECHO, QUIT, RESET ---- */

static void cmd_ping(const struct handler_call *call)
{
    if (call->request->count <= 2 && call->redis->mode == REDIS_MODE_SUBSCRIBED) {
        /* In RESP2 the reply has the form of a message, so that clients can tell them apart. */
        resp_array(call->writer, 2);
        resp_bulk_string(call->writer, "pong");
        resp_bulk(call->writer,
                  call->request->count == 2 ? call->request->arguments[1] : slice_of(NULL, 0));
    } else {
        redis_render_ping(call->request, call->writer);
    }
}

static void cmd_echo(const struct handler_call *call)
{
    resp_bulk(call->writer, call->request->arguments[1]);
}

static void cmd_quit(const struct handler_call *call)
{
    call->redis->is_ending = true;
    resp_status(call->writer, "OK");
}

static void cmd_reset(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    buf_clear(&redis->name);
    redis->version = 2;
    redis->reply_off = false;
    redis->is_never_evicted = false;
    redis->is_no_touch = false;
    redis->database = 0;
    HOOKS_CALL(call->front, reset, call->connection)
    resp_status(call->writer, "RESET");
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "connection"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("auth"),
     .arity = -2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_NO_AUTH | ROW_ALLOW_BUSY,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Authenticates the connection",
     .syntax = "[username] password",
     .redis = HANDLER(.execute = cmd_auth, .id = REDIS_AUTH)},
    {.name = WITH_DEFAULTS("echo"),
     .arity = 2,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns its argument",
     .syntax = "message",
     .redis = HANDLER(.execute = cmd_echo, .id = REDIS_ECHO)},
    {.name = WITH_DEFAULTS("hello"),
     .arity = -1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_NO_AUTH | ROW_ALLOW_BUSY,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Chooses the protocol version, and can authenticate and name the connection",
     .syntax = "[protover [AUTH {username password}] [SETNAME clientname]]",
     .redis = HANDLER(.execute = cmd_hello, .id = REDIS_HELLO)},
    {.name = WITH_DEFAULTS("ping"),
     .arity = -1,
     .flags = ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns PONG, or its argument",
     .syntax = "[message]",
     .redis = HANDLER(.execute = cmd_ping, .id = REDIS_PING)},
    {.name = WITH_DEFAULTS("quit"),
     .arity = -1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_NO_AUTH | ROW_ALLOW_BUSY,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Closes the connection",
     .redis = HANDLER(.execute = cmd_quit, .id = REDIS_QUIT)},
    {.name = WITH_DEFAULTS("reset"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST | ROW_NO_AUTH | ROW_ALLOW_BUSY,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Resets the connection to its initial state",
     .redis = HANDLER(.execute = cmd_reset, .id = REDIS_RESET)},
    {.name = WITH_DEFAULTS("select"),
     .arity = 2,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Selects a database, from 0 to 15",
     .syntax = "index",
     .redis = HANDLER(.execute = cmd_select, .id = REDIS_SELECT)},
};

const struct command_rows redis_connection_rows = COMMAND_ROWS(rows);
