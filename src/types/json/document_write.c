/* Functions that call each other here descend one level each time, up to PACKED_DEPTH_MAX. */
#include "types/json/document_write.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "store/executor/work_budget.h"
#include "types/json/chunks.h"

/* A new container has its children at these positions, which leaves room on all sides. */
static const uint64_t FIRST_POSITION = UINT64_C(1) << 62;
static const uint64_t POSITION_STEP = LIMIT(UINT64_C(1) << 24, 4);

static struct elements *tree_of(struct document *document)
{
    return &document->collection.elements;
}

void document_count_change(struct document *document, size_t size)
{
    document->work += WORK_ELEMENT + size;
    pause_point((WORK_ELEMENT + size) / 2);
}

static uint64_t position_at(struct document *document, uint64_t rank)
{
    return key_position(elements_nth(tree_of(document), rank).key);
}

void document_begin_write(struct document *document, uint64_t growth)
{
    document->split_until = document_size(document) + growth + VALUE_SIZE_MAX / 2;
    const uint64_t count = elements_count(tree_of(document));
    document->next_id =
        count <= 1 ? 0 : key_prefix(elements_nth(tree_of(document), count - 1).key) / 2 + 1;
}

/* ---- storing ---- */

static void put_name(struct document *document, uint64_t id, const uint8_t *name, uint64_t position)
{
    struct buf key = {0};
    uint8_t bytes[sizeof position];
    put_u64(bytes, position);
    name_key(id, packed_content(name), &key);
    (void)elements_put(tree_of(document), buf_slice(&key), slice_of(bytes, sizeof bytes));
    document_count_change(document, key.size);
    buf_done(&key);
}

/* Adds a packed child of the newest container, whose keys are the last in the tree. */
static void append_child(struct document *document, struct slice key, const struct child *child)
{
    const uint8_t *begin = child->name != NULL ? child->name : child->value;
    const size_t size = (size_t)(child->value - begin) + packed_size(child->value);
    struct elements_place end;
    elements_seek(tree_of(document), elements_count(tree_of(document)), &end);
    elements_insert(tree_of(document), &end,
                    &(struct element){.key = key, .value = slice_of(begin, size)});
    document_count_change(document, size);
}

/* Stores the children of a packed container, and appends the large container that they form. */
static void make_large(struct document *document, const uint8_t *container, struct buf *out)
{
    const uint64_t id = document->next_id++;
    if (document->is_compact && *container == PACKED_ARRAY) {
        chunks_create(document, id, packed_content(container));
        buf_put_u8(out, PACKED_CHUNKED_ARRAY);
        buf_put_u64(out, id);
        return;
    }
    uint8_t key[CHILD_KEY_SIZE];
    struct children children;
    struct child child;
    children_begin(&children, document, container, 0);
    for (uint64_t at = FIRST_POSITION; children_next(&children, &child); at += POSITION_STEP) {
        if (document->next_id == id + 1 && packed_size(child.value) <= PACKED_CONTAINER_SIZE_MAX) {
            append_child(document, child_key(id, at, key), &child);
        } else {
            document_put_child(document, child_key(id, at, key), child.name, child.value);
        }
    }
    /* The names come last, so that the children are appended to the tree and fill its leaves. */
    children_begin(&children, document, container, 0);
    for (uint64_t at = FIRST_POSITION;
         *container == PACKED_OBJECT && children_next(&children, &child); at += POSITION_STEP) {
        put_name(document, id, child.name, at);
    }
    buf_put_u8(out, *container == PACKED_OBJECT ? PACKED_LARGE_OBJECT : PACKED_LARGE_ARRAY);
    buf_put_u64(out, id);
}

void document_put_child(struct document *document, struct slice key, const uint8_t *name,
                        const uint8_t *value)
{
    const uint8_t *begin = name != NULL ? name : value;
    struct slice bytes = slice_of(begin, (size_t)(value - begin) + packed_size(value));
    struct buf large = {0};
    if (packed_is_container(value) && packed_size(value) > PACKED_CONTAINER_SIZE_MAX &&
        (document_size(document) < document->split_until || packed_size(value) > VALUE_SIZE_MAX)) {
        buf_append(&large, begin, (size_t)(value - begin));
        make_large(document, value, &large);
        bytes = buf_slice(&large);
    }
    (void)elements_put(tree_of(document), key, bytes);
    document_count_change(document, bytes.size);
    buf_done(&large);
}

void document_put_root(struct document *document, const uint8_t *root)
{
    document_put_child(document, slice_of("", 0), NULL, root);
}

/* ---- removing ---- */

static void remove_range(struct document *document, uint64_t first, uint64_t count)
{
    enum { STEP_MAX = 1024 }; /* elements between two pause points */
    for (; count > 0; count -= least(count, STEP_MAX)) {
        const uint64_t bytes = tree_of(document)->bytes;
        elements_remove_range(tree_of(document), first, least(count, STEP_MAX));
        document_count_change(document, least(count, STEP_MAX) * WORK_ELEMENT_READ +
                                            minus(bytes, tree_of(document)->bytes));
    }
}

