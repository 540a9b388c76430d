/* Calls the features' hooks: server/feature.h, server/route.h and cluster/feature.h. */
#include "base/amounts.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "feature_list.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "store/commands/command_table.h"
#include "wire/native_frames/frame.h"

#define ADDRESS(name) &name##_feature,
static const struct feature *const features[] = {FEATURES(ADDRESS)};

STATIC_CHECK(sizeof features / sizeof features[0] <= FEATURES_MAX, "callers size arrays by it");

#define CALL_EACH(hook, ...)                                                                       \
    do {                                                                                           \
        FOR_EACH_FEATURE (i) {                                                                     \
            if (features[i]->hook != NULL) {                                                       \
                features[i]->hook(__VA_ARGS__);                                                    \
            }                                                                                      \
        }                                                                                          \
    } while (0)

/* Whether the hook of some feature returns `result`. Later features are then not asked. */
#define SOME_RETURNS(result, hook, ...)                                                            \
    ({                                                                                             \
        bool has = false;                                                                          \
        FOR_EACH_FEATURE (i) {                                                                     \
            has =                                                                                  \
                has || (features[i]->hook != NULL && features[i]->hook(__VA_ARGS__) == (result));  \
        }                                                                                          \
        has;                                                                                       \
    })

/* ---- the server's life ---- */

void features_init(struct kvapp_node *node)
{
    CALL_EACH(init, node);
}

void features_done(struct kvapp_node *node)
{
    for (size_t i = sizeof features / sizeof features[0]; i-- > 0;) {
        if (features[i]->done != NULL) {
            features[i]->done(node);
        }
    }
}

void features_cancel(struct kvapp_node *node)
{
    CALL_EACH(cancel, node);
}

void features_close(struct kvapp_node *node)
{
    CALL_EACH(close, node);
}

bool features_are_closed(const struct kvapp_node *node)
{
    return !SOME_RETURNS(false, is_closed, node);
}

/* ---- the turn ---- */

#define FOR_EACH_PART(part)                                                                        \
    FOR_EACH_FEATURE (i)                                                                           \
    _Pragma("GCC unroll 8") for (const struct part *part = features[i]->parts;                     \
                                 part < features[i]->parts + FEATURE_PARTS_MAX; part++)

static bool is_in_turn(const struct part *part, const struct kvapp_node *node)
{
    return (part->slot >= WITNESS_AFTER_STORE) == node->config.is_witness;
}

void features_step(struct kvapp_node *node, enum turn_slot slot)
{
    FOR_EACH_PART (part) {
        if (part->step != NULL && part->slot == slot && node->shared.state != NODE_CLOSING) {
            part->step(node);
        }
    }
}

void features_stop(struct kvapp_node *node, enum turn_slot slot)
{
    FOR_EACH_PART (part) {
        if (part->stop != NULL && part->slot == slot) {
            part->stop(node);
        }
    }
}

uint64_t features_wake_us(struct kvapp_node *node)
{
    uint64_t wake_us = UINT64_MAX;
    FOR_EACH_PART (part) {
        if (part->wake_us != NULL && is_in_turn(part, node)) {
            wake_us = least(wake_us, part->wake_us(node));
        }
    }
    return wake_us;
}

bool features_are_drained(const struct kvapp_node *node)
{
    FOR_EACH_PART (part) {
        if (part->is_drained != NULL && is_in_turn(part, node) && !part->is_drained(node)) {
            return false;
        }
    }
    return true;
}

void features_on_replies_sent(struct front *front)
{
    CALL_EACH(on_replies_sent, front);
}

/* ---- requests ---- */

enum { COMMAND_TABLES_MAX = 32 };

void features_index_commands(struct redis_index *index)
{
    const struct command_rows *tables[COMMAND_TABLES_MAX + 1] = {};
    size_t count = 0;
    FOR_EACH_FEATURE (i) {
        for (size_t n = 0; features[i]->commands != NULL && features[i]->commands[n] != NULL; n++) {
            CHECK(count < COMMAND_TABLES_MAX);
            tables[count++] = features[i]->commands[n];
        }
    }
    redis_index_init(index, tables);
}

size_t features_list_redis_hooks(const struct redis_hooks *ret_sets[FEATURES_MAX])
{
    size_t count = 0;
    FOR_EACH_FEATURE (i) {
        if (features[i]->redis_hooks != NULL) {
            ret_sets[count++] = features[i]->redis_hooks;
        }
    }
    return count;
}

bool route_forwards(const struct client_connection *connection)
{
    const struct shards *shards = connection->front->shards;
    return !connection->is_direct &&
           (shards->has_direct_port || (connection->wants_all_shards && shards->is_sharded));
}

void route_expect_split(struct shards *shards)
{
    CALL_EACH(route.expect_split, shards);
}

void route_refresh(struct shards *shards)
{
    CALL_EACH(route.refresh, shards);
}

bool route_admit(const struct shards *shards, const struct command *command, unsigned addressed,
                 struct shard_refusal *ret_refusal)
{
    return !SOME_RETURNS(false, route.admit, shards, command, addressed, ret_refusal);
}

void route_explain_move(struct shards *shards, struct shard_refusal *ret_refusal)
{
    ret_refusal->result.reply.status = KV_ERR_WRONG_SHARD;
    CALL_EACH(route.explain_move, shards, ret_refusal);
}

bool route_submit(struct client_connection *connection, const struct request *request,
                  const struct command *command, struct slice bytes)
{
    return SOME_RETURNS(true, route.submit, connection, request, command, bytes);
}

