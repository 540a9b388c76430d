/* Calls the features' hooks for the server: server/feature.h and server/route.h. */
#include "base/amounts.h"
#include "cluster/node.h"
#include "feature_list.h"
#include "server/feature.h"
#include "store/commands/command_table.h"

#define ADDRESS(name) &name##_feature,
static const struct feature *const features[] = {FEATURES(ADDRESS)};

#define CALL_EACH(hook, ...)                                                                       \
    do {                                                                                           \
        FOR_EACH_FEATURE (i) {                                                                     \
            if (features[i]->hook != NULL) {                                                       \
                features[i]->hook(__VA_ARGS__);                                                    \
            }                                                                                      \
        }                                                                                          \
    } while (0)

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
    FOR_EACH_FEATURE (i) {
        if (features[i]->is_closed != NULL && !features[i]->is_closed(node)) {
            return false;
        }
    }
    return true;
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

void features_flush(struct kvapp_node *node)
{
    CALL_EACH(flush, node);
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
    FOR_EACH_FEATURE (i) {
        if (features[i]->route.admit != NULL &&
            !features[i]->route.admit(shards, command, addressed, ret_refusal)) {
            return false;
        }
    }
    return true;
}

void route_explain_move(struct shards *shards, struct shard_refusal *ret_refusal)
{
    ret_refusal->result.reply.status = KV_ERR_WRONG_SHARD;
    CALL_EACH(route.explain_move, shards, ret_refusal);
}

bool route_submit(struct client_connection *connection, const struct request *request,
                  const struct command *command, struct slice bytes)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->route.submit != NULL &&
            features[i]->route.submit(connection, request, command, bytes)) {
            return true;
        }
    }
    return false;
}

void route_submit_own(struct shards *shards, struct request request, const struct command *command)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->route.submit_own != NULL) {
            features[i]->route.submit_own(shards, request, command);
            return;
        }
    }
    submit_own(request, command);
}

bool features_check_own_users(const struct map *map)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->checks_own_users != NULL && features[i]->checks_own_users(map)) {
            return true;
        }
    }
    return false;
}

bool features_have_own_user(const struct map *map, struct slice name)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->has_own_user != NULL && features[i]->has_own_user(map, name)) {
            return true;
        }
    }
    return false;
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
