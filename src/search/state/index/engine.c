/* Keeps the list of indexes equal to the catalog. FT.ALTER extends an index. */
#include "search/state/index/engine.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/sorter.h"
#include "search/state/aggregate/cursors.h"
#include "search/state/index/saved_index.h"
#include "search/state/vector/vector_index.h"

#include <stdlib.h>

/* ---- the directory of indexes ---- */

static int compare_prefixes(const void *first, const void *second, void *)
{
    const struct prefix_node *a = first;
    const struct prefix_node *b = second;
    const int order = slice_compare(a->prefix, b->prefix);
    return order != 0 ? order : a->position < b->position ? -1 : 1;
}

/* Returns the node or its nearest ancestor with which the text begins. */
static const struct prefix_node *climb(const struct prefix_node *node, struct slice text)
{
    while (node != NULL && !slice_has_prefix(text, node->prefix)) {
        node = node->parent;
    }
    return node;
}

/* Fills an empty directory from a list that is in the order of names. May pause. */
static void directory_fill(struct index_directory *directory, const struct list *indexes)
{
    struct index_directory filled = {0};
    struct sorter sorter;
    sorter_init(&sorter, sizeof(struct prefix_node), compare_prefixes, NULL, SIZE_MAX);
    ENGINE_FOR_EACH (index, indexes) {
        for (size_t i = 0; i < index->schema->prefix_count; i++) {
            const struct slice prefix = arena_copy(&filled.arena, index->schema->prefixes[i]);
            sorter_add(&sorter, &(struct prefix_node){.head = ordered_of_text(prefix, 0),
                                                      .prefix = prefix,
                                                      .position = (uint32_t)filled.count});
        }
        filled.count++;
    }
    filled.indexes = arena_new(&filled.arena, filled.count, sizeof(struct search_index *));
    filled.prefixes = arena_new(&filled.arena, sorter.count, sizeof *filled.prefixes);
    size_t position = 0;
    ENGINE_FOR_EACH (index, indexes) {
        filled.indexes[position++] = index;
    }
    sorter_begin(&sorter);
    const struct prefix_node *last = NULL;
    for (const struct prefix_node *next; (next = sorter_next(&sorter)) != NULL;) {
        struct prefix_node *node = &filled.prefixes[filled.prefix_count++];
        *node = *next;
        node->parent = climb(last, node->prefix);
        last = node;
    }
    sorter_done(&sorter);
    *directory = filled;
}

static void directory_clear(struct index_directory *directory)
{
    arena_done(&directory->arena);
    *directory = (struct index_directory){0};
}

/* Returns NULL if there is no such index. */
static struct search_index **directory_find(const struct index_directory *directory,
                                            struct slice name)
{
    for (size_t low = 0, high = directory->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = slice_compare(directory->indexes[middle]->name, name);
        if (order == 0) {
            return &directory->indexes[middle];
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    return NULL;
}

const struct prefix_node *directory_match(const struct index_directory *directory, struct slice key)
{
    const uint64_t head = ordered_of_text(key, 0);
    const struct prefix_node *last = directory->prefixes; /* that does not follow the key */
    for (size_t count = directory->prefix_count; count > 1; count -= count / 2) {
        const struct prefix_node *middle = last + count / 2;
        const bool follows =
            middle->head == head ? slice_compare(middle->prefix, key) > 0 : middle->head > head;
        last = follows ? last : middle;
    }
    return directory->prefix_count == 0 ? NULL : climb(last, key);
}

/* ---- the engine ---- */

enum {
    FREED_BLOCKS = LIMIT(4096, 16),
    OPENING_WORK = 5000,
    SAVED_MEMORY_MIN = 4 * 1024 * 1024,
    ALTER_WAIT_MS = 400,
};

struct search_engine *engine_new(uint64_t seed)
{
    struct search_engine *engine = memory_new(1, sizeof *engine);
    *engine = (struct search_engine){
        .seed = seed,
        .asleep_expiry_ms = UINT64_MAX,
        .is_rebuilding = true,
        .saved_memory_min = SAVED_MEMORY_MIN,
        .alter_wait_ms = ALTER_WAIT_MS,
        .room = INT64_MAX / 4,
        .scan_room = INT64_MAX / 4,
        .step_work = UINT64_MAX / 4,
    };
    engine->vectors = vector_pool_new();
    engine->cursors = cursors_new(hash_bytes(&seed, sizeof seed) >> 24);
    list_init(&engine->indexes);
    list_init(&engine->dropped);
    list_init(&engine->holds);
    list_init(&engine->awake);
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
    struct search_index **found = directory_find(&engine->directory, entry->name);
    return found != NULL && slice_equal((*found)->schema->definition, entry->definition) ? *found
                                                                                         : NULL;
}

/* ---- sleep ---- */

void engine_wake(struct search_engine *engine, struct search_index *index)
{
    if (list_empty(&index->awake_link)) {
        list_push(&engine->awake, &index->awake_link);
        engine->asleep_memory -= index->asleep_memory;
        index->asleep_memory = 0;
    }
}

static uint64_t next_expiry_ms(const struct search_index *index)
{
    const uint64_t *first = sorted_list_at(&index->expiries, (struct sorted_place){0});
    return first == NULL ? UINT64_MAX : first[0];
}

void engine_wake_expired(struct search_engine *engine, const struct map *map)
{
    if (!map_is_past(map, engine->asleep_expiry_ms)) {
        return;
    }
    engine->asleep_expiry_ms = UINT64_MAX;
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (map_is_past(map, next_expiry_ms(index))) {
            engine_wake(engine, index);
        } else {
            engine->asleep_expiry_ms = least(engine->asleep_expiry_ms, next_expiry_ms(index));
        }
    }
}

void engine_rest(struct search_engine *engine, const struct map *map)
{
    bool lacks_index = engine_is_outdated(engine, map);
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        lacks_index = lacks_index || index->state == INDEX_SCANNING;
        if (index->hold_count == 0) {
            index_free_old_schemas(index);
        }
        if (!index_is_scanning(index) && !index_is_behind(index, map) && index->save == NULL &&
            index->old_schemas.size == 0) {
            list_remove(&index->awake_link);
            index->asleep_memory = index_memory(index);
            engine->asleep_memory += index->asleep_memory;
            engine->asleep_expiry_ms = least(engine->asleep_expiry_ms, next_expiry_ms(index));
        }
    }
    engine->is_rebuilding = engine->is_rebuilding && lacks_index;
}

