/* Creates, measures and frees an index. record.c fills it. */
#include "search/state/index/index.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "search/state/index/number_queue.h"
#include "search/state/index/saved_index.h"
#include "search/state/index/terms.h"
#include "search/state/query/synonym_table.h"
#include "search/state/vector/vector_index.h"
#include "search/state/words.h"

#include <math.h>
#include <stdlib.h>

/* ---- tables of ids ---- */

/* The free ids form a stack, which is linked through their slots. */

uint32_t id_table_next_capacity(const struct id_table *table)
{
    const bool has_room = table->first_free != 0 || table->end < table->capacity;
    /* A multiple of 64 suits bitmaps. */
    return has_room ? table->capacity : table->capacity + (table->capacity / 512 + 1) * 64;
}

uint64_t id_table_next_growth(const struct id_table *table)
{
    if (table->end == ID_COUNT_MAX) {
        return UINT64_MAX / 2;
    }
    /* A growing array may have to be copied. */
    const uint64_t slots = id_table_next_capacity(table);
    const uint64_t buckets = table->by_hash.capacity;
    return sizeof(void *) * ((slots > table->capacity ? slots : 0) +
                             (table->by_hash.count == buckets ? 2 * buckets : 0));
}

uint32_t id_table_add(struct id_table *table, struct hash_node *node, uint64_t hash,
                      uint64_t *memory)
{
    const uint32_t capacity = id_table_next_capacity(table);
    if (capacity > table->capacity) {
        table->slots = counted_resize(table->slots, table->capacity * sizeof *table->slots,
                                      capacity * sizeof *table->slots, memory);
        table->capacity = capacity;
    }
    const size_t buckets = table->by_hash.capacity;
    hash_table_insert(&table->by_hash, node, hash);
    *memory += (table->by_hash.capacity - buckets) * sizeof(void *);
    const uint32_t id = table->first_free != 0 ? table->first_free - 1 : table->end++;
    if (table->first_free != 0) {
        table->first_free = (uint32_t)(table->slots[id].next_free / 2);
    }
    table->slots[id].node = node;
    return id;
}

void id_table_remove(struct id_table *table, uint32_t id)
{
    hash_table_remove(&table->by_hash, table->slots[id].node);
    table->slots[id].next_free = 2 * (uintptr_t)table->first_free + 1;
    table->first_free = id + 1;
}

void id_table_done(struct id_table *table, uint64_t *memory)
{
    *memory -= table->by_hash.capacity * sizeof(void *);
    hash_table_done(&table->by_hash);
    (void)counted_resize(table->slots, table->capacity * sizeof *table->slots, 0, memory);
    *table = (struct id_table){0};
}

/* ---- indexes ---- */

static size_t count_columns(const struct schema *schema)
{
    size_t count = 0;
    for (size_t i = 0; i < schema->field_count; i++) {
        count += field_has_column(&schema->fields[i]);
    }
    return count;
}

static struct vector_index *new_vectors(const struct search_index *index,
                                        const struct schema_field *field, struct vector_pool *pool)
{
    struct vector_options options = field->vector;
    options.has_graph = options.has_graph && !index->is_private;
    const uint32_t shape[] = {options.type, options.metric,          options.dimensions,
                              options.m,    options.ef_construction, options.has_graph};
    const struct slice parts[] = {index->name, field->name, slice_of(shape, sizeof shape)};
    return vector_index_new(pool, &options, hash_parts(parts, 3, index->name.size));
}

static void add_field(struct search_index *index, const struct schema_field *field,
                      struct vector_pool *pool, struct field_index *added)
{
    if (field->type == FIELD_VECTOR) {
        added->vectors = new_vectors(index, field, pool);
    } else if (field_has_column(field) && index->column_capacity > 0) {
        added->column =
            counted_resize(NULL, 0, index->column_capacity * sizeof(double), &index->memory);
        for (size_t id = 0; id < index->column_capacity; id++) {
            added->column[id] = NAN;
            pause_point(1);
        }
    }
}

