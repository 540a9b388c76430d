/* Connects the leader's scripts to the Redis front: users, INFO, MONITOR and statistics. */
#include "node/interface/script_host.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "front/redis/execute.h"
#include "front/redis/info.h"
#include "front/users/login.h"

static void info(struct script_state *state, const struct resp_request *request,
                 const struct resp_writer *writer)
{
    info_write(state->host, request, writer);
}

static void on_refused(struct script_state *state, const char *reason, struct slice object)
{
    struct front *front = state->host;
    const struct acl_event event = {
        .reason = reason,
        .context = "lua",
        .object = object,
        .username = slice_of_string(state->account->name),
    };
    acl_log_add(&front->users->acl_log, &event, front_now_ms(front));
}

static void on_call(struct script_state *state, const struct resp_request *request)
{
    struct front *front = state->host;
    FEATURES_CALL(script_called, front, state->database, request)
}

static void begin(struct kvapp_node *node, struct script_state *state)
{
    struct front *front = front_of(node);
    login_update(front); /* The state has every change of a user. */
    state->host = front;
    state->info = info;
    state->on_refused = on_refused;
    state->on_call = on_call;
    state->accounts = &front->users->accounts;
    state->subscriptions = &front->redis->pubsub.subscriptions;
    state->peers_take_parts = pubsub_peers_take_parts(front);
}

static void end(struct kvapp_node *node, const struct script_state *state, bool counts)
{
    struct front *front = front_of(node);
    if (counts) {
        server_stats_add_calls(&front->redis->stats, &state->calls);
    }
    FEATURES_CALL(script_ended, front, counts)
}

struct script_host script_host_of(struct front *front)
{
    return (struct script_host){.index = redis_index_of(front),
                                .interpreter = &front->redis->interpreter,
                                .begin = begin,
                                .end = end,
                                .stage_messages = script_messages_stage};
}
