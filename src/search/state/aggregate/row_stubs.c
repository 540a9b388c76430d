/*
 * A cursor copies only its first rows. Of each later one it keeps a stub, and reads the stored
 * values again from a frozen database. So its memory does not depend on the size of the documents.
 *
 * With shards, each shard holds its frozen database in a cursor without rows. The coordinator has
 * the stubs, and fetches the values for each reply.
 *
 *     stub      ROW_STUB u8 │ the key's rank u32 │ [its shard u8] │ each computed column's datum
 *     layout    definition, sized │ form u8 │ loads_all u8 │ columns
 *     column    name, sized │ path, sized; empty: it is computed │ is_hidden u8
 *
 * The functions are declared in step.h and aggregation.h.
 */
#include "search/state/aggregate/step.h"

#include "base/memory.h"
#include "base/pause.h"
#include "search/state/merge/merge.h"

#include <stdlib.h>

enum { RANK_WORK = 1000, RANK_AT = 1, SHARD_AT = RANK_AT + sizeof(uint32_t) };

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

uint32_t row_stub_rank(struct aggregation *aggregation)
{
    struct search *search = aggregation->search;
    (void)search_spend(search, RANK_WORK);
    return (uint32_t)items_rank(&search->store->map.databases[0].items,
                                search_hit_key(search, aggregation->hit));
}

