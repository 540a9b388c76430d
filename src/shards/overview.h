/* The condition of each shard as this server sees it, for health, metrics and the console. */
#ifndef SHARDS_OVERVIEW_H
#define SHARDS_OVERVIEW_H

#include "shards/shards.h"
#include "wire/native_frames/health_problem.h"

/* From worst to best. */
enum shard_condition {
    SHARD_UNREACHABLE,
    SHARD_NO_LEADER,
    SHARD_NOT_SERVING, /* It has an obstacle. */
    SHARD_READ_ONLY,   /* It refuses writes, for example because its memory is full. */
    SHARD_OK,
};

struct shard_overview {
    enum shard_condition state;
    struct shard_view view;
    /* What the linked members report, as bits. Most problems that only a leader finds are missing
     * unless this server is linked to the leader. */
    uint64_t problems;
    bool lacks_users; /* Another shard has had newer users for several seconds. */
};

/* Describes any shard of the directory, including this one. */
struct shard_overview shards_overview(const struct shards *shards, unsigned shard);

/* Returns a machine-readable name, such as "no_leader". */
const char *shard_condition_name(enum shard_condition state);

/* Counts the slots of each shard. */
void shards_count_slots(const struct shards *shards, unsigned ret_counts[SHARDS_MAX]);

static inline bool shard_overview_serves(const struct shard_overview *overview)
{
    return overview->state >= SHARD_READ_ONLY;
}

static inline bool shard_overview_has(const struct shard_overview *overview,
                                      enum health_problem problem)
{
    return (overview->problems >> problem & 1) != 0;
}

struct health;

/* The hook `check_health` of cluster/feature.h. Another shard's problem is reported here too, but
 * never makes this server unready. */
bool shard_health_check(const struct kvapp_node *node, struct health *health);

#endif
