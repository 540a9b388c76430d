/*
 * A push goes to the same end of the intended list, so lost elements stay older than new ones. A
 * pop removes the element that the client has received, wherever the intended list has it.
 */
#include "tools/undo/merge.h"

#include "state/commands/call.h"
#include "state/types/list/list_commands.h"

static bool is_at(const struct collection *list, uint64_t rank, struct element_value value)
{
    if (rank >= elements_count(&list->elements)) {
        return false;
    }
    const struct element element = elements_nth(&list->elements, rank);
    return element_value_compare(list_element_value(&element), value, false) == 0;
}

static struct element_value value_at(const struct collection *list, uint64_t rank)
{
    const struct element element = elements_nth(&list->elements, rank);
    return list_element_value(&element);
}

bool list_has_at_end(const struct collection *list, const struct collection *part, bool is_left)
{
    const uint64_t count = elements_count(&part->elements);
    const uint64_t first = is_left ? 0 : elements_count(&list->elements) - count;
    return count <= elements_count(&list->elements) && is_at(list, first, value_at(part, 0)) &&
           is_at(list, first + count - 1, value_at(part, count - 1));
}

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

/* The real list had `count` elements. The lost ones are usually all to the right or all to the left
 * of the popped one, so two ranks are tried before a search. Returns whether it was there. */
static bool pop(struct collection *intended, enum list_end end, struct element_value value,
                uint64_t count, const struct key_note *note)
{
    const uint64_t from_left = end == LEFT ? 0 : count - 1;
    const uint64_t from_right = elements_count(&intended->elements) - count + from_left;
    const uint64_t likely = note->left_pushes > 0 ? from_left : from_right;
    const uint64_t other = note->left_pushes > 0 ? from_right : from_left;
    const uint64_t rank = is_at(intended, likely, value)  ? likely
                          : is_at(intended, other, value) ? other
                                                          : search(intended, end, value);
    if (rank != UINT64_MAX) {
        elements_remove_range(&intended->elements, rank, 1);
    }
    return rank != UINT64_MAX;
}

struct ends {
    enum list_end pop;
    enum list_end push;
};

static struct ends ends_of(const struct command *command)
{
    const char *name = command_name(command);
    name += name[0] == 'b';
    if (strcmp(name, "lmove") != 0 && strcmp(name, "lmpop") != 0) {
        const enum list_end end = name[0] == 'l' ? LEFT : RIGHT;
        return (struct ends){end, strcmp(name, "rpoplpush") == 0 ? LEFT : end};
    }
    /* Keys may be named LEFT, too, but they come first. */
    struct ends last_two = {LEFT, LEFT};
    for (struct reader arguments = reader_of(command->arguments); arguments.left > 0;) {
        const struct slice word = reader_sized(&arguments);
        if (slice_is_word(word, "left") || slice_is_word(word, "right")) {
            last_two = (struct ends){last_two.push, slice_is_word(word, "left") ? LEFT : RIGHT};
        }
    }
    return strcmp(name, "lmove") == 0 ? last_two : (struct ends){last_two.push, last_two.push};
}

void merge_list_ends(const struct command *command, const struct collection *before,
                     const struct collection *after, struct collection *intended,
                     struct key_note *note)
{
    const struct ends ends = ends_of(command);
    const uint64_t before_count = elements_count(&before->elements);
    const uint64_t after_count = elements_count(&after->elements);
    const bool is_rotation = before_count == after_count;
    for (uint64_t count = before_count; count + is_rotation > after_count; count--) {
        const uint64_t rank = ends.pop == LEFT ? before_count - count : count - 1;
        if (!pop(intended, ends.pop, value_at(before, rank), count, note) && is_rotation) {
            return; /* The mistake has added that element. */
        }
    }
    for (uint64_t count = before_count - is_rotation; count < after_count; count++) {
        push_at(intended, ends.push,
                value_at(after, ends.push == LEFT ? after_count - 1 - count : count));
        const int32_t step = ends.push == LEFT ? 1 : -1;
        note->left_pushes += (int64_t)note->left_pushes * step < INT32_MAX ? step : 0;
    }
}
