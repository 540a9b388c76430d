/*
 * The DEBUG subcommands that application tests use. --enable-debug-command must allow them.
 *
 * DEBUG SLEEP simulates a hung server: no Redis client gets a reply for that time. The server
 * remains a member of the cluster and keeps its leadership, so nothing is lost.
 *
 * Subcommands about keys run as scripts, so they see a consistent state.
 */
#include "base/fixed_text.h"
#include "io/address.h"
#include "redis/execute.h"
#include "server/connections/front.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { SLEEP_S_MAX = 1000 * 1000 };

/* ---- DEBUG SLEEP ---- */

static bool is_awake(struct client_connection *connection)
{
    return connection->ended ||
           front_now_ms(connection->front) >= connection->front->redis->asleep_until_ms;
}

static void wake_up(struct client_connection *connection)
{
    const struct resp_writer writer = {.out = &connection->front->redis->text, .version = 2};
    resp_status(&writer, "OK");
    redis_answer_late(connection);
}

static void debug_sleep(const struct handler_call *call)
{
    char text[32];
    text_copy(text, sizeof text, call->request->arguments[2]);
    const double seconds = fmin(strtod(text, NULL), SLEEP_S_MAX);
    if (!(seconds > 0)) {
        resp_status(call->writer, "OK");
        return;
    }
    call->front->redis->asleep_until_ms = front_now_ms(call->front) + (uint64_t)(seconds * 1000);
    if (call->redis->is_executing_local) { /* EXEC must not wait. */
        call->redis->sleep_us = (uint64_t)(seconds * 1e6);
        resp_status(call->writer, "OK");
    } else {
        static const struct redis_wait sleeping = {.is_over = is_awake, .end = wake_up};
        redis_wait(call->connection, &sleeping, 0);
    }
}

/* ---- DEBUG PROTOCOL ---- */

static void put_numbers(const struct resp_writer *writer)
{
    for (int i = 0; i < 3; i++) {
        resp_integer(writer, i);
    }
}

static void debug_protocol(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const struct resp_writer *writer = call->writer;
    if (argument_is(request, 2, "string")) {
        resp_bulk_string(writer, "Hello World");
    } else if (argument_is(request, 2, "integer")) {
        resp_integer(writer, 12345);
    } else if (argument_is(request, 2, "double")) {
        resp_double(writer, 3.141);
    } else if (argument_is(request, 2, "bignum")) {
        resp_big_number(writer, slice_of_string("1234567999999999999999999999999999999"));
    } else if (argument_is(request, 2, "null")) {
        resp_null(writer);
    } else if (argument_is(request, 2, "array")) {
        resp_array(writer, 3);
        put_numbers(writer);
    } else if (argument_is(request, 2, "set")) {
        resp_set(writer, 3);
        put_numbers(writer);
    } else if (argument_is(request, 2, "map")) {
        resp_map(writer, 3);
        for (int i = 0; i < 3; i++) {
            resp_integer(writer, i);
            resp_boolean(writer, i == 1);
        }
    } else if (argument_is(request, 2, "attrib")) {
        if (writer->version >= 3) {
            buf_print(writer->out, "|1\r\n");
            resp_bulk_string(writer, "key-popularity");
            resp_array(writer, 2);
            resp_bulk_string(writer, "key:123");
            resp_integer(writer, 90);
        }
        resp_bulk_string(writer, "Some real reply following the attribute");
    } else if (argument_is(request, 2, "push") && writer->version < 3) {
        resp_error(writer, "ERR RESP2 is not supported by this command");
    } else if (argument_is(request, 2, "push")) {
        resp_push(writer, 2);
        resp_bulk_string(writer, "server-cpu-usage");
        resp_integer(writer, 42);
        resp_bulk_string(writer, "Some real reply following the push reply");
    } else if (argument_is(request, 2, "true") || argument_is(request, 2, "false")) {
        resp_boolean(writer, argument_is(request, 2, "true"));
    } else if (argument_is(request, 2, "verbatim")) {
        resp_verbatim(writer, slice_of_string("This is a verbatim\nstring"));
    } else {
        resp_error(writer, "ERR Wrong protocol type name. Please use one of the following: "
                           "string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|"
                           "true|false");
    }
}

/* ---- the others ---- */

static void debug_error(const struct handler_call *call)
{
    resp_error(call->writer, "%.*s", SLICE_ARGS(call->request->arguments[2]));
}

static void debug_log(const struct handler_call *call)
{
    char text[512];
    size_t size = call->request->arguments[2].size;
    size = size < sizeof text ? size : sizeof text - 1;
    for (size_t i = 0; i < size; i++) { /* A client must not write lines of its own. */
        const uint8_t byte = call->request->arguments[2].data[i];
        text[i] = byte < ' ' || byte == 0x7f ? ' ' : (char)byte;
    }
    TRACE(call->front->trace, TRACE_INFO, "DEBUG LOG: %.*s", (int)size, text);
    resp_status(call->writer, "OK");
}

