/*
 * The row of lists, and its functions. store/values/value_kind.h and types/transfer.h have their
 * contracts.
 */
#include "base/amounts.h"
#include "base/hash.h"
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"
#include "types/list/list_commands.h"
#include "types/rdb/write.h"

/* ---- DUMP ---- */

enum {
    LIST_NODE_MAX = 8192, /* bytes of each part of a list */
    LIST_NODE_SPARE = 8,  /* Redis overestimates the size of an element by this much. */
};

static uint8_t list_rdb_type(const struct item *, uint64_t)
{
    return RDB_LIST_LISTPACKS;
}

static const char *list_encoding(const struct item *, uint8_t)
{
    return "quicklist";
}

/* A list consists of listpacks, each of which has some 8 KiB. A large element stands alone. */
static void list_dump(const struct item *item, uint64_t time_ms, uint8_t, struct buf *out)
{
    const struct collection list = collection_of_item(item, time_ms);
    enum { CONTAINER_PLAIN = 1, CONTAINER_LISTPACK = 2 };
    struct elements_place place;
    struct element element;
    struct buf listpack = {0};
    struct buf nodes = {0};
    size_t in_node = 0;
    uint64_t node_count = 0;
    listpack_begin(&listpack);
    elements_seek(&list.elements, 0, &place);
    for (bool is_end = false; !is_end;) {
        pause_point(DUMP_ELEMENT_WORK);
        is_end = !elements_next(&list.elements, &place, &element);
        if (in_node > 0 &&
            (is_end || element.is_large ||
             listpack.size + element.key.size + 1 + LIST_NODE_SPARE > LIST_NODE_MAX)) {
            rdb_put_length(&nodes, CONTAINER_LISTPACK);
            dump_listpack(&listpack, in_node, &nodes);
            listpack_begin(&listpack);
            node_count++;
            in_node = 0;
        }
        if (!is_end && element.is_large) {
            rdb_put_length(&nodes, CONTAINER_PLAIN);
            dump_element(list_element_value(&element), &nodes);
            node_count++;
        } else if (!is_end) {
            listpack_put(&listpack, element.key);
            in_node++;
        }
    }
    rdb_put_length(out, node_count);
    buf_append_slice(out, buf_slice(&nodes));
    buf_done(&listpack);
    buf_done(&nodes);
}

/* ---- KV.LOAD ---- */

static void add_elements(struct store *store, struct collection *list, struct reader *strings)
{
    push_arguments(store, list, RIGHT, strings);
}

/* ---- replicas ---- */

/* Moves to the next position at which both lists have an element, and these differ. */
static bool next_replaced(struct elements_diff *diff)
{
    while (elements_diff_next(diff) && diff->before.has_element && diff->after.has_element) {
        if (!element_values_equal(list_element_value(&diff->before.element),
                                  list_element_value(&diff->after.element))) {
            return true;
        }
    }
    return false;
}

/* Whether the longer list has all elements of the shorter one from this position on. */
static bool contains_at(const struct elements *longer, const struct elements *shorter,
                        uint64_t position)
{
    struct elements_diff diff;
    elements_diff_begin(&diff, longer, shorter);
    elements_diff_skip(&diff.before, position);
    return !next_replaced(&diff);
}

/* Pushes the elements from this position on, or those before it to the left. */
static void push(struct emitter *out, struct emitter_key key, const struct elements *list,
                 uint64_t position, bool is_left)
{
    struct elements_walk walk;
    struct element element;
    elements_walk_begin(list, position, is_left, &walk);
    while (!out->state.is_lost && elements_walk_next(&walk, &element)) {
        emitter_variadic(out, is_left ? "LPUSH" : "RPUSH", key);
        emitter_element(out, list_element_value(&element));
    }
}