bool row_stub_encode(struct aggregation *aggregation, struct buf *stub)
{
    const struct merge *merge = aggregation->search->merge;
    uint8_t *head = aggregation_extend(aggregation, stub, SHARD_AT + (merge != NULL));
    if (head == NULL) {
        return false;
    }
    head[0] = ROW_STUB;
    if (merge == NULL) {
        put_u32(head + RANK_AT, row_stub_rank(aggregation));
    } else {
        put_u32(head + RANK_AT, merge->hits[aggregation->hit]->key_rank);
        head[SHARD_AT] = merge->hits[aggregation->hit]->shard;
    }
    bool fits = !aggregation_has_failed(aggregation);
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

/* A pipeline for the layout of a cursor. The search has one hit, which is the current row. */
struct completion {
    struct aggregation aggregation;
    struct slice key;
    struct schema *schema;
    const struct schema *present; /* of the search */
    struct store *view;
};

/* Call completion_done even if this fails. */
static bool completion_init(struct completion *completion, struct search *search,
                            const struct cursor *cursor)
{
    struct reader layout = reader_of(buf_slice(&cursor->layout));
    *completion = (struct completion){.schema = schema_new(reader_sized(&layout), &search->error),
                                      .present = search->schema,
                                      .view = new_view(search->store, &cursor->frozen)};
    CHECK(completion->schema != NULL);
    search->schema = completion->schema;
    search->source.matcher.store = completion->view;
    search_use_keys(search, &completion->key, 1);
    aggregation_init(&completion->aggregation, search);
    return add_columns(&completion->aggregation, layout) &&
           aggregation_begin_rows(&completion->aggregation);
}

static bool completion_done(struct completion *completion)
{
    struct search *search = completion->aggregation.search;
    const bool is_complete = aggregation_done(&completion->aggregation);
    search->store->lacks_scratch |= completion->view->lacks_scratch;
    search->source.matcher.store = search->store;
    search->schema = completion->present;
    search->copies = NULL;
    free(completion->view);
    schema_free(completion->schema);
    return is_complete;
}

/* Makes a key of the frozen database the hit. A rank may come from the network, and the user's
 * permissions were checked only for the prefixes of the index. */
static bool seek_key(struct completion *completion, uint32_t rank)
{
    const struct items *items = &completion->view->map.databases[0].items;
    struct elements_place place;
    struct item item;
    if (rank < items_count(items)) {
        elements_seek(&items->elements, rank, &place);
        CHECK(items_at(items, &place, &item) != NULL);
        completion->key = item.key;
        if (schema_has_prefix(completion->schema, item.key)) {
            return true;
        }
    }
    return search_fail(&completion->aggregation.search->error, "ERR the cursor has no such row");
}

/* Makes the next hit that a shard has sent the hit. */
static bool take_fetched(struct completion *completion, struct reader *body)
{
    struct search *search = completion->aggregation.search;
    struct shard_hit *hit = search->merge->hits[0];
    if (!part_read_hit(body, hit)) {
        return merge_fail_malformed(search);
    }
    completion->key = hit->key;
    completion->aggregation.merged_row.hit = 0;
    return true;
}

/* `bodies` has what the shards have sent, or is NULL. */
static bool complete(struct completion *completion, struct slice row, struct reader bodies[])
{
    struct aggregation *aggregation = &completion->aggregation;
    if (!(bodies == NULL ? seek_key(completion, get_u32(row.data + RANK_AT))
                         : take_fetched(completion, &bodies[row.data[SHARD_AT]]))) {
        return false;
    }
    struct reader computed = reader_of(slice_after(row, SHARD_AT + (bodies != NULL)));
    for (size_t i = 0; i < aggregation->column_count; i++) {
        if (is_computed(&aggregation->columns[i])) {
            aggregation->row[i] = datum_decode(&computed);
        }
    }
    return aggregation_pass_row(aggregation, aggregation->steps);
}

static void complete_all(struct completion *completion, struct row_position position,
                         uint64_t count, struct reader bodies[], struct row_queue *rows)
{
    bool continues = true;
    for (uint64_t i = 0; continues && i < count; i++) {
        const struct slice row = row_queue_next(&position);
        if (row.data[0] == ROW_STUB) {
            continues = complete(completion, row, bodies);
        } else {
            continues =
                aggregation_reserve(&completion->aggregation, row_queue_growth(rows, row.size));
            if (continues) {
                row_queue_push(rows, row);
            }
        }
    }
}

bool aggregation_complete(struct search *search, const struct cursor *cursor, uint64_t count,
                          struct aggregate_result *result)
{
    struct completion completion;
    struct shard_hit hit;
    struct merge merge = {.hits = &(struct shard_hit *){&hit}};
    struct reader bodies[SHARDS_MAX] = {0};
    if (completion_init(&completion, search, cursor)) {
        result_step_add(&completion.aggregation, result, search->store->room);
        if (cursor->remote != NULL) {
            search->merge = &merge;
            shard_rows_use_payloads(&completion.aggregation);
        }
        for (size_t shard = 0; cursor->remote != NULL && shard < SHARDS_MAX; shard++) {
            struct search_part part = {0};
            (void)search_part_decode(buf_slice(&cursor->remote->fetched[shard]), &part);
            bodies[shard] = reader_of(part.body);
        }
        complete_all(&completion, cursor->rows.first, count, cursor->remote == NULL ? NULL : bodies,
                     &result->rows);
        search->merge = NULL;
    }
    return completion_done(&completion);
}

/* ---- fetching their values from the shards ---- */

/* Asks every shard that holds a cursor, so that none of them considers it idle. */
void aggregation_put_follow_up(struct search *search, const struct cursor *cursor, uint64_t count)
{
    const struct held_cursor *held = cursor->remote->held;
    struct follow_up follow_up = {.cursor = cursor->id, .count = SHARDS_MAX};
    struct buf choices[SHARDS_MAX] = {0};
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        if (held[shard].id != 0) {
            buf_put_u8(&choices[shard], CHOICE_KEYS);
            buf_put_u64(&choices[shard], held[shard].id);
        }
    }
    struct row_position position = cursor->rows.first;
    for (uint64_t i = 0; i < count; i++) {
        const struct slice row = row_queue_next(&position);
        if (row.data[0] == ROW_STUB && held[row.data[SHARD_AT]].id != 0) {
            buf_put_u32(&choices[row.data[SHARD_AT]], get_u32(row.data + RANK_AT));
        }
        pause_point(PAUSE_COMPARE);
    }
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        follow_up.at[shard].member = held[shard].member;
        follow_up.at[shard].choice = buf_slice(&choices[shard]);
    }
    follow_up_encode(&follow_up, &search->store->page);
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        buf_done(&choices[shard]);
    }
}

void aggregation_put_held(struct search *search, const struct cursor *cursor, struct reader ranks)
{
    struct store *store = search->store;
    struct completion completion;
    struct aggregation *aggregation = &completion.aggregation;
    bool continues = completion_init(&completion, search, cursor);
    for (size_t i = 0; i < aggregation->column_count; i++) {
        column_load(aggregation, i);
    }
    struct row_step *sender = continues ? shard_rows_new_sender(aggregation) : NULL;
    (void)buf_extend(&store->page, PART_HEADER_SIZE);
    for (continues = sender != NULL; continues && ranks.left >= sizeof(uint32_t);) {
        continues =
            seek_key(&completion, reader_u32(&ranks)) && aggregation_pass_row(aggregation, sender);
    }
    search_part_set_header(&(struct search_part){.slots = store->map.shard.slots}, &store->page);
    (void)completion_done(&completion);
}