static void debug_reload(const struct handler_call *call)
{
    if (call->redis->is_executing_local) {
        resp_error(call->writer, "ERR DEBUG %.*s is not allowed in a transaction",
                   SLICE_ARGS(call->request->arguments[1]));
    } else {
        cmd_save(call);
    }
}

/* ---- scripts ---- */

static const char populate[] =
    "local count, prefix, size = tonumber(ARGV[1]), ARGV[2] or 'key', tonumber(ARGV[3] or 0)\n"
    "if not count or not size or count < 0 or size < 0 then\n"
    "  return redis.error_reply('ERR value is out of range, must be positive')\n"
    "end\n"
    "for n = 0, count - 1 do\n"
    "  local value = 'value:' .. n\n"
    "  if size > 0 then value = (value .. string.rep('\\0', size - #value)):sub(1, size) end\n"
    "  redis.call('SET', prefix .. ':' .. n, value, 'NX')\n"
    "end\n"
    "return redis.status_reply('OK')\n";

static const char object[] =
    "local encoding = redis.call('OBJECT', 'ENCODING', ARGV[1])\n"
    "if not encoding then return redis.error_reply('ERR no such key') end\n"
    "local size = #redis.call('DUMP', ARGV[1]) - 11\n" /* without the type and the checksum */
    "return redis.status_reply('Value at:0x0 refcount:1 encoding:' .. encoding ..\n"
    "  ' serializedlength:' .. size .. ' lru:0 lru_seconds_idle:0')\n";

/* Equal values have equal digests on all servers, however they came about. */
#define DIGEST                                                                                     \
    "local function digest(key)\n"                                                                 \
    "  local value = redis.call('DUMP', key)\n"                                                    \
    "  if not value then return string.rep('0', 40) end\n"                                         \
    "  return redis.sha1hex(value .. (redis.call('PTTL', key) < 0 and 0 or 1))\n"                  \
    "end\n"

static const char digest_of_values[] = DIGEST "local digests = {}\n"
                                              "for n, key in ipairs(ARGV) do\n"
                                              "  digests[n] = redis.status_reply(digest(key))\n"
                                              "end\n"
                                              "return digests\n";

static const char digest_of_all[] =
    DIGEST "local all = string.rep('0', 40)\n"
           "for database = 0, 15 do\n"
           "  redis.call('SELECT', database)\n"
           "  for _, key in ipairs(redis.call('KEYS', '*')) do\n"
           "    all = redis.sha1hex(cmsgpack.pack({all, database, key, digest(key)}))\n"
           "  end\n"
           "end\n"
           "return redis.status_reply(all)\n";

/* ---- all subcommands ---- */

static const struct subcommand {
    const char *name;
    size_t arguments_min;
    size_t arguments_max;
    redis_function *execute;
    const char *script; /* runs instead, with the arguments */
    const char *command;
    const char *syntax; /* NULL: the subcommand is like the one before it, or has no arguments */
    const char *help;   /* NULL: HELP does not show it */
} subcommands[] = {
    {"change-repl-id", 0, 0, .execute = cmd_ok},
    {"digest", 0, 0, .script = digest_of_all, .command = "eval_ro",
     .help = "Return a digest of all keys and values, the same on every server."},
    {"digest-value", 0, SIZE_MAX, .script = digest_of_values, .command = "eval_ro",
     .syntax = "<key> [<key> ...]", .help = "Return a digest of the value of each key."},
    {"error", 1, 1, .execute = debug_error, .syntax = "<string>",
     .help = "Return an error with this text."},
    {"loadaof", 0, 0, .execute = debug_reload},
    {"log", 1, 1, .execute = debug_log, .syntax = "<message>",
     .help = "Write the message to the server's log."},
    {"object", 1, 1, .script = object, .command = "eval_ro", .syntax = "<key>",
     .help = "Show the encoding of a value and its serialized size."},
    {"populate", 1, 3, .script = populate, .command = "eval",
     .syntax = "<count> [<prefix>] [<size>]",
     .help = "Create strings named key:<number>, at most 100,000 at a time."},
    {"protocol", 1, 1, .execute = debug_protocol, .syntax = "<type>",
     .help = "Return a value of this type: string, integer, double, bignum, null, array, set, map, "
             "attrib, push, verbatim, true, false."},
    {"quicklist-packed-threshold", 1, 1, .execute = cmd_ok},
    {"reload", 0, 3, .execute = debug_reload, .syntax = "[option ...]",
     .help = "Take a snapshot, as SAVE does."},
    {"set-active-expire", 1, 1, .execute = cmd_ok, .syntax = "<0|1>",
     .help = "Do nothing, since clients never see expired keys. QUICKLIST-PACKED-THRESHOLD and "
             "CHANGE-REPL-ID also do nothing."},
    {"sleep", 1, 1, .execute = debug_sleep, .syntax = "<seconds>",
     .help = "Stop replying to Redis clients for this long. Decimals allowed."},
};

