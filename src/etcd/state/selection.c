#include "etcd/state/selection.h"

#include "base/memory.h"
#include "base/pause.h"

#include <stdlib.h>

/* What a pair is sorted by: its number or its value, as the target says, and then its key. */
struct rank {
    int64_t number;
    struct slice value;
    struct slice key;
};

struct candidate {
    struct rank rank;
    uint8_t bytes[]; /* key and value */
};

static struct rank rank_of(const struct selection *selection, const struct pair *pair)
{
    const int64_t numbers[RANGE_TARGETS] = {
        [BY_VERSION] = pair->version, [BY_CREATE] = pair->create, [BY_MODIFY] = pair->modify};
    return (struct rank){
        .number = numbers[selection->target],
        .value = selection->target == BY_VALUE ? pair->value : slice_of(NULL, 0),
        .key = pair->key,
    };
}

static bool is_before(const struct selection *selection, const struct rank *a, const struct rank *b)
{
    pause_point(PAUSE_COMPARE + (a->key.size + a->value.size) / PAUSE_COPIED_BYTES);
    int order = (a->number > b->number) - (a->number < b->number);
    if (selection->target == BY_VALUE) {
        order = slice_compare(a->value, b->value);
    } else if (selection->target == BY_KEY) {
        order = slice_compare(a->key, b->key);
    }
    if (order == 0) {
        return slice_compare(a->key, b->key) < 0;
    }
    return selection->descends ? order > 0 : order < 0;
}

/* An estimate that is the same on all machines, because the work of a Txn depends on it. */
static size_t memory_of(const struct rank *rank)
{
    return 64 + rank->key.size + rank->value.size;
}

static struct candidate *candidate_new(const struct rank *rank)
{
    pause_point(memory_of(rank) / PAUSE_COPIED_BYTES);
    struct candidate *candidate =
        memory_grow(NULL, sizeof *candidate + rank->key.size + rank->value.size);
    uint8_t *value = candidate->bytes + rank->key.size;
    memcpy(candidate->bytes, rank->key.data, rank->key.size);
    slice_copy(value, rank->value);
    candidate->rank = (struct rank){
        .number = rank->number,
        .value = slice_of(value, rank->value.size),
        .key = slice_of(candidate->bytes, rank->key.size),
    };
    return candidate;
}

/* ---- the heap ---- */

static void push(struct selection *selection, struct candidate *candidate)
{
    selection->candidates = memory_make_room(selection->candidates, selection->heap_count,
                                             &selection->capacity, sizeof(void *));
    struct candidate **heap = selection->candidates;
    size_t at = selection->heap_count++;
    while (at > 0 && is_before(selection, &heap[(at - 1) / 2]->rank, &candidate->rank)) {
        heap[at] = heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    heap[at] = candidate;
}

static struct candidate *pop(struct selection *selection)
{
    struct candidate **heap = selection->candidates;
    struct candidate *top = heap[0];
    struct candidate *moved = heap[--selection->heap_count];
    size_t at = 0;
    for (size_t child = 1; child < selection->heap_count; child = 2 * at + 1) {
        if (child + 1 < selection->heap_count &&
            is_before(selection, &heap[child]->rank, &heap[child + 1]->rank)) {
            child++;
        }
        if (!is_before(selection, &moved->rank, &heap[child]->rank)) {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = moved;
    return top;
}

/* ---- a pass ---- */

void selection_begin_pass(struct selection *selection, uint64_t wanted)
{
    CHECK(selection->taken == selection->count && wanted > 0);
    selection->wanted = wanted;
    selection->is_cut = false;
    selection->size = 0;
    selection->count = 0;
    selection->taken = 0;
}

/* Once a pair was dropped, only pairs before the last candidate are kept. So the candidates have no
 * gap, even if dropping a large one has made room. */
void selection_offer(struct selection *selection, const struct pair *pair)
{
    const struct rank rank = rank_of(selection, pair);
    if ((selection->previous != NULL && !is_before(selection, &selection->previous->rank, &rank)) ||
        (selection->is_cut && !is_before(selection, &rank, &selection->candidates[0]->rank))) {
        return;
    }
    push(selection, candidate_new(&rank));
    selection->size += memory_of(&rank);
    while (selection->heap_count > selection->wanted ||
           (selection->heap_count > 1 && selection->size > selection->size_max)) {
        struct candidate *last = pop(selection);
        selection->size -= memory_of(&last->rank);
        selection->is_cut = true;
        free(last);
    }
    selection->count = selection->heap_count;
}

bool selection_sort_step(struct selection *selection)
{
    if (selection->heap_count > 0) {
        struct candidate *last = pop(selection);
        selection->candidates[selection->heap_count] = last;
    }
    return selection->heap_count == 0;
}

bool selection_next(struct selection *selection, struct slice *ret_key)
{
    if (selection->taken == selection->count) {
        return false;
    }
    free(selection->previous);
    selection->previous = selection->candidates[selection->taken++];
    *ret_key = selection->previous->rank.key;
    return true;
}

void selection_done(struct selection *selection)
{
    for (size_t i = selection->taken; i < selection->count; i++) {
        free(selection->candidates[i]);
    }
    free(selection->candidates);
    free(selection->previous);
}
