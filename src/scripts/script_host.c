/* Connects the leader's scripts to the Redis front: users, INFO, PUBSUB, MONITOR and statistics. */
#include "cluster/interface/script_host.h"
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

static void on_end(struct front *front, const struct script_calls *calls, bool counts)
{
    if (counts) {
        server_stats_add_calls(&front->redis->stats, calls);
    }
    monitor_script_ended(front, counts);
}

struct script_host script_host_of(struct front *front)
{
    return (struct script_host){
        .index = redis_index_of(front),
        .services = {.accounts = &front->users->accounts,
                     .subscriptions = &front->redis->pubsub.subscriptions,
                     .context = front,
                     .info = info,
                     .on_refused = on_refused,
                     .on_slot_problems = slot_report_script},
        .update_users = login_update,
        .peers_take_parts = pubsub_peers_take_parts,
        .on_call = monitor_script_called,
        .on_end = on_end,
        .on_unlogged_messages = script_messages_queue_unlogged,
    };
}