/* Returns false if more than one element was replaced. */
static bool replace(struct emitter *out, struct emitter_key key, const struct elements *before,
                    const struct elements *after)
{
    struct elements_diff diff;
    elements_diff_begin(&diff, before, after);
    if (!next_replaced(&diff)) {
        return true;
    }
    emitter_key_command(out, "LSET", key);
    emitter_number(out, (int64_t)elements_rank(after, &diff.after.place) - 1);
    emitter_element(out, list_element_value(&diff.after.element));
    return !next_replaced(&diff);
}

/* Recognizes a change at one end, and a replaced element. */
static bool compare_lists(struct emitter *out, struct emitter_key key,
                          const struct elements *before, const struct elements *after)
{
    const uint64_t old_count = elements_count(before);
    const uint64_t new_count = elements_count(after);
    if (old_count == new_count) {
        return replace(out, key, before, after);
    }
    const bool has_grown = new_count > old_count;
    const struct elements *longer = has_grown ? after : before;
    const struct elements *shorter = has_grown ? before : after;
    const uint64_t difference = has_grown ? new_count - old_count : old_count - new_count;
    const bool is_left = !contains_at(longer, shorter, 0);
    if (is_left && !contains_at(longer, shorter, difference)) {
        return false;
    }
    if (has_grown) {
        push(out, key, after, is_left ? difference : old_count, is_left);
    } else {
        emitter_key_command(out, "LTRIM", key);
        emitter_number(out, is_left ? (int64_t)difference : 0);
        emitter_number(out, is_left ? -1 : (int64_t)new_count - 1);
    }
    return true;
}

static bool list_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                           const struct item *after)
{
    const struct collection old = compared_collection(before, TYPE_LIST);
    const struct collection new = collection_of_item(after, 0);
    return compare_lists(out, key, &old.elements, &new.elements);
}

/* ---- undo ---- */

/*
 * Merges and patches lists, for undo. A new element goes where the trial has put it, so lost
 * elements stay older than new ones. A pop or trim removes the elements that it has really taken,
 * wherever the intended list has them.
 */

static struct element_value value_at(const struct collection *list, uint64_t rank)
{
    const struct element element = elements_nth(&list->elements, rank);
    return list_element_value(&element);
}

static bool is_at(const struct collection *list, uint64_t rank, struct element_value value)
{
    return rank < collection_length(list) && element_values_equal(value_at(list, rank), value);
}

/* Returns how many elements are equal in both lists, from these ranks on. */
static uint64_t count_equal(const struct collection *a, uint64_t a_rank, const struct collection *b,
                            uint64_t b_rank)
{
    struct elements_diff diff;
    elements_diff_begin(&diff, &a->elements, &b->elements);
    elements_diff_skip(&diff.before, a_rank);
    elements_diff_skip(&diff.after, b_rank);
    while (elements_diff_next(&diff) && diff.before.has_element && diff.after.has_element) {
        if (!element_values_equal(list_element_value(&diff.before.element),
                                  list_element_value(&diff.after.element))) {
            return elements_rank(&a->elements, &diff.before.place) - 1 - a_rank;
        }
    }
    return least(collection_length(a) - a_rank, collection_length(b) - b_rank);
}

/* Whether `list` has all of `part` from this rank on. Long lists are compared by their digests,
 * since a run of equal elements would be walked through for each push and pop. */
static bool has_at(const struct collection *list, uint64_t rank, const struct collection *part)
{
    const uint64_t count = collection_length(part);
    if (!list->elements.has_digest || !part->elements.has_digest) {
        return count_equal(list, rank, part, 0) == count;
    }
    return rank + count <= collection_length(list) && is_at(list, rank, value_at(part, 0)) &&
           elements_digest_of_part(&list->elements, rank, count) == part->elements.digest;
}

/* ---- merging ---- */

/* Returns the rank of the value that is nearest to an end, or UINT64_MAX. */
static uint64_t search(const struct collection *list, enum list_end end, struct element_value value)
{
    struct elements_walk walk;
    uint64_t passed = 0;
    walk_from(list, end, &walk);
    for (struct element element; elements_walk_next(&walk, &element); passed++) {
        if (element_value_compare(list_element_value(&element), value, false) == 0) {
            return end == LEFT ? passed : elements_count(&list->elements) - 1 - passed;
        }
    }
    return UINT64_MAX;
}

