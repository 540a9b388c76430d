#include "types/json/document.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "store/executor/work_budget.h"
#include "types/json/chunks.h"

/* ---- keys ---- */

static void put_prefix(uint8_t *key, uint64_t prefix)
{
    key[0] = (uint8_t)(prefix >> 32);
    put_u32(key + 1, __builtin_bswap32((uint32_t)prefix));
}

uint64_t key_prefix(struct slice key)
{
    return (uint64_t)key.data[0] << 32 | __builtin_bswap32(get_u32(key.data + 1));
}

struct slice child_key(uint64_t id, uint64_t position, uint8_t room[CHILD_KEY_SIZE])
{
    put_prefix(room, 2 * id);
    put_u64(room + KEY_PREFIX_SIZE, __builtin_bswap64(position));
    return slice_of(room, CHILD_KEY_SIZE);
}

struct slice lookup_key(struct document *document, uint64_t id, uint64_t position,
                        uint8_t room[CHILD_KEY_SIZE])
{
    enum { TRAIL_SIZE_MAX = LIMIT(4096, 24) * CHILD_KEY_SIZE };
    const struct slice key = child_key(id, position, room);
    if (document->trail != NULL && document->trail->size < TRAIL_SIZE_MAX) {
        buf_append_slice(document->trail, key);
    }
    return key;
}

void name_key(uint64_t id, struct slice name, struct buf *out)
{
    put_prefix(buf_extend(out, KEY_PREFIX_SIZE), 2 * id + 1);
    buf_append_slice(out, name);
}

static void seek_prefix(struct document *document, uint64_t prefix, struct elements_place *place)
{
    uint8_t key[KEY_PREFIX_SIZE];
    put_prefix(key, prefix);
    (void)elements_find(&document->collection.elements, slice_of(key, sizeof key), place);
    document->work += SEEK_WORK;
}

static uint64_t rank_of_prefix(struct document *document, uint64_t prefix)
{
    struct elements_place place;
    seek_prefix(document, prefix, &place);
    return elements_rank(&document->collection.elements, &place);
}

uint64_t container_rank(struct document *document, uint64_t id)
{
    return rank_of_prefix(document, 2 * id);
}

uint64_t container_count(struct document *document, uint64_t id, uint64_t rank)
{
    return rank_of_prefix(document, 2 * id + 1) - rank;
}

/* ---- reading ---- */

const uint8_t *document_root(const struct document *document)
{
    struct slice root;
    return elements_get(&document->collection.elements, slice_of("", 0), &root) ? root.data : NULL;
}

static inline struct child child_at(const uint8_t *container, const uint8_t *at, uint64_t position)
{
    const bool has_name = *container == PACKED_OBJECT || *container == PACKED_LARGE_OBJECT;
    return (struct child){.name = has_name ? at : NULL,
                          .value = has_name ? at + packed_size(at) : at,
                          .position = position};
}

/* Moves to the element at children->index. Returns false if there is none. */
static bool enter_chunk(struct children *children)
{
    struct chunk chunk;
    if (!chunks_find(children->document, container_id(children->container), children->index,
                     &chunk)) {
        return false;
    }
    children->at = packed_skip(chunk.values.data, children->index - chunk.first);
    children->end = slice_end(chunk.values);
    children->document->work += (children->index - chunk.first) * SKIP_WORK;
    return true;
}

void children_begin(struct children *children, struct document *document, const uint8_t *container,
                    uint64_t index)
{
    children->document = document;
    children->container = container;
    children->index = index;
    children->at = container + PACKED_HEADER_SIZE;
    children->end = container + packed_size(container);
    if (!packed_is_large(container)) {
        for (struct child child; index > 0 && children_next(children, &child);) {
            index--;
        }
    } else if (*container == PACKED_CHUNKED_ARRAY) {
        children->at = children->end;
    } else if (index == 0) {
        seek_prefix(document, 2 * container_id(container), &children->place);
    } else {
        elements_seek(&document->collection.elements,
                      container_rank(document, container_id(container)) + index, &children->place);
    }
}

