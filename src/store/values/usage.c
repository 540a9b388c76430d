#include "store/values/usage.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/prefetch.h"
#include "store/values/map.h"

#include <stdlib.h>

enum {
    BUCKET = 8, /* entries */
    HASH_BITS = 30,
    TICK_BITS = 26,
    COUNTER_BITS = 8,
    TICK_MS = 250,
    TICKS = 1 << TICK_BITS,
    /* Larger ages are moments in the future: another server's clock is ahead. */
    AGE_MAX = TICKS - 3600 * 1000 / TICK_MS,
    COUNTER_NEW = 5, /* as in Redis: a new key has time to prove itself */
    COUNTER_MAX = UINT8_MAX,
    JOURNAL_SIZE_MAX = 256 * 1024,
};

/* ---- entries ---- */

static uint64_t hash_of_key(unsigned database, struct slice key)
{
    const uint64_t hash = hash_bytes_seeded(key.data, key.size, database) >> (64 - HASH_BITS);
    return hash == 0 ? 1 : hash;
}

static uint64_t entry_of(uint64_t hash, uint64_t tick, uint64_t counter)
{
    return (hash << TICK_BITS | tick % TICKS) << COUNTER_BITS | counter;
}

static uint64_t hash_of(uint64_t entry)
{
    return entry >> (TICK_BITS + COUNTER_BITS);
}

static uint64_t tick_of(uint64_t entry)
{
    return (entry >> COUNTER_BITS) % TICKS;
}

/* Returns the ticks since a moment. */
static uint64_t age_of(const struct usage *usage, uint64_t tick)
{
    const uint64_t age = (usage->now_ms / TICK_MS - tick) % TICKS;
    return age > AGE_MAX ? 0 : age;
}

/* Returns the counter after so many ticks without a use. */
static uint64_t counter_after(const struct usage *usage, uint64_t entry, uint64_t ticks)
{
    const uint64_t counter = entry & COUNTER_MAX;
    const uint64_t steps = usage->decay_ms == 0 ? 0 : ticks * TICK_MS / usage->decay_ms;
    return counter > steps ? counter - steps : 0;
}

/* Returns the entry after a use at this tick, which never moves its time back. */
static uint64_t used_at(struct usage *usage, uint64_t entry, uint64_t tick, bool is_counted)
{
    const uint64_t age = age_of(usage, tick_of(entry));
    const bool is_later = age > age_of(usage, tick);
    uint64_t counter = entry & COUNTER_MAX;
    if (usage->counts) {
        counter = counter_after(usage, entry, is_later ? age - age_of(usage, tick) : 0);
        const uint64_t above = counter > COUNTER_NEW ? counter - COUNTER_NEW : 0;
        counter += is_counted && counter < COUNTER_MAX &&
                   prng_chance(&usage->chance, 1, above * usage->log_factor + 1);
    }
    return entry_of(hash_of(entry), is_later ? tick : tick_of(entry), counter);
}

/* ---- buckets ---- */

static uint64_t *bucket_of(const struct usage *usage, uint64_t hash)
{
    return &usage->entries[(hash * (usage->count / BUCKET) >> HASH_BITS) * BUCKET];
}

static inline void prefetch(const struct usage *usage, uint64_t hash)
{
    if (usage->count > 0) { /* A bucket may span two cache lines. */
        PREFETCH(bucket_of(usage, hash));
        PREFETCH(bucket_of(usage, hash) + BUCKET - 1);
    }
}

static uint64_t *find(const struct usage *usage, uint64_t hash)
{
    if (usage->count == 0) {
        return NULL;
    }
    uint64_t *bucket = bucket_of(usage, hash);
    for (size_t i = 0; i < BUCKET; i++) {
        if (hash_of(bucket[i]) == hash) {
            return &bucket[i];
        }
    }
    return NULL;
}

static uint64_t worth_of(const struct usage *usage, uint64_t entry)
{
    if (entry == 0) {
        return 0;
    }
    const uint64_t age = age_of(usage, tick_of(entry));
    return (usage->counts ? counter_after(usage, entry, age) * TICKS : 0) + TICKS - age;
}

/* Returns the entry of a bucket that gives way to the next key. */
static uint64_t *least_of(const struct usage *usage, uint64_t hash)
{
    uint64_t *bucket = bucket_of(usage, hash);
    uint64_t *least = bucket;
    uint64_t least_worth = UINT64_MAX;
    for (size_t i = 0; i < BUCKET && least_worth > 0; i++) {
        const uint64_t worth = worth_of(usage, bucket[i]);
        if (worth < least_worth) {
            least = &bucket[i];
            least_worth = worth;
        }
    }
    return least;
}

static void merge_entry(struct usage *usage, uint64_t entry)
{
    uint64_t *known = find(usage, hash_of(entry));
    if (known == NULL) {
        uint64_t *least = least_of(usage, hash_of(entry));
        *least = worth_of(usage, entry) >= worth_of(usage, *least) ? entry : *least;
        return;
    }
    const bool is_newer = age_of(usage, tick_of(entry)) < age_of(usage, tick_of(*known));
    const uint64_t newer = is_newer ? entry : *known;
    const uint64_t older = is_newer ? *known : entry;
    const uint64_t counter =
        counter_after(usage, older, age_of(usage, tick_of(older)) - age_of(usage, tick_of(newer)));
    *known =
        counter > (newer & COUNTER_MAX) ? entry_of(hash_of(entry), tick_of(newer), counter) : newer;
}

