/*
 * Admin commands: SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE, SHUTDOWN and FAILOVER. SAVE and FAILOVER
 * become admin requests (cluster/admin/admin.h), whose outcome the client waits for.
 *
 * All data is already on disk, so a snapshot only serves to compact the log.
 */
#include "redis/execute.h"
#include "redis/members.h"
#include "server/connections/front.h"

#include "base/number.h"

/* ---- requests of operators ---- */

static void on_result(struct client_connection *connection, const struct request *,
                      const struct result *result)
{
    struct redis_connection *redis = redis_of(connection);
    const struct admin_response *admin = result->admin;
    const int status = admin == NULL ? result->reply.status : admin->status;
    const struct resp_writer writer = {.out = &connection->front->redis->text,
                                       .version = redis->version};
    if (!connection_is_open(connection)) {
        return;
    }
    if (status == 0) {
        resp_status(&writer, "OK");
    } else if (admin == NULL || admin->text.size == 0) {
        redis_error_of(status, NULL, &writer);
    } else {
        resp_error(&writer, "ERR %.*s", SLICE_ARGS(admin->text));
    }
    redis_answer_late(connection);
}

static void submit(struct client_connection *connection, const struct admin_request *admin)
{
    static const struct redis_wait for_outcome = {.on_result = on_result};
    const struct request request = {.caller = &connection->caller, .id = connection->id};
    redis_wait(connection, &for_outcome, 0);
    connection_accept(connection, &request);
    audit_expect_admin(connection, &request, admin);
    submit_admin(&request, admin, false);
}

/* ---- snapshots ---- */

uint64_t last_save_s(const struct front *front)
{
    if (view_stats(front->node).snapshot_ms != 0) {
        return view_stats(front->node).snapshot_ms / 1000;
    }
    return io_wall_ms(front->io) / 1000 - view_of(front->node).uptime_ms / 1000;
}

static void cmd_lastsave(const struct handler_call *call)
{
    resp_integer(call->writer, (int64_t)last_save_s(call->front));
}

void cmd_save(const struct handler_call *call)
{
    const struct admin_request snapshot = {.verb = ADMIN_SNAPSHOT};
    submit(call->connection, &snapshot);
}

static void cmd_bgsave(const struct handler_call *call)
{
    if (call->request->count > 2 ||
        (call->request->count == 2 && !argument_is(call->request, 1, "schedule"))) {
        resp_error(call->writer, "ERR syntax error");
        return;
    }
    (void)submit_snapshot(call->front->node);
    resp_status(call->writer, "Background saving started");
}

static void cmd_bgrewriteaof(const struct handler_call *call)
{
    (void)submit_snapshot(call->front->node);
    resp_status(call->writer, "Background append only file rewriting started");
}

/* ---- SHUTDOWN ---- */

static void cmd_shutdown(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    bool saves = false;
    bool does_not_save = false;
    bool aborts = false;
    for (size_t i = 1; i < request->count; i++) {
        const bool is_save = argument_is(request, i, "save");
        const bool is_nosave = argument_is(request, i, "nosave");
        const bool is_abort = argument_is(request, i, "abort");
        saves = saves || is_save;
        does_not_save = does_not_save || is_nosave;
        aborts = aborts || is_abort;
        if (!is_save && !is_nosave && !is_abort && !argument_is(request, i, "now") &&
            !argument_is(request, i, "force")) {
            resp_error(call->writer, "ERR syntax error");
            return;
        }
    }
    if ((saves && does_not_save) || (aborts && request->count > 2)) {
        resp_error(call->writer, "ERR syntax error");
    } else if (aborts) {
        resp_error(call->writer, "ERR No shutdown in progress.");
    } else {
        TRACE(call->front->trace, TRACE_INFO, "SHUTDOWN from %s, user %s: shutting down",
              connection_peer(call->connection).text, call->connection->account->name);
        audit_end(call->connection, audit_begin(call->connection, "shutdown"));
        call->front->stop(call->front->node);
    }
}

/* ---- FAILOVER ---- */

struct failover {
    struct slice host; /* empty: any server */
    int64_t port;
    bool is_forced;
    bool is_aborted;
    bool has_timeout;
};