/* ---- dropping ---- */

void engine_drop(struct search_engine *engine, struct search_index *index)
{
    engine->past_failures += index->is_private ? 0 : index->failures.count;
    engine_wake(engine, index);
    list_remove(&index->awake_link);
    index_save_cancel(index->save);
    index_load_cancel(index->load);
    index->is_dropped = true;
    if (index->freeze_count == 0) {
        index_drop(index); /* Otherwise hold_thaw does. */
    }
    list_move_node(&engine->dropped, &index->link);
    engine->has_news = true;
}

void engine_drop_all(struct search_engine *engine)
{
    while (!list_empty(&engine->indexes)) {
        engine_drop(engine, engine_index_after(&engine->indexes, &engine->indexes));
    }
    directory_clear(&engine->directory);
    engine->catalog_digest = 0;
    engine->is_rebuilding = true;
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

/* ---- opening ---- */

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

static void begin_scan(struct search_engine *engine, struct search_index *index)
{
    index->state = INDEX_SCANNING;
    engine_wake(engine, index);
    if (engine->has_file != NULL && engine->has_file(engine->context, index->identity)) {
        index_load_expect(index);
    }
}

/* Whether the index has the entry's definition, or can take it over from FT.ALTER. */
static bool follow_entry(struct search_engine *engine, struct search_index *index,
                         const struct map *map, const struct catalog_entry *entry)
{
    const bool is_altered = catalog_creation(map, entry->name) == index->created;
    if (slice_equal(index->schema->definition, entry->definition)) {
        index->created = catalog_creation(map, entry->name);
        return is_altered || !index_is_extending(index);
    }
    engine_wake(engine, index);
    index->altered_ms = engine->now_ms;
    return is_altered && index_extend(index, entry->definition, engine->vectors,
                                      engine->room > 0 ? (uint64_t)engine->room : 0);
}

void engine_open_indexes(struct search_engine *engine, struct map *map)
{
    if (has_missed_changes(engine, map)) {
        engine_drop_all(engine);
    }
    directory_clear(&engine->directory);
    struct list *last = &engine->indexes; /* the link of the last index that stays */
    struct catalog_entry entry = {0};
    for (bool has_entry = catalog_next(map, &entry); has_entry || last->next != &engine->indexes;) {
        struct search_index *index = engine_index_after(&engine->indexes, last);
        const int order = index == NULL ? 1
                          : has_entry   ? slice_compare(index->name, entry.name)
                                        : -1;
        if (order < 0 || (order == 0 && !follow_entry(engine, index, map, &entry))) {
            engine_drop(engine, index);
            continue;
        }
        if (order > 0) {
            struct list *following = index == NULL ? &engine->indexes : &index->link;
            index = index_new(&entry, engine->vectors, engine->seed, false);
            index->created = catalog_creation(map, entry.name);
            list_push(following, &index->link);
            begin_scan(engine, index);
            pause_point(OPENING_WORK + 20 * entry.definition.size);
        }
        last = &index->link;
        has_entry = catalog_next(map, &entry);
    }
    directory_fill(&engine->directory, &engine->indexes);
    engine->catalog_digest = map_items_digest(map, INDEXES_DATABASE);
    journal_set_gap(&map->journal, JOURNAL_INDEXES, false);
    journal_switch(&map->journal, JOURNAL_INDEXES, !list_empty(&engine->indexes));
}

/* ---- failures ---- */

struct search_index *engine_abandon(struct search_engine *engine, struct search_index *index,
                                    const struct map *map)
{
    const struct catalog_entry entry = {index->name, index->schema->definition};
    struct search_index *empty =
        index_new(&entry, engine->vectors, engine->seed, index->is_private);
    empty->state = INDEX_OUT_OF_MEMORY;
    empty->created = index->created;
    empty->memory_wanted =
        larger(index->memory_wanted, index->memory) + index_figures(index).vector_memory;
    empty->weight_then = map->databases[0].items.weight;
    if (!index->is_private) {
        *directory_find(&engine->directory, index->name) = empty;
    }
    list_push(&index->link, &empty->link);
    engine_wake(engine, empty);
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
    bool may_scan = list_empty(&engine->dropped);
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (index->asleep_memory != index_memory(index)) {
            engine_wake(engine, index);
        }
        if (may_scan && index_has_failed(index) && may_recover(engine, index, map)) {
            buf_done(&index->scan.next_key);
            begin_scan(engine, index);
            may_scan = false; /* Several indexes would compete for the same room. */
        }
    }
}

struct engine_memory engine_memory(const struct search_engine *engine)
{
    struct engine_memory memory = {.provisional = vector_pool_memory(engine->vectors)};
    ENGINE_FOR_EACH (index, &engine->dropped) {
        memory.provisional += index->memory;
    }
    memory.total = memory.provisional + engine->asleep_memory;
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        const uint64_t size = index_memory(index);
        memory.total += size;
        memory.provisional += index->state == INDEX_SCANNING ? size : 0;
    }
    return memory;
}
