/*
 * The members of a result are found one after the other, in order, while the sets do not change.
 *
 * All sets are sorted, so each one is read only forwards, with elements_reach. So a small set and a
 * huge one take little more time than a search for each member of the small one.
 */
#include "types/set/set_algebra.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/commands/arguments.h"
#include "store/values/collection.h"

#include <stdlib.h>

/* One of the sets, and the member that has been reached in it. */
struct set_cursor {
    struct elements elements;
    struct elements_place next;
    struct slice member;
};

struct set_algebra {
    struct store *store;
    struct reply *reply; /* Its status is set if an intersection runs out of work. */
    enum set_operation operation;
    struct set_cursor *sets; /* no empty ones, since these do not change the result */
    size_t count;            /* 0: the result is empty */
    /* the members that were reached in the sets of a union, or in those that a difference
     * subtracts */
    struct member_heap heap;
};

/* ---- cursors ---- */

/* Moves to the next member. Returns false behind the last one. */
static bool cursor_step(struct set_cursor *set)
{
    struct element element;
    const bool exists = elements_next(&set->elements, &set->next, &element);
    if (exists) {
        set->member = element.key;
    }
    return exists;
}

/* Moves to the first member that is not smaller, unless the cursor is already there or behind it.
 * Returns false if there is none. */
static bool cursor_reach(struct set_cursor *set, struct slice member)
{
    struct element element;
    return slice_compare(set->member, member) >= 0 ||
           (elements_reach(&set->elements, &set->next, member, &element) && cursor_step(set));
}

/* ---- the heap ---- */

/* Lets the sets from this one on reach their first members, and puts these into the heap. */
static void build_heap(struct set_algebra *algebra, size_t first)
{
    member_heap_init(&algebra->heap, algebra->count);
    for (size_t i = first; i < algebra->count; i++) {
        CHECK(cursor_step(&algebra->sets[i]));
        member_heap_add(&algebra->heap, algebra->sets[i].member, i);
    }
}

/* Returns the set whose member is the first one of the heap. */
static struct set_cursor *first_set(const struct set_algebra *algebra)
{
    return &algebra->sets[algebra->heap.first[0].source];
}

/* Restores the order after the first set of the heap has moved, or has no member left. */
static void update_first(struct set_algebra *algebra, bool has_member)
{
    if (has_member) {
        member_heap_replace_first(&algebra->heap, first_set(algebra)->member);
    } else {
        member_heap_remove_first(&algebra->heap);
    }
}

/* ---- the operations ---- */

static bool next_of_union(struct set_algebra *algebra, struct slice *ret_member)
{
    const struct member_heap *heap = &algebra->heap;
    if (heap->count == 0) {
        return false;
    }
    const struct slice member = heap->first[0].member;
    do {
        update_first(algebra, cursor_step(first_set(algebra)));
    } while (heap->count > 0 && slice_equal(heap->first[0].member, member));
    *ret_member = member;
    return true;
}

/* Goes round the sets until all of them have reached the same member. */
static bool next_of_intersection(struct set_algebra *algebra, struct slice *ret_member)
{
    if (!cursor_step(&algebra->sets[0])) {
        return false;
    }
    note_new_work(algebra->store, WORK_ELEMENT_READ / 4);
    struct slice member = algebra->sets[0].member;
    size_t agreeing = 1;
    for (size_t i = 1; agreeing < algebra->count; i++) {
        struct set_cursor *set = &algebra->sets[i % algebra->count];
        const uint64_t work = work_estimate(algebra->store, WORK_ELEMENT_READ + member.size / 8, 0);
        if (!spend_work(algebra->store, work, algebra->reply) || !cursor_reach(set, member)) {
            return false;
        }
        agreeing = slice_equal(set->member, member) ? agreeing + 1 : 1;
        member = set->member;
    }
    *ret_member = member;
    return true;
}