/* ---- the table ---- */

void usage_resize(struct usage *usage, size_t size)
{
    uint64_t *before = usage->entries;
    const size_t before_count = usage->count;
    const size_t count = size / sizeof *before / BUCKET * BUCKET;
    if (count == before_count) {
        return;
    }
    usage->entries = count == 0 ? NULL : memory_new(count, sizeof *before);
    usage->count = count;
    usage->since_ms = before == NULL ? usage->now_ms : usage->since_ms;
    for (size_t i = 0; before != NULL && count > 0 && i < before_count; i++) {
        if (before[i] != 0) {
            merge_entry(usage, before[i]);
        }
    }
    free(before);
    if (count == 0) {
        buf_done(&usage->news);
    }
}

size_t usage_export(const struct usage *usage, size_t first, size_t count, struct buf *out)
{
    size_t at = first;
    for (; at < usage->count && at - first < count; at++) {
        if (usage->entries[at] != 0) {
            buf_put_u64(out, usage->entries[at]);
        }
    }
    return at < usage->count ? at : SIZE_MAX;
}

void usage_merge(struct usage *usage, struct slice entries)
{
    struct reader reader = reader_of(entries);
    while (reader.left >= sizeof(uint64_t) && usage->count > 0) {
        const uint64_t entry = reader_u64(&reader);
        if (hash_of(entry) != 0) {
            merge_entry(usage, entry);
        }
    }
}

/* ---- keys ---- */

struct key_use usage_of(const struct usage *usage, unsigned database, struct slice key)
{
    const uint64_t hash = hash_of_key(database, key);
    const uint64_t *entry = find(usage, hash);
    if (entry != NULL) {
        const uint64_t age = age_of(usage, tick_of(*entry));
        return (struct key_use){.is_known = true,
                                .idle_ms = age * TICK_MS,
                                .frequency = (unsigned)counter_after(usage, *entry, age)};
    }
    /* The key was last used before the table began, or before those that have displaced it. */
    const uint64_t least = usage->count == 0 ? 0 : *least_of(usage, hash);
    const uint64_t tick = least == 0 ? usage->since_ms / TICK_MS : tick_of(least);
    return (struct key_use){.idle_ms = age_of(usage, tick) * TICK_MS};
}

static void set_news(struct usage *usage, uint64_t *place, uint64_t entry)
{
    if (entry != *place && usage->news.size < USAGE_NEWS_MAX) {
        buf_put_u64(&usage->news, entry);
    }
    *place = entry;
}

static bool touch(struct usage *usage, uint64_t hash, bool is_counted)
{
    uint64_t *entry = find(usage, hash);
    if (entry != NULL) {
        set_news(usage, entry, used_at(usage, *entry, usage->now_ms / TICK_MS, is_counted));
    }
    return entry != NULL;
}

bool usage_touch(struct usage *usage, unsigned database, struct slice key)
{
    return touch(usage, hash_of_key(database, key), true);
}

void usage_touch_later(struct usage *usage, unsigned database, struct slice key)
{
    if (usage->pending_count == USAGE_PENDING_MAX) {
        usage_flush(usage);
    }
    const uint64_t hash = hash_of_key(database, key);
    prefetch(usage, hash);
    usage->pending[usage->pending_count++] = (uint32_t)hash;
}

void usage_flush(struct usage *usage)
{
    for (size_t i = 0; i < usage->pending_count; i++) {
        (void)touch(usage, usage->pending[i], false);
    }
    usage->pending_count = 0;
}

void usage_prefetch(const struct usage *usage, unsigned database, struct slice key)
{
    prefetch(usage, hash_of_key(database, key));
}

void usage_add(struct usage *usage, unsigned database, struct slice key)
{
    const uint64_t hash = hash_of_key(database, key);
    set_news(usage, least_of(usage, hash),
             entry_of(hash, usage->now_ms / TICK_MS, COUNTER_NEW + (unsigned)usage->counts));
}

static void note(struct usage *usage, uint64_t hash, uint64_t tick, enum usage_change change)
{
    const uint64_t fresh = change == USAGE_DELETED ? 0 : entry_of(hash, tick, COUNTER_NEW);
    uint64_t *entry = find(usage, hash);
    if (entry == NULL) {
        if (fresh != 0) {
            *least_of(usage, hash) = fresh;
        }
        return;
    }
    /* A server that catches up applies old entries, so the key may have been used since. */
    if (change != USAGE_WRITTEN && age_of(usage, tick_of(*entry)) >= age_of(usage, tick)) {
        *entry = fresh;
    } else if (change != USAGE_DELETED) {
        *entry = used_at(usage, *entry, tick, change == USAGE_WRITTEN);
    }
}

