/* Connects the leader's scripts to the Redis front: users, INFO, PUBSUB, MONITOR and statistics. */
#include "scripts/runner/runner.h"

#include "cluster/interface/submit.h"
#include "redis/connection.h"
#include "redis/execute.h"
#include "redis/info.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "shards/redis_cluster/slot_report.h"

static void info(void *front, const struct resp_request *request, const struct resp_writer *writer)
{
    const struct command_row *row = redis_find(redis_index_of(front), request);
    if (redis_id(row) == REDIS_INFO) {
        info_write(front, request, writer);
    } else {
        row->redis->execute(&(const struct handler_call){
            .front = front, .row = row, .request = request, .writer = writer});
    }
}

static void on_refused(void *context, const struct account *account, const char *reason,
                       struct slice object)
{
    struct front *front = context;
    const struct acl_event event = {
        .reason = reason,
        .context = "lua",
        .object = object,
        .username = slice_of_string(account->name),
    };
    acl_log_add(&front->users->acl_log, &event, io_wall_ms(front->io));
}

struct script_services script_services_of(struct front *front)
{
    return (struct script_services){
        .accounts = &front->users->accounts,
        .subscriptions = &front->redis->pubsub.subscriptions,
        .context = front,
        .info = info,
        .on_refused = on_refused,
        .on_slot_problems = slot_report_script,
    };
}

static void count_calls(struct server_stats *stats, const struct script_calls *calls)
{
    struct script_call call;
    for (size_t at = 0; at < calls->records.size; at += sizeof call) {
        memcpy(&call, calls->records.data + at, sizeof call);
        command_stats_add(command_stats_of(&stats->scripts, call.row), call.outcome,
                          call.duration_us / call.count, call.count);
        if (call.error_count > 0) {
            server_stats_add_errors(stats, slice_of_string(call.error), call.error_count);
        }
    }
}

void script_report_end(struct script_runner *runner, bool counts)
{
    struct front *front = front_of(runner->node);
    if (counts) {
        count_calls(&front->redis->stats, &runner->state.calls);
    }
    monitor_script_ended(front, counts);
}

/* ---- the running script ---- */

/*
 * SCRIPT KILL, FUNCTION KILL and FUNCTION STATS. They only meet a script that has paused: others
 * end before the server takes a request.
 */

static void kill(struct script_state *state, bool kills_function, const struct resp_writer *writer)
{
    if (state == NULL || state->has_ended) {
        resp_error(writer, "NOTBUSY No scripts in execution right now.");
        return;
    }
    const bool is_function = script_is_function(state->running);
    if (is_function != kills_function) {
        resp_error(writer, "BUSY Redis is busy running a script. You can only call %s KILL.",
                   is_function ? "FUNCTION" : "SCRIPT");
        return;
    }
    script_state_stop(state, STOP_KILLED);
    resp_status(writer, "OK");
}

void script_runner_kill(const struct request *request, struct slice command)
{
    struct buf text = {0};
    const struct resp_writer writer = {.out = &text, .version = 2};
    kill(script_runner_paused(request->caller->node), command.data[1] != 0, &writer);
    const struct result result = {.reply.data = buf_slice(&text)};
    request_finish(request, &result);
    buf_done(&text);
}

void script_runner_describe(const struct kvapp_node *node, const struct resp_writer *writer)
{
    const struct script_state *state = script_runner_paused(node);
    if (state != NULL) {
        script_put_running(state, writer);
    } else {
        resp_null(writer);
    }
}
