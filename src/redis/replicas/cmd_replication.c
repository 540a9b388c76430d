/*
 * REPLCONF, PSYNC and SYNC: their arguments and permissions.
 *
 * PSYNC also needs the permissions for SYNC and for reading all keys. Redis checks only the
 * command, but here users with +@all and limited keys existed before PSYNC worked.
 */
#include "redis/replicas/replica.h"

#include "base/fixed_text.h"
#include "base/number.h"
#include "redis/execute.h"

#include <ctype.h>

/* ---- permissions ---- */

/* Whether one selector of the user has the command, and may read every key. */
static bool may_read_all(const struct client_connection *connection, const struct account *account,
                         const char *command)
{
    const struct slice name = slice_of_string(command);
    const struct access_request request = {
        .row = redis_find_name(redis_index_of(connection->front), name),
        .arguments = &name,
        .count = 1};
    return account->is_unlimited ||
           user_check_prefix(account->user, &login_accounts(connection)->commands, &request,
                             slice_of(NULL, 0), KEY_READ);
}

/* PSYNC also needs +sync, which has always been the permission to copy all data in a backup. */
bool replica_is_permitted(const struct replica *replica, const struct account *account)
{
    const struct client_connection *connection = replica->connection;
    return may_read_all(connection, account, "sync") &&
           (!replica->is_psync || may_read_all(connection, account, "psync")) &&
           (!replica->handshake.wants_takeover || may_read_all(connection, account, "kv.follow"));
}

/* ---- PSYNC, SYNC ---- */

static void begin(struct replica *replica, const struct resp_writer *writer)
{
    struct client_connection *connection = replica->connection;
    struct redis_connection *redis = redis_of(connection);
    const struct slice name = slice_of_string(redis->request.form.row->name);
    const bool wants_takeover = replica->handshake.wants_takeover;
    char letters[HOOK_SETS_MAX];
    if (connection->limits != NULL && !replica_is_permitted(replica, connection->account)) {
        resp_error(writer,
                   "NOPERM a replica's user needs +psync +sync%s and read access to all keys",
                   wants_takeover ? " +kv.follow" : "");
        audit_refusal(connection, "command", name);
        return;
    }
    if (hooks_listened(redis, letters) > 0 || redis->tracking != NULL) {
        resp_error(writer, "ERR a connection that subscribes, monitors or tracks keys cannot "
                           "become a replica");
        return;
    }
    struct buf *record = audit_begin(connection, wants_takeover ? "takeover" : "replica");
    audit_text(record, "command", name);
    audit_end(connection, record);
    redis->reply_off = true;
    redis->batch.is_complete = true;
    replica->state = REPLICA_JOINING;
    replica->acked_ms = front_now_ms(connection->front);
    replica->keepalive_ms = replica->acked_ms + 1000;
    list_push(&connection->front->redis->replication->replicas, &replica->link);
    node_wake(connection->front->node);
}

static void cmd_psync(const struct handler_call *call)
{
    const struct slice id = call->request->arguments[1];
    int64_t next;
    if (!number_parse(call->request->arguments[2], &next)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
        return;
    }
    struct replica *replica = replica_of(call->connection);
    replica->is_psync = true;
    replica->handshake =
        (struct handshake){.wants_takeover = argument_is(call->request, 3, "failover")};
    if (id.size == SOURCE_ID_SIZE && next > 0) {
        memcpy(replica->handshake.id, id.data, id.size);
        replica->handshake.offset = (uint64_t)next - 1;
    }
    begin(replica, call->writer);
}

static void cmd_sync(const struct handler_call *call)
{
    struct replica *replica = replica_of(call->connection);
    replica->is_psync = false;
    replica->handshake = (struct handshake){0};
    begin(replica, call->writer);
}

/* ---- REPLCONF ---- */

static void acknowledge(struct replica *replica, struct slice text)
{
    int64_t offset;
    if (!number_parse(text, &offset) || offset < 0) {
        return;
    }
    replica->acked_offset = (uint64_t)offset;
    replica->acked_ms = front_now_ms(replica->connection->front);
    if (replica->state == REPLICA_LOADING) {
        replica->state = REPLICA_ONLINE;
        node_wake(replica->connection->front->node);
    }
}

/* The name appears in INFO and in the log. */
static bool is_host(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!isalnum(text.data[i]) &&
            (text.data[i] == 0 || strchr(".:-_%", text.data[i]) == NULL)) {
            return false;
        }
    }
    return text.size > 0 && text.size < ADDRESS_SIZE_MAX;
}

/* Returns an error, or NULL. Unknown options are ignored, since newer replicas announce more. */
static const char *set_option(struct replica *replica, struct slice name, struct slice value)
{
    int64_t number;
    if (slice_is_word(name, "listening-port")) {
        if (!number_parse(value, &number) || number < 0 || number > UINT16_MAX) {
            return "value is not an integer or out of range";
        }
        replica->port = (unsigned)number;
    } else if (slice_is_word(name, "ip-address")) {
        if (!is_host(value)) {
            return "ip-address must be a host name or an IP address";
        }
        text_copy(replica->host, sizeof replica->host, value);
    } else if (slice_is_word(name, "capa")) {
        replica->options.takes_eof_mark |= slice_is_word(value, "eof");
        replica_announces(replica, value);
    } else if (slice_is_word(name, "version")) { /* Only Valkey and kvapp migrate send it. */
        replica_announces_version(replica, value);
    } else if (slice_is_word(name, "rdb-only")) {
        replica->options.is_rdb_only = slice_is_word(value, "1");
    } else if (slice_is_word(name, "rdb-filter-only")) {
        if (value.size > 0 && !slice_is_word(value, "functions")) {
            return "rdb-filter-only must be 'functions' or empty";
        }
        replica->options.omits_keys = true;
        replica->options.omits_functions = value.size == 0;
    }
    return NULL;
}

static void cmd_replconf(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    const bool is_ack = argument_is(request, 1, "ack");
    if (request->count % 2 == 0) {
        resp_error(call->writer, "ERR syntax error");
        return;
    }
    if (is_replica(call->redis)) {
        if (is_ack) {
            acknowledge(call->redis->replica, request->arguments[2]);
        }
        return;
    }
    if (is_ack && !call->redis->is_executing_local) {
        return; /* It never gets a reply, except in the array of an EXEC. */
    }
    for (size_t i = 1; i < request->count; i += 2) {
        const char *error = set_option(replica_of(call->connection), request->arguments[i],
                                       request->arguments[i + 1]);
        if (error != NULL) {
            resp_error(call->writer, "ERR %s", error);
            return;
        }
    }
    resp_status(call->writer, "OK");
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("psync"),
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_NO_MULTI | ROW_BEGINS_BATCH,
     .since = "2.8.0",
     .complexity = "O(N) for N keys if a full sync is needed",
     .summary = "Starts replication on the connection, with a partial resync if possible",
     .syntax = "replicationid offset:integer",
     .redis = HANDLER(.execute = cmd_psync)},
    {.name = WITH_DEFAULTS("replconf"),
     .arity = -1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ALLOW_BUSY,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Sets the options of a replica, or acknowledges an offset",
     .redis = HANDLER(.execute = cmd_replconf)},
    {.name = WITH_DEFAULTS("sync"),
     .arity = 1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_NO_MULTI | ROW_BEGINS_BATCH,
     .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Sends an RDB file, and then all writes",
     .redis = HANDLER(.execute = cmd_sync)},
};

const struct command_rows redis_replication_rows = COMMAND_ROWS(rows);
