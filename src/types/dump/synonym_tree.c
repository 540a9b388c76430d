#include "types/dump/synonym_tree.h"

#include "base/pause.h"
#include "store/tree/elements_diff.h"
#include "store/values/collection.h"
#include "store/values/map.h"

enum { ESCAPE = 0xff, ENTRY_WORK = 200 };

/* ---- entries of a plain list, and fields ---- */

/* Takes the next entry, puts its field into `field`, and returns its revision. */
static struct slice take_entry(struct reader *list, struct buf *field)
{
    struct reader names = reader_of(reader_sized(list));
    const struct slice term = reader_sized(&names);
    buf_clear(field);
    for (size_t i = 0; i < term.size; i++) {
        buf_put_u8(field, term.data[i]);
        if (term.data[i] == 0) {
            buf_put_u8(field, ESCAPE);
        }
    }
    buf_put_u16(field, 0);
    buf_append(field, names.at, names.left);
    pause_point(ENTRY_WORK + field->size);
    return reader_bytes(list, sizeof(uint64_t));
}

static void put_entry(const struct element *element, struct buf *list)
{
    const struct slice field = element->key;
    const size_t begin = list->size;
    uint8_t *term = buf_reserve(list, 2 * sizeof(uint32_t) + field.size) + 2 * sizeof(uint32_t);
    size_t size = 0;
    size_t at = 0;
    while (at + 2 < field.size && (field.data[at] != 0 || field.data[at + 1] == ESCAPE)) {
        term[size++] = field.data[at];
        at += field.data[at] == 0 ? 2 : 1;
    }
    list->size += 2 * sizeof(uint32_t) + size;
    if (at + 2 < field.size) {
        buf_append(list, field.data + at + 2, field.size - at - 2);
    }
    put_u32(list->data + begin, (uint32_t)(list->size - begin - sizeof(uint32_t)));
    put_u32(list->data + begin + sizeof(uint32_t), (uint32_t)size);
    buf_append_slice(list, element->value);
    pause_point(PAUSE_COMPARE + field.size);
}

static size_t list_size(const struct collection *tree)
{
    struct reader size = reader_of(elements_nth(&tree->elements, 0).value);
    return reader_u32(&size);
}

/* ---- reading ---- */

struct slice index_item_value(const struct item *item, struct buf *room)
{
    if (!index_item_is_tree(item)) {
        return item->value;
    }
    const struct collection tree = collection_of_item(item, 0);
    struct elements_place place;
    elements_seek(&tree.elements, 1, &place);
    for (struct element element; elements_next(&tree.elements, &place, &element);) {
        put_entry(&element, room);
    }
    return buf_slice(room);
}

size_t index_item_size(const struct item *item)
{
    if (!index_item_is_tree(item)) {
        return item->value.size;
    }
    const struct collection tree = collection_of_item(item, 0);
    return list_size(&tree);
}

bool synonym_tree_list_added(const struct item *before, const struct item *after, size_t size_max,
                             struct buf *added)
{
    if (!index_item_is_tree(before) || !index_item_is_tree(after)) {
        return false;
    }
    const struct collection trees[] = {collection_of_item(before, 0), collection_of_item(after, 0)};
    struct elements_diff diff;
    elements_diff_begin(&diff, &trees[0].elements, &trees[1].elements);
    while (added->size <= size_max && elements_diff_next(&diff)) {
        if (!diff.after.has_element) {
            return false;
        }
        if (diff.after.element.key.size > 0) {
            put_entry(&diff.after.element, added);
        }
    }
    return added->size <= size_max;
}

/* ---- writing ---- */

/* Returns whether the tree has changed. `size` is that of its plain list afterwards. */
static bool put_list(struct collection *tree, struct slice list, size_t size)
{
    struct buf field = {0};
    bool has_changed = false;
    for (struct reader rest = reader_of(list); rest.left > 0;) {
        const struct slice revision = take_entry(&rest, &field);
        struct slice old;
        if (!elements_get(&tree->elements, buf_slice(&field), &old) ||
            !slice_equal(old, revision)) {
            (void)elements_put(&tree->elements, buf_slice(&field), revision);
            has_changed = true;
        }
    }
    buf_done(&field);
    if (has_changed) {
        uint8_t bytes[sizeof(uint32_t)];
        put_u32(bytes, (uint32_t)size);
        (void)elements_put(&tree->elements, slice_of("", 0), slice_of(bytes, sizeof bytes));
    }
    return has_changed;
}

void synonym_tree_store(struct map *map, struct slice key, struct slice list)
{
    struct collection tree = collection_new(TYPE_HASH);
    tree.key = key;
    (void)put_list(&tree, list, list.size);
    map_select(map, INDEXES_DATABASE);
    collection_close(map, &tree);
}

bool synonym_tree_add(struct map *map, struct slice key, struct slice list, size_t size_max)
{
    struct collection tree;
    struct buf field = {0};
    map_select(map, INDEXES_DATABASE);
    CHECK(collection_open(map, key, TYPE_HASH, &tree));
    size_t size = list_size(&tree);
    for (struct reader rest = reader_of(list); rest.left > 0;) {
        const size_t left = rest.left;
        struct slice old;
        (void)take_entry(&rest, &field);
        size += elements_get(&tree.elements, buf_slice(&field), &old) ? 0 : left - rest.left;
    }
    buf_done(&field);
    if (size <= size_max && put_list(&tree, list, size)) {
        collection_close(map, &tree);
    }
    return size <= size_max;
}