void document_replace(struct document *document, const uint8_t *root)
{
    struct elements *tree = tree_of(document);
    if (elements_count(tree) > 1) {
        elements_drop(tree->root, tree->garbage);
        *tree = (struct elements){.is_sorted = true,
                                  .has_values = true,
                                  .has_digest = tree->has_digest,
                                  .garbage = tree->garbage};
    }
    document->next_id = 0;
    document->split_until = UINT64_MAX;
    document_put_root(document, root);
}

/* Drops the large containers among `count` children, which start at this index. */
static void drop_children(struct document *document, const uint8_t *large, uint64_t index,
                          uint64_t count)
{
    struct buf found = {0};
    struct children children;
    struct child child;
    children_begin(&children, document, large, index);
    for (; count > 0 && children_next(&children, &child); count--) {
        if (packed_is_large(child.value)) {
            buf_append_slice(&found, packed_bytes(child.value));
        }
        pause_point(PAUSE_COMPARE);
    }
    for (size_t at = 0; at < found.size; at += packed_size(found.data + at)) {
        document_drop(document, found.data + at);
    }
    buf_done(&found);
}

void document_drop(struct document *document, const uint8_t *value)
{
    if (packed_is_large(value)) {
        drop_children(document, value, 0, UINT64_MAX);
        const uint64_t first = container_rank(document, container_id(value));
        remove_range(document, first, container_rank(document, container_id(value) + 1) - first);
    }
}

/* ---- the children of a large container ---- */

static void remove_name(struct document *document, uint64_t id, const uint8_t *name)
{
    struct buf key = {0};
    name_key(id, packed_content(name), &key);
    CHECK(elements_delete(tree_of(document), buf_slice(&key)));
    document_count_change(document, key.size);
    buf_done(&key);
}

void large_edit_child(struct document *document, const uint8_t *large, uint64_t position,
                      child_function *edit, void *context)
{
    const struct child child = container_child(document, large, position);
    const size_t name_size = child.name == NULL ? 0 : packed_size(child.name);
    struct slice before = slice_of(child.value - name_size, name_size + packed_size(child.value));
    struct buf copy = {0};
    struct buf after = {0};
    uint8_t room[CHILD_KEY_SIZE];
    const struct slice key = child_key(container_id(large), position, room);
    if (packed_is_large(child.value)) {
        before.data = memcpy(buf_extend(&copy, before.size), before.data, before.size);
    }
    buf_append(&after, before.data, name_size);
    edit(context, before.data + name_size, &after);
    if (after.size == name_size) {
        CHECK(elements_delete(tree_of(document), key));
        document_count_change(document, before.size);
        if (name_size > 0) {
            remove_name(document, container_id(large), after.data);
        }
    } else if (!slice_equal(before, buf_slice(&after))) {
        CHECK(after.data != NULL);
        document_put_child(document, key, name_size > 0 ? after.data : NULL,
                           after.data + name_size);
    }
    buf_done(&copy);
    buf_done(&after);
}

void large_edit_children(struct document *document, const uint8_t *large, position_function *next,
                         child_function *edit, void *context)
{
    if (*large == PACKED_CHUNKED_ARRAY) {
        chunks_edit(document, container_id(large), next, edit, context);
        return;
    }
    for (uint64_t position; next(context, &position);) {
        large_edit_child(document, large, position, edit, context);
    }
}

void large_add_member(struct document *document, const uint8_t *large, const uint8_t *name)
{
    CHECK(name != NULL);
    const uint64_t id = container_id(large);
    const uint64_t rank = container_rank(document, id);
    const uint64_t count = container_count(document, id, rank);
    const uint64_t position =
        count == 0 ? FIRST_POSITION : position_at(document, rank + count - 1) + 1;
    uint8_t key[CHILD_KEY_SIZE];
    document_put_child(document, child_key(id, position, key), name, name + packed_size(name));
    put_name(document, id, name, position);
}

void large_finish(struct document *document, const uint8_t *large, struct buf *out)
{
    struct children children;
    struct child child;
    children_begin(&children, document, large, 0);
    if (*large == PACKED_CHUNKED_ARRAY ? container_length(document, large) > 0
                                       : children_next(&children, &child)) {
        buf_append_slice(out, packed_bytes(large));
    } else {
        packed_end(out, packed_begin(out, packed_type(large)));
    }
}

/* ---- positions in a large array that has no chunks ---- */

/* A range of an array's elements, and the free positions around them. */
struct window {
    uint64_t first; /* index */
    uint64_t end;
    uint64_t low;  /* the position of the element before it, or 0 */
    uint64_t high; /* the position of the element after it, or UINT64_MAX */
};

struct large_array {
    struct document *document;
    uint64_t id;
    uint64_t rank;
    uint64_t length;
};

static struct window window_around(const struct large_array *array, uint64_t index, uint64_t radius)
{
    struct window window = {.first = minus(index, radius),
                            .end = least(index + radius, array->length),
                            .high = UINT64_MAX};
    if (window.first > 0) {
        window.low = position_at(array->document, array->rank + window.first - 1);
    }
    if (window.end < array->length) {
        window.high = position_at(array->document, array->rank + window.end);
    }
    return window;
}