/* Returns false after it has appended an error. */
static bool read_failover(const struct handler_call *call, struct failover *ret_failover)
{
    const struct resp_request *request = call->request;
    struct failover failover = {.port = 0};
    int64_t timeout_ms = 1;
    const char *problem = NULL;
    for (size_t i = 1; i < request->count && problem == NULL; i++) {
        if (argument_is(request, i, "to") && i + 2 < request->count && failover.host.size == 0) {
            failover.host = request->arguments[i + 1];
            i += 2;
            problem = number_parse(request->arguments[i], &failover.port)
                          ? NULL
                          : "value is not an integer or out of range";
        } else if (argument_is(request, i, "timeout") && i + 1 < request->count &&
                   !failover.has_timeout) {
            failover.has_timeout = true;
            i++;
            problem = number_parse(request->arguments[i], &timeout_ms)
                          ? NULL
                          : "value is not an integer or out of range";
        } else if (argument_is(request, i, "force") && !failover.is_forced) {
            failover.is_forced = true;
        } else if (argument_is(request, i, "abort") && request->count == 2) {
            failover.is_aborted = true;
        } else {
            problem = "syntax error";
        }
    }
    if (problem == NULL && timeout_ms <= 0) {
        problem = "FAILOVER timeout must be greater than 0";
    }
    if (problem != NULL) {
        return WITH_ERROR(false, call->writer, "ERR %s", problem);
    }
    *ret_failover = failover;
    return true;
}

/* Returns the id of the replica at the address, or 0. */
static uint64_t find_target(const struct failover *failover, const struct member_address *replicas,
                            size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (slice_equal_string(failover->host, replicas[i].host) &&
            failover->port == replicas[i].port) {
            return replicas[i].id;
        }
    }
    return 0;
}

static void cmd_failover(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    struct failover failover;
    struct member_address replicas[MEMBERS_MAX];
    char leader[ADDRESS_SIZE_MAX];
    if (!read_failover(call, &failover)) {
        return;
    }
    const size_t count = members_list_replicas(call->front, replicas);
    struct admin_request transfer = {.verb = ADMIN_TRANSFER};
    transfer.target = find_target(&failover, replicas, count);
    if (failover.is_aborted) {
        resp_error(writer, "ERR No failover in progress.");
    } else if (!view_is_leader(call->front->node)) {
        resp_error(writer, "ERR FAILOVER is not valid when server is a replica. The master is %s",
                   members_leader_address(call->front, leader) ? leader : "being elected");
    } else if (count == 0) {
        resp_error(writer, "ERR FAILOVER requires connected replicas.");
    } else if (failover.is_forced && (!failover.has_timeout || failover.host.size == 0)) {
        resp_error(writer, "ERR FAILOVER with force option requires both a timeout and target "
                           "HOST and IP.");
    } else if (failover.host.size > 0 && transfer.target == 0) {
        resp_error(writer, "ERR FAILOVER target HOST and PORT is not a replica.");
    } else if (call->redis->is_executing_local) {
        resp_error(writer, "ERR FAILOVER is not allowed in a transaction");
    } else {
        submit(call->connection, &transfer);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("bgrewriteaof"),
     .arity = 1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "1.0.0",
     .complexity = "O(1); the snapshot takes O(N), N keys",
     .summary = "Starts a snapshot, which compacts the log",
     .redis = HANDLER(.execute = cmd_bgrewriteaof)},
    {.name = WITH_DEFAULTS("bgsave"),
     .arity = -1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "1.0.0",
     .complexity = "O(1); the snapshot takes O(N), N keys",
     .summary = "Starts a snapshot",
     .syntax = "[SCHEDULE]",
     .redis = HANDLER(.execute = cmd_bgsave)},
    {.name = WITH_DEFAULTS("failover"),
     .arity = -1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_STALE | ROW_BEGINS_BATCH,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Transfers leadership to another server",
     .syntax = "[TO {host port:integer [FORCE]}] [ABORT] [TIMEOUT milliseconds]",
     .redis = HANDLER(.execute = cmd_failover)},
    {.name = WITH_DEFAULTS("lastsave"),
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns when the last snapshot was taken",
     .categories = "admin dangerous",
     .redis = HANDLER(.execute = cmd_lastsave)},
    {.name = WITH_DEFAULTS("save"),
     .arity = 1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_NO_MULTI | ROW_BEGINS_BATCH,
     .since = "1.0.0",
     .complexity = "O(N), N keys",
     .summary = "Takes a snapshot, and replies when it is on disk",
     .redis = HANDLER(.execute = cmd_save)},
    {.name = WITH_DEFAULTS("shutdown"),
     .arity = -1,
     .flags =
         ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_NO_MULTI | ROW_ALLOW_BUSY | ROW_BEGINS_BATCH,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Stops this server, after transferring its leadership",
     .syntax = "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
     .redis = HANDLER(.execute = cmd_shutdown)},
};

const struct command_rows redis_admin_rows = COMMAND_ROWS(rows);