static bool next_of_difference(struct set_algebra *algebra, struct slice *ret_member)
{
    const struct member_heap *heap = &algebra->heap;
    struct set_cursor *from = &algebra->sets[0];
    while (cursor_step(from)) {
        while (heap->count > 0 && slice_compare(heap->first[0].member, from->member) < 0) {
            update_first(algebra, cursor_reach(first_set(algebra), from->member));
        }
        if (heap->count == 0 || !slice_equal(heap->first[0].member, from->member)) {
            *ret_member = from->member;
            return true;
        }
    }
    return false;
}

/* Returns the next member of the result, or false at its end. */
static bool next_member(struct set_algebra *algebra, struct slice *ret_member)
{
    if (algebra->count == 0) {
        return false;
    }
    switch (algebra->operation) {
    case SET_UNION:
        return next_of_union(algebra, ret_member);
    case SET_INTERSECTION:
        return next_of_intersection(algebra, ret_member);
    case SET_DIFFERENCE:
        return next_of_difference(algebra, ret_member);
    }
    return false;
}

/* ---- beginning ---- */

static void end(struct set_algebra *algebra)
{
    free(algebra->sets);
    member_heap_done(&algebra->heap);
}

/* Opens the sets, and leaves out empty ones. Returns false after an error. */
static bool open_sets(struct store *store, struct set_algebra *algebra, struct reader keys)
{
    bool is_empty = false;
    for (size_t i = 0; keys.left > 0; i++) {
        struct collection set;
        if (!read_collection(store, reader_sized(&keys), TYPE_SET, &set)) {
            return false;
        }
        if (elements_count(&set.elements) > 0) {
            struct set_cursor *cursor = &algebra->sets[algebra->count++];
            cursor->elements = set.elements;
            elements_seek(&set.elements, 0, &cursor->next);
        } else if (algebra->operation == SET_INTERSECTION ||
                   (algebra->operation == SET_DIFFERENCE && i == 0)) {
            is_empty = true;
        }
    }
    algebra->count = is_empty ? 0 : algebra->count;
    return true;
}

/* Lets an intersection begin with its smallest set. */
static void move_smallest_to_front(struct set_algebra *algebra)
{
    struct set_cursor *sets = algebra->sets;
    size_t smallest = 0;
    for (size_t i = 1; i < algebra->count; i++) {
        if (elements_count(&sets[i].elements) < elements_count(&sets[smallest].elements)) {
            smallest = i;
        }
    }
    const struct set_cursor first = sets[0];
    sets[0] = sets[smallest];
    sets[smallest] = first;
}

/* Returns the most work that the result can take: a walk through each set or, if this is less, a
 * search for each member of the first one. */
static uint64_t work_of(const struct set_algebra *algebra)
{
    const uint64_t first = elements_count(&algebra->sets[0].elements);
    uint64_t work = first * WORK_ELEMENT_READ;
    for (size_t i = 1; i < algebra->count; i++) {
        const uint64_t walk = elements_count(&algebra->sets[i].elements) * WORK_ELEMENT_READ;
        const uint64_t search = first * WORK_ELEMENT;
        work += walk < search || algebra->operation == SET_UNION ? walk : search;
    }
    return work;
}

/* An intersection often ends early, so it spends its work step by step instead. */
static uint64_t merging_work(const struct set_algebra *algebra)
{
    if (algebra->operation == SET_INTERSECTION) {
        return 0;
    }
    const uint64_t first = elements_count(&algebra->sets[0].elements);
    uint64_t work = work_of(algebra) / WORK_ELEMENT_READ * merge_work(algebra->count);
    for (size_t i = 0; i < algebra->count; i++) {
        const struct elements *set = &algebra->sets[i].elements;
        const uint64_t count = elements_count(set);
        work +=
            element_bytes_work(set, algebra->operation == SET_UNION ? count : least(count, first)) /
            2;
    }
    return work;
}

/* Leaves out sets that share the elements of the one before them, as copies of a key do. They do
 * not change the result, as long as the first set of a difference stays. */
static void drop_repeated(struct set_algebra *algebra)
{
    const size_t kept = algebra->operation == SET_DIFFERENCE ? 2 : 1;
    size_t count = algebra->count < kept ? algebra->count : kept;
    for (size_t i = count; i < algebra->count; i++) {
        const struct elements_node *root = algebra->sets[i].elements.root;
        if (root == NULL || root != algebra->sets[count - 1].elements.root) {
            algebra->sets[count++] = algebra->sets[i];
        }
    }
    algebra->count = count;
}

