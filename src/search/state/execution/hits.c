/* Access to the hits of a search. The functions are declared in search.h. */
#include "search/state/execution/search.h"

#include "base/amounts.h"
#include "base/prefetch.h"
#include "search/state/execution/plan.h"
#include "search/state/index/hold.h"
#include "search/state/index/record.h"
#include "store/commands/arguments.h"

enum { OPEN_WORK = 2000, COPY_WORK = 50, PREFETCHED_HITS = 10 };

/* What a search still needs of the index after its thaw. */
struct hit_copies {
    size_t first; /* the hit at position 0 */
    struct slice *keys;
    /* Only the columns of each field; NULL unless search_want_numbers has named it. */
    struct field_index **numbers;
};

static size_t position_of(const struct search *search, size_t hit)
{
    return search->order == NULL ? hit : search->order[hit];
}

static uint32_t id_of(const struct search *search, size_t hit)
{
    return search->matches.at[position_of(search, hit)];
}

struct slice search_hit_key(const struct search *search, size_t hit)
{
    return search->copies != NULL ? search->copies->keys[hit - search->copies->first]
                                  : record_key(record_at(search->index, id_of(search, hit)));
}

double search_hit_score(const struct search *search, size_t hit)
{
    return search->scores == NULL ? 0 : search->scores[position_of(search, hit)];
}

bool search_hit_distance(const struct search *search, size_t hit,
                         const struct vector_clause *vector, double *ret_distance)
{
    const struct distances *distances = distances_of(search, vector);
    const uint32_t id = id_of(search, hit);
    const size_t position = ids_seek(&distances->ids, 0, id);
    if (position == distances->ids.count || distances->ids.at[position] != id) {
        return false;
    }
    *ret_distance = distances->at[position];
    return true;
}

void search_want_numbers(struct search *search, const struct schema_field *field)
{
    (void)search_may_use(search, field);
    if (search->wanted_numbers == NULL) {
        search->wanted_numbers =
            arena_new(&search->arena, search->schema->field_count, sizeof(bool));
    }
    search->wanted_numbers[field->number] = true;
}

struct exact_number search_hit_number(const struct search *search, size_t hit,
                                      const struct schema_field *field)
{
    const struct hit_copies *copies = search->copies;
    return copies != NULL
               ? field_number_at(copies->numbers[field->number], (uint32_t)(hit - copies->first))
               : field_number_at(&search->index->fields[field->number], id_of(search, hit));
}

/* ---- documents ---- */

static bool open_key(struct search *search, struct slice key)
{
    return search_spend(search, OPEN_WORK) &&
           (source_open(&search->source, search->schema->key_type, key) ||
            search_fail(&search->error, "ERR the index has a key that does not exist"));
}

bool search_open_document(struct search *search, uint32_t id)
{
    return open_key(search, record_key(record_at(search->index, id)));
}

static void prefetch_keys(const struct search *search, const struct slice keys[], size_t count)
{
    if (count > 0) {
        elements_prefetch(&search->store->map.databases[0].items.elements, keys, count);
    }
}

void search_prefetch(const struct search *search, const uint32_t ids[], size_t count)
{
    struct slice keys[PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        keys[i] = record_key(record_at(search->index, ids[i]));
        PREFETCH(keys[i].data);
    }
    prefetch_keys(search, keys, count);
}

/* Hits are opened in order, so the cache misses of the next few can overlap. */
static void prefetch_hits(const struct search *search, size_t first)
{
    struct slice keys[PREFETCHED_HITS];
    const size_t end = search->order == NULL ? search->matches.count : search->hit_count;
    const size_t count = least(minus(end, first), PREFETCHED_HITS);
    for (size_t i = 0; i < count; i++) {
        keys[i] = search_hit_key(search, first + i);
        PREFETCH(keys[i].data);
    }
    prefetch_keys(search, keys, count);
}

bool search_open_hit(struct search *search, size_t hit)
{
    if (hit % PREFETCHED_HITS == 0) {
        prefetch_hits(search, hit);
    }
    return open_key(search, search_hit_key(search, hit));
}

