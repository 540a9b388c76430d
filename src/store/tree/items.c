#include "store/tree/items.h"

#include "base/assert.h"
#include "base/pause.h"
#include "store/tree/elements_node.h"
#include "store/tree/item_record.h"
#include "store/tree/tree_memory.h"

struct items items_new(void)
{
    return (struct items){.elements = {.is_sorted = true, .has_values = true, .has_items = true}};
}

/* ---- reading ---- */

static const struct item *read_item(const struct element *element, struct item *room)
{
    record_read(element, room);
    return room;
}

/* Returns the element at a place where a search has found a key. */
static inline struct element found_at(const struct elements_place *place)
{
    struct element element;
    (void)element_read(leaf_of(place->nodes[place->leaf])->bytes + place->offset, true, &element);
    return element;
}

static const struct item *read_found(const struct elements_place *place, struct item *room)
{
    const struct element element = found_at(place);
    return read_item(&element, room);
}

const struct item *items_at(const struct items *items, struct elements_place *place,
                            struct item *room)
{
    struct element element;
    return elements_at(&items->elements, place, &element) ? read_item(&element, room) : NULL;
}

const struct item *items_next(const struct items *items, struct elements_place *place,
                              struct item *room)
{
    struct element element;
    return elements_next(&items->elements, place, &element) ? read_item(&element, room) : NULL;
}

const struct item *items_find(const struct items *items, struct slice key,
                              struct item_place *ret_place)
{
    ret_place->is_found = elements_find(&items->elements, key, &ret_place->at);
    return ret_place->is_found ? read_found(&ret_place->at, &ret_place->item) : NULL;
}

struct item_place *items_find_known(struct items *items, struct slice key)
{
    struct item_place *known = &items->known;
    if (!known->is_found || !slice_equal(known->item.key, key)) {
        (void)items_find(items, key, known);
    }
    return known;
}

const struct item *items_get(const struct items *items, struct slice key, struct item *room)
{
    struct elements_place place;
    return elements_find(&items->elements, key, &place) ? read_found(&place, room) : NULL;
}

void items_seek(const struct items *items, struct slice key, struct elements_place *ret_place)
{
    (void)elements_find(&items->elements, key, ret_place);
}

uint64_t items_rank(const struct items *items, struct slice key)
{
    struct elements_place place;
    items_seek(items, key, &place);
    return elements_rank(&items->elements, &place);
}

uint64_t items_earliest(const struct items *items)
{
    const bool has_any = items->expiring + items->of_fields > 0;
    return has_any ? elements_earliest(&items->elements) : UINT64_MAX;
}

const struct item *items_first_to_expire(const struct items *items, struct item *room)
{
    struct elements_place place;
    const bool has_any = items->expiring + items->of_fields > 0;
    return has_any && elements_first_to_expire(&items->elements, &place)
               ? items_at(items, &place, room)
               : NULL;
}

/* ---- writing ---- */

/* Returns a new outside value. It has no references yet. */
static struct outside_value *outside_new(struct slice value)
{
    pause_point(value.size / PAUSE_COPIED_BYTES);
    struct outside_value *outside = tree_memory_new(sizeof *outside + value.size);
    outside->references = 0;
    outside->size = (uint32_t)value.size;
    memcpy(outside->bytes, value.data, value.size);
    return outside;
}

/* Whether the item's value is stored outside. Commands may hold several collections while they
 * write to one of them, so the values of collections must not move when a leaf changes. */
static bool belongs_outside(const struct item *item)
{
    return item->type != TYPE_STRING || item->value.size > INSIDE_MAX;
}

/* Whether the old outside value can take the bytes of the new one, which is as large. */
static bool can_reuse(const struct item *before, struct slice value)
{
    return before->outside != NULL && before->outside->references == 1 &&
           before->outside->size == value.size && !item_has_trees(before);
}

/* Subtracts an item, which is about to be overwritten or removed. */
static void subtract(struct items *items, const struct item *item)
{
    const uint64_t memory = item->outside == NULL ? item->value.size : item_value_memory(item);
    items->weight -= item_weight(item);
    items->expiring -= item->facts.expires_ms != 0;
    items->persistent -= item->facts.expires_ms != 0 ? 0 : item->key.size + memory;
    items->of_fields -= item->fields_ms != 0;
    items->outside -= item->outside == NULL ? 0 : memory;
}

static void add(struct items *items, const struct item *item)
{
    const uint64_t memory = item->outside == NULL ? item->value.size : item_value_memory(item);
    items->weight += item_weight(item);
    items->expiring += item->facts.expires_ms != 0;
    items->persistent += item->facts.expires_ms != 0 ? 0 : item->key.size + memory;
    items->of_fields += item->fields_ms != 0;
    items->outside += item->outside == NULL ? 0 : memory;
}

/* Replaces the record at the place, whose nodes are not shared. */
static void set_record(struct items *items, struct item_place *place, struct slice record)
{
    const struct element element = found_at(&place->at);
    if (record.data[0] == element.value.data[0] && record.size == element.value.size &&
        !record_expires(record)) {
        memcpy((uint8_t *)(uintptr_t)element.value.data, record.data, record.size);
    } else {
        elements_set_value(&items->elements, &place->at, record);
        items->known.is_found = false;
    }
}

