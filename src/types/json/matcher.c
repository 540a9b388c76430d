/* Each recursive call descends one level of the document, so PACKED_DEPTH_MAX bounds them. */
#include "types/json/matcher.h"

#include "store/commands/operations.h"

enum {
    STEP_WORK = 40, /* to apply a selector to a value */
    FREE_STEPS = LIMIT(4 * 1024 * 1024, 4096),
    STEPS_PER_BYTE = 8, /* of the document */
    /* A number in a chunk may have only two bytes, and a condition may take many steps for it. */
    CHUNK_STEPS_PER_BYTE = 64,
};

const char too_many_matches_error[] =
    "ERR the path visits too many values for the size of the document: use fewer wildcards and ..";

bool matcher_spend(struct matcher *matcher)
{
    const uint64_t work = matcher->document.work;
    if (work >= WORK_OWN_MAX && matcher->reply->status == 0) {
        matcher->document.work = 0;
        (void)spend_work(matcher->store, work, matcher->reply);
    }
    return matcher->reply->status == 0 && matcher->error == NULL;
}

bool matcher_step(struct matcher *matcher)
{
    matcher->document.work += STEP_WORK;
    if (matcher->steps_left-- == 0) {
        matcher->error = too_many_matches_error;
    }
    return matcher_spend(matcher);
}

/* A container to which the selectors of a segment are applied. */
struct selection {
    struct matcher *matcher;
    struct match_sink *sink;
    uint32_t next; /* the segment for the selected children */
    const uint8_t *container;
    size_t depth;
};

static inline bool select_child(const struct selection *selection, const struct child *child)
{
    if (selection->sink->positions != NULL) {
        selection->sink->positions[selection->depth] = child->position;
    }
    return match_segments(selection->matcher, selection->sink, selection->next, child->value,
                          selection->depth + 1);
}

/* Selects the children for which a condition holds, or all if it is 0. */
static __attribute__((noinline)) bool select_all(const struct selection *selection,
                                                 uint32_t condition)
{
    struct matcher *matcher = selection->matcher;
    struct children children;
    children_begin(&children, &matcher->document, selection->container, 0);
    for (struct child child; children_next(&children, &child);) {
        const bool holds = condition == 0 || filter_holds(matcher, condition, child.value);
        if (!matcher_spend(matcher) || (holds && !select_child(selection, &child))) {
            return false;
        }
    }
    return true;
}

/* Selects `count` elements, of which the first has this index. */
static __attribute__((noinline)) bool select_range(const struct selection *selection, int64_t index,
                                                   int64_t count, int64_t step)
{
    /* In a large array, seeking is faster than skipping more. */
    const int64_t skipped_max = *selection->container == PACKED_CHUNKED_ARRAY ? 128 : 8;
    const bool seeks = step < 0 || (step > skipped_max && packed_is_large(selection->container));
    struct children children;
    struct child child;
    for (int64_t i = 0; i < count; i++) {
        if (i == 0 || seeks) {
            children_begin(&children, &selection->matcher->document, selection->container,
                           (uint64_t)(index + i * step));
        }
        for (int64_t left = i == 0 || seeks ? 1 : step; left > 0; left--) {
            if (!children_next(&children, &child)) {
                return true;
            }
        }
        if (!select_child(selection, &child)) {
            return false;
        }
    }
    return true;
}

/* Resolves an index that may count from the end, and limits it to the range from low to high. */
static int64_t bound_of(int64_t index, int64_t length, int64_t low, int64_t high)
{
    index = index < 0 ? index + length : index;
    return index < low ? low : index > high ? high : index;
}

static bool select_indexes(const struct selection *selection, const struct path_node *selector)
{
    if (selector->kind == PATH_INDEX && selector->start >= 0 &&
        !packed_is_large(selection->container)) {
        return select_range(selection, selector->start, 1, 1); /* It need not count the elements. */
    }
    const int64_t length =
        (int64_t)container_length(&selection->matcher->document, selection->container);
    if (selector->kind == PATH_INDEX) {
        const int64_t index = bound_of(selector->start, length, -1, length);
        return select_range(selection, index, index >= 0 && index < length, 1);
    }
    const int64_t step = selector->step;
    const int64_t low = step > 0 ? 0 : -1;
    const int64_t high = length + low;
    const int64_t start = selector->has_start ? bound_of(selector->start, length, low, high)
                          : step > 0          ? low
                                              : high;
    const int64_t end = selector->has_end ? bound_of(selector->end, length, low, high)
                        : step > 0        ? high
                                          : low;
    const int64_t count = step == 0 ? 0 : (end - start + step + (step > 0 ? -1 : 1)) / step;
    return select_range(selection, start, count, step);
}

static bool apply_selector(const struct selection *selection, const struct path_node *selector)
{
    struct matcher *matcher = selection->matcher;
    const bool is_object = packed_type(selection->container) == IS_OBJECT;
    struct child child;
    switch (selector->kind) {
    case PATH_NAME:
        return !is_object ||
               !object_find(&matcher->document, selection->container,
                            packed_content(matcher->path.values.data + selector->value), &child) ||
               select_child(selection, &child);
    case PATH_WILDCARD:
    case PATH_FILTER:
        return select_all(selection, selector->child);
    default:
        return is_object || select_indexes(selection, selector);
    }
}

bool match_segments(struct matcher *matcher, struct match_sink *sink, uint32_t segment,
                    const uint8_t *value, size_t depth)
{
    if (!matcher_step(matcher)) {
        return false;
    }
    if (segment == 0) {
        sink->depth = depth;
        return sink->on_match(sink, value);
    }
    if (!packed_is_container(value)) {
        return true;
    }
    if (*value == PACKED_CHUNKED_ARRAY && !matcher->has_met_chunks) {
        matcher->has_met_chunks = true;
        matcher->steps_left += CHUNK_STEPS_PER_BYTE * document_size(&matcher->document);
    }
    const struct path_node *node = path_node(&matcher->path, segment);
    struct selection selection = {matcher, sink, node->next, value, depth};
    for (uint32_t at = node->child; at != 0; at = path_node(&matcher->path, at)->next) {
        matcher->document.work += STEP_WORK;
        if (!apply_selector(&selection, path_node(&matcher->path, at)) || !matcher_spend(matcher)) {
            return false;
        }
    }
    selection.next = segment;
    return node->kind != PATH_DESCENDANTS || select_all(&selection, 0);
}

bool matcher_run(struct matcher *matcher, struct match_sink *sink)
{
    matcher->steps_left = FREE_STEPS + STEPS_PER_BYTE * document_size(&matcher->document);
    matcher->has_met_chunks = false;
    if (matcher->path.pattern_count > 0 && matcher->dialect == REGEX_UNICODE) {
        filter_check_patterns(matcher);
    }
    (void)match_segments(matcher, sink, matcher->path.first, matcher->root, 0);
    filter_free_patterns(matcher);
    return matcher_spend(matcher);
}
