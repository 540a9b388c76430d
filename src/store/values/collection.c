/*
 * How collections are stored: as a run of elements in their item, or if they are too large for that
 * as trees (item.h). A command sees only trees or runs; collection_close chooses the form.
 */
#include "store/values/collection.h"

#include "base/assert.h"
#include "store/values/map.h"
#include "store/values/string_value.h"
#include "store/values/usage.h"
#include "store/values/value_kind.h"

/* The digest of a stream's members is multiplied by this, so that it differs from that of the same
 * elements in the other tree. */
static const uint64_t MEMBERS_FACTOR = UINT64_C(0x9e3779b97f4a7c15);

/* ---- the form of a value ---- */

static const struct value_shape *shape_of(const struct collection *collection)
{
    return &value_kinds[collection->type]->shape;
}

bool collection_stores_members(const struct collection *collection)
{
    return shape_of(collection)->second_tree == SECOND_TREE_STORED;
}

/* Works in place, because copying a struct right after setting its flags stalls the CPU. */
static void init(struct collection *collection, unsigned type, struct slice value)
{
    static const struct collection empty = {.members = {.is_sorted = true, .has_values = true}};
    *collection = empty;
    collection->type = type & ITEM_TYPE;
    const struct value_shape *shape = shape_of(collection);
    collection->elements.is_sorted = shape->is_sorted;
    collection->elements.has_values = shape->has_values;
    collection->elements.has_words = shape->has_words;
    collection->elements.has_digest = collection_stores_members(collection);
    collection->members.has_digest = collection->elements.has_digest;
    if ((type & ITEM_HAS_TREES) == 0) {
        collection->elements.run = value;
        return;
    }
    struct item_trees trees;
    CHECK(value.size == sizeof trees);
    memcpy(&trees, value.data, sizeof trees);
    collection->elements.root = trees.elements;
    collection->elements.count = trees.count;
    collection->elements.memory = trees.memory;
    collection->elements.bytes = trees.bytes;
    collection->elements.digest = trees.digest;
    collection->elements.has_digest = true;
    collection->members.root = trees.members;
    collection->members.count = trees.members_count;
    collection->members.memory = trees.members_memory;
    collection->members.bytes = trees.members_bytes;
}

struct collection collection_new(enum value_type type)
{
    struct collection collection;
    init(&collection, type, slice_of(NULL, 0));
    return collection;
}

/* Whether the elements are stored as a run. Streams and large strings always have trees. All
 * servers store the same elements alike, since work is counted from the size of a value. */
static bool is_stored_as_run(const struct collection *collection, uint8_t room[RUN_SIZE_MAX],
                             struct slice *ret_run)
{
    return !shape_of(collection)->needs_trees &&
           elements_as_run(&collection->elements, room, ret_run);
}

static void init_from_item(struct collection *collection, const struct item *item, uint64_t time_ms)
{
    init(collection, item->type, item->value);
    if (item->fields_ms != 0) {
        collection->elements.has_expiries = true;
        collection->expired_ms = item->fields_ms <= time_ms ? time_ms : 0;
    }
}

struct collection collection_of_item(const struct item *item, uint64_t time_ms)
{
    struct collection collection;
    init_from_item(&collection, item, time_ms);
    return collection;
}

uint64_t collection_length(const struct collection *collection)
{
    return elements_count(&collection->elements);
}

const struct elements *collection_by_key(const struct collection *collection)
{
    return collection->members.root != NULL ? &collection->members : &collection->elements;
}

/*
 * Returns the digest of both trees. While a stream is open, `elements.digest` is the stored digest
 * of both with the changes to the elements, and `members.digest` has only the changes to the
 * members. Since all of them are sums, the result is the same.
 */
static uint64_t digest_of(const struct collection *collection)
{
    return collection->elements.digest + MEMBERS_FACTOR * collection->members.digest;
}