/* All large values have the same hash. */
static uint64_t hash_of(const struct value_merge *merge, struct element_value value)
{
    const uint64_t seed = hash_bytes(merge->key.data, merge->key.size);
    return value.is_large ? seed : hash_bytes_seeded(value.bytes.data, value.bytes.size, seed);
}

static void index_value(const struct value_merge *merge, struct element_value value)
{
    const uint64_t hash = hash_of(merge, value);
    (void)elements_put(merge->list_values, slice_of(&hash, sizeof hash), slice_of(NULL, 0));
}

/* The list lacks the elements that the mistake has pushed. After one search in vain, an index
 * spares the others a walk through the list. */
static uint64_t search_with_index(const struct value_merge *merge, const struct collection *list,
                                  enum list_end end, struct element_value value)
{
    const uint64_t hash = hash_of(merge, value);
    struct slice ignored;
    if (merge->list->is_indexed &&
        !elements_get(merge->list_values, slice_of(&hash, sizeof hash), &ignored)) {
        return UINT64_MAX;
    }
    const uint64_t rank = search(list, end, value);
    if (rank == UINT64_MAX && !merge->list->is_indexed && list->elements.has_digest) {
        struct elements_walk walk;
        walk_from(list, LEFT, &walk);
        for (struct element element; elements_walk_next(&walk, &element);) {
            index_value(merge, list_element_value(&element));
        }
        merge->list->is_indexed = true;
    }
    return rank;
}

/* Removes the element that was at this end of the real list, which had `count`. The lost ones are
 * usually all to its right or all to its left, so two ranks are tried before a search. Returns
 * whether it was there. */
static bool take(const struct value_merge *merge, struct collection *list, enum list_end end,
                 struct element_value value, uint64_t count)
{
    const uint64_t from_left = end == LEFT ? 0 : count - 1;
    const uint64_t from_right = collection_length(list) - count + from_left;
    const uint64_t likely = merge->list->left_pushes > 0 ? from_left : from_right;
    const uint64_t other = merge->list->left_pushes > 0 ? from_right : from_left;
    const uint64_t rank = is_at(list, likely, value)  ? likely
                          : is_at(list, other, value) ? other
                                                      : search_with_index(merge, list, end, value);
    if (rank != UINT64_MAX) {
        elements_remove_range(&list->elements, rank, 1);
    }
    return rank != UINT64_MAX;
}

static bool merge_shrinking(const struct value_merge *merge, struct collection *result)
{
    const struct collection *before = &merge->before;
    const uint64_t count = collection_length(before);
    const uint64_t removed = count - collection_length(&merge->after);
    uint64_t left = has_at(before, removed, &merge->after) ? removed : 0;
    while (!has_at(before, left, &merge->after)) {
        if (left++ == removed) {
            return false;
        }
    }
    for (uint64_t i = 0; i < removed; i++) {
        const uint64_t rank = i < left ? i : count - 1 - (i - left);
        (void)take(merge, result, i < left ? LEFT : RIGHT, value_at(before, rank), count - i);
    }
    return true;
}

/* Returns the rank at which `longer` has its additional elements, or UINT64_MAX. */
static uint64_t find_insertion(const struct collection *shorter, const struct collection *longer)
{
    const uint64_t count = collection_length(shorter);
    const uint64_t added = collection_length(longer) - count;
    if (has_at(longer, added, shorter)) {
        return 0;
    }
    const uint64_t rank = count_equal(shorter, 0, longer, 0);
    return count_equal(shorter, rank, longer, rank + added) == count - rank ? rank : UINT64_MAX;
}

