/*
 * Redis's "server" commands: ROLE, TIME, MODULE and KV.TICKET. The leader is the master, and its
 * followers are the replicas. INFO, SLOWLOG, LATENCY and MEMORY have their own files. CONFIG and
 * the other commands that change a server are in src/redis/administration.
 */
#include "redis/execute.h"
#include "redis/info.h"
#include "redis/members.h"
#include "redis/replicas/replication.h"
#include "redis/sentinel.h"
#include "server/connections/front.h"
#include "store/values/value_kind.h"

/* ---- ROLE ---- */

static void cmd_role(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    struct front *front = call->front;
    const enum told_role role = sentinel_role_tell(call->connection);
    if (role == TOLD_SENTINEL) {
        resp_array(writer, 2);
        resp_bulk_string(writer, "sentinel");
        resp_array(writer, 1);
        resp_bulk_string(writer, MASTER_NAME_USUAL);
        return;
    }
    const uint64_t offset = replication_offset_of(front, view_of(front->node).commit_index);
    if (role == TOLD_MASTER) {
        struct member_address replicas[MEMBERS_MAX];
        size_t count = members_list_replicas(front, replicas);
        resp_array(writer, 3);
        resp_bulk_string(writer, "master");
        resp_integer(writer, (int64_t)offset);
        resp_array(writer, count + replication_count(front));
        for (size_t i = 0; i < count; i++) {
            resp_array(writer, 3);
            resp_bulk_string(writer, replicas[i].host);
            put_number_string(writer, replicas[i].port);
            const uint64_t match = view_of_member(front->node, replicas[i].id).match_index;
            put_number_string(writer, replication_offset_of(front, match));
        }
        replication_put_role(front, writer);
        return;
    }
    struct member_address leader = {0};
    bool has_leader = members_find_leader(front, &leader);
    resp_array(writer, 5);
    resp_bulk_string(writer, "slave");
    resp_bulk_string(writer, leader.host);
    resp_integer(writer, leader.port);
    resp_bulk_string(writer, has_leader ? "connected" : "connect");
    resp_integer(writer, (int64_t)offset);
}

/* ---- TIME ---- */

static void cmd_time(const struct handler_call *call)
{
    redis_render_time(view_time_ms(call->front->node), call->writer);
}

/* ---- MODULE ---- */

void put_module_list(const struct resp_writer *writer)
{
    const char *names[VALUE_TYPES];
    const size_t count = module_names(module_types(), names);
    resp_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        resp_map(writer, 4);
        resp_field_string(writer, "name", names[i]);
        resp_field_integer(writer, "ver", MODULE_VERSION);
        resp_field_string(writer, "path", "");
        resp_bulk_string(writer, "args");
        resp_array(writer, 0);
    }
}

void info_modules(struct front *, struct buf *out)
{
    const char *names[VALUE_TYPES];
    const size_t count = module_names(module_types(), names);
    for (size_t i = 0; i < count; i++) {
        buf_print(out, "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n",
                  names[i], MODULE_VERSION);
    }
}

static void cmd_module_list(const struct handler_call *call)
{
    put_module_list(call->writer);
}

/* For a browser that cannot fetch the ticket itself: console/browse/ticket.h. */
static void cmd_kv_ticket(const struct handler_call *call)
{
    if (call->front->browse_ticket[0] == '\0') {
        resp_error(call->writer, "ERR this server has no console%s",
                   call->front->site != NULL ? "; set --http-port" : "");
    } else {
        resp_bulk_string(call->writer, call->front->browse_ticket);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("kv.ticket"),
     .arity = 1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.6",
     .complexity = "O(1)",
     .summary = "Returns the ticket for this server's console",
     .redis = HANDLER(.execute = cmd_kv_ticket)},
    {.name = WITH_DEFAULTS("module|list"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Lists the built-in modules",
     .redis = HANDLER(.execute = cmd_module_list)},
    {.name = WITH_DEFAULTS("role"),
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_FAST,
     .since = "2.8.12",
     .complexity = "O(1)",
     .summary = "Returns the server's role in replication",
     .categories = "admin dangerous",
     .redis = HANDLER(.execute = cmd_role)},
    {.name = WITH_DEFAULTS("time"),
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Returns the cluster's time",
     .redis = HANDLER(.execute = cmd_time, .id = REDIS_TIME)},
};

const struct command_rows redis_server_rows = COMMAND_ROWS(rows);
