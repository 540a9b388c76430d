#include "state/machine/fork_result.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "state/commands/executor/fork_notes.h"
#include "state/machine/state.h"

#include <stdlib.h>

/* Replaced nodes that kv_adopt frees immediately: those of a typical write batch. */
enum { FREED_NODES_MAX = 1024 };

/* Limits the memory that a result keeps for keyspace notifications. */
enum { EVENTS_SIZE_MAX = 256 * 1024 };

struct fork_result {
    struct fork_span span;
    uint64_t index; /* of the last entry */
    uint64_t time_ms;
    struct written_keys written[MAP_WAITS];
    struct dirty_keys dirty;
    struct usage_journal uses;
    uint32_t notify;
    struct buf events; /* each entry's events after their size; empty if no entry has any */
    unsigned database_count;
    struct database databases[];
};

/* Whether entries do nothing in this store that they do not do in a fork. */
static bool may_adopt(const struct kv *kv)
{
    const struct map *map = &kv->store.map;
    return map->followed == 0 && !map_has_change_stream(map) &&
           !map->written[WRITES_FOR_COPIES].is_noted && kv->store.effects == NULL &&
           !kv_is_in_series(kv);
}

static void begin_span(struct kv *fork, bool is_exact)
{
    fork->store.notes->span = (struct fork_span){.is_exact = is_exact,
                                                 .base_index = fork->store.index,
                                                 .base_dirty = fork->store.map.dirty.keys.size,
                                                 .base_digest = map_digest(&fork->store.map)};
}

void fork_result_prepare(struct kv *fork, const struct kv *kv)
{
    begin_span(fork, may_adopt(kv));
    if (may_adopt(kv)) {
        fork->store.map.notify = kv->store.map.notify;
        fork->store.map.usage_journal = kv->store.map.notes_usage ? &fork->store.notes->uses : NULL;
    }
    fork->store.map.defers_digests = may_adopt(kv); /* It lists the provisional digests. */
    kv_note_written(fork, WAITS_FOR_ENTRIES,
                    may_adopt(kv) && kv->store.map.written[WAITS_FOR_ENTRIES].is_noted);
}

void fork_result_note_purge(struct kv *fork)
{
    if (map_next_expiry(&fork->store.map) <= fork->store.map.time_ms) {
        fork->store.notes->span.is_exact = false; /* A PURGE removes more than other entries. */
    }
}

static void take_events(struct kv *fork, struct buf *out)
{
    struct buf *events = &fork->store.map.events;
    struct buf *starts = &fork->store.notes->event_starts;
    for (size_t at = 0; events->size > 0 && at < starts->size;) {
        const uint64_t start = get_u64(starts->data + at);
        at += sizeof start;
        const uint64_t end = at < starts->size ? get_u64(starts->data + at) : events->size;
        buf_put_sized(out, slice_of(events->data + start, end - start));
    }
    buf_clear(events);
    buf_clear(starts);
}

struct fork_result *fork_result_take(struct kv *fork)
{
    struct map *map = &fork->store.map;
    const struct fork_span span = fork->store.notes->span;
    if (!span.is_exact || span.base_index == fork->store.index || map->unsettled_keys.size > 0 ||
        map->dirty.resets > 0 || map->events.size > EVENTS_SIZE_MAX ||
        fork->store.notes->uses.is_incomplete || !may_adopt(fork)) {
        return NULL;
    }
    struct fork_result *result =
        memory_new(1, sizeof *result + map->database_count * sizeof result->databases[0]);
    result->span = span;
    result->index = fork->store.index;
    result->time_ms = map->time_ms;
    result->notify = map->notify;
    take_events(fork, &result->events);
    result->uses.is_incomplete = map->usage_journal == NULL;
    buf_move(&result->uses.entries, &fork->store.notes->uses.entries);
    for (size_t i = 0; i < MAP_WAITS; i++) {
        result->written[i].is_noted = map->written[i].is_noted;
        buf_move(&result->written[i].keys, &map->written[i].keys);
    }
    result->dirty.is_noted = map->dirty.is_noted;
    if (map->dirty.keys.size > span.base_dirty) { /* The fork's own searches still need them. */
        buf_append(&result->dirty.keys, map->dirty.keys.data + span.base_dirty,
                   map->dirty.keys.size - span.base_dirty);
    }
    result->database_count = map->database_count;
    for (unsigned i = 0; i < map->database_count; i++) {
        result->databases[i] = map->databases[i];
        result->databases[i].items.known.is_found = false;
        elements_share(map->databases[i].items.elements.root);
    }
    begin_span(fork, true);
    return result;
}

void fork_result_free(struct fork_result *result)
{
    struct elements_garbage garbage = {0};
    size_t nodes = SIZE_MAX;
    for (unsigned i = 0; i < result->database_count; i++) {
        elements_drop(result->databases[i].items.elements.root, &garbage);
    }
    (void)elements_free_step(&garbage, &nodes);
    for (size_t i = 0; i < MAP_WAITS; i++) {
        buf_done(&result->written[i].keys);
    }
    buf_done(&result->dirty.keys);
    buf_done(&result->uses.entries);
    buf_done(&result->events);
    free(result);
}

struct slice fork_result_written(const struct fork_result *result)
{
    return buf_slice(&result->written[WAITS_FOR_ELEMENTS].keys);
}

static bool fits(const struct map *map, const struct fork_result *result)
{
    for (size_t i = 0; i < MAP_WAITS; i++) {
        if (map->written[i].is_noted && !result->written[i].is_noted) {
            return false;
        }
    }
    /* Settings and other parts of the state are derived from the hidden databases. */
    for (unsigned i = DATABASES; i < result->database_count; i++) {
        if (result->databases[i].items_digest != map_items_digest(map, i)) {
            return false;
        }
    }
    return map->dirty.is_noted == result->dirty.is_noted && map->notify == result->notify &&
           !(map->notes_usage && result->uses.is_incomplete) &&
           map_digest(map) == result->span.base_digest && map->time_ms <= result->time_ms;
}

bool kv_adopt(struct kv *kv, struct fork_result *result)
{
    struct map *map = &kv->store.map;
    CHECK(!kv->is_suspended);
    if (kv->store.index != result->span.base_index || !may_adopt(kv) || !fits(map, result)) {
        return false;
    }
    map_create_databases(map, (unsigned)least(result->database_count, DATABASES));
    for (unsigned i = 0; i < result->database_count && i < DATABASES; i++) {
        elements_drop(map->databases[i].items.elements.root, &map->garbage);
        map->databases[i] = result->databases[i];
        result->databases[i].items.elements.root = NULL;
    }
    (void)map_lazy_free_step(map, FREED_NODES_MAX);
    for (; kv->store.index < result->index; kv->store.index++) {
        map->revision++;
        sessions_advance(&kv->sessions, result->time_ms - map->time_ms);
        map->time_ms = result->time_ms;
    }
    if (map->written[WAITS_FOR_ENTRIES].is_noted) {
        buf_append_slice(&map->written[WAITS_FOR_ENTRIES].keys,
                         buf_slice(&result->written[WAITS_FOR_ENTRIES].keys));
    }
    buf_append_slice(&map->dirty.keys, buf_slice(&result->dirty.keys));
    if (map->notes_usage) {
        usage_replay(map->usage, &result->uses);
    }
    map->counts = result->span.counts;
    buf_clear(&map->events);
    buf_append_slice(&map->events, buf_slice(&result->events));
    kv->store.wait = 0;
    kv->has_new_changes = false;
    kv->applied_work = result->span.work;
    kv->total_work += result->span.work;
    return true;
}
