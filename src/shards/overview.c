#include "shards/overview.h"

#include "base/amounts.h"
#include "cluster/interface/health.h"
#include "shards/internal.h"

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

void overview_describe_own(const struct shard_server *server, struct shard_status *status)
{
    struct health health;
    view_health(server->host.node, HEALTH_PUBLIC, &health);
    /* A member that is catching up or stopping cannot tell whether its shard accepts writes. */
    status->serves_writes = health.serves_writes || !health.serves_reads;
    for (enum health_problem problem = 0; problem < HEALTH_PROBLEM_COUNT; problem++) {
        status->problems |= (uint64_t)(health.has[problem] && is_passed_on(problem)) << problem;
    }
    server->host.put_console_url(server->host.node, status->console);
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
        server->host.put_console_url(server->host.node, status->console);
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
