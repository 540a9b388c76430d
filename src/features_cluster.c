/* Calls the features' hooks for replication. */
#include "cluster/feature.h"
#include "feature_list.h"
#include "kvapp/err.h"
#include "wire/native_frames/frame.h"

#define ADDRESS(name) &name##_cluster_feature,
static const struct cluster_feature *const features[] = {FEATURES(ADDRESS)};

#define CALL_EACH(hook, ...)                                                                       \
    FOR_EACH_FEATURE (i) {                                                                         \
        if (features[i]->hook != NULL) {                                                           \
            features[i]->hook(__VA_ARGS__);                                                        \
        }                                                                                          \
    }

/* For a hook that at most one feature has. If none has it, the next statement runs. */
#define RETURN_FIRST(hook, ...)                                                                    \
    FOR_EACH_FEATURE (i) {                                                                         \
        if (features[i]->hook != NULL) {                                                           \
            return features[i]->hook(__VA_ARGS__);                                                 \
        }                                                                                          \
    }

/* ---- the log ---- */

void features_stage(struct kvapp_node *node)
{
    CALL_EACH(stage, node);
}

bool features_delay_apply(const struct kvapp_node *node)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->delays_apply != NULL && features[i]->delays_apply(node)) {
            return true;
        }
    }
    return false;
}

bool features_have_runner(void)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->runner.run != NULL) {
            return true;
        }
    }
    return false;
}

uint64_t features_run_scripts(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                              uint64_t room)
{
    RETURN_FIRST(runner.run, node, first, time_ms, room);
    return 0;
}

bool features_may_continue_scripts(const struct kvapp_node *node)
{
    RETURN_FIRST(runner.may_continue, node);
    return false;
}

void features_cancel_scripts(struct kvapp_node *node)
{
    CALL_EACH(runner.cancel, node);
}

void features_kill_script(const struct request *request, struct slice command)
{
    CALL_EACH(runner.kill, request, command);
}

bool features_are_busy_with_scripts(const struct kvapp_node *node)
{
    RETURN_FIRST(runner.is_busy, node);
    return false;
}

bool features_share_state(const struct kvapp_node *node)
{
    RETURN_FIRST(runner.shares_state, node);
    return false;
}

/* ---- reads ---- */

bool features_claim_read(const struct command *command)
{
    RETURN_FIRST(claims_read, command);
    return false;
}

bool features_take_read(struct kvapp_node *node, const struct request *request, struct slice bytes,
                        const struct command *command)
{
    RETURN_FIRST(take_read, node, request, bytes, command);
    return false;
}

uint64_t features_read_memory(const struct kvapp_node *node)
{
    RETURN_FIRST(read_memory, node);
    return 0;
}

bool features_are_rebuilding(const struct kvapp_node *node, uint64_t id)
{
    RETURN_FIRST(is_rebuilding, node, id);
    return false;
}

/* ---- other servers ---- */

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
        if (takes(features[i], type)) {
            return true;
        }
    }
    return false;
}

int features_take_message(struct front *front, uint64_t from, const struct frame *frame)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->take_message != NULL && takes(features[i], frame->type)) {
            return features[i]->take_message(front, from, frame);
        }
    }
    return KV_ERR_MALFORMED;
}

void features_on_peer_connected(struct front *front, uint64_t id)
{
    CALL_EACH(on_peer_connected, front, id);
}

void features_on_peer_disconnected(struct front *front, uint64_t id)
{
    CALL_EACH(on_peer_disconnected, front, id);
}

void features_on_peer_lost(struct front *front, uint64_t id)
{
    CALL_EACH(on_peer_lost, front, id);
}

bool features_take_link(struct kvapp_node *node, struct io_stream *stream, struct slice hello)
{
    FOR_EACH_FEATURE (i) {
        if (features[i]->take_link != NULL) {
            features[i]->take_link(node, stream, hello);
            return true;
        }
    }
    return false;
}

const struct shard_directory *features_shard_directory(const struct kvapp_node *node)
{
    RETURN_FIRST(shard_directory, node);
    return NULL;
}

/* ---- health ---- */

bool features_check_health(const struct kvapp_node *node, struct health *health)
{
    bool serves = true;
    FOR_EACH_FEATURE (i) {
        if (features[i]->check_health != NULL) {
            serves &= features[i]->check_health(node, health);
        }
    }
    return serves;
}

void features_check_private_health(const struct kvapp_node *node, struct health *health)
{
    CALL_EACH(check_private_health, node, health);
}

void features_watch_health(const struct kvapp_node *node)
{
    CALL_EACH(watch_health, node);
}