void items_put(struct items *items, struct item_place *place, const struct item *item,
               struct elements_garbage *garbage)
{
    const struct item before = place->item;
    const bool exists = place->is_found;
    struct item after = *item;
    uint8_t record[RECORD_SIZE_MAX];
    if (exists) {
        /* The copy of a shared leaf has references of its own. */
        elements_own(&items->elements, &place->at);
        subtract(items, &before);
    }
    if (after.outside == NULL && belongs_outside(&after)) {
        if (exists && can_reuse(&before, after.value)) {
            after.outside = before.outside;
            memmove(after.outside->bytes, after.value.data, after.value.size);
        } else {
            after.outside = outside_new(after.value);
        }
        after.value = slice_of(after.outside->bytes, after.outside->size);
    }
    if (after.outside != NULL) {
        after.outside->references++;
    }
    add(items, &after);
    const struct slice value = slice_of(record, record_write(&after, record));
    if (exists) {
        set_record(items, place, value);
    } else {
        elements_insert(&items->elements, &place->at,
                        &(struct element){.key = item->key, .value = value});
    }
    if (exists && before.outside != NULL) {
        outside_drop(before.outside, item_has_trees(&before), garbage);
    }
    items->known.is_found = false;
}

void items_load_end(struct items *items, struct items_loader *loader)
{
    if (loader->count > 0) {
        elements_append_leaf(&items->elements, slice_of(loader->bytes, loader->size), loader->count,
                             loader->holds);
    }
    loader->size = 0;
    loader->count = 0;
    loader->holds = HOLDS_ITEMS;
}

STATIC_CHECK((int)RUN_SIZE_MAX >= (int)RECORD_SIZE_MAX + 2 * 5, "the loader has room for any item");

void items_load(struct items *items, struct items_loader *loader, const struct item *item)
{
    struct item after = *item;
    uint8_t record[RECORD_SIZE_MAX];
    if (belongs_outside(&after)) {
        after.outside = outside_new(after.value);
        after.outside->references = 1;
        after.value = slice_of(after.outside->bytes, after.outside->size);
    }
    add(items, &after);
    const struct element element = {.key = item->key,
                                    .value = slice_of(record, record_write(&after, record))};
    const size_t size = element_size(&element, true);
    if (loader->count == 0 || loader->size + size > RUN_SIZE_MAX) {
        items_load_end(items, loader);
    }
    (void)element_write(loader->bytes + loader->size, &element, true);
    loader->size += (uint32_t)size;
    loader->count++;
    loader->holds |= record_holds(element.value);
}

void items_remove(struct items *items, struct item_place *place, struct elements_garbage *garbage)
{
    const struct item item = place->item;
    elements_own(&items->elements, &place->at);
    subtract(items, &item);
    elements_remove(&items->elements, &place->at);
    items->known.is_found = false;
    if (items_count(items) == 0) {
        elements_drop(items->elements.root, garbage);
        *items = items_new();
    }
    if (item.outside != NULL) {
        outside_drop(item.outside, item_has_trees(&item), garbage);
    }
}

/* ---- changing in place ---- */

/* Writes the item at the place, whose record keeps its size. */
static void overwrite(struct items *items, struct item_place *place, const struct item *item)
{
    struct element element;
    uint8_t record[RECORD_SIZE_MAX];
    const size_t size = record_write(item, record);
    CHECK(elements_at(&items->elements, &place->at, &element) && element.value.size == size);
    memcpy((uint8_t *)(uintptr_t)element.value.data, record, size);
}

const struct item *items_own_value(struct items *items, struct item_place *place,
                                   struct elements_garbage *garbage)
{
    struct item *item = &place->item;
    elements_own(&items->elements, &place->at);
    items->known.is_found = place == &items->known;
    CHECK(items_at(items, &place->at, item) != NULL);
    struct outside_value *shared = item->outside;
    if (shared != NULL && shared->references > 1) {
        item->outside = outside_new(item->value);
        item->outside->references = 1;
        item->value.data = item->outside->bytes;
        if (item_has_trees(item)) {
            const struct item_trees trees = item_trees(item);
            elements_share(trees.elements);
            elements_share(trees.members);
        }
        overwrite(items, place, item);
        outside_drop(shared, item_has_trees(item), garbage);
    }
    return item;
}

void items_grow_string(struct items *items, struct item_place *place, size_t size)
{
    struct item *item = &place->item;
    const size_t before = item->value.size;
    CHECK(item->type == TYPE_STRING && item->outside->references == 1 && size > before);
    subtract(items, item);
    item->outside = tree_memory_grow(item->outside, sizeof *item->outside + before,
                                     sizeof *item->outside + size);
    item->outside->size = (uint32_t)size;
    item->value = slice_of(item->outside->bytes, size);
    memset(item->outside->bytes + before, 0, size - before);
    add(items, item);
    overwrite(items, place, item);
}

void items_set_trees(struct items *items, struct item_place *place, const struct item *changed)
{
    struct item *item = &place->item;
    uint8_t record[RECORD_SIZE_MAX];
    CHECK(item_has_trees(item) && item->outside->references == 1);
    subtract(items, item);
    memcpy(item->outside->bytes, changed->value.data, changed->value.size);
    item->facts = changed->facts;
    item->fields_ms = changed->fields_ms;
    item->digest = changed->digest;
    add(items, item);
    set_record(items, place, slice_of(record, record_write(item, record)));
}

/* ---- checks ---- */

void items_check(const struct items *items)
{
    elements_check(&items->elements);
    uint64_t count = 0;
    struct items sums = {0};
    struct elements_place place;
    struct item room;
    items_seek(items, slice_of(NULL, 0), &place);
    for (const struct item *item; (item = items_next(items, &place, &room)) != NULL; count++) {
        CHECK(item->facts.create <= item->facts.modify);
        CHECK(item->outside == NULL || item->outside->references > 0);
        add(&sums, item);
    }
    CHECK(count == items_count(items));
    CHECK(sums.outside == items->outside);
    CHECK(sums.weight == items->weight);
    CHECK(sums.expiring == items->expiring);
    CHECK(sums.persistent == items->persistent);
    CHECK(sums.of_fields == items->of_fields);
}