/* The values are the real ones: a move from another list may have brought others in the trial. */
static bool merge_growth(struct value_merge *merge, struct collection *result)
{
    const uint64_t added = collection_length(&merge->after) - collection_length(&merge->before);
    const uint64_t count = collection_length(&merge->intended);
    if (collection_length(&merge->trial) != count + added) {
        return false;
    }
    const uint64_t from = find_insertion(&merge->before, &merge->after);
    const uint64_t to = find_insertion(&merge->intended, &merge->trial);
    if (from == UINT64_MAX || to == UINT64_MAX) {
        return false;
    }
    for (uint64_t i = 0; i < added; i++) {
        insert_at(result, to + i, value_at(&merge->after, from + i));
        if (merge->list->is_indexed) {
            index_value(merge, value_at(&merge->after, from + i));
        }
    }
    const int32_t step = (to == 0) - (to == count);
    merge->list->left_pushes += (int64_t)merge->list->left_pushes * step < INT32_MAX ? step : 0;
    return true;
}

/* Returns the rank of the only element that differs, or UINT64_MAX. */
static uint64_t find_replacement(const struct collection *old, const struct collection *new)
{
    const uint64_t count = collection_length(old);
    const uint64_t rank = count_equal(old, 0, new, 0);
    const bool is_only_one = collection_length(new) == count && rank < count &&
                             count_equal(old, rank + 1, new, rank + 1) == count - rank - 1;
    return is_only_one ? rank : UINT64_MAX;
}

/* The write has moved an element from one end to the other, or has replaced one. */
static bool merge_same_length(struct value_merge *merge, struct collection *result)
{
    const struct collection *before = &merge->before;
    const struct collection *after = &merge->after;
    const uint64_t count = collection_length(before);
    const uint64_t real = find_replacement(before, after);
    const uint64_t tried = find_replacement(&merge->intended, &merge->trial);
    if (real != UINT64_MAX || has_at(before, 0, after)) {
        merge->takes_trial = tried != UINT64_MAX && real != UINT64_MAX &&
                             is_at(&merge->intended, tried, value_at(before, real)) &&
                             is_at(&merge->trial, tried, value_at(after, real));
        return merge->takes_trial || (real == UINT64_MAX && tried == UINT64_MAX);
    }
    const enum list_end end = count_equal(before, 1, after, 0) == count - 1 ? LEFT : RIGHT;
    const struct element_value moved = value_at(before, end == LEFT ? 0 : count - 1);
    if (!is_at(after, end == LEFT ? count - 1 : 0, moved) ||
        (end == RIGHT && count_equal(before, 0, after, 1) != count - 1)) {
        return false;
    }
    if (take(merge, result, end, moved, count)) {
        push_at(result, end == LEFT ? RIGHT : LEFT, moved);
    }
    return true;
}

static bool merge_lists(struct value_merge *merge)
{
    struct list_hints *hints = merge->list;
    if (!merge->intended.elements.has_digest || merge->intended.elements.digest != hints->digest) {
        *hints = (struct list_hints){.left_pushes = hints->left_pushes};
    }
    if (merge->names_removals) {
        hints->digest = merge->trial.elements.digest;
        hints->share = (struct elements_share){0};
        merge->takes_trial = true;
        return true;
    }
    const uint64_t old_length = collection_length(&merge->before);
    const uint64_t new_length = collection_length(&merge->after);
    struct collection result;
    CHECK(collection_open(merge->map, merge->key, TYPE_LIST, &result));
    /* Pops from the real list are in the middle of this one, where the digest needs a walk. */
    result.elements.known_share = hints->share;
    const bool is_merged = new_length < old_length   ? merge_shrinking(merge, &result)
                           : new_length > old_length ? merge_growth(merge, &result)
                                                     : merge_same_length(merge, &result);
    hints->share = result.elements.known_share;
    hints->digest = result.elements.has_digest ? result.elements.digest : 0;
    collection_close(merge->map, &result);
    return is_merged;
}

static bool needs_no_trial(const struct value_merge *)
{
    return false;
}

/* ---- patching ---- */

/* How often each value occurs in a list. */
struct value_counts {
    struct elements counts; /* value ─► u64 */
    struct buf scratch;
};