static uint64_t recompute_digest(const struct collection *collection)
{
    const uint64_t members =
        collection_stores_members(collection) ? elements_digest(&collection->members) : 0;
    return elements_digest(&collection->elements) + MEMBERS_FACTOR * members;
}

uint64_t collection_digest(unsigned type, struct slice value)
{
    if ((type & ITEM_HAS_TREES) == 0) {
        return collection_digest_recompute(type, value);
    }
    struct item_trees trees;
    memcpy(&trees, value.data, sizeof trees);
    return trees.digest;
}

uint64_t collection_digest_recompute(unsigned type, struct slice value)
{
    struct collection collection;
    init(&collection, type, value);
    return recompute_digest(&collection);
}

static bool is_sound(const struct collection *collection)
{
    const struct value_kind *kind = value_kinds[collection->type];
    return kind->is_sound == NULL || kind->is_sound(collection);
}

void collection_check(const struct item *item)
{
    if (!item_has_trees(item)) {
        return;
    }
    struct collection collection;
    init(&collection, item->type, item->value);
    const enum second_tree second_tree = shape_of(&collection)->second_tree;
    uint8_t room[RUN_SIZE_MAX];
    struct slice run;
    if (second_tree == SECOND_TREE_STORED) {
        /* One digest sums the elements of both trees. Check it here, and keep elements_check from
         * comparing it with a single tree. */
        CHECK(collection.elements.digest == recompute_digest(&collection));
        collection.elements.has_digest = false;
        collection.members.has_digest = false;
    } else {
        CHECK((second_tree == SECOND_TREE_INDEX) == (collection.members.root != NULL));
    }
    elements_check(&collection.elements);
    if (second_tree != SECOND_TREE_NONE) {
        elements_check(&collection.members);
    }
    CHECK(!is_stored_as_run(&collection, room, &run));
    CHECK(is_sound(&collection));
    if (second_tree == SECOND_TREE_INDEX) {
        value_kinds[collection.type]->check_index(&collection);
    }
}

/* ---- opening ---- */

/* Returns the collection of an item, which is NULL for an empty one, or false if it has another
 * type. */
static bool open_item(const struct map *map, const struct item *item, struct slice key,
                      enum value_type type, struct collection *ret_collection)
{
    if (item != NULL && (item->type & ITEM_TYPE) != type) {
        return false;
    }
    if (item == NULL) {
        init(ret_collection, type, slice_of(NULL, 0));
    } else {
        init_from_item(ret_collection, item, map_expiry_time(map));
    }
    ret_collection->key = key;
    return true;
}

bool collection_read(struct map *map, struct slice key, enum value_type type,
                     struct collection *ret_collection)
{
    struct item_place *place;
    const struct item *item = map_locate_known(map, key, &place);
    map_count_read(map, item);
    return open_item(map, item, key, type, ret_collection);
}

bool collection_open(struct map *map, struct slice key, enum value_type type,
                     struct collection *ret_collection)
{
    struct item_place *place;
    const struct item *item = map_locate_known(map, key, &place);
    if (item != NULL && item_has_trees(item) && (item->type & ITEM_TYPE) == type) {
        item = items_own_value(&map->database->items, place, &map->garbage);
    }
    if (!open_item(map, item, key, type, ret_collection)) {
        return false;
    }
    ret_collection->elements.garbage = &map->garbage;
    ret_collection->members.garbage = &map->garbage;
    return true;
}

void collection_prefetch(const struct items *items, struct slice key, const struct slice elements[],
                         size_t count)
{
    struct item room;
    const struct item *item = items_get(items, key, &room);
    if (item != NULL && item_has_trees(item) && value_is_sorted_by_name(value_kind(item->type))) {
        const struct collection collection = collection_of_item(item, 0);
        elements_prefetch(&collection.elements, elements, count);
    }
}