/* Opens the sets of all keys. Returns false, with an error in the reply, if a key has another type
 * or the work budget is too small. */
static bool begin(struct store *store, enum set_operation operation, struct reader keys,
                  struct reply *reply, struct set_algebra *ret_algebra)
{
    struct set_algebra algebra = {.store = store, .reply = reply, .operation = operation};
    algebra.sets = memory_new(reader_count_sized(keys), sizeof algebra.sets[0]);
    if (!open_sets(store, &algebra, keys)) {
        end(&algebra);
        return false;
    }
    if (algebra.count > 0) {
        if (operation == SET_INTERSECTION) {
            move_smallest_to_front(&algebra);
        }
        if (!spend_work(store, work_estimate(store, merging_work(&algebra), work_of(&algebra)),
                        reply)) {
            end(&algebra);
            return false;
        }
        /* Only some servers may share the elements, so the work must not depend on that. */
        if (operation != SET_INTERSECTION || !executor_has_work_limit(store)) {
            drop_repeated(&algebra);
        }
        build_heap(&algebra, operation == SET_UNION ? 0 : 1);
    }
    *ret_algebra = algebra;
    return true;
}

/* ---- results ---- */

void put_combined_sets(struct store *store, enum set_operation operation, struct reader keys,
                       struct reply *reply)
{
    struct set_algebra algebra;
    struct slice member;
    size_t count = 0;
    if (!begin(store, operation, keys, reply, &algebra)) {
        return;
    }
    const size_t at = reply_open(store, VALUE_SET);
    for (; !reply_is_too_large(store) && next_member(&algebra, &member); count++) {
        reply_put_bytes(&store->page, member);
    }
    reply_close(store, at, count);
    end(&algebra);
}

void put_intersection_size(struct store *store, struct reader keys, int64_t limit,
                           struct reply *reply)
{
    struct set_algebra algebra;
    struct slice member;
    int64_t count = 0;
    if (!begin(store, SET_INTERSECTION, keys, reply, &algebra)) {
        return;
    }
    while ((limit == 0 || count < limit) && next_member(&algebra, &member)) {
        count++;
    }
    end(&algebra);
    reply_put_integer(&store->page, count);
}

/* Adds the result to a new set. Returns false if a budget is too small. */
static bool collect(struct store *store, struct set_algebra *algebra, struct collection *set,
                    struct reply *reply)
{
    struct slice member;
    while (next_member(algebra, &member)) {
        if (!spend_work(store, WORK_ELEMENT + work_estimate(store, member.size, 0), reply)) {
            return false;
        }
        elements_append(&set->elements, &(struct element){.key = member});
        if (!collection_fits(store, set, reply)) {
            return false;
        }
    }
    return reply->status == 0;
}

void store_combined_sets(struct store *store, enum set_operation operation,
                         struct slice destination, struct reader keys, struct reply *reply)
{
    struct set_algebra algebra;
    struct collection result = collection_new(TYPE_SET);
    result.key = destination;
    if (!begin(store, operation, keys, reply, &algebra)) {
        return;
    }
    const bool is_complete = collect(store, &algebra, &result, reply);
    end(&algebra);
    if (!is_complete) {
        collection_discard(&store->map, &result);
        return;
    }
    replace_collection(store, &result);
}

/* ---- the heap of members ---- */

void member_heap_init(struct member_heap *heap, size_t count_max)
{
    heap->first = memory_new(count_max, sizeof heap->first[0]);
    heap->count = 0;
}

void member_heap_add(struct member_heap *heap, struct slice member, size_t source)
{
    const struct next_member next = {.member = member, .source = source};
    size_t place = heap->count++;
    for (; place > 0 && next_member_is_before(&next, &heap->first[(place - 1) / 2]);
         place = (place - 1) / 2) {
        heap->first[place] = heap->first[(place - 1) / 2];
    }
    heap->first[place] = next;
}

void member_heap_done(struct member_heap *heap)
{
    free(heap->first);
    *heap = (struct member_heap){0};
}
