/*
 * The second half of a migration, for every kind of source. follow.h has the first half.
 *
 *     following ─► fenced ─► cut over ─► rolled back
 *         ▲           │
 *         └───────────┘ a failure, or a forced rollback
 *
 * At most one side accepts writes. The intent to fence is recorded with the link before the source
 * is touched, and withdrawn before the source is reopened. The links can be removed only while that
 * intent is recorded, so a delayed request from a killed cut-over cannot undo a rollback.
 *
 * With shards, all primaries are fenced and drained first. Then the shards remove their links one
 * by one, and each stores a *receipt* before that. From the first removal on, no fence is lifted,
 * and a repeated cut-over finishes the shards that still have a link. The receipt distinguishes a
 * shard that is done from one that has lost its link in another way. A shard that is done may be
 * split meanwhile, so its receipt also covers the shards that it gets later.
 */
#ifndef TOOLS_MIGRATE_HAND_OVER_H
#define TOOLS_MIGRATE_HAND_OVER_H

#include "tools/migrate/migrate.h"

#define ETCD_LINK "etcd"
#define FENCE_SOURCE "none" /* of a link that only makes a kvapp cluster refuse writes */

/* Each step prints the reason if it fails. */
struct hand_over_steps {
    bool (*fence)(void *source);
    /* Gets the source's last writes into the cluster. */
    bool (*drain)(void *source);
    /* Checks that the source has accepted no write since `fence`. */
    bool (*prove)(void *source);
    /* Undoes `fence`. Returns whether the source is known to accept writes. */
    bool (*lift)(void *source);
    /* Prints which of the cluster's writes the source lacks. */
    bool (*say_what_is_lost)(void *source, bool is_cluster_fenced);
    /* Lifts the fence of any cut-over. `has_diverged`: The cluster may have accepted writes. */
    bool (*reopen)(void *source, bool has_diverged);
};

/* The cluster, or one of its shards. */
struct hand_over_part {
    struct target *target;
    struct source_link *link; /* The other links of its keyspace are removed with it. */
};

struct hand_over {
    const struct hand_over_steps *steps;
    void *source;
    const char *name; /* of the source, for messages */
    struct migration *migration;
    struct hand_over_part parts[SHARDS_MAX];
    size_t part_count;
    bool covers_shards;    /* The parts are shards: all, or those that are not cut over yet. */
    bool is_committed;     /* Some shard may accept writes already. */
    bool includes_etcd;    /* The etcd link of a standby site is removed, too. */
    struct decimal intent; /* the time at which it was recorded */
};

/* Makes the cluster accept writes instead of the source. After a failure, prints which side accepts
 * writes. */
bool hand_over_run(struct hand_over *hand_over);

/* For Redis's FAILOVER, which skips hand_over_run. Withdrawing fails if the link is gone. */
bool hand_over_record_intent(struct hand_over *hand_over);
bool hand_over_withdraw_intent(struct hand_over *hand_over);

/* Withdraws the intent, lifts the fence, and prints which side accepts writes. Returns false. */
bool hand_over_abandon(struct hand_over *hand_over);

/* Makes the source accept writes instead of the cluster, from any phase. If the cluster is down,
 * reopens the source first, and then waits for the cluster. */
bool hand_over_force_back(struct hand_over *hand_over);

/* Both leave their error in the shard's channel. A new link must clear the receipt first. The
 * count is that of the cluster's shards when the receipt was stored, or 0 without a receipt. */
bool hand_over_find_receipt(struct target *shard, uint64_t *ret_shard_count);
bool hand_over_clear_receipt(struct target *shard);

#endif
