/*
 * When and how often keys were used, for a cache that must choose what to lose. Reads are not
 * logged, so this is no part of the state: each server has a table of its own, and servers tell
 * each other what they learn.
 *
 * The table's size is capped. A key has its place among the eight entries of one bucket, and the
 * entry of the least valuable key gives way to a new one. So a key that the table does not know is
 * worth less than those that it knows. An entry is a u64, also in messages:
 *
 *     hash of database and key (30 bits) │ last use (26 bits) │ counter (8 bits)
 *
 * The time is cluster time in quarters of a second, and wraps after 194 days. The counter is
 * Redis's: it grows with the logarithm of the uses, and falls while the key is idle.
 */
#ifndef STATE_VALUES_USAGE_H
#define STATE_VALUES_USAGE_H

#include "base/prng.h"
#include "state/values/settings.h"

struct map;

enum { USAGE_NEWS_MAX = 128 * 1024 }; /* bytes */

/* A zeroed struct has no table, and knows no key. */
struct usage {
    uint64_t *entries; /* 0: free */
    size_t count;
    uint64_t since_ms; /* when the table was made */
    struct buf news;   /* entries that reads have changed; the owner takes them */

    /* The owner sets these: */
    uint64_t now_ms;
    bool counts; /* The policy goes by frequency. */
    uint64_t log_factor;
    uint64_t decay_ms; /* for each step of the counter; 0: it never falls */
    struct prng chance;
    size_t swaps_left; /* keys that usage_swap may still move, which limits its time */
};

struct key_use {
    bool is_known;
    uint64_t idle_ms; /* of an unknown key: the least that it may be */
    unsigned frequency;
};

static inline bool policy_counts_uses(enum eviction_policy policy)
{
    return policy == POLICY_VOLATILE_LFU || policy == POLICY_ALLKEYS_LFU;
}

/* Gives the table about `size` bytes, and keeps what fits into them. 0 frees everything. */
void usage_resize(struct usage *usage, size_t size);

struct key_use usage_of(const struct usage *usage, unsigned database, struct slice key);

/* Notes that a client uses a key now; `is_counted`: it counts for the frequency. Returns false if
 * the key is not known, and then does nothing. */
bool usage_touch(struct usage *usage, unsigned database, struct slice key, bool is_counted);

/* Notes the same of an unknown key that exists. */
void usage_add(struct usage *usage, unsigned database, struct slice key);

/* These two are for a log entry with this time. All servers apply it, so it is no news. */
void usage_written(struct usage *usage, unsigned database, struct slice key, uint64_t time_ms,
                   bool is_new);
void usage_deleted(struct usage *usage, unsigned database, struct slice key, uint64_t time_ms);

/* The next three functions are for commands that move or recreate keys. They do nothing unless the
 * map notes uses. */

/* Returns what is known of a key in the selected database, or 0. */
uint64_t usage_save(const struct map *map, struct slice key);

/* Gives a key of the selected database, which was just written, the result of usage_save. That
 * counts as a use. */
void usage_inherit(const struct map *map, struct slice key, uint64_t saved);

/* Lets the uses follow the keys of two databases that were just exchanged. */
void usage_swap(const struct map *map, unsigned first, unsigned second);

/* Replaces what is known of a key, for RESTORE. A negative number leaves its part as it is. */
void usage_restore(struct usage *usage, unsigned database, struct slice key, int64_t idle_s,
                   int64_t frequency);

/* Appends the entries of up to `count` places from `first` on. Returns the next place, or SIZE_MAX
 * at the end. */
size_t usage_export(const struct usage *usage, size_t first, size_t count, struct buf *out);

/* Adds the entries of another server. Of a known key, the later use and higher counter stay. */
void usage_merge(struct usage *usage, struct slice entries);

#endif