/* ---- thawing the index ---- */

static bool wants_numbers(const struct search *search, size_t field)
{
    return search->wanted_numbers != NULL && search->wanted_numbers[field];
}

static uint64_t size_of_copies(const struct search *search, size_t first)
{
    uint64_t hit_size = sizeof(struct slice);
    for (size_t i = 0; i < search->schema->field_count; i++) {
        if (wants_numbers(search, i)) {
            hit_size +=
                sizeof(double) + (search->index->fields[i].rests != NULL ? sizeof(int32_t) : 0);
        }
    }
    uint64_t size = 0;
    for (size_t hit = first; hit < search->hit_count && !pausing.is_cancelled; hit++) {
        size += hit_size + search_hit_key(search, hit).size;
        pause_point(COPY_WORK);
    }
    return size;
}

static struct field_index *copy_numbers(struct search *search, size_t first,
                                        const struct schema_field *field)
{
    const size_t count = search->hit_count - first;
    struct field_index *numbers = arena_new(&search->arena, 1, sizeof *numbers);
    numbers->column = arena_new(&search->arena, count, sizeof *numbers->column);
    if (search->index->fields[field->number].rests != NULL) {
        numbers->rests = arena_new(&search->arena, count, sizeof *numbers->rests);
    }
    for (size_t i = 0; i < count && !pausing.is_cancelled; i++) {
        const struct exact_number number = search_hit_number(search, first + i, field);
        numbers->column[i] = number.nearest;
        if (numbers->rests != NULL) {
            numbers->rests[i] = number.rest;
        }
        pause_point(COPY_WORK);
    }
    return numbers;
}

/* The copies may take half of the free scratch memory. They do not count against the timeout, so
 * that other clients cannot make a query fail. */
static bool copy_hits(struct search *search, size_t first)
{
    const uint64_t size = size_of_copies(search, first);
    if (size > minus(search->store->scratch_max, search->scratch_size) / 2) {
        return false;
    }
    search->scratch_size += size;
    struct arena *arena = &search->arena;
    struct hit_copies *copies = arena_new(arena, 1, sizeof *copies);
    copies->first = first;
    copies->numbers = arena_new(arena, search->schema->field_count, sizeof(void *));
    for (size_t i = 0; i < search->schema->field_count; i++) {
        if (wants_numbers(search, i)) {
            copies->numbers[i] = copy_numbers(search, first, &search->schema->fields[i]);
        }
    }
    copies->keys = arena_new(arena, search->hit_count - first, sizeof(struct slice));
    for (size_t hit = first; hit < search->hit_count && !pausing.is_cancelled; hit++) {
        copies->keys[hit - first] = arena_copy(arena, search_hit_key(search, hit));
        pause_point(COPY_WORK);
    }
    search->copies = pausing.is_cancelled ? NULL : copies;
    return search->copies != NULL;
}

void search_next_hit(struct search *search, size_t hit)
{
    if (hit % PREFETCHED_HITS == 0 && search->copies == NULL) { /* Their cache misses overlap. */
        for (size_t next = hit; next < least(search->hit_count, hit + PREFETCHED_HITS); next++) {
            PREFETCH(record_at(search->index, id_of(search, next))->cells);
        }
    }
    if (search->may_thaw && search->index->is_wanted) {
        if (copy_hits(search, search->revisits_hits ? 0 : hit)) {
            search_end_hits(search);
        }
        search->may_thaw = false;
    }
}

void search_use_keys(struct search *search, struct slice keys[], size_t count)
{
    search->copies = arena_new(&search->arena, 1, sizeof *search->copies);
    search->copies->keys = keys;
    search->hit_count = count;
}

void search_end_hits(struct search *search)
{
    struct index_hold *hold = search->store->hold;
    if (hold != NULL && !hold->is_shared && (!search->revisits_hits || search->copies != NULL)) {
        hold_thaw(hold, search->store->search);
        search->may_thaw = false;
    }
}
