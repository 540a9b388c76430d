/* The last step encodes each row as a value of a reply. Only here does LOAD * read all fields. */
#include "search/state/aggregate/step.h"

#include "search/state/merge/merge.h"
#include "store/encoding/reply_value.h"

enum { HEADER_SIZE = 5, WORK_FORMAT = 200 };

struct result_step {
    struct row_step step;
    struct aggregation *aggregation;
    struct aggregate_result *out;
    uint64_t row_count;
    bool may_make_stubs;
    uint64_t size_left;
    struct buf row;
    size_t field_count;
};

/* Puts the beginning of a string, an array or a map. */
static bool put_header(struct result_step *result, enum reply_value_kind kind, size_t count)
{
    uint8_t *at = aggregation_extend(result->aggregation, &result->row, HEADER_SIZE);
    if (at != NULL) {
        *at = (uint8_t)kind;
        put_u32(at + 1, (uint32_t)count);
    }
    return at != NULL;
}

static bool put_raw(struct result_step *result, struct slice bytes)
{
    uint8_t *at = aggregation_extend(result->aggregation, &result->row, bytes.size);
    if (at != NULL) {
        datum_copy_bytes(at, bytes);
    }
    return at != NULL;
}

static bool put_string(struct result_step *result, struct slice text)
{
    return put_header(result, VALUE_BYTES, text.size) && put_raw(result, text);
}

static bool put_scalar(struct result_step *result, const struct datum *value)
{
    if (value->shown.size > 0) {
        return put_string(result, value->shown);
    }
    if (value->kind == DATUM_NULL) {
        const uint8_t null = VALUE_NULL;
        return put_raw(result, slice_of(&null, 1));
    }
    char room[DOUBLE_TEXT_SIZE_MAX];
    return search_spend(result->aggregation->search, WORK_FORMAT) &&
           put_string(result, datum_text(value, room));
}

static bool put_list(struct result_step *result, struct slice list)
{
    const size_t count_at = result->row.size + 1;
    bool fits = put_header(result, VALUE_ARRAY, 0);
    size_t count = 0;
    for (struct reader elements = reader_of(list); fits && elements.left > 0;) {
        const struct datum element = datum_decode(&elements);
        reply_set_count(&result->row, count_at, ++count);
        fits = put_scalar(result, &element);
    }
    return fits;
}

static bool put_field(struct result_step *result, struct slice name, const struct datum *value)
{
    reply_set_count(&result->row, 1, ++result->field_count);
    return put_string(result, name) &&
           (value->kind == DATUM_LIST ? put_list(result, value->bytes) : put_scalar(result, value));
}

static bool on_field(void *context, struct slice name, struct slice text)
{
    struct result_step *result = context;
    const struct datum value = datum_string(text);
    size_t column;
    return search_spend(result->aggregation->search, 8 * result->aggregation->column_count) &&
           (column_find(result->aggregation, name, &column) || put_field(result, name, &value));
}

static bool encode_row(struct result_step *result, struct aggregation *aggregation)
{
    struct search *search = aggregation->search;
    result->field_count = 0;
    bool fits = put_header(result, VALUE_MAP, 0);
    for (size_t i = aggregation->first_column; fits && i < aggregation->column_count; i++) {
        if (aggregation->row[i].kind != DATUM_ABSENT && !aggregation->columns[i].is_hidden) {
            fits = put_field(result, aggregation->columns[i].name, &aggregation->row[i]);
        }
    }
    if (fits && aggregation->loads_all && search->merge != NULL) {
        shard_rows_each_field(aggregation, on_field, result);
    } else if (fits && aggregation->loads_all && aggregation_open_hit(aggregation)) {
        source_each_field(&search->source, search->schema, aggregation->form, on_field, result);
    }
    return !aggregation_has_failed(aggregation);
}

static bool on_row(struct row_step *step, struct aggregation *aggregation)
{
    struct result_step *result = CONTAINER_OF(step, struct result_step, step);
    struct aggregate_result *out = result->out;
    buf_clear(&result->row);
    if (aggregation->stub_use == STUBS_OF_CURSOR) {
        aggregation->makes_stubs = aggregation->search->merge->hits[aggregation->hit]->is_stub;
    }
    if (aggregation->makes_stubs && out->layout.size == 0) {
        row_stubs_put_layout(aggregation, &out->layout);
    }
    if (!(aggregation->makes_stubs ? row_stub_encode(aggregation, &result->row)
                                   : encode_row(result, aggregation))) {
        return false;
    }
    if (result->row.size > result->size_left) {
        aggregation->search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    } else if (aggregation_reserve(aggregation, row_queue_growth(&out->rows, result->row.size))) {
        result->size_left -= result->row.size;
        row_queue_push(&out->rows, buf_slice(&result->row));
    }
    aggregation->makes_stubs = ++result->row_count >= out->whole_count &&
                               out->rows.memory >= out->whole_memory && result->may_make_stubs;
    return false;
}

static void on_done(struct row_step *step)
{
    buf_done(&CONTAINER_OF(step, struct result_step, step)->row);
}

void result_step_add(struct aggregation *aggregation, struct aggregate_result *result,
                     uint64_t size_max)
{
    for (size_t i = aggregation->first_column; i < aggregation->column_count; i++) {
        column_load_last(aggregation, i);
    }
    struct result_step *last = arena_new(&aggregation->arena, 1, sizeof *last);
    *last = (struct result_step){
        .step = {.on_row = on_row, .on_done = on_done},
        .aggregation = aggregation,
        .out = result,
        .may_make_stubs = result->whole_count > 0 && row_stubs_are_useful(aggregation),
        .size_left = size_max,
    };
    aggregation_add_step(aggregation, &last->step);
}
