/* Connects the leader's scripts to the Redis front: users, INFO, PUBSUB, MONITOR and statistics. */
#include "scripts/runner/runner.h"

#include "cluster/interface/submit.h"
#include "redis/client_state/monitor.h"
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