void collection_prefetch_ahead(const struct collection *collection, struct reader rest,
                               size_t width, size_t done)
{
    const struct elements *tree = collection_by_key(collection);
    if (done % PREFETCH_MAX != 1 || !shape_of(collection)->has_members ||
        !elements_exceed_cache(tree)) {
        return;
    }
    struct slice names[PREFETCH_MAX];
    size_t count = 0;
    for (size_t i = 0; count < PREFETCH_MAX && rest.left > 0; i++) {
        names[count] = reader_sized(&rest);
        count += i % width == 0;
    }
    elements_prefetch(tree, names, count);
}

/* ---- closing ---- */

/* Returns when the first field expires, as items store it: 0 if none does. */
static uint64_t first_expiry(const struct collection *collection)
{
    const uint64_t earliest_ms = elements_earliest(&collection->elements);
    return earliest_ms == UINT64_MAX ? 0 : earliest_ms;
}

static struct item_trees trees_of(const struct collection *collection)
{
    return (struct item_trees){
        .elements = collection->elements.root,
        .members = collection->members.root,
        .count = collection->elements.count,
        .members_count = collection->members.count,
        .memory = collection->elements.memory,
        .members_memory = collection->members.memory,
        .bytes = collection->elements.bytes,
        .members_bytes = collection->members.bytes,
        .digest = digest_of(collection),
    };
}

uint64_t collection_weight(const struct collection *collection)
{
    const struct item_trees trees = trees_of(collection);
    return item_trees_weight(&trees);
}

/* Drops the trees of a collection that is stored as a run, or is gone. */
void collection_discard(struct map *map, struct collection *collection)
{
    elements_drop_eagerly(collection->elements.root, &map->garbage);
    elements_drop(collection->members.root, &map->garbage);
}

/*
 * Takes the trees out of the stored item, which still has the old roots: they belong to
 * `collection` now. The item keeps the digest, by which the map knows it.
 */
static void detach_trees(struct map *map, struct item_place *place, const struct item *item)
{
    const struct item_trees none = {.digest = item_trees(item).digest};
    struct item detached = *item;
    detached.value = slice_of(&none, sizeof none);
    items_set_trees(&map->database->items, place, &detached);
}

void collection_close(struct map *map, struct collection *collection)
{
    collection_create(map, collection, 0);
}

void collection_create(struct map *map, struct collection *collection, uint64_t expires_ms)
{
    struct item_place *place;
    const struct item *item = map_locate_known(map, collection->key, &place);
    expires_ms = item == NULL ? expires_ms : item->facts.expires_ms;
    const bool had_trees = item != NULL && item_has_trees(item);
    uint8_t room_for_run[RUN_SIZE_MAX];
    struct slice run = {0};
    const bool is_run = is_stored_as_run(collection, room_for_run, &run);
    if (had_trees && !is_run) {
        const struct item_trees trees = trees_of(collection);
        map_update_trees(map, place, &trees, first_expiry(collection));
        return;
    }
    if (had_trees) {
        detach_trees(map, place, item);
        item = map_locate_known(map, collection->key, &place);
    }
    if (is_run && run.size > 0) {
        map_put_typed(map, place, collection->key, run, collection->type, expires_ms,
                      first_expiry(collection));
    } else if (is_run && item != NULL) {
        event_written(map, collection->type, collection->key, false);
        map_delete(map, item);
    } else if (!is_run) {
        collection->elements.digest = elements_digest(&collection->elements);
        const struct item_trees trees = trees_of(collection);
        map_put_typed(map, place, collection->key, slice_of(&trees, sizeof trees),
                      collection->type | ITEM_HAS_TREES, expires_ms, first_expiry(collection));
        return;
    }
    collection_discard(map, collection);
}

/* ---- loading ---- */

