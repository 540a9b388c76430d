/* SORTBY keeps the best rows in a heap whose root is the worst of them, so that most other rows
 * cost one comparison and no memory. Rows without a value come last in both directions. */
#include "search/state/aggregate/step.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"

#include <stdlib.h>

enum { SORT_KEYS_MAX = 32, WORK_COMPARISON = 100, ROW_OVERHEAD = 40 /* in malloc and the heap */ };

struct sorted_row {
    size_t hit;
    uint64_t arrival;
    size_t size;         /* of the encoded columns, which follow the keys */
    struct datum keys[]; /* They point into those columns. */
};

struct sort_step {
    struct row_step step;
    size_t key_columns[SORT_KEYS_MAX];
    bool is_descending[SORT_KEYS_MAX];
    size_t key_count;
    size_t first_column;
    size_t end_column;
    uint64_t wanted;
    struct sorted_row *candidate; /* Its keys point into the current row. */
    struct sorted_row **heap;
    size_t count;
    size_t capacity;
    size_t yielded;
    uint64_t work; /* not spent yet */
};

static bool precedes(struct sort_step *sort, const struct sorted_row *a, const struct sorted_row *b)
{
    for (size_t i = 0; i < sort->key_count; i++) {
        sort->work += WORK_COMPARISON + least(a->keys[i].bytes.size, b->keys[i].bytes.size) / 4;
        const bool has_value = datum_has_value(&a->keys[i]);
        if (has_value != datum_has_value(&b->keys[i])) {
            return has_value;
        }
        const int order = has_value ? datum_compare(&a->keys[i], &b->keys[i]) : 0;
        if (order != 0) {
            return (order < 0) != sort->is_descending[i];
        }
    }
    /* As in Redis, ties follow the direction of the last key. */
    return (a->arrival < b->arrival) != sort->is_descending[sort->key_count - 1];
}

static bool spend(struct sort_step *sort, const struct aggregation *aggregation)
{
    const uint64_t work = sort->work;
    sort->work = 0;
    return search_spend(aggregation->search, work);
}

static void sift_up(struct sort_step *sort, size_t hole, struct sorted_row *row)
{
    for (; hole > 0 && precedes(sort, sort->heap[(hole - 1) / 2], row); hole = (hole - 1) / 2) {
        sort->heap[hole] = sort->heap[(hole - 1) / 2];
    }
    sort->heap[hole] = row;
}

/* Moving the hole to a leaf first halves the comparisons. */
static void replace_root(struct sort_step *sort, size_t count, struct sorted_row *row)
{
    size_t hole = 0;
    for (size_t child = 1; child < count; child = 2 * hole + 1) {
        child += child + 1 < count && precedes(sort, sort->heap[child], sort->heap[child + 1]);
        sort->heap[hole] = sort->heap[child];
        hole = child;
    }
    sift_up(sort, hole, row);
}

static size_t header_size(const struct sort_step *sort)
{
    return sizeof(struct sorted_row) + sort->key_count * sizeof(struct datum);
}

static void set_keys(const struct sort_step *sort, const struct aggregation *aggregation,
                     struct sorted_row *row)
{
    for (size_t i = 0; i < sort->key_count; i++) {
        row->keys[i] = aggregation->row[sort->key_columns[i]];
    }
}

static void make_current(const struct sort_step *sort, struct aggregation *aggregation,
                         const struct sorted_row *row)
{
    struct reader columns = reader_of(slice_of(row->keys + sort->key_count, row->size));
    for (size_t i = sort->first_column; i < sort->end_column; i++) {
        aggregation->row[i] = datum_decode(&columns);
    }
    aggregation->hit = row->hit;
}

static struct sorted_row *copy_current(struct sort_step *sort, struct aggregation *aggregation)
{
    size_t size = 0;
    for (size_t i = sort->first_column; i < sort->end_column; i++) {
        size += datum_encoded_size(&aggregation->row[i]);
    }
    if (!aggregation_reserve(aggregation, ROW_OVERHEAD + header_size(sort) + size)) {
        return NULL;
    }
    struct sorted_row *row = memory_grow(NULL, header_size(sort) + size);
    *row = (struct sorted_row){aggregation->hit, sort->candidate->arrival, size};
    uint8_t *at = (uint8_t *)(row->keys + sort->key_count);
    for (size_t i = sort->first_column; i < sort->end_column; i++) {
        at = datum_encode(&aggregation->row[i], at);
    }
    make_current(sort, aggregation, row);
    set_keys(sort, aggregation, row);
    sort->work += WORK_KEY * (sort->end_column - sort->first_column) + size;
    return row;
}