/* Records a change by a log entry with this time. Every server applies the entry, so nothing is
 * added to `news`. */
static void usage_note(struct usage *usage, unsigned database, struct slice key, uint64_t time_ms,
                       enum usage_change change)
{
    note(usage, hash_of_key(database, key), time_ms / TICK_MS, change);
}

void usage_replay(struct map *map)
{
    struct buf *section = &map->journal.sections[JOURNAL_USES];
    for (struct reader entries = reader_of(buf_slice(section)); entries.left > 0;) {
        const uint64_t entry = reader_u64(&entries);
        note(map->usage, hash_of(entry), tick_of(entry), (enum usage_change)(entry & COUNTER_MAX));
    }
    buf_done(section);
}

void usage_note_gap(struct map *map)
{
    journal_set_gap(&map->journal, JOURNAL_USES, true);
}

void usage_restore(struct usage *usage, unsigned database, struct slice key, int64_t idle_s,
                   int64_t frequency)
{
    uint64_t *entry = find(usage, hash_of_key(database, key));
    if (entry != NULL && usage->counts && frequency >= 0 && frequency <= COUNTER_MAX) {
        *entry = entry_of(hash_of(*entry), tick_of(*entry), (uint64_t)frequency);
    } else if (entry != NULL && !usage->counts && idle_s >= 0) {
        /* Half of the largest age leaves the key time to grow older. */
        const uint64_t most_s = AGE_MAX / 2 / (1000 / TICK_MS);
        const uint64_t age =
            ((uint64_t)idle_s < most_s ? (uint64_t)idle_s : most_s) * 1000 / TICK_MS;
        *entry = entry_of(hash_of(*entry), tick_of(*entry) - age, *entry & COUNTER_MAX);
    }
}

/* ---- keys that move ---- */

static uint64_t with_hash(uint64_t entry, uint64_t hash)
{
    return entry_of(hash, tick_of(entry), entry & COUNTER_MAX);
}

uint64_t usage_save(struct map *map, struct slice key)
{
    usage_note_gap(map);
    const uint64_t *entry =
        map->notes_usage ? find(map->usage, hash_of_key(map_selected(map), key)) : NULL;
    return entry == NULL ? 0 : *entry;
}

void usage_inherit(const struct map *map, struct slice key, uint64_t saved)
{
    if (saved != 0 && map->notes_usage && map->usage->count > 0) {
        const uint64_t entry = with_hash(saved, hash_of_key(map_selected(map), key));
        usage_note(map->usage, map_selected(map), key, map->time_ms, USAGE_DELETED);
        merge_entry(map->usage, used_at(map->usage, entry, map->time_ms / TICK_MS, true));
    }
}

/* Exchanges the entries that a name has in two databases. */
static void swap_entries(struct usage *usage, const unsigned databases[2], struct slice key)
{
    const uint64_t hashes[] = {hash_of_key(databases[0], key), hash_of_key(databases[1], key)};
    uint64_t taken[2] = {0};
    for (size_t i = 0; i < 2; i++) {
        uint64_t *entry = find(usage, hashes[i]);
        if (entry != NULL) {
            taken[i] = *entry;
            *entry = 0;
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (taken[i] != 0) {
            merge_entry(usage, with_hash(taken[i], hashes[1 - i]));
        }
    }
}

/* Moves the entries along with the keys of two databases that were just swapped. */
static void swap_databases(struct map *map, unsigned first, unsigned second)
{
    usage_note_gap(map);
    const unsigned databases[] = {first, second};
    for (size_t i = 0; i < 2 && first != second; i++) {
        const struct items *items = &map->databases[databases[i]].items;
        struct elements_place place;
        struct item room;
        struct item twin;
        const struct item *item;
        items_seek(items, slice_of(NULL, 0), &place);
        while ((item = items_next(items, &place, &room)) != NULL) {
            /* A name that is in both databases is exchanged only once. */
            const bool is_done =
                i == 1 && items_get(&map->databases[first].items, item->key, &twin) != NULL;
            if (!map->notes_usage || map->usage->swaps_left == 0) {
                return;
            }
            map->usage->swaps_left--;
            if (!is_done) {
                swap_entries(map->usage, databases, item->key);
            }
        }
    }
}

/* ---- the journal ---- */

void usage_on_write(struct map *map, const struct map_write *write, struct buf *section)
{
    if (write->kind == MAP_CLEARED || !map_is_for_clients(map)) {
        return;
    }
    const enum usage_change change = write->kind == MAP_DELETED ? USAGE_DELETED
                                     : write->is_new            ? USAGE_CREATED
                                                                : USAGE_WRITTEN;
    if (write->kind == MAP_SWAPPED) {
        swap_databases(map, map_selected(map), write->other_database);
    } else if (map->notes_usage) {
        usage_note(map->usage, map_selected(map), write->key, map->time_ms, change);
    } else if (section->size < JOURNAL_SIZE_MAX) {
        const uint64_t hash = hash_of_key(map_selected(map), write->key);
        buf_put_u64(section, entry_of(hash, map->time_ms / TICK_MS, change));
    } else {
        usage_note_gap(map);
    }
}
