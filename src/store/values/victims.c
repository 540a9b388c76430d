#include "store/values/victims.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    SAMPLE_MIN = 64, /* keys */
    SAMPLE_MAX = 4096,
    SAMPLES_PER_VICTIM_MAX = 64,
    PROBES_MAX = 2 * SAMPLE_MAX, /* After a walk that has looked at so many keys, none follows. */
    ITEM_OVERHEAD = 24,          /* bytes of a key in its leaf, beside its name and value */
    RECORD_OVERHEAD = 7,         /* a lower bound of the same: flags, a revision and two sizes */
    IDLE_BITS = 40,
    PREFETCHED_KEYS = 32,
};

struct sample {
    const struct victim_search *search;
    enum eviction_policy policy;
    struct victim *keys;
    size_t capacity;
    size_t found;  /* keys that may go, of which `keys` has a random part */
    size_t probes; /* keys that were looked at */
};

bool victim_is_allowed(const struct map *map, unsigned database, const struct item *item)
{
    return map_policy(map) != POLICY_NOEVICTION &&
           !map_is_expired_in(map, &map->databases[database], item) &&
           (item->facts.expires_ms != 0 || !policy_needs_expiry(map_policy(map))) &&
           map_may_evict(map, database, item->key);
}

uint64_t victims_exempt_memory(const struct map *map)
{
    uint64_t memory = 0;
    if (policy_needs_expiry(map_policy(map))) {
        for (unsigned database = 0; database < least(DATABASES, map->database_count); database++) {
            const struct items *items = &map->databases[database].items;
            memory += items->persistent + (items_count(items) - items->expiring) * RECORD_OVERHEAD;
        }
        memory = minus(memory, changes_size(map).memory);
    }
    if (map->database_count > ETCD_KEYS_DATABASE) {
        memory += items_memory(&map->databases[ETCD_KEYS_DATABASE].items);
    }
    return memory;
}

static uint64_t worth_of(const struct sample *sample, unsigned database, const struct item *item)
{
    if (sample->policy == POLICY_VOLATILE_TTL) {
        return item->facts.expires_ms;
    }
    if (sample->policy == POLICY_VOLATILE_RANDOM || sample->policy == POLICY_ALLKEYS_RANDOM) {
        return prng_next(sample->search->chance);
    }
    const struct key_use use = usage_of(sample->search->usage, database, item->key);
    const uint64_t frequency = policy_counts_uses(sample->policy) ? use.frequency : 0;
    return use.is_known ? ((frequency + 1) << IDLE_BITS) - use.idle_ms : 0;
}

/* Of keys with equal worth, such as all unknown ones, the one that was written first goes first. */
static int compare_victims(const void *one, const void *other)
{
    const struct victim *a = one;
    const struct victim *b = other;
    if (a->worth != b->worth) {
        return a->worth < b->worth ? -1 : 1;
    }
    if (a->revision != b->revision) {
        return a->revision < b->revision ? -1 : 1;
    }
    return (a->position > b->position) - (a->position < b->position);
}

/* ---- the sample ---- */

static void look_at(struct sample *sample, unsigned database, const struct item *item)
{
    const struct victim_search *search = sample->search;
    sample->probes++;
    if (item->facts.modify <= search->written_after ||
        (search->spared_from != 0 && item->facts.modify >= search->spared_from) ||
        !victim_is_allowed(search->map, database, item)) {
        return;
    }
    const size_t at = sample->found < sample->capacity
                          ? sample->found
                          : (size_t)prng_between(search->chance, 0, sample->found);
    sample->found++;
    if (at < sample->capacity) {
        sample->keys[at] = (struct victim){
            .key = item->key,
            .revision = item->facts.modify,
            .memory = ITEM_OVERHEAD + item->key.size + item_value_memory(item),
            .worth = worth_of(sample, database, item),
            .position = (uint32_t)sample->found,
            .database = (uint8_t)database,
        };
    }
}

/* Returns the items of a database, or NULL if none of them may go. */
static const struct items *items_of(const struct sample *sample, unsigned database)
{
    const struct map *map = sample->search->map;
    const struct items *items = &map->databases[database].items;
    const bool has_none = database < sample->search->first_database ||
                          database >= map->database_count ||
                          (policy_needs_expiry(sample->policy) && items->expiring == 0);
    return has_none ? NULL : items;
}

