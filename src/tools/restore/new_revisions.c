/*
 * Reasons for the design that new_revisions.h describes:
 *
 * A fixed offset from the backup would repeat revisions in a second restore. Microseconds since
 * 1970 stay below 2^53, and thus exact in Lua and JavaScript, until the year 2255.
 */
#include "tools/restore/new_revisions.h"

#include "base/assert.h"
#include "config/program/clock.h"
#include "etcd/state/calls.h"
#include "etcd/state/keyspace.h"
#include "store/feature.h"
#include "store/kv/kv.h"
#include "store/records/archives.h"
#include "store/records/follow.h"

#include <inttypes.h>
#include <stdio.h>

/* In 2001. A clock that shows an earlier time was never set. */
static const uint64_t CLOCK_US_MIN = 1000ULL * 1000 * 1000 * 1000 * 1000;

/* More entries than any cluster writes after a backup. */
static const uint64_t GAP_WITHOUT_CLOCK = 1000ULL * 1000 * 1000 * 1000;

uint64_t new_revisions_choose(uint64_t index, const char *subcommand)
{
    const uint64_t now_us = clock_wall_us();
    if (now_us >= CLOCK_US_MIN && now_us > index) {
        return now_us;
    }
    (void)fprintf(stderr,
                  "kvapp %s: warning: this machine's clock is wrong, or was wrong at an earlier "
                  "restore. Revisions continue 10^12 above %" PRIu64
                  ", so they may repeat those of "
                  "another restore or recovery\n",
                  subcommand, index);
    return index + GAP_WITHOUT_CLOCK;
}

void new_revisions_apply(struct kv *kv, uint64_t revision, uint32_t level)
{
    CHECK(revision > kv_applied_index(kv));
    if (revision <= kv_revision(kv)) { /* The state is that of a promoted standby site. */
        (void)fprintf(stderr,
                      "kvapp: warning: this data already has revision %" PRIu64 ", so revisions "
                      "continue 10^12 above that. They may repeat those of another restore\n",
                      kv_revision(kv));
        revision = kv_revision(kv) + GAP_WITHOUT_CLOCK;
    }
    kv_skip_entries(kv, revision - kv_applied_index(kv));
    struct map *map = &kv_store(kv)->map;
    archives_forget(map); /* Their chains end with the old cluster's log. */
    if (link_find_number(map, "", RECORD_HISTORY_ID, &(uint64_t){0})) {
        link_record(map, "", slice_of_string(RECORD_HISTORY_ID), slice_of(NULL, 0));
    }
    /* Also if the keyspace is unused: clients may have begun to use it after the backup. */
    if (features_databases() != NULL && (level >= LEVEL_ETCD || etcd_is_used(map))) {
        etcd_continue_restored(map, (int64_t)revision);
    }
    if (links_are_partial(map)) {
        (void)fputs("kvapp: warning: this data is incomplete, because it is from the middle of a "
                    "migration's full sync\n",
                    stderr);
    }
    /* A migration is no exception: the old cluster may have cut over and issued more revisions.
     * The link stays, because etcd may instead still accept writes. */
    if ((map->followed & FOLLOWED_ETCD) != 0) {
        (void)fputs(
            "kvapp: warning: this data is from an unfinished etcd migration, which cannot resume "
            "because revisions now continue above etcd's. Migrate into a new cluster. If etcd is "
            "no longer in use, send KV.FOLLOW STOP to accept writes with the data copied so far\n",
            stderr);
    }
}
