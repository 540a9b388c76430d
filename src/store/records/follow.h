/*
 * Following a source during a migration. `kvapp migrate` sends the source's writes in transactions
 * that begin with KV.FOLLOW AT, so its position is committed with the data:
 *
 *     KV.FOLLOW START link keyspace source [RESET]    creates the link, or takes it over
 *     KV.FOLLOW START link keyspace source EXISTING   only takes it over
 *     KV.FOLLOW START ... AFTER epoch                 only if the link has this epoch; 0: no link
 *     KV.FOLLOW BRANCH link epoch name position       adds a link like this one, if it is missing
 *     KV.FOLLOW SWEEP link epoch slots cursor         deletes some keys of these slots, and returns
 *                                                     the next cursor, or null at the end
 *     KV.FOLLOW AT link epoch expected position       the rest of the entry is followed
 *     KV.FOLLOW NOTE link epoch phase lag             reports progress to operators
 *     KV.FOLLOW RECORD link name value                stores a record; an empty value removes it
 *     KV.FOLLOW STOP [link]                           removes the link, or all links, unless one of
 *                                                     them is partial
 *     KV.FOLLOW ABANDON [link]                        the same for any link, without a takeover
 *     KV.FOLLOW RELEASE [lease...]                    lets these held leases expire, or all
 *     KV.FOLLOW FINISH link intent [ALL]              removes the links of its keyspace, or all,
 *                                                     if none is partial or broken, and
 *                                                     LINK_RECORD_FENCED equals `intent`
 *     KV.FOLLOWING [link]                             lists the links, or the records of one
 *
 * START returns a new epoch, which fences off the previous program. If the epoch or the expected
 * position of AT is wrong, the rest of the entry is refused. So pipelined transactions are applied
 * once and in order.
 *
 * A source with shards has a link for each, and every shard of this cluster has all links. When the
 * source is split, BRANCH adds the link of its new shard. SWEEP prepares the full sync of one link.
 * It needs POSITION_NOTHING_COPIED, so a delayed request cannot delete keys of the new copy. When
 * this cluster is split, the child inherits the links, and the parent's get a new epoch.
 *
 * Records are removed with their link. From feature level 10, RECORD also accepts an empty link
 * name, for what a rollback must know about the cut-over. Such records outlast all links.
 *
 * While a keyspace has a link (store/values/links.h), it refuses all other writes, and nothing in
 * it is purged or evicted. Reads hide expired keys, at most 100 ms late. Followed writes see them,
 * because the source may have executed those writes before the keys expired.
 *
 * While a Redis link is partial, reads of keys are refused as well.
 *
 * If a link has the record LINK_RECORD_SITE, its removal promotes a standby site. Fencing tokens
 * must keep increasing, so revisions then continue above the recorded one, and above the cluster
 * time in microseconds. etcd's revisions do not skip after FINISH: the copy is exact, and watches
 * resume. STOP also leaves RECORD_TAKEOVER, so that `kvapp migrate` fences the old site.
 *
 * FINISH holds the leases that were copied from an etcd (etcd/state/import.h). A site needs no
 * hold, because it refuses keepalives while it is fenced.
 *
 * Below feature level 12, STOP removes any link. There are no takeover records or holds, and no
 * EXISTING, AFTER, BRANCH or SWEEP.
 *
 * A followed write that fails means that the copy differs from the source. That breaks the link:
 * AT is refused until START ... RESET, which also clears the position.
 */
#ifndef STORE_RECORDS_FOLLOW_H
#define STORE_RECORDS_FOLLOW_H

#include "base/amounts.h"
#include "store/commands/store.h"
#include "store/values/links.h"
#include "store/values/map.h"

enum { FOLLOW_NUMBER = 2901 }; /* of the row of KV.FOLLOW */

/* SWEEP's slots have a bit for each, including SLOT_OF_FIRST_SHARD. The source's pins follow. */
enum { FOLLOWED_SLOTS_SIZE = SLOTS / 8 + 1 };

/* Whether writes must be checked with follow_admits and follow_check_result. */
static inline bool follow_is_active(const struct store *store)
{
    return (store->map.followed | store->following.state) != 0;
}

/* Whether the write comes from the source, whose stream has some forms that clients may not use. */
static inline bool follow_is_source(const struct store *store)
{
    return store->following.state == ENTRY_FOLLOWED;
}

/* Whether the write may be executed now. If not, it gets KV_ERR_READ_ONLY. */
bool follow_admits(const struct store *store, const struct command *command);

bool follow_reads_keys(const struct command *command);

/* Whether the command would read from a partial copy. If so, it gets KV_ERR_INCOMPLETE. */
static inline bool follow_refuses_read(const struct store *store, const struct command *command)
{
    return (store->map.followed & FOLLOWED_PARTIAL) != 0 && !follow_is_source(store) &&
           follow_reads_keys(command);
}

enum { FOLLOWED_REPLY_SIZE_MAX = 64 };

/* Whether the reply to this followed write is replaced by OK if it exceeds that size. */
bool follow_discards_reply(const struct store *store, const struct command *command);

/* Breaks the link if this was a followed write and has failed. */
void follow_check_result(struct store *store, const struct command *command,
                         const struct reply *reply);

static inline void follow_end_entry(struct store *store)
{
    store->following.state = ENTRY_ORDINARY;
    store->map.keeps_expired = false;
}

/* ---- revisions in a cluster that takes over from another one ---- */

/* Returns a revision that no earlier cluster has reached, and at least `last`. No cluster sustains
 * a million revisions per second, so none is ahead of the clock. */
static inline uint64_t unused_revision(const struct map *map, uint64_t last)
{
    return least(larger(last, map->time_ms * 1000), UINT64_C(1) << 60);
}

#endif