bool children_next(struct children *children, struct child *ret_child)
{
    const uint8_t *container = children->container;
    if (!packed_is_large(container)) {
        if (children->at == children->end) {
            return false;
        }
        *ret_child = child_at(container, children->at, (uint64_t)(children->at - container));
        children->at = ret_child->value + packed_size(ret_child->value);
        children->document->work += SKIP_WORK;
        return true;
    }
    if (*container == PACKED_CHUNKED_ARRAY) {
        if (children->at == children->end && !enter_chunk(children)) {
            return false;
        }
        *ret_child = (struct child){.value = children->at, .position = children->index++};
        children->at += packed_size(children->at);
        children->document->work += SKIP_WORK;
        return true;
    }
    struct element element;
    if (!elements_next(&children->document->collection.elements, &children->place, &element) ||
        key_prefix(element.key) != 2 * container_id(container)) {
        return false;
    }
    *ret_child = child_at(container, element.value.data, key_position(element.key));
    children->document->work += WORK_ELEMENT_READ;
    return true;
}

uint64_t container_length(struct document *document, const uint8_t *container)
{
    if (*container == PACKED_CHUNKED_ARRAY) {
        return branch_count(chunks_node(document, container_id(container), ROOT_NODE));
    }
    if (packed_is_large(container)) {
        const uint64_t id = container_id(container);
        return container_count(document, id, container_rank(document, id));
    }
    uint64_t count = 0;
    const uint8_t *end = container + packed_size(container);
    for (const uint8_t *at = container + PACKED_HEADER_SIZE; at != end; at += packed_size(at)) {
        count++;
    }
    document->work += count * SKIP_WORK;
    return *container == PACKED_OBJECT ? count / 2 : count;
}

struct child container_child(struct document *document, const uint8_t *container, uint64_t position)
{
    if (!packed_is_large(container)) {
        return child_at(container, container + position, position);
    }
    if (*container == PACKED_CHUNKED_ARRAY) {
        struct children children;
        struct child child;
        children_begin(&children, document, container, position);
        CHECK(children_next(&children, &child));
        return child;
    }
    uint8_t room[CHILD_KEY_SIZE];
    struct slice bytes;
    CHECK(elements_get(&document->collection.elements,
                       lookup_key(document, container_id(container), position, room), &bytes));
    document->work += SEEK_WORK;
    return child_at(container, bytes.data, position);
}

static bool find_position(struct document *document, const uint8_t *large, struct slice name,
                          uint64_t *ret_position)
{
    struct buf key = {0};
    struct slice bytes;
    name_key(container_id(large), name, &key);
    const bool exists = elements_get(&document->collection.elements, buf_slice(&key), &bytes) &&
                        bytes.size == sizeof *ret_position;
    buf_done(&key);
    document->work += SEEK_WORK + name.size;
    if (exists) {
        *ret_position = get_u64(bytes.data);
    }
    return exists;
}

bool object_find(struct document *document, const uint8_t *object, struct slice name,
                 struct child *ret_child)
{
    if (packed_is_large(object)) {
        uint64_t position;
        const bool exists = find_position(document, object, name, &position);
        if (exists) {
            *ret_child = container_child(document, object, position);
        }
        return exists;
    }
    const uint8_t *end = object + packed_size(object);
    for (const uint8_t *at = object + PACKED_HEADER_SIZE; at != end;) {
        const struct slice own = packed_content(at);
        const uint8_t *value = own.data + own.size;
        document->work += 2 * SKIP_WORK;
        if (own.size == name.size && slice_equal(own, name)) {
            *ret_child = (struct child){at, value, (uint64_t)(at - object)};
            return true;
        }
        at = value + packed_size(value);
    }
    return false;
}

/* Here and below, the recursion ends at PACKED_DEPTH_MAX. */
uint64_t document_value_size(struct document *document, const uint8_t *value)
{
    uint64_t size = packed_size(value);
    if (packed_is_large(value)) {
        struct children children;
        children_begin(&children, document, value, 0);
        for (struct child child; children_next(&children, &child);) {
            size += *value == PACKED_CHUNKED_ARRAY ? 0 : CHILD_KEY_SIZE;
            size += document_value_size(document, child.value);
            size += child.name == NULL ? 0 : CHILD_KEY_SIZE + 2 * packed_size(child.name);
            pause_point(PAUSE_COMPARE);
        }
    }
    return size;
}

/* ---- checking ---- */

struct checking {
    struct document document;
    uint64_t left; /* elements that have not been reached from the root yet */
};

static bool is_child_sound(struct checking *checking, const uint8_t *large,
                           const struct element *element, size_t depth_max);

static bool is_chunked_array_sound(struct checking *checking, uint64_t id, size_t depth_max);