void route_submit_own(struct shards *shards, struct request request, const struct command *command)
{
    const __auto_type hook = HOOK(route.submit_own);
    if (hook != NULL) {
        hook(shards, request, command);
    } else {
        submit_own(request, command);
    }
}

bool features_check_own_users(const struct map *map)
{
    return SOME_RETURNS(true, checks_own_users, map);
}

bool features_have_own_user(const struct map *map, struct slice name)
{
    return SOME_RETURNS(true, has_own_user, map, name);
}

/* ---- monitoring ---- */

void features_render(enum section section, struct renderer *renderer)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->statistics != NULL && (*features[i]->statistics)[section] != NULL) {
            (*features[i]->statistics)[section](renderer->front, renderer);
        }
    }
}

void features_put_report(struct front *front, struct buf *out)
{
    CALL_EACH(put_report, front, out);
}

void features_put_finding_details(const struct client_connection *connection, struct slice problem,
                                  struct buf *out)
{
    CALL_EACH(put_finding_details, connection, problem, out);
}

size_t features_client_memory(const struct front *front)
{
    size_t size = 0;
    FOR_EACH_FEATURE (i) {
        size += features[i]->client_memory == NULL ? 0 : features[i]->client_memory(front);
    }
    return size;
}

/* ---- the cluster: the log ---- */

void features_stage(struct kvapp_node *node)
{
    CALL_EACH(cluster.stage, node);
}

bool features_delay_apply(const struct kvapp_node *node)
{
    return SOME_RETURNS(true, cluster.delays_apply, node);
}

bool features_have_runner(void)
{
    return HOOK(cluster.runner.run) != NULL;
}

uint64_t features_run_scripts(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                              uint64_t room)
{
    const __auto_type hook = HOOK(cluster.runner.run);
    return hook != NULL ? hook(node, first, time_ms, room) : 0;
}

bool features_may_continue_scripts(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.runner.may_continue);
    return hook != NULL && hook(node);
}

void features_cancel_scripts(struct kvapp_node *node)
{
    CALL_EACH(cluster.runner.cancel, node);
}

void features_kill_script(const struct request *request, struct slice command)
{
    CALL_EACH(cluster.runner.kill, request, command);
}

bool features_are_busy_with_scripts(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.runner.is_busy);
    return hook != NULL && hook(node);
}

bool features_share_state(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.runner.shares_state);
    return hook != NULL && hook(node);
}

/* ---- the cluster: reads ---- */

bool features_claim_read(const struct command *command)
{
    const __auto_type hook = HOOK(cluster.claims_read);
    return hook != NULL && hook(command);
}

bool features_take_read(struct kvapp_node *node, const struct request *request, struct slice bytes,
                        const struct command *command)
{
    const __auto_type hook = HOOK(cluster.take_read);
    return hook != NULL && hook(node, request, bytes, command);
}

uint64_t features_read_memory(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.read_memory);
    return hook != NULL ? hook(node) : 0;
}

bool features_read_fork(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.reads_fork);
    return hook != NULL && hook(node);
}

bool features_are_rebuilding(const struct kvapp_node *node, uint64_t id)
{
    const __auto_type hook = HOOK(cluster.is_rebuilding);
    return hook != NULL && hook(node, id);
}

/* ---- the cluster: other servers ---- */

static bool takes(const struct cluster_feature *feature, uint8_t type)
{
    for (size_t i = 0; i < FEATURE_MESSAGES_MAX && feature->messages[i] != 0; i++) {
        if (feature->messages[i] == type) {
            return true;
        }
    }
    return false;
}

bool features_accept_message(uint8_t type)
{
    FOR_EACH_FEATURE (i) {
        if (takes(&features[i]->cluster, type)) {
            return true;
        }
    }
    return false;
}

int features_take_message(struct front *front, uint64_t from, const struct frame *frame)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->cluster.take_message != NULL &&
            takes(&features[i]->cluster, frame->type)) {
            return features[i]->cluster.take_message(front, from, frame);
        }
    }
    return KV_ERR_MALFORMED;
}

void features_on_peer_connected(struct front *front, uint64_t id)
{
    CALL_EACH(cluster.on_peer_connected, front, id);
}

void features_on_peer_disconnected(struct front *front, uint64_t id)
{
    CALL_EACH(cluster.on_peer_disconnected, front, id);
}

void features_on_peer_lost(struct front *front, uint64_t id)
{
    CALL_EACH(cluster.on_peer_lost, front, id);
}

bool features_take_link(struct kvapp_node *node, struct io_stream *stream, struct slice hello)
{
    const __auto_type hook = HOOK(cluster.take_link);
    if (hook != NULL) {
        hook(node, stream, hello);
    }
    return hook != NULL;
}

const struct shard_directory *features_shard_directory(const struct kvapp_node *node)
{
    const __auto_type hook = HOOK(cluster.shard_directory);
    return hook != NULL ? hook(node) : NULL;
}

/* ---- the cluster: health ---- */

bool features_check_health(const struct kvapp_node *node, struct health *health)
{
    bool serves = true;
    FOR_EACH_FEATURE (i) {
        if (features[i]->cluster.check_health != NULL) {
            serves &= features[i]->cluster.check_health(node, health);
        }
    }
    return serves;
}

void features_check_private_health(const struct kvapp_node *node, struct health *health)
{
    CALL_EACH(cluster.check_private_health, node, health);
}

void features_watch_health(const struct kvapp_node *node)
{
    CALL_EACH(cluster.watch_health, node);
}