enum { SUBCOMMANDS = sizeof subcommands / sizeof subcommands[0] };

static const struct subcommand *find(const struct resp_request *request)
{
    for (size_t i = 0; i < SUBCOMMANDS; i++) {
        if (argument_is(request, 1, subcommands[i].name) &&
            request->count - 2 >= subcommands[i].arguments_min &&
            request->count - 2 <= subcommands[i].arguments_max) {
            return &subcommands[i];
        }
    }
    return NULL;
}

static void put_help(const struct resp_writer *writer)
{
    size_t count = 0;
    for (size_t i = 0; i < SUBCOMMANDS; i++) {
        count += subcommands[i].help != NULL;
    }
    resp_array(writer, 1 + 2 * count);
    resp_status(writer, "DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
    for (size_t i = 0; i < SUBCOMMANDS; i++) {
        const struct subcommand *subcommand = &subcommands[i];
        if (subcommand->help != NULL) {
            char line[256];
            size_t size = 0;
            for (const char *at = subcommand->name; *at != '\0'; at++) {
                line[size++] = *at >= 'a' && *at <= 'z' ? (char)(*at - 'a' + 'A') : *at;
            }
            (void)snprintf(line + size, sizeof line - size, " %s",
                           subcommand->syntax == NULL ? "" : subcommand->syntax);
            resp_status(writer, line);
            (void)snprintf(line, sizeof line, "    %s", subcommand->help);
            resp_status(writer, line);
        }
    }
}

static bool is_allowed(const struct client_connection *connection)
{
    const enum kvapp_debug_command allowed = connection->front->options->debug_command;
    return allowed == KVAPP_DEBUG_YES ||
           (allowed == KVAPP_DEBUG_LOCAL &&
            /* An HTTP proxy on this machine may forward anybody's request. */
            (!connection->console.is_active || connection->is_tunnel) &&
            address_is_loopback(connection_peer(connection).text));
}

/* Holds requests back while the server sleeps. Some DEBUG commands are scripts: puts that EVAL into
 * the request. */
static enum redis_taken before(struct handler_call *call)
{
    static const struct redis_wait delayed = {.is_over = is_awake, .end = redis_end_delay};
    if (front_now_ms(call->front) < call->front->redis->asleep_until_ms) {
        return redis_delay(call->connection, &delayed, 0);
    }
    call->front->redis->asleep_until_ms = 0;
    const struct subcommand *found =
        redis_id(call->row) == REDIS_DEBUG && is_allowed(call->connection) ? find(call->request)
                                                                           : NULL;
    if (found == NULL || found->script == NULL) {
        return REDIS_NOT_HANDLED;
    }
    if (call->front->redis->scripting == NULL) {
        return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR this server has no scripts");
    }
    struct buf *words = &call->front->redis->prepared_words;
    const struct slice begin[] = {slice_of_string(found->command), slice_of_string(found->script),
                                  slice_of_string("0")};
    buf_clear(words);
    buf_append(words, begin, sizeof begin);
    buf_append(words, call->request->arguments + 2, (call->request->count - 2) * sizeof begin[0]);
    redis_substitute(call, (struct resp_request){.arguments = (const struct slice *)words->data,
                                                 .count = call->request->count + 1});
    return REDIS_NOT_HANDLED;
}

static bool is_asleep(const struct redis_connection *redis)
{
    return redis->connection->front->redis->asleep_until_ms != 0;
}

const struct redis_hooks debug_hooks = {.watches = is_asleep, .before = before};

bool debug_owns_script(struct slice text)
{
    for (size_t i = 0; i < SUBCOMMANDS; i++) {
        /* Addresses are compared, since a client can send an equal text. */
        if (subcommands[i].script != NULL && (const char *)text.data == subcommands[i].script) {
            return true;
        }
    }
    return false;
}

static void cmd_debug(const struct handler_call *call)
{
    const struct subcommand *found = find(call->request);
    if (!is_allowed(call->connection)) {
        resp_error(call->writer,
                   "ERR DEBUG command not allowed. If the enable-debug-command option is "
                   "set to \"local\", you can run it from a local connection, otherwise "
                   "you need to set this option in the configuration file, and then "
                   "restart the server.");
    } else if (argument_is(call->request, 1, "help") && call->request->count == 2) {
        put_help(call->writer);
    } else if (found == NULL) {
        refuse_subcommand(call->request, "DEBUG", call->writer);
    } else {
        found->execute(call);
    }
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "debug",
     .arity = -2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "server",
     .since = "1.0.0",
     .complexity = "depends on the subcommand",
     .summary = "Provides helpers for application tests, if --enable-debug-command allows it",
     .syntax = "subcommand [argument...]",
     .redis = HANDLER(.execute = cmd_debug, .id = REDIS_DEBUG)},
};

const struct command_rows redis_debug_rows = COMMAND_ROWS(rows);
