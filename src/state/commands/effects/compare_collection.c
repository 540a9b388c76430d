/*
 * Compares hashes, sets, sorted sets and lists. Additions come before removals, or a replica could
 * delete a temporarily empty key and lose its expiry.
 */
#include "state/commands/effects/compare.h"

#include "base/number.h"
#include "state/tree/elements_diff.h"
#include "state/types/sorted_set/sorted_set.h"

bool element_values_equal(struct element_value a, struct element_value b)
{
    if (a.is_large == b.is_large && slice_equal(a.bytes, b.bytes)) {
        return true;
    }
    return (a.is_large || b.is_large) && element_value_size(a) == element_value_size(b) &&
           element_value_compare(a, b, false) == 0;
}

/* ---- hashes, sets and sorted sets ---- */

/* HSET also removes the field's expiry, so no HPERSIST is needed. */
static void add_field(struct emitter *out, struct emitter_key key, const struct elements_diff *diff)
{
    const struct element *old = &diff->before.element;
    const struct element *new = &diff->after.element;
    const bool has_value =
        diff->before.has_element && element_values_equal(field_value(old), field_value(new));
    if (has_value && old->expires_ms == new->expires_ms) {
        return;
    }
    if (!has_value || new->expires_ms == 0) {
        emitter_variadic(out, "HSET", key);
        emitter_bytes(out, new->key);
        emitter_element(out, field_value(new));
    }
    if (new->expires_ms != 0) {
        emitter_note_field(out, key, new->key);
    }
}

static void add_element(struct emitter *out, struct emitter_key key, enum value_type type,
                        const struct elements_diff *diff)
{
    if (type == TYPE_HASH) {
        add_field(out, key, diff);
    } else if (type == TYPE_SET) {
        emitter_variadic(out, "SADD", key);
        emitter_bytes(out, diff->after.element.key);
    } else {
        const struct scored_member member = sorted_set_decode(&diff->after.element);
        char score[DOUBLE_TEXT_SIZE_MAX];
        emitter_variadic(out, "ZADD", key);
        emitter_bytes(out, slice_of(score, number_format_double(member.score, score)));
        emitter_bytes(out, member.member);
    }
}

static void remove_element(struct emitter *out, struct emitter_key key,
                           const struct collection *after, const struct element *element)
{
    if (after->type != TYPE_SORTED_SET) {
        emitter_variadic(out, after->type == TYPE_HASH ? "HDEL" : "SREM", key);
        emitter_bytes(out, element->key);
        return;
    }
    const struct slice member = sorted_set_decode(element).member;
    double score;
    if (!sorted_set_score(after, member, &score)) {
        emitter_variadic(out, "ZREM", key);
        emitter_bytes(out, member);
    }
}

static void compare_sorted(struct emitter *out, struct emitter_key key,
                           const struct collection *before, const struct collection *after)
{
    struct elements_diff diff;
    bool has_removals = false;
    elements_diff_begin(&diff, &before->elements, &after->elements);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        if (diff.after.has_element) {
            add_element(out, key, after->type, &diff);
        } else {
            has_removals = true;
        }
    }
    elements_diff_begin(&diff, &before->elements, &after->elements);
    while (has_removals && !out->state.is_lost && elements_diff_next(&diff)) {
        if (!diff.after.has_element) {
            remove_element(out, key, after, &diff.before.element);
        }
    }
}

/* ---- lists ---- */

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

bool compare_collection(struct emitter *out, struct emitter_key key,
                        const struct collection *before, const struct collection *after)
{
    if (after->type == TYPE_LIST) {
        return compare_lists(out, key, &before->elements, &after->elements);
    }
    compare_sorted(out, key, before, after);
    return true;
}
