/*
 * A cache makes room instead of refusing writes. The leader chooses keys (store/values/victims.h)
 * and logs their deletion, so all servers evict the same keys. Sizes are fractions of what the
 * member with the least memory can hold (memory/account.h):
 *
 *     0                                  95 %                           98 %     100 %
 *     ├── keys, and requests that wait ───┼── held by snapshots, and ────┼─────────┤
 *                                         │   writes ahead of eviction   │         │
 *                            keys are evicted                  writes wait     writes are refused
 *                                                                              if nothing can go
 *
 * Only one eviction entry is in flight at a time. It names each key with its revision, so a key
 * that is written meanwhile is not evicted.
 *
 * Every write and every eviction lengthens the change stream, which is never evicted. So it is
 * trimmed first while it takes more than a quarter of the cache, and also when no key can be
 * evicted.
 *
 * A snapshot keeps evicted keys in memory until it has written them. Evicting more would free
 * nothing, so writes wait for the snapshot. If it frees nothing for a second, keys that are newer
 * than the snapshot are evicted, but only once they are a few seconds old.
 */
#ifndef CLUSTER_MEMORY_EVICTION_H
#define CLUSTER_MEMORY_EVICTION_H

#include "base/bytes.h"
#include "base/prng.h"

struct kvapp_node;
struct request;

struct eviction {
    unsigned first_database; /* Lower databases are exempt. 0, except in the simulator. */
    bool is_active;          /* This server leads a cache. Else the following fields are 0. */
    struct prng chance;
    struct buf command;      /* evictions that are not staged yet */
    uint64_t index;          /* of the newest entry with evictions */
    uint64_t evicted_ms;     /* when that entry was staged */
    uint64_t freeing;        /* bytes that the command or this entry will free */
    bool found_nothing;      /* The last search found no evictable key. */
    bool has_trimmed;        /* The first trim of the change stream has been logged. */
    uint64_t seen_index;     /* the applied index at the last step */
    uint64_t searched_index; /* the applied index at the last search */
    uint64_t unheld_index;   /* the applied index when no snapshot last held memory */
    uint64_t marked_index;   /* the applied index at `marked_ms` */
    uint64_t aged_index; /* the previous marked_index; newer keys are not evicted for a snapshot */
    uint64_t marked_ms;
    bool takes_new_keys; /* Writes have waited too long for a snapshot. */
    uint64_t exempt;     /* victims_exempt_memory at the last step */
    uint64_t growth;     /* what the waiting write needs beyond its own bytes */
    uint64_t reserved;   /* bytes for the retry of a write that has exceeded its budget */
    uint64_t reserved_until_ms;
    uint64_t credit;         /* bytes that may be written while a lowered limit is still exceeded */
    uint64_t waits_since_ms; /* state_machine_request_ms; 0: no write waits */
};

/* Call it once a turn, before writes are proposed. */
void eviction_step(struct kvapp_node *node);

/* Call it after entries were applied: requests another turn if they have made room or require
 * evictions. */
void eviction_applied(struct kvapp_node *node);

/* While `is_active`: whether the first queued write, or scripts of this size, may proceed now, to
 * be logged or refused. Otherwise they wait for room. */
bool eviction_admits_write(struct kvapp_node *node, struct slice command);
bool eviction_admits_scripts(struct kvapp_node *node, size_t size);

/* Rejects the first part of an upload that would not fit even after all possible evictions, and
 * returns true. */
bool eviction_rejects_upload(const struct kvapp_node *node, const struct request *request,
                             struct slice command);

/* Returns the most room that a write of unknown size can get: the free memory, and the share of
 * temporary memory. Nothing is evicted for a write that needs more. 0: this server does not evict.
 */
uint64_t eviction_room_max(const struct kvapp_node *node);

/* A write needs at least `bytes`, and will be retried: evicts for it, and keeps that room free. */
void eviction_make_room(struct kvapp_node *node, uint64_t bytes);

/* The same for a script that needs about `bytes` beyond the present room of every member. Returns
 * false if the share of temporary memory does not allow that. */
bool eviction_frees_more(struct kvapp_node *node, uint64_t bytes);

/* Returns the command with the chosen evictions, which the caller must stage immediately as the
 * entry `index`. Empty: there is none. */
struct slice eviction_take_command(struct kvapp_node *node, uint64_t index);

void eviction_done(struct eviction *eviction);

/* Returns when this server last evicted keys as the leader; 0: it has not. */
static inline uint64_t eviction_last_ms(const struct eviction *eviction)
{
    return eviction->evicted_ms;
}

static inline bool eviction_is_active(const struct eviction *eviction)
{
    return eviction->is_active;
}

#endif
