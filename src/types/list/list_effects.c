/* The commands that repeat changes of lists on a replica. */
#include "types/list/list_kind.h"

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

bool list_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                    const struct item *after)
{
    const struct collection old = compared_collection(before, TYPE_LIST);
    const struct collection new = collection_of_item(after, 0);
    return compare_lists(out, key, &old.elements, &new.elements);
}
