/*
 * A cursor copies only its first rows. Of each later one it keeps a stub, and reads the stored
 * values again from a frozen database. So its memory does not depend on the size of the documents.
 *
 *     stub      ROW_STUB u8 │ the key's rank u32 │ the datum of each computed column
 *     layout    definition, sized │ form u8 │ loads_all u8 │ columns
 *     column    name, sized │ path, sized; empty: it is computed │ is_hidden u8
 *
 * The functions are declared in step.h and aggregation.h.
 */
#include "search/state/aggregate/step.h"

#include "base/memory.h"

#include <stdlib.h>

enum { RANK_WORK = 1000 };

static bool is_computed(const struct row_column *column)
{
    return column->path.size == 0 && !column->is_hidden;
}

/* ---- making stubs ---- */

bool row_stubs_are_useful(const struct aggregation *aggregation)
{
    bool reads_values = aggregation->loads_all;
    for (size_t i = 0; i < aggregation->column_count; i++) {
        reads_values = reads_values || aggregation->columns[i].path.size > 0;
    }
    const struct items *items = &aggregation->search->store->map.databases[0].items;
    return reads_values && !aggregation->is_grouped && items_count(items) <= UINT32_MAX;
}

void row_stubs_put_layout(const struct aggregation *aggregation, struct buf *layout)
{
    buf_put_sized(layout, aggregation->search->schema->definition);
    buf_put_u8(layout, (uint8_t)aggregation->form);
    buf_put_u8(layout, aggregation->loads_all);
    for (size_t i = 0; i < aggregation->column_count; i++) {
        buf_put_sized(layout, aggregation->columns[i].name);
        buf_put_sized(layout, aggregation->columns[i].path);
        buf_put_u8(layout, aggregation->columns[i].is_hidden);
    }
}

bool row_stub_encode(struct aggregation *aggregation, struct buf *stub)
{
    struct search *search = aggregation->search;
    uint8_t *head = aggregation_extend(aggregation, stub, 1 + sizeof(uint32_t));
    if (head == NULL) {
        return false;
    }
    head[0] = ROW_STUB;
    put_u32(head + 1, (uint32_t)items_rank(&search->store->map.databases[0].items,
                                           search_hit_key(search, aggregation->hit)));
    bool fits = search_spend(search, RANK_WORK);
    for (size_t i = 0; fits && i < aggregation->column_count; i++) {
        fits = !is_computed(&aggregation->columns[i]) ||
               aggregation_append(aggregation, stub, &aggregation->row[i]);
    }
    return fits;
}

/* ---- completing them ---- */

static bool add_columns(struct aggregation *aggregation, struct reader layout)
{
    aggregation->form = (enum source_form)reader_u8(&layout);
    aggregation->loads_all = reader_u8(&layout) != 0;
    while (layout.left > 0) {
        const struct slice name = reader_sized(&layout);
        const struct slice path = reader_sized(&layout);
        size_t column = aggregation->column_count;
        if (!(path.size > 0 ? column_add_stored(aggregation, path, name)
                            : column_add(aggregation, name, &column))) {
            return false;
        }
        aggregation->columns[column].is_hidden = reader_u8(&layout) != 0;
    }
    return true;
}

/* `key` is the search's only hit. */
static bool complete(struct aggregation *aggregation, struct reader stub, struct slice *key)
{
    const struct items *items = &aggregation->search->source.matcher.store->map.databases[0].items;
    struct elements_place place;
    struct item item;
    (void)reader_u8(&stub);
    elements_seek(&items->elements, reader_u32(&stub), &place);
    CHECK(items_at(items, &place, &item) != NULL);
    *key = item.key;
    for (size_t i = 0; i < aggregation->column_count; i++) {
        if (is_computed(&aggregation->columns[i])) {
            aggregation->row[i] = datum_decode(&stub);
        }
    }
    return aggregation_pass_row(aggregation, aggregation->steps);
}

static void complete_all(struct aggregation *aggregation, struct row_position position,
                         uint64_t count, struct row_queue *rows)
{
    struct search *search = aggregation->search;
    struct slice *key = search_allocate(search, 1, sizeof *key);
    search_use_keys(search, key, 1);
    bool continues = key != NULL && aggregation_begin_rows(aggregation);
    for (uint64_t i = 0; continues && i < count; i++) {
        const struct slice row = row_queue_next(&position);
        if (row.data[0] == ROW_STUB) {
            continues = complete(aggregation, reader_of(row), key);
        } else {
            continues = aggregation_reserve(aggregation, row_queue_growth(rows, row.size));
            if (continues) {
                row_queue_push(rows, row);
            }
        }
    }
}

/* Returns a store that has only the frozen database, and the limits of the running command. */
static struct store *new_view(const struct store *store, const struct frozen_keys *frozen)
{
    struct store *view = memory_new(1, sizeof *view);
    view->map.databases[0] = frozen->database;
    view->map.database = view->map.databases;
    view->map.database_count = 1;
    view->map.time_ms = frozen->time_ms;
    view->room = store->room;
    view->scratch_max = store->scratch_max;
    view->work = store->work;
    view->budget = store->budget;
    return view;
}

bool aggregation_complete(struct search *search, const struct cursor *cursor, uint64_t count,
                          struct aggregate_result *result)
{
    struct reader layout = reader_of(buf_slice(&cursor->layout));
    struct schema *schema = schema_new(reader_sized(&layout), &search->error);
    CHECK(schema != NULL);
    const struct schema *present = search->schema;
    struct store *view = new_view(search->store, &cursor->frozen);
    struct aggregation aggregation;
    search->schema = schema;
    search->source.matcher.store = view;
    aggregation_init(&aggregation, search);
    if (add_columns(&aggregation, layout)) {
        result_step_add(&aggregation, result, search->store->room);
        complete_all(&aggregation, cursor->rows.first, count, &result->rows);
    }
    const bool is_complete = aggregation_done(&aggregation);
    search->store->lacks_scratch |= view->lacks_scratch;
    search->source.matcher.store = search->store;
    search->schema = present;
    free(view);
    schema_free(schema);
    return is_complete;
}