/* Adds an element behind all others. Returns false if it does not belong there. */
static bool append(struct collection *collection, struct elements *elements,
                   const struct element *element)
{
    struct elements_place place;
    if (!elements->is_sorted) {
        elements_seek(elements, elements_count(elements), &place);
    } else if (elements_find(elements, element->key, &place) ||
               elements_rank(elements, &place) != elements_count(elements)) {
        return false;
    }
    if (shape_of(collection)->second_tree == SECOND_TREE_INDEX) {
        return value_kinds[collection->type]->append(collection, element);
    }
    (collection->type == TYPE_HASH ? elements_insert_wide : elements_insert)(elements, &place,
                                                                             element);
    return true;
}

bool collection_append_run(struct collection *collection, struct slice run, bool to_members)
{
    struct reader reader = reader_of(run);
    struct element element;
    struct elements *elements = to_members ? &collection->members : &collection->elements;
    if (to_members && !collection_stores_members(collection)) {
        return false;
    }
    const bool has_members = shape_of(collection)->is_sorted && collection->type != TYPE_STRING;
    const size_t size_max = has_members ? MEMBER_SIZE_MAX + COMMAND_SIZE_MAX : COMMAND_SIZE_MAX;
    while (run_next(&reader, elements->has_values, &element)) {
        if (element.key.size + element.value.size > size_max ||
            (element.expires_ms != 0 && collection->type != TYPE_HASH) ||
            !append(collection, elements, &element)) {
            return false;
        }
    }
    return run.size > 0 && !reader.failed;
}

bool collection_append_large(struct collection *collection, struct slice run, bool to_members,
                             const struct elements *blocks)
{
    struct elements *elements = to_members ? &collection->members : &collection->elements;
    const bool may_be_large = to_members ? collection_stores_members(collection)
                                         : shape_of(collection)->has_large_elements;
    const struct string_value string = {.size = string_value_check(blocks), .blocks = *blocks};
    struct reader reader = reader_of(run);
    struct element element;
    if (!may_be_large || string.size <= (elements->has_values ? 0 : VALUE_SIZE_MAX) ||
        !run_next(&reader, elements->has_values, &element) || reader.left > 0) {
        return false;
    }
    struct slice *last = elements->has_values ? &element.value : &element.key;
    if (last->size > 0 || element.key.size > MEMBER_SIZE_MAX ||
        (element.expires_ms != 0 && collection->type != TYPE_HASH)) {
        return false;
    }
    struct large_element handle;
    *last = element_value_of(&string, &handle).bytes;
    element.is_large = true;
    return append(collection, elements, &element);
}

bool collection_load_end(struct map *map, struct items_loader *loader,
                         struct collection *collection, struct slice key,
                         const struct item_facts *facts)
{
    uint8_t room[RUN_SIZE_MAX];
    struct slice run = {0};
    const bool is_stored = map != NULL && is_sound(collection);
    if (is_stored && !is_stored_as_run(collection, room, &run)) {
        collection->elements.digest = elements_digest(&collection->elements);
        const struct item_trees trees = trees_of(collection);
        map_load(map, loader, key, slice_of(&trees, sizeof trees),
                 collection->type | ITEM_HAS_TREES, facts, first_expiry(collection));
        return true;
    }
    if (is_stored) {
        map_load(map, loader, key, run, collection->type, facts, first_expiry(collection));
    }
    elements_release(collection->elements.root);
    elements_release(collection->members.root);
    return is_stored;
}

uint64_t collection_replace(struct map *map, struct collection *collection)
{
    struct item room;
    const struct item *item = map_find(map, collection->key, &room);
    const uint64_t count = elements_count(&collection->elements);
    map->event.is_replacing = item != NULL && count > 0;
    const uint64_t uses = map->event.is_replacing ? usage_save(map, collection->key) : 0;
    if (item != NULL) {
        if (count > 0) {
            event_overwritten(map, collection->key, item->type, collection->type);
        }
        map_delete(map, item);
    }
    collection_close(map, collection);
    usage_inherit(map, collection->key, uses);
    map->event.is_replacing = false;
    return count;
}