static bool is_value_sound(struct checking *checking, struct slice bytes, size_t depth_max)
{
    pause_point(PAUSE_COMPARE + bytes.size);
    if (bytes.size == 0 || !packed_is_large(bytes.data)) {
        return bytes.size > 0 && packed_check(bytes, depth_max) == bytes.size;
    }
    if (depth_max == 0 || bytes.size != packed_size(bytes.data) ||
        container_id(bytes.data) >= UINT64_C(1) << 38) {
        return false;
    }
    const uint64_t id = container_id(bytes.data);
    if (*bytes.data == PACKED_CHUNKED_ARRAY) {
        return is_chunked_array_sound(checking, id, depth_max - 1);
    }
    const uint64_t count = container_length(&checking->document, bytes.data);
    const uint64_t used = *bytes.data == PACKED_LARGE_OBJECT ? 2 * count : count;
    if (count == 0 || used > checking->left) {
        return false;
    }
    checking->left -= used;
    struct elements_place place;
    struct element element;
    seek_prefix(&checking->document, 2 * id, &place);
    for (uint64_t i = 0; i < count; i++) {
        if (!elements_next(&checking->document.collection.elements, &place, &element) ||
            !is_child_sound(checking, bytes.data, &element, depth_max - 1)) {
            return false;
        }
    }
    return true;
}

static bool is_child_sound(struct checking *checking, const uint8_t *large,
                           const struct element *element, size_t depth_max)
{
    struct reader rest = reader_of(element->value);
    if (element->key.size != CHILD_KEY_SIZE) {
        return false;
    }
    if (*large == PACKED_LARGE_OBJECT) {
        const struct slice name = reader_bytes(&rest, packed_check(element->value, 0));
        uint64_t position;
        if (name.size == 0 || packed_type(name.data) != IS_STRING ||
            !find_position(&checking->document, large, packed_content(name.data), &position) ||
            position != key_position(element->key)) {
            return false;
        }
    }
    return is_value_sound(checking, slice_of(rest.at, rest.left), depth_max);
}

/* This function and the next one return the number of values, or 0 if they find damage. */
static uint64_t check_chunk(struct checking *checking, struct slice chunk, size_t depth_max)
{
    uint64_t count = 0;
    pause_point(PAUSE_COMPARE + chunk.size);
    for (struct reader rest = reader_of(chunk); rest.left > 0; count++) {
        const bool is_large = packed_is_large(rest.at);
        const size_t size = is_large ? least(PACKED_LARGE_SIZE, rest.left)
                                     : packed_check(slice_of(rest.at, rest.left), depth_max);
        const struct slice value = reader_bytes(&rest, size);
        if (size == 0 || (is_large && !is_value_sound(checking, value, depth_max))) {
            return 0;
        }
    }
    return count == 1 || chunk.size <= NODE_SIZE_MAX ? count : 0;
}

static uint64_t check_node(struct checking *checking, uint64_t id, uint64_t number, size_t height,
                           size_t depth_max)
{
    const struct slice node = chunks_node(&checking->document, id, number);
    if (checking->left == 0) {
        return 0;
    }
    checking->left--;
    if (height == 0) {
        return check_chunk(checking, node, depth_max);
    }
    if (node.size > NODE_SIZE_MAX || node.size % PACKED_LINK_SIZE != 0) {
        return 0;
    }
    for (size_t i = 0; i < node.size / PACKED_LINK_SIZE; i++) {
        const struct link link = link_at(node, i);
        if (node.data[i * PACKED_LINK_SIZE] != PACKED_LINK || link.count == 0 ||
            check_node(checking, id, link.number, height - 1, depth_max) != link.count) {
            return 0;
        }
    }
    return branch_count(node);
}

static bool is_chunked_array_sound(struct checking *checking, uint64_t id, size_t depth_max)
{
    enum { HEIGHT_MAX = 64 };
    size_t height = 0;
    for (struct slice node = chunks_node(&checking->document, id, ROOT_NODE);
         node_is_branch(node) && height < HEIGHT_MAX; height++) {
        node = chunks_node(&checking->document, id, link_at(node, 0).number);
    }
    return height > 0 && check_node(checking, id, ROOT_NODE, height, depth_max) > 0;
}

bool document_is_sound(const struct collection *collection)
{
    struct checking checking = {.document.collection = *collection,
                                .left = elements_count(&collection->elements) - 1};
    struct slice root;
    return elements_get(&collection->elements, slice_of("", 0), &root) &&
           is_value_sound(&checking, root, PACKED_DEPTH_MAX) && checking.left == 0;
}