static void move_element(const struct large_array *array, uint64_t index, uint64_t position)
{
    struct elements *tree = tree_of(array->document);
    struct buf value = {0};
    uint8_t key[CHILD_KEY_SIZE];
    packed_append(&value, elements_nth(tree, array->rank + index).value);
    elements_remove_range(tree, array->rank + index, 1);
    (void)elements_put(tree, child_key(array->id, position, key), buf_slice(&value));
    document_count_change(array->document, 2 * value.size);
    buf_done(&value);
}

/* Spreads a window's elements `step` apart, with room for `count` more before `index`. No element
 * passes another, because those that move down go first to last, and the others last to first. */
static void spread(const struct large_array *array, const struct window *window, uint64_t index,
                   uint64_t count, uint64_t step)
{
    const uint64_t size = window->end - window->first;
    for (uint64_t turn = 0; turn < 2 * size; turn++) {
        const bool moves_down = turn < size;
        const uint64_t at = moves_down ? window->first + turn : window->end - 1 - (turn - size);
        const uint64_t to =
            window->low + step * (at - window->first + 1 + (at >= index ? count : 0));
        const uint64_t from = position_at(array->document, array->rank + at);
        if (moves_down ? to < from : to > from) {
            move_element(array, at, to);
        }
    }
}

/*
 * Returns the first position for `count` new elements before `index`, and the step between them. If
 * the gap is too small, spreads the smallest window whose elements then are at least as far apart
 * as they are many. That moves O(log n) elements for each insertion, on average.
 */
static uint64_t make_room(const struct large_array *array, uint64_t index, uint64_t count,
                          uint64_t *ret_step)
{
    struct window window = window_around(array, index, 0);
    uint64_t step = (window.high - window.low) / (count + 1);
    if (step >= POSITION_STEP && (index == 0 || index == array->length)) {
        *ret_step = POSITION_STEP;
        return index == 0 ? window.high - count * POSITION_STEP : window.low + POSITION_STEP;
    }
    for (uint64_t radius = 1; step <= window.end - window.first; radius *= 2) {
        window = window_around(array, index, radius);
        step = (window.high - window.low) / (window.end - window.first + count + 1);
    }
    spread(array, &window, index, count, step);
    *ret_step = step;
    return window.low + step * (index - window.first + 1);
}

/* ---- any container ---- */

/* Appends a packed container in which `inserted` replaces the bytes from `from` to `to`. */
static void splice(const uint8_t *container, const uint8_t *from, const uint8_t *to,
                   struct slice inserted, struct buf *out)
{
    const size_t offset = out->size;
    packed_append(out, slice_of(container, (size_t)(from - container)));
    packed_append(out, inserted);
    packed_append(out, slice_of(to, packed_size(container) - (size_t)(to - container)));
    packed_end(out, offset);
}

static const uint8_t *packed_element(struct document *document, const uint8_t *array,
                                     uint64_t index)
{
    struct children children;
    children_begin(&children, document, array, index);
    return children.at;
}

void object_add(struct document *document, const uint8_t *object, const uint8_t *name,
                struct buf *out)
{
    if (packed_is_large(object)) {
        large_add_member(document, object, name);
        buf_append_slice(out, packed_bytes(object));
        return;
    }
    const uint8_t *end = object + packed_size(object);
    const size_t size = packed_size(name) + packed_size(name + packed_size(name));
    splice(object, end, end, slice_of(name, size), out);
}

void array_insert(struct document *document, const uint8_t *array, uint64_t index,
                  struct slice values, uint64_t count, struct buf *out)
{
    if (!packed_is_large(array)) {
        const uint8_t *at = packed_element(document, array, index);
        splice(array, at, at, values, out);
        return;
    }
    buf_append_slice(out, packed_bytes(array));
    if (*array == PACKED_CHUNKED_ARRAY) {
        chunks_insert(document, container_id(array),
                      least(index, container_length(document, array)), values, count);
        return;
    }
    struct large_array large = {.document = document, .id = container_id(array)};
    large.rank = container_rank(document, large.id);
    large.length = container_count(document, large.id, large.rank);
    uint64_t step;
    uint64_t position = make_room(&large, least(index, large.length), count, &step);
    uint8_t key[CHILD_KEY_SIZE];
    for (const uint8_t *at = values.data; at != slice_end(values); at += packed_size(at)) {
        document_put_child(document, child_key(large.id, position, key), NULL, at);
        position += step;
    }
}

void array_remove(struct document *document, const uint8_t *array, uint64_t first, uint64_t end,
                  struct buf *out)
{
    if (!packed_is_large(array)) {
        splice(array, packed_element(document, array, first), packed_element(document, array, end),
               slice_of(NULL, 0), out);
        return;
    }
    drop_children(document, array, first, end - first);
    if (*array == PACKED_CHUNKED_ARRAY) {
        chunks_remove(document, container_id(array), first, end);
    } else {
        remove_range(document, container_rank(document, container_id(array)) + first, end - first);
    }
    large_finish(document, array, out);
}
