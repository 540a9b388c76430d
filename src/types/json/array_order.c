#include "types/json/array_order.h"

#include "base/number.h"

enum { STEP_WORK = 20 }; /* to descend one level, or to compare two short names */

static bool name_is_number(struct slice name, uint64_t *ret_number)
{
    const size_t sign_size = name.size > 0 && name.data[0] == '+';
    return number_parse_digits(slice_of(name.data + sign_size, name.size - sign_size), ret_number);
}

static bool name_comes_after(struct slice name, struct slice other)
{
    uint64_t number = 0;
    uint64_t other_number = 0;
    const bool is_number = name_is_number(name, &number);
    if (is_number != name_is_number(other, &other_number)) {
        return is_number;
    }
    return is_number ? number <= other_number : slice_compare(name, other) > 0;
}

static bool comes_after(struct matcher *query, const struct match_sink *sink, const uint64_t *place)
{
    struct document *document = &query->document;
    const uint64_t *other = place + 1;
    size_t depth = 0;
    while (depth < sink->depth && depth < place[0] && sink->positions[depth] == other[depth]) {
        depth++;
    }
    document->work += (depth + 1) * STEP_WORK;
    if (depth == sink->depth || depth == place[0]) {
        return sink->depth < place[0];
    }
    const uint8_t *parent = query->root;
    for (size_t level = 0; level < depth; level++) {
        parent = container_child(document, parent, other[level]).value;
    }
    if (packed_type(parent) == IS_ARRAY) {
        return sink->positions[depth] < other[depth];
    }
    const uint8_t *name = container_child(document, parent, sink->positions[depth]).name;
    const uint8_t *other_name = container_child(document, parent, other[depth]).name;
    document->work += packed_size(name) + packed_size(other_name);
    return name_comes_after(packed_content(name), packed_content(other_name));
}

bool array_order_keep_last(struct matcher *query, const struct match_sink *sink, struct buf *last)
{
    if (last->size > 0 && !comes_after(query, sink, (const uint64_t *)(void *)last->data)) {
        return false;
    }
    const uint64_t depth = sink->depth;
    buf_clear(last);
    buf_append(last, &depth, sizeof depth);
    buf_append(last, sink->positions, depth * sizeof *sink->positions);
    return true;
}