struct search_index *index_new(const struct catalog_entry *entry, struct vector_pool *pool,
                               uint64_t seed, bool is_private)
{
    struct search_error error = {0};
    struct schema *schema = schema_new(entry->definition, &error);
    CHECK(schema != NULL);
    struct search_index *index = memory_new(1, sizeof *index);
    *index = (struct search_index){
        .schema = schema,
        .seed = seed,
        .fingerprint_seed = hash_bytes(&seed, sizeof seed),
        .identity = hash_bytes(entry->name.data, entry->name.size) | 1,
        .lacks_file = true,
        .is_private = is_private,
        .prefix_size = schema->prefixes[0].size,
    };
    list_init(&index->link);
    list_init(&index->awake_link);
    index->name = arena_copy(&schema->arena, entry->name);
    index->fields = arena_new(&schema->arena, schema->field_count, sizeof *index->fields);
    index->analyzer = analyzer_new(schema);
    index->memory = sizeof *index + sizeof *schema + schema->arena.memory;
    for (size_t i = 1; i < schema->prefix_count; i++) {
        index->prefix_size =
            least(index->prefix_size, common_prefix_size(schema->prefixes[0], schema->prefixes[i]));
    }
    for (size_t i = 0; i < schema->field_count; i++) {
        add_field(index, &schema->fields[i], pool, &index->fields[i]);
    }
    return index;
}

static bool is_extension(const struct schema *old, const struct schema *schema)
{
    const size_t size = old->definition.size;
    const size_t options = sizeof old->revision_min; /* where they begin */
    return schema->field_count > old->field_count &&
           schema->fields[old->field_count].locator.identifier.data ==
               schema->definition.data + size + sizeof(uint32_t) &&
           memcmp(old->definition.data + options, schema->definition.data + options,
                  size - options) == 0;
}

bool index_extend(struct search_index *index, struct slice definition, struct vector_pool *pool,
                  uint64_t room)
{
    struct search_error error = {0};
    struct schema *old = index->schema;
    struct schema *schema = schema_new(definition, &error);
    CHECK(schema != NULL);
    if (index->state != INDEX_READY || !is_extension(old, schema) ||
        (count_columns(schema) - count_columns(old)) * index->column_capacity * 8 > room) {
        schema_free(schema);
        return false;
    }
    struct field_index *fields = arena_new(&schema->arena, schema->field_count, sizeof *fields);
    memcpy(fields, index->fields, old->field_count * sizeof *fields);
    for (size_t i = old->field_count; i < schema->field_count; i++) {
        add_field(index, &schema->fields[i], pool, &fields[i]);
    }
    const struct slice name = arena_copy(&schema->arena, index->name);
    buf_append(&index->old_schemas, &old, sizeof(struct schema *));
    /* Searches run during pauses, so nothing pauses from here on. */
    index->memory = index->memory + schema->arena.memory - old->arena.memory;
    index->name = name;
    index->schema = schema;
    index->fields = fields;
    index->lacks_file = true;
    index_save_cancel(index->save);
    buf_done(&index->scan.next_key);
    index->scan = (struct index_scan){0};
    return true;
}

void index_free_old_schemas(struct search_index *index)
{
    for (size_t at = 0; at < index->old_schemas.size; at += sizeof(struct schema *)) {
        schema_free(*(struct schema **)(void *)(index->old_schemas.data + at));
    }
    buf_done(&index->old_schemas);
}

bool index_resize_columns(struct search_index *index, uint32_t capacity)
{
    const size_t before = index->column_capacity;
    const size_t after = capacity;
    if (after == before) {
        return true;
    }
    size_t columns = 2 + count_columns(index->schema);
    for (size_t i = 0; i < index->schema->field_count; i++) {
        columns += index->fields[i].rests != NULL;
    }
    if (after > before && !index_has_room(index, 8 * (columns * (after - before) + before))) {
        return false;
    }
    uint64_t *memory = &index->memory;
    index->documents = counted_resize(index->documents, before / 8, after / 8, memory);
    index->lengths = counted_resize(index->lengths, 4 * before, 4 * after, memory);
    index->key_heads = counted_resize(index->key_heads, 8 * before, 8 * after, memory);
    for (size_t i = before / 64; i < after / 64; i++) {
        index->documents[i] = 0;
    }
    for (size_t i = 0; i < index->schema->field_count; i++) {
        struct field_index *field = &index->fields[i];
        if (field_has_column(&index->schema->fields[i])) {
            field->column = counted_resize(field->column, 8 * before, 8 * after, memory);
            pause_point(after);
        }
        if (field->rests != NULL) {
            field->rests = counted_resize(field->rests, 4 * before, 4 * after, memory);
        }
    }
    index->column_capacity = capacity;
    return true;
}

