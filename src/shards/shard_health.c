#include "shards/shard_health.h"

#include "base/amounts.h"
#include "cluster/interface/health.h"
#include "cluster/node.h"
#include "redis/replicas/replication.h"
#include "server/connections/front.h"
#include "shards/overview.h"
#include "shards/split/split.h"

enum { REMEDY_SIZE_MAX = 160 };

static void begin_item(struct buf *list, unsigned shard)
{
    buf_print(list, "%sshard %u ", list->size == 0 ? "" : "; ", shard);
}

static void list_unavailable(const struct shard_overview *overview, unsigned shard,
                             struct buf *list)
{
    begin_item(list, shard);
    if (overview->state == SHARD_UNREACHABLE) {
        buf_print(list, "is unreachable (last known at %s)", overview->view.primary->address);
    } else if (overview->state == SHARD_NO_LEADER) {
        buf_print(list, "has no leader");
    } else {
        buf_print(list, "does not serve yet");
    }
}

static void list_problems(const struct shard_overview *overview, unsigned shard, struct buf *list)
{
    const char *separator = overview->state == SHARD_READ_ONLY ? "refuses writes: " : "reports ";
    begin_item(list, shard);
    for (enum health_problem problem = 0; problem < HEALTH_PROBLEM_COUNT; problem++) {
        if (shard_overview_has(overview, problem)) {
            buf_print(list, "%s%s", separator, health_problem_name(problem));
            separator = ", ";
        }
    }
}

/* A list that is too long is truncated, so that the remedy fits. Frees the list. */
static void add(const struct kvapp_node *node, struct health *health, enum health_problem problem,
                struct buf *list, const char *remedy)
{
    const size_t size = least(list->size, HEALTH_SENTENCE_SIZE - REMEDY_SIZE_MAX);
    if (size > 0) {
        health_add(health, problem, node->config.id, "%.*s%s. %s", (int)size,
                   (const char *)list->data, size < list->size ? ".." : "", remedy);
    }
    buf_done(list);
}

static void check_all(const struct kvapp_node *node, struct health *health)
{
    const struct shards *shards = node->front->shards;
    struct buf unavailable = {0};
    struct buf behind = {0};
    struct buf troubled = {0};
    for (unsigned shard = 0; shard < shards->directory->count; shard++) {
        const struct shard_overview overview = shards_overview(shards, shard);
        const bool is_other = shard != shards->number;
        if (is_other && !shard_overview_serves(&overview)) {
            list_unavailable(&overview, shard, &unavailable);
        } else if (is_other && overview.problems != 0) {
            list_problems(&overview, shard, &troubled);
        }
        if (overview.lacks_users) {
            begin_item(&behind, shard);
            buf_print(&behind, "lacks the newest users and settings");
        }
    }
    add(node, health, HEALTH_SHARD_UNAVAILABLE, &unavailable,
        "Other keys are unaffected. Start those servers or fix the network. After a restore or "
        "recovery, run `kvapp client shard assemble`");
    add(node, health, HEALTH_SHARD_USERS, &behind,
        "They are copied automatically once that shard can write");
    add(node, health, HEALTH_SHARD_PROBLEM, &troubled,
        "The causes and remedies are under that shard in `kvapp client health`");
}

bool shard_health_check(const struct kvapp_node *node, struct health *health)
{
    const struct shards *shards = node->front->shards;
    /* A witness has no state, so it never learns whether its shard was assembled. */
    if (!shards->is_sharded || node->config.is_witness) {
        return true;
    }
    char sentence[HEALTH_SENTENCE_SIZE];
    if (split_explain(node, sentence, sizeof sentence)) {
        health_add(health, HEALTH_SPLIT_WAITS, node->config.id, "%s", sentence);
    }
    const char *refusal =
        node->shared.state == NODE_SERVING ? replication_split_refusal(node->front) : NULL;
    if (refusal != NULL && !health->has[HEALTH_REPLICA_REFUSED]) {
        health_add(health, HEALTH_REPLICA_REFUSED, node->config.id,
                   "a replica, which this server's log names, is refused: %s", refusal);
    }
    const bool is_explained = shards->is_obstacle_brief &&
                              (health->has[HEALTH_STARTING] || health->has[HEALTH_NO_LEADER] ||
                               health->has[HEALTH_NO_MEMBER]);
    if (shards->obstacle != NULL && !is_explained) {
        health_add(health, HEALTH_SHARD_NOT_SERVING, node->config.id, "%s", shards->obstacle);
    }
    /* A replaced cluster has no links, and one that waits for the users needs them. */
    if (shards->directory != NULL && (shards->obstacle == NULL || shards->is_obstacle_brief)) {
        check_all(node, health);
    }
    return shards->obstacle == NULL;
}
