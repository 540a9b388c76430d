/*
 * A result has the output (fork_notes.h) of each of its entries:
 *
 *     has new changes u8 │ events, sized │ written keys, sized │ effects, sized
 */
#include "state/machine/fork_result.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "state/commands/executor/fork_notes.h"
#include "state/machine/state.h"

#include <stdlib.h>

/* Replaced nodes that kv_adopt frees immediately: those of a typical write batch. */
enum { FREED_NODES_MAX = 1024 };

struct fork_result {
    struct fork_span span;
    uint64_t index; /* of the last entry */
    uint64_t time_ms;
    struct written_keys written[MAP_WAITS];
    struct dirty_keys dirty;
    struct usage_journal uses;
    uint32_t notify;
    bool has_effects;
    struct buf outputs;
    unsigned database_count;
    struct database databases[];
};

/* Whether entries do nothing in this store that they do not do in a fork. */
static bool may_adopt(const struct kv *kv)
{
    return kv->store.map.followed == 0 && !kv_is_in_series(kv);
}

static void begin_span(struct kv *fork)
{
    fork->store.notes->span = (struct fork_span){.is_exact = true,
                                                 .base_index = fork->store.index,
                                                 .base_dirty = fork->store.map.dirty.keys.size,
                                                 .base_digest = map_digest(&fork->store.map)};
}

void fork_result_prepare(struct kv *fork, const struct kv *kv)
{
    const struct map *original = &kv->store.map;
    struct map *map = &fork->store.map;
    if (!may_adopt(kv) || original->changes.needs_reset || original->changes.notes.size > 0) {
        return;
    }
    begin_span(fork);
    map->notify = original->notify;
    map->usage_journal = original->notes_usage ? &fork->store.notes->uses : NULL;
    map->defers_digests = true; /* It lists the provisional digests. */
    map->changes.is_adoptable = true;
    kv_note_written(fork, WAITS_FOR_ENTRIES, original->written[WAITS_FOR_ENTRIES].is_noted);
    kv_note_written(fork, WRITES_FOR_COPIES, original->written[WRITES_FOR_COPIES].is_noted);
    if (kv->store.effects != NULL) {
        kv_note_effects(fork, true);
        effects_set_limit(fork->store.effects, FORK_OUTPUT_SIZE_MAX);
    }
}

/* Whether the store, executing the current entry at this index, would do what the fork has done. */
static bool is_entry_exact(const struct kv *fork, uint64_t index)
{
    const struct store *store = &fork->store;
    /* An entry without effects is logged as a PURGE, which removes more than other entries. */
    const bool purges_more =
        store->notes->all_count == 0 && map_next_expiry(&store->map) <= store->map.time_ms;
    return store->notes->span.is_exact && index == store->index && !purges_more &&
           store->map.changes.is_adoptable;
}

void fork_result_end_entry(struct kv *fork, uint64_t index)
{
    struct buf *outputs = &fork->store.notes->outputs;
    if (!is_entry_exact(fork, index)) {
        fork_abandon_span(&fork->store);
        return;
    }
    entry_end(fork);
    buf_put_u8(outputs, fork->has_new_changes);
    buf_put_sized(outputs, kv_last_events(fork));
    buf_put_sized(outputs, kv_take_written(fork, WRITES_FOR_COPIES));
    buf_put_sized(outputs, kv_last_effects(fork));
    buf_clear(&fork->store.map.events);
    if (outputs->size > FORK_OUTPUT_SIZE_MAX || effects_are_lost(fork->store.effects)) {
        fork_abandon_span(&fork->store);
    }
}

struct fork_result *fork_result_take(struct kv *fork)
{
    struct map *map = &fork->store.map;
    const struct fork_span span = fork->store.notes->span;
    if (!span.is_exact || span.base_index == fork->store.index || map->unsettled_keys.size > 0 ||
        map->dirty.resets > 0 || fork->store.notes->uses.is_incomplete || !may_adopt(fork)) {
        return NULL;
    }
    struct fork_result *result =
        memory_new(1, sizeof *result + map->database_count * sizeof result->databases[0]);
    result->span = span;
    result->index = fork->store.index;
    result->time_ms = map->time_ms;
    result->notify = map->notify;
    result->has_effects = fork->store.effects != NULL;
    buf_move(&result->outputs, &fork->store.notes->outputs);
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
    begin_span(fork);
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
    buf_done(&result->outputs);
    free(result);
}

struct slice fork_result_written(const struct fork_result *result)
{
    return buf_slice(&result->written[WAITS_FOR_ELEMENTS].keys);
}

static bool fits(const struct store *store, const struct fork_result *result)
{
    const struct map *map = &store->map;
    if (store->index != result->span.base_index ||
        (store->effects != NULL && !result->has_effects)) {
        return false;
    }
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
    CHECK(!kv->is_suspended && kv->adopted.count == 0);
    if (!may_adopt(kv) || !fits(&kv->store, result)) {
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
    kv->adopted.count = result->index - result->span.base_index;
    buf_move(&kv->adopted.outputs, &result->outputs);
    kv->adopted.rest = reader_of(buf_slice(&kv->adopted.outputs));
    kv->store.wait = 0;
    kv->applied_work = result->span.work;
    kv->total_work += result->span.work;
    return true;
}

void kv_report_adopted(struct kv *kv)
{
    struct map *map = &kv->store.map;
    struct reader *rest = &kv->adopted.rest;
    CHECK(rest->left > 0);
    kv->has_new_changes = reader_u8(rest) != 0;
    buf_clear(&map->events);
    buf_append_slice(&map->events, reader_sized(rest));
    const struct slice written = reader_sized(rest);
    const struct slice effects = reader_sized(rest);
    if (map->written[WRITES_FOR_COPIES].is_noted) {
        buf_append_slice(&map->written[WRITES_FOR_COPIES].keys, written);
    }
    if (kv->store.effects != NULL) {
        effects_adopt(kv->store.effects, effects);
    }
    if (--kv->adopted.count == 0) {
        buf_done(&kv->adopted.outputs);
    }
}