static void free_tables(struct search_index *index)
{
    id_table_done(&index->records, &index->memory);
    id_table_done(&index->terms, &index->memory);
    (void)index_resize_columns(index, 0);
}

void index_shrink_if_empty(struct search_index *index)
{
    if (index->records.by_hash.count == 0 && index->load == NULL) {
        CHECK(index->terms.by_hash.count == 0 && index->posting_count == 0);
        free_tables(index);
    }
}

const struct key_record *index_first_expired(const struct search_index *index,
                                             const struct map *map)
{
    const uint64_t *first = sorted_list_at(&index->expiries, (struct sorted_place){0});
    return first != NULL && map_is_past(map, first[0]) ? record_at(index, (uint32_t)first[1])
                                                       : NULL;
}

bool index_is_behind(const struct search_index *index, const struct map *map)
{
    return index->deferred.size > 0 || index_first_expired(index, map) != NULL;
}

void index_drop(struct search_index *index)
{
    for (size_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            vector_index_drop(index->fields[i].vectors);
            index->fields[i].vectors = NULL;
        }
    }
}

bool index_free_step(struct search_index *index, size_t blocks)
{
    for (size_t i = 0; i < index->schema->field_count; i++) {
        number_queue_drop(index, &index->fields[i]);
        if (!sorted_list_free_step(&index->fields[i].sorted, &blocks, &index->memory)) {
            return false;
        }
    }
    return sorted_list_free_step(&index->words, &blocks, &index->memory) &&
           sorted_list_free_step(&index->expiries, &blocks, &index->memory) &&
           sorted_list_free_step(&index->invalid, &blocks, &index->memory) &&
           terms_free_step(index, &blocks) && records_free_step(index, &blocks);
}

void index_free(struct search_index *index)
{
    free_tables(index);
    buf_done(&index->scan.next_key);
    buf_done(&index->deferred);
    analyzer_free(index->analyzer);
    synonym_table_unref(index->synonyms);
    index_free_old_schemas(index);
    schema_free(index->schema);
    free(index);
}

uint64_t index_memory(const struct search_index *index)
{
    uint64_t memory = index->memory + synonym_table_memory(index->synonyms);
    for (size_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            memory += vector_index_figures(index->fields[i].vectors).memory;
        }
    }
    return memory;
}

struct index_figures index_figures(const struct search_index *index)
{
    struct index_figures figures = {0};
    uint64_t vectors = 0;
    for (size_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            const struct vector_figures one = vector_index_figures(index->fields[i].vectors);
            figures.vector_memory += one.memory;
            figures.unlinked_vectors += one.unlinked;
            vectors += one.count;
        }
    }
    figures.memory = index_memory(index);
    figures.progress = 1 - (double)figures.unlinked_vectors / (double)larger(vectors, 1);
    if (index->state != INDEX_READY || index_is_extending(index)) {
        const struct index_scan *scan = &index->scan;
        figures.progress *= (double)scan->done / (double)larger(scan->total, scan->done + 1);
    }
    return figures;
}

bool index_invalid_key(const struct search_index *index, struct slice *ret_key,
                       const char **ret_reason)
{
    const uint64_t *id = sorted_list_at(&index->invalid, (struct sorted_place){0});
    if (id == NULL) {
        return false;
    }
    const struct key_record *record = record_at(index, (uint32_t)*id);
    *ret_key = record_key(record);
    *ret_reason = (const char *)record->cells;
    return true;
}
