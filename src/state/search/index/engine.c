/* Keeps the list of indexes equal to the catalog. A changed definition gets a new index. */
#include "state/search/index/engine.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "state/search/aggregate/cursors.h"
#include "state/search/vector/vector_index.h"

#include <stdlib.h>

enum { FREED_BLOCKS = LIMIT(4096, 16), OPENING_WORK = 5000 };

struct search_engine *engine_new(uint64_t seed)
{
    struct search_engine *engine = memory_new(1, sizeof *engine);
    *engine = (struct search_engine){
        .seed = seed,
        .room = INT64_MAX / 4,
        .scan_room = INT64_MAX / 4,
        .step_work = UINT64_MAX / 4,
    };
    engine->vectors = vector_pool_new();
    engine->cursors = cursors_new(hash_bytes(&seed, sizeof seed) >> 24);
    list_init(&engine->indexes);
    list_init(&engine->dropped);
    list_init(&engine->holds);
    return engine;
}

void engine_free(struct search_engine *engine)
{
    engine_drop_all(engine);
    while (!engine_free_step(engine)) {
    }
    vector_pool_free(engine->vectors);
    cursors_free(engine->cursors);
    free(engine);
}

void engine_serve_fork(struct search_engine *engine, struct store *fork, struct map *origin)
{
    fork->search = engine;
    journal_switch(&fork->map.journal, JOURNAL_INDEXES,
                   journal_notes(&origin->journal, JOURNAL_INDEXES));
    engine->origin = origin;
    engine->fork_read = 0;
}

struct search_index *engine_find(const struct search_engine *engine,
                                 const struct catalog_entry *entry)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (slice_equal(index->name, entry->name)) {
            return slice_equal(index->schema->definition, entry->definition) ? index : NULL;
        }
    }
    return NULL;
}

void engine_drop(struct search_engine *engine, struct search_index *index)
{
    engine->past_failures += index->is_private ? 0 : index->failures.count;
    index->is_dropped = true;
    if (index->freeze_count == 0) {
        index_drop(index); /* Otherwise hold_thaw does. */
    }
    list_remove(&index->link);
    list_push(&engine->dropped, &index->link);
    engine->has_news = true;
}

void engine_drop_all(struct search_engine *engine)
{
    while (!list_empty(&engine->indexes)) {
        engine_drop(engine, engine_index_after(&engine->indexes, &engine->indexes));
    }
    engine->catalog_digest = 0;
    engine->backlog_read = 0;
    buf_done(&engine->backlog);
    buf_done(&engine->borrowed);
}

static struct search_index *first_unheld(const struct list *indexes)
{
    ENGINE_FOR_EACH (index, indexes) {
        if (index->hold_count == 0) {
            return index;
        }
    }
    return NULL;
}

bool engine_free_step(struct search_engine *engine)
{
    struct search_index *index = first_unheld(&engine->dropped);
    if (index != NULL && index_free_step(index, FREED_BLOCKS)) {
        list_remove(&index->link);
        index_free(index);
    }
    return first_unheld(&engine->dropped) == NULL;
}

bool engine_has_thawed(const struct search_engine *engine)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (index->is_reserved && index->freeze_count > 0) {
            return false;
        }
    }
    return true;
}

void engine_end_reservations(struct search_engine *engine)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        engine->has_news |= index->is_reserved;
        index->is_reserved = false;
    }
}

/* A map that was loaded from a snapshot notes no keys yet. */
static bool has_missed_changes(const struct search_engine *engine, const struct map *map)
{
    return journal_has_gap(&map->journal, JOURNAL_INDEXES) ||
           (!journal_notes(&map->journal, JOURNAL_INDEXES) && !list_empty(&engine->indexes));
}

bool engine_is_outdated(const struct search_engine *engine, const struct map *map)
{
    return engine->catalog_digest != map_items_digest(map, INDEXES_DATABASE) ||
           has_missed_changes(engine, map);
}

void engine_open_indexes(struct search_engine *engine, struct map *map)
{
    if (has_missed_changes(engine, map)) {
        engine_drop_all(engine);
    }
    struct list *last = &engine->indexes; /* the link of the last index that stays */
    struct catalog_entry entry = {0};
    for (bool has_entry = catalog_next(map, &entry); has_entry || last->next != &engine->indexes;) {
        struct search_index *index = engine_index_after(&engine->indexes, last);
        const int order = index == NULL ? 1
                          : has_entry   ? slice_compare(index->name, entry.name)
                                        : -1;
        if (order < 0 ||
            (order == 0 && !slice_equal(index->schema->definition, entry.definition))) {
            engine_drop(engine, index);
            continue;
        }
        if (order > 0) {
            struct list *following = index == NULL ? &engine->indexes : &index->link;
            index = index_new(&entry, engine->vectors, engine->seed, false);
            list_push(following, &index->link);
            pause_point(OPENING_WORK + 20 * entry.definition.size);
        }
        last = &index->link;
        has_entry = catalog_next(map, &entry);
    }
    engine->catalog_digest = map_items_digest(map, INDEXES_DATABASE);
    journal_set_gap(&map->journal, JOURNAL_INDEXES, false);
    journal_switch(&map->journal, JOURNAL_INDEXES, !list_empty(&engine->indexes));
}

struct search_index *engine_abandon(struct search_engine *engine, struct search_index *index,
                                    const struct map *map)
{
    const struct catalog_entry entry = {index->name, index->schema->definition};
    struct search_index *empty =
        index_new(&entry, engine->vectors, engine->seed, index->is_private);
    empty->state = INDEX_OUT_OF_MEMORY;
    empty->memory_wanted =
        larger(index->memory_wanted, index->memory) + index_figures(index).vector_memory;
    empty->weight_then = map->databases[0].items.weight;
    list_push(&index->link, &empty->link);
    engine_drop(engine, index);
    return empty;
}

static bool may_recover(const struct search_engine *engine, const struct search_index *index,
                        const struct map *map)
{
    if (index->state == INDEX_OUT_OF_MEMORY) {
        const uint64_t room = engine->scan_room > 0 ? (uint64_t)engine->scan_room : 0;
        return room / 9 * 8 >= index->memory_wanted ||
               map->databases[0].items.weight < index->weight_then / 8 * 7;
    }
    const struct slice key = buf_slice(&index->scan.next_key);
    struct slice words[2];
    struct item item;
    const struct raw_request subject = engine_subject(index, key, words);
    return !engine_suspects(engine, &subject) || map_find_stored(map, 0, key, &item) == NULL;
}

void engine_retry(struct search_engine *engine, const struct map *map)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (index_has_failed(index) && may_recover(engine, index, map)) {
            index->state = INDEX_SCANNING;
            buf_done(&index->scan.next_key);
            return; /* Several indexes would compete for the same room. */
        }
    }
}

struct engine_memory engine_memory(const struct search_engine *engine)
{
    struct engine_memory memory = {.provisional = vector_pool_memory(engine->vectors)};
    ENGINE_FOR_EACH (index, &engine->dropped) {
        memory.provisional += index->memory;
    }
    memory.total = memory.provisional;
    ENGINE_FOR_EACH (index, &engine->indexes) {
        const uint64_t size = index_figures(index).memory;
        memory.total += size;
        memory.provisional += index->state == INDEX_SCANNING ? size : 0;
    }
    return memory;
}
