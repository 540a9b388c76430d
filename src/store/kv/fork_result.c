/*
 * A result has the output (fork_notes.h) of each of its entries:
 *
 *     has new changes u8 │ the sections of the journal that are PER_ENTRY, from journal_export
 */
#include "store/kv/fork_result.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/executor/fork_notes.h"
#include "store/feature.h"
#include "store/kv/state.h"
#include "store/values/usage.h"

#include <stdlib.h>

/* Replaced nodes that kv_adopt frees immediately: those of a typical write batch. */
enum { FREED_NODES_MAX = 1024 };

struct fork_result {
    struct fork_span span;
    uint64_t index; /* of the last entry */
    uint64_t time_ms;
    uint32_t notify;
    uint32_t recorded; /* the sections of the journal that are on */
    struct buf outputs;
    struct buf records; /* the other sections, for all entries together */
    unsigned database_count;
    struct database databases[];
};

static uint32_t per_entry(void)
{
    return journal_sections_with(PER_ENTRY);
}

/* A fork cannot imitate a store that follows a source, or that has buffered a part of a series. */
static bool may_adopt(const struct kv *kv)
{
    return kv->store.map.followed == 0 && !kv_is_in_series(kv);
}

static void begin_span(struct kv *fork)
{
    fork->store.notes->span = (struct fork_span){.is_exact = true,
                                                 .base_index = fork->store.index,
                                                 .base_digest = map_digest(&fork->store.map)};
    journal_mark(&fork->store.map.journal, &fork->store.notes->span.base_journal);
}

void fork_result_prepare(struct kv *fork, const struct kv *kv)
{
    const struct map *original = &kv->store.map;
    struct map *map = &fork->store.map;
    if (!may_adopt(kv) || original->changes.needs_reset ||
        original->journal.sections[JOURNAL_CHANGES].size > 0) {
        return;
    }
    begin_span(fork);
    map->notify = original->notify;
    map->journal.noted |= original->journal.noted;
    map->defers_digests = true; /* It lists the provisional digests. */
    map->changes.is_adoptable = true;
    if (kv->store.effects != NULL) {
        kv_note_effects(fork, true);
        features_effects()->set_limit(fork->store.effects, FORK_OUTPUT_SIZE_MAX);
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
    const struct journal *journal = &fork->store.map.journal;
    journal_export(journal, per_entry(), &(struct journal_mark){0}, outputs);
    if (outputs->size > FORK_OUTPUT_SIZE_MAX || (journal->gaps & per_entry()) != 0) {
        fork_abandon_span(&fork->store);
    }
}

struct fork_result *fork_result_take(struct kv *fork)
{
    struct map *map = &fork->store.map;
    const struct fork_span span = fork->store.notes->span;
    if (!span.is_exact || span.base_index == fork->store.index || map->unsettled_keys.size > 0 ||
        (map->journal.noted & map->journal.gaps) != 0 || !may_adopt(fork)) {
        return NULL;
    }
    struct fork_result *result =
        memory_new(1, sizeof *result + map->database_count * sizeof result->databases[0]);
    result->span = span;
    result->index = fork->store.index;
    result->time_ms = map->time_ms;
    result->notify = map->notify;
    result->recorded = map->journal.noted;
    buf_move(&result->outputs, &fork->store.notes->outputs);
    journal_export(&map->journal, ~per_entry(), &span.base_journal, &result->records);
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
    for (unsigned i = 0; i < result->database_count; i++) {
        elements_release(result->databases[i].items.elements.root);
    }
    buf_done(&result->records);
    buf_done(&result->outputs);
    free(result);
}

struct slice fork_result_records(const struct fork_result *result, enum journal_section section)
{
    return journal_exported(buf_slice(&result->records), ~per_entry(), section);
}

static bool fits(const struct store *store, const struct fork_result *result)
{
    const struct map *map = &store->map;
    if (store->index != result->span.base_index || (map->journal.noted & ~result->recorded) != 0) {
        return false;
    }
    /* Settings and other parts of the state are derived from the hidden databases. */
    for (unsigned i = DATABASES; i < result->database_count; i++) {
        if (result->databases[i].items_digest != map_items_digest(map, i)) {
            return false;
        }
    }
    return map->notify == result->notify && map_digest(map) == result->span.base_digest &&
           map->time_ms <= result->time_ms;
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
    struct reader records = reader_of(buf_slice(&result->records));
    journal_import(&map->journal, ~per_entry(), &records);
    usage_replay(map);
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
    journal_begin_entry(&map->journal);
    journal_import(&map->journal, per_entry(), rest);
    if (--kv->adopted.count == 0) {
        buf_done(&kv->adopted.outputs);
    }
}