static void free_row(struct sort_step *sort, struct aggregation *aggregation, size_t position)
{
    aggregation_release(aggregation, ROW_OVERHEAD + header_size(sort) + sort->heap[position]->size);
    free(sort->heap[position]);
    sort->heap[position] = NULL;
}

static bool on_row(struct row_step *step, struct aggregation *aggregation)
{
    struct sort_step *sort = CONTAINER_OF(step, struct sort_step, step);
    sort->candidate->arrival++;
    set_keys(sort, aggregation, sort->candidate);
    for (size_t i = 0; i < sort->key_count; i++) {
        if (!datum_check_digits(&sort->candidate->keys[i], &aggregation->search->error)) {
            return false;
        }
    }
    const bool is_full = sort->count == sort->wanted;
    const bool is_wanted =
        !is_full || (sort->count > 0 && precedes(sort, sort->candidate, sort->heap[0]));
    struct sorted_row *row = is_wanted ? copy_current(sort, aggregation) : NULL;
    if (row != NULL && is_full) {
        free_row(sort, aggregation, 0);
        replace_root(sort, sort->count, row);
    } else if (row != NULL) {
        sort->heap = memory_make_room(sort->heap, sort->count, &sort->capacity, sizeof *sort->heap);
        sift_up(sort, sort->count++, row);
    }
    (void)spend(sort, aggregation);
    return false;
}

static bool sort_heap(struct sort_step *sort, const struct aggregation *aggregation)
{
    for (size_t count = sort->count; count-- > 1;) {
        struct sorted_row *last = sort->heap[count];
        sort->heap[count] = sort->heap[0];
        replace_root(sort, count, last);
        if (!spend(sort, aggregation)) {
            return false;
        }
    }
    return true;
}

static bool on_yield(struct row_step *step, struct aggregation *aggregation)
{
    struct sort_step *sort = CONTAINER_OF(step, struct sort_step, step);
    if (sort->yielded > 0) {
        free_row(sort, aggregation, sort->yielded - 1);
    } else if (!sort_heap(sort, aggregation)) {
        return false;
    }
    if (sort->yielded == sort->count) {
        return false;
    }
    make_current(sort, aggregation, sort->heap[sort->yielded++]);
    return true;
}

static void on_done(struct row_step *step)
{
    struct sort_step *sort = CONTAINER_OF(step, struct sort_step, step);
    for (size_t i = 0; i < sort->count; i++) {
        pause_point(PAUSE_COMPARE);
        free(sort->heap[i]);
    }
    free(sort->heap);
}

bool sort_step_add(struct aggregation *aggregation, const struct planned_step *planned)
{
    struct search_error *error = &aggregation->search->error;
    struct sort_step *sort = aggregation_allocate(aggregation, sizeof *sort);
    if (sort == NULL) {
        return false;
    }
    for (struct reader list = planned->list; list.left > 0; sort->key_count++) {
        const struct slice word = reader_sized(&list);
        const struct slice name = column_name_of(word);
        if (name.size == word.size) {
            return search_fail(error, "MISSING ASC or DESC after sort field (%.*s)",
                               SLICE_ARGS(word));
        }
        if (sort->key_count == SORT_KEYS_MAX) {
            return search_fail(error, "Cannot sort by more than %d fields", SORT_KEYS_MAX);
        }
        if (!column_use(aggregation, name, LOADS_ANY_FIELD, &sort->key_columns[sort->key_count])) {
            return false;
        }
        sort->is_descending[sort->key_count] =
            !reader_take_word(&list, "asc") && reader_take_word(&list, "desc");
    }
    sort->step = (struct row_step){.on_row = on_row, .on_yield = on_yield, .on_done = on_done};
    sort->first_column = aggregation->first_column;
    sort->end_column = aggregation->column_count;
    sort->wanted = planned->offset + planned->count;
    sort->candidate = aggregation_allocate(aggregation, header_size(sort));
    aggregation_add_step(aggregation, &sort->step);
    if (!aggregation->is_grouped) { /* Later steps may load more of each document. */
        search_revisit_hits(aggregation->search);
    }
    return sort->candidate != NULL;
}