/* Adds 1 or -1 to the value's count. Returns false if that would become negative. */
static bool count_value(struct value_counts *values, const struct element *element, int change)
{
    const struct slice value = element_value_flatten(list_element_value(element), &values->scratch);
    struct slice stored;
    uint8_t bytes[sizeof(uint64_t)];
    const uint64_t count = elements_get(&values->counts, value, &stored) ? get_u64(stored.data) : 0;
    if (count == 0 && change < 0) {
        return false;
    }
    put_u64(bytes, count + (uint64_t)change);
    (void)elements_put(&values->counts, value, slice_of(bytes, sizeof bytes));
    return true;
}

static struct value_counts count_values(const struct collection *list)
{
    struct value_counts values = {.counts = {.is_sorted = true, .has_values = true}};
    struct elements_walk walk;
    walk_from(list, LEFT, &walk);
    for (struct element element; elements_walk_next(&walk, &element);) {
        (void)count_value(&values, &element, 1);
    }
    return values;
}

static void value_counts_done(struct value_counts *values)
{
    elements_release(values->counts.root);
    buf_done(&values->scratch);
}

/* A patch cannot put lost elements into the middle of a list, so their order does not count. */
static bool have_same_elements(const struct collection *a, const struct collection *b)
{
    if (collection_length(a) != collection_length(b)) {
        return false;
    }
    struct value_counts values = count_values(a);
    struct elements_walk walk;
    bool is_same = true;
    walk_from(b, LEFT, &walk);
    for (struct element element; is_same && elements_walk_next(&walk, &element);) {
        is_same = count_value(&values, &element, -1);
    }
    value_counts_done(&values);
    return is_same;
}

/* Lost elements are older than those that were pushed since. */
static enum list_end older_end(int32_t left_pushes, const struct collection *intended,
                               const struct collection *present)
{
    if (left_pushes != 0 || elements_count(&present->elements) == 0) {
        return left_pushes >= 0 ? RIGHT : LEFT;
    }
    return is_at(intended, 0, value_at(present, 0)) ? RIGHT : LEFT;
}

static void patch_list(struct patcher *patcher, const struct collection *intended,
                       const struct collection *present)
{
    const enum list_end end = older_end(patcher->left_pushes, intended, present);
    struct value_counts unmatched = count_values(present);
    struct elements_walk walk;
    struct element element;
    walk_from(intended, end == LEFT ? RIGHT : LEFT, &walk);
    while (!patcher->is_stopped && elements_walk_next(&walk, &element)) {
        if (!count_value(&unmatched, &element, -1) && !element.is_large) {
            patcher->call(patcher, end == LEFT ? "lpush" : "rpush", &element.key, 1);
        }
    }
    walk_from(present, end, &walk);
    while (!patcher->is_stopped && elements_walk_next(&walk, &element)) {
        if (count_value(&unmatched, &element, -1) && !element.is_large) {
            const struct slice words[] = {slice_of_string(end == LEFT ? "1" : "-1"), element.key};
            patcher->call(patcher, "lrem", words, 2);
        }
    }
    value_counts_done(&unmatched);
}

static const struct value_repair list_repair = {.merge = merge_lists,
                                                .needs_trial = needs_no_trial,
                                                .patch = patch_list,
                                                .are_alike = have_same_elements};

/* ---- the row ---- */

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = element_value_string(list_element_value(element))};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(list_rdb_type),
    .dump = ON_SERVER(list_dump),
    .encoding = ON_SERVER(list_encoding),
    .forms = {{.word = "list", .width = 1, .large = 1, .add = ON_SERVER(add_elements)}},
    .emit_diff = ON_SERVER(list_emit_diff),
    .repair = SERVER_OBJECT(list_repair),
};

const struct value_kind list_kind = {
    .name = "list",
    .noun = "a list",
    .group = "list",
    .read_command = "lrange",
    .read_arguments = " 0 -1",
    .event_class = EVENT_LIST,
    .shape = {.has_large_elements = true, .is_awaited = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
