#include "shards/overview.h"

#include "base/amounts.h"
#include "cluster/interface/health.h"
#include "cluster/node.h"
#include "redis/replicas/replication.h"
#include "server/connections/front.h"
#include "server/http_port/http_status.h"
#include "shards/internal.h"
#include "shards/split/split.h"

#include <stdio.h>

enum { USERS_LAG_MS = 3000 }; /* A copy usually takes milliseconds. */

STATIC_CHECK(HEALTH_PROBLEM_COUNT < 64, "a status has one bit for each problem");

/* ---- this server ---- */

/* Other shards derive the state from the status, and `open` is the same in all of them. Passing on
 * findings about shards would make them circulate. */
static bool is_passed_on(enum health_problem problem)
{
    return problem != HEALTH_STARTING && problem != HEALTH_STOPPING &&
           problem != HEALTH_NO_LEADER && problem != HEALTH_OPEN &&
           !health_problem_is_of_shards(problem);
}

static void put_console_url(const struct kvapp_node *node, char ret_url[SHARD_URL_SIZE])
{
    if (node->config.proxy_host[0] != '\0' && node->front->http_address[0] != '\0') {
        (void)snprintf(ret_url, SHARD_URL_SIZE, "%s", node->options.http_url);
    } else {
        (void)http_status_url(node->front, ret_url, SHARD_URL_SIZE);
    }
}

void overview_describe_own(const struct shard_server *server, struct shard_status *status)
{
    struct health health;
    view_health(server->host.node, HEALTH_PUBLIC, &health);
    /* A member that is catching up or stopping cannot tell whether its shard accepts writes. */
    status->serves_writes = health.serves_writes || !health.serves_reads;
    for (enum health_problem problem = 0; problem < HEALTH_PROBLEM_COUNT; problem++) {
        status->problems |= (uint64_t)(health.has[problem] && is_passed_on(problem)) << problem;
    }
    put_console_url(server->host.node, status->console);
}

void overview_step(struct shard_server *server)
{
    const size_t count = server->shared.directory->count;
    uint64_t versions[SHARDS_MAX];
    uint64_t newest = 0;
    for (unsigned shard = 0; shard < count; shard++) {
        versions[shard] = status_users_version(server, shard);
        newest = larger(newest, versions[shard]);
    }
    for (unsigned shard = 0; shard < count; shard++) {
        struct users_lag *lag = &server->users_lags[shard];
        if (versions[shard] == newest || versions[shard] == 0) {
            lag->since_ms = 0;
        } else if (lag->since_ms == 0 || lag->version != versions[shard]) {
            *lag = (struct users_lag){versions[shard], shard_now_ms(server)};
        }
    }
}

/* ---- any shard ---- */

static enum shard_condition state_of(const struct shard_view *view)
{
    const struct shard_status *status = &view->status;
    return !view->is_linked                                ? SHARD_UNREACHABLE
           : !shard_status_reaches(status, status->leader) ? SHARD_NO_LEADER
           : !status->is_serving                           ? SHARD_NOT_SERVING
           : !status->serves_writes                        ? SHARD_READ_ONLY
                                                           : SHARD_OK;
}

struct shard_overview shards_overview(const struct shards *shards, unsigned shard)
{
    const struct shard_server *server = server_of(shards);
    const uint64_t lag_since_ms = server->users_lags[shard].since_ms;
    struct shard_overview overview = {
        .view = shards_view(shards, shard),
        .lacks_users = lag_since_ms != 0 && shard_now_ms(server) >= lag_since_ms + USERS_LAG_MS,
    };
    struct shard_status *status = &overview.view.status;
    /* The health asks for this overview, so use what it said at the last heartbeat. */
    if (shard == shards->number) {
        status->serves_writes = server->status.serves_writes;
        overview.problems = server->status.problems;
        put_console_url(server->host.node, status->console);
    }
    EACH_LINK (server, link) {
        overview.problems |= link->has_status && link->shard == shard ? link->status.problems : 0;
    }
    overview.state = state_of(&overview.view);
    if (overview.view.is_linked &&
        status->reachable_count < shards->directory->rows[shard].member_count) {
        overview.problems |= (uint64_t)1 << HEALTH_MEMBER_AWAY;
    }
    overview.problems &= ((uint64_t)1 << HEALTH_PROBLEM_COUNT) - 1; /* Newer versions have more. */
    return overview;
}

const char *shard_condition_name(enum shard_condition state)
{
    static const char *const names[] = {
        [SHARD_UNREACHABLE] = "unreachable",
        [SHARD_NO_LEADER] = "no_leader",
        [SHARD_NOT_SERVING] = "not_serving",
        [SHARD_READ_ONLY] = "read_only",
        [SHARD_OK] = "ok",
    };
    return names[state];
}

void shards_count_slots(const struct shards *shards, unsigned ret_counts[SHARDS_MAX])
{
    memset(ret_counts, 0, SHARDS_MAX * sizeof ret_counts[0]);
    for (struct slot_range range = {0}; shard_directory_next_range(shards->directory, &range);) {
        ret_counts[range.shard] += range.end - range.first;
    }
}

/* ---- health ---- */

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
    direct_port_check_health(node->front, health);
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