static uint64_t next_step(struct prng *steps, uint64_t stride)
{
    return prng_between(steps, 1, 2 * stride - 1);
}

/* Prefetches the keys that a walk will visit next, by drawing its steps from a copy of the
 * generator. */
static void prefetch(const struct items *items, struct prng steps, uint64_t rank, uint64_t stride)
{
    uint64_t ranks[PREFETCHED_KEYS];
    size_t count = 0;
    for (; count < PREFETCHED_KEYS && rank < items_count(items);
         rank += next_step(&steps, stride)) {
        ranks[count++] = rank;
    }
    elements_prefetch_ranks(&items->elements, ranks, count);
}

/* Looks at one key in `stride`. If only keys with an expiry may go, it jumps over the others. */
static void walk(struct sample *sample, uint64_t stride)
{
    struct prng steps;
    prng_init(&steps, prng_next(sample->search->chance));
    sample->found = 0;
    sample->probes = 0;
    for (unsigned database = 0; database < DATABASES; database++) {
        const struct items *items = items_of(sample, database);
        if (items == NULL) {
            continue;
        }
        /* A jump would invalidate the prefetched ranks. */
        const bool may_jump =
            policy_needs_expiry(sample->policy) && items->expiring < items_count(items);
        for (uint64_t rank = prng_between(&steps, 0, stride - 1); rank < items_count(items);
             rank += next_step(&steps, stride)) {
            if (!may_jump && sample->probes % PREFETCHED_KEYS == 0) {
                prefetch(items, steps, rank, stride);
            }
            struct elements_place place;
            struct item room;
            elements_seek(&items->elements, rank, &place);
            if (policy_needs_expiry(sample->policy) &&
                items_at(items, &place, &room)->facts.expires_ms == 0) {
                if (!elements_skip_to_expiring(&items->elements, &place)) {
                    break;
                }
                rank = elements_rank(&items->elements, &place);
            }
            look_at(sample, database, items_at(items, &place, &room));
        }
    }
}

/* ---- the choice ---- */

static uint64_t within(uint64_t number, uint64_t min, uint64_t max)
{
    return number < min ? min : number > max ? max : number;
}

struct victim *victims_choose(const struct victim_search *search, size_t *ret_count)
{
    struct sample sample = {.search = search, .policy = map_policy(search->map)};
    uint64_t keys = 0;
    uint64_t memory = 0;
    for (unsigned database = 0; database < DATABASES; database++) {
        const struct items *items = items_of(&sample, database);
        keys += items == NULL ? 0 : items_count(items);
        memory += items == NULL ? 0 : items_memory(items);
    }
    const uint64_t per_victim =
        within((uint64_t)search->map->settings[SETTING_MAXMEMORY_SAMPLES].number, 1,
               SAMPLES_PER_VICTIM_MAX);
    const uint64_t expected = search->memory / (memory / (keys + 1) + 1) + 1;
    const uint64_t wanted = within(expected * per_victim, SAMPLE_MIN, SAMPLE_MAX);
    sample.capacity = wanted;
    sample.keys = memory_new(sample.capacity, sizeof *sample.keys);
    /* If few keys may go, the steps get smaller. */
    uint64_t stride = keys / wanted + 1;
    walk(&sample, stride);
    while (sample.found < wanted / 2 && stride > 1 && sample.probes < PROBES_MAX) {
        stride = within(stride * sample.found / wanted, (stride + 3) / 4, stride);
        walk(&sample, stride);
    }
    const size_t count = sample.found < sample.capacity ? sample.found : sample.capacity;
    qsort(sample.keys, count, sizeof *sample.keys, compare_victims);
    const bool has_all = stride == 1 && count == sample.found;
    const size_t most = has_all ? count : (count + per_victim - 1) / per_victim;
    *ret_count = 0;
    for (uint64_t freed = 0; *ret_count < most && freed < search->memory; (*ret_count)++) {
        freed += sample.keys[*ret_count].memory;
    }
    return sample.keys;
}
