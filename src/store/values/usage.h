/*
 * When and how often keys were used, for choosing which keys to evict. Reads are not logged, so
 * this is not part of the state: each server has its own table, and servers exchange their updates.
 *
 * The table's size is capped. A key hashes to a bucket of eight entries, and a new key replaces the
 * bucket's least valuable entry. So a key that is missing from the table is worth less than the
 * keys in it. An entry is a u64, also in messages:
 *
 *     hash of database and key (30 bits) │ last use (26 bits) │ counter (8 bits)
 *
 * The time is cluster time in quarters of a second, and wraps after 194 days. The counter is
 * Redis's LFU counter: it grows logarithmically with use, and decays while the key is idle.
 */
#ifndef STORE_VALUES_USAGE_H
#define STORE_VALUES_USAGE_H

#include "base/prng.h"
#include "store/values/settings.h"

struct map;

enum { USAGE_NEWS_MAX = 128 * 1024 }; /* bytes */
enum { USAGE_PENDING_MAX = 16 };

/* A zeroed struct has no table, and knows no key. */
struct usage {
    uint64_t *entries; /* 0: free */
    size_t count;
    uint64_t since_ms;                   /* when the table was made */
    struct buf news;                     /* entries that reads have changed; the owner takes them */
    uint32_t pending[USAGE_PENDING_MAX]; /* hashes, from usage_touch_later */
    size_t pending_count;

    /* The owner sets these: */
    uint64_t now_ms;
    bool counts; /* The eviction policy is LFU. */
    uint64_t log_factor;
    uint64_t decay_ms; /* for each step of the counter; 0: it never falls */
    struct prng chance;
    size_t swaps_left; /* keys that SWAPDB may still move, which limits its time */
};

enum usage_change { USAGE_CREATED, USAGE_WRITTEN, USAGE_DELETED };

struct key_use {
    bool is_known;
    uint64_t idle_ms; /* for an unknown key: a lower bound */
    unsigned frequency;
};

static inline bool policy_counts_uses(enum eviction_policy policy)
{
    return policy == POLICY_VOLATILE_LFU || policy == POLICY_ALLKEYS_LFU;
}

/* Resizes the table to about `size` bytes, and keeps the entries that fit. 0 frees everything. */
void usage_resize(struct usage *usage, size_t size);

struct key_use usage_of(const struct usage *usage, unsigned database, struct slice key);

/* Records a read by a client. Does nothing and returns false if the key is not in the table. */
bool usage_touch(struct usage *usage, unsigned database, struct slice key);

/* Records a write request, which may change nothing, without raising the frequency. It takes effect
 * by the next usage_flush, so that the CPU cache misses of several keys overlap. */
void usage_touch_later(struct usage *usage, unsigned database, struct slice key);
void usage_flush(struct usage *usage);

/* Loads the key's bucket into the CPU cache. */
void usage_prefetch(const struct usage *usage, unsigned database, struct slice key);

/* Records an access to a key that exists but is not in the table. */
void usage_add(struct usage *usage, unsigned database, struct slice key);

/* A fork's writes do not change the table. JOURNAL_USES has an entry for each, with an enum
 * usage_change in place of the counter. A store that has adopted them calls this function. */
void usage_replay(struct map *map);

/* Call it if a key's entry changes in a way that JOURNAL_USES cannot record. */
void usage_note_gap(struct map *map);

/* The next two functions are for commands that move or recreate keys. They do nothing unless the
 * map notes uses. */

/* Returns the entry of a key in the selected database, or 0. */
uint64_t usage_save(struct map *map, struct slice key);

/* Gives a key of the selected database, which was just written, the result of usage_save. That
 * counts as a use. */
void usage_inherit(const struct map *map, struct slice key, uint64_t saved);

/* Sets a key's idle time or frequency, for RESTORE. A negative argument is ignored. */
void usage_restore(struct usage *usage, unsigned database, struct slice key, int64_t idle_s,
                   int64_t frequency);

/* Appends the entries of up to `count` places from `first` on. Returns the next place, or SIZE_MAX
 * at the end. */
size_t usage_export(const struct usage *usage, size_t first, size_t count, struct buf *out);

/* Merges another server's entries. A known key keeps the later use and the higher counter. */
void usage_merge(struct usage *usage, struct slice entries);

#endif
