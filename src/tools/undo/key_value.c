#include "tools/undo/key_value.h"

#include "base/amounts.h"
#include "etcd/state/layout.h"
#include "search/state/definitions/catalog.h"
#include "search/state/definitions/synonyms.h"
#include "store/tree/item_record.h"
#include "store/values/expiry.h"
#include "store/values/string_value.h"
#include "types/dump/dump.h"
#include "types/dump/synonym_tree.h"
#include "types/transfer.h"

static bool has_fields(const struct item *item, uint64_t time_ms)
{
    const struct collection hash = collection_of_item(item, time_ms);
    struct elements_place place;
    elements_seek(&hash.elements, 0, &place);
    for (struct element field; elements_next(&hash.elements, &place, &field);) {
        if (field_exists(&hash, &field)) {
            return true;
        }
    }
    return false;
}

bool key_is_synonym_list(struct key_name key)
{
    return key.database == INDEXES_DATABASE && key.name.data[0] == CATALOG_SYNONYMS;
}

const struct item *key_value_if_live(const struct item *item, uint64_t time_ms)
{
    if (item == NULL || item_earliest(item) > time_ms) {
        return item;
    }
    const bool has_expired = item->facts.expires_ms != 0 && item->facts.expires_ms <= time_ms;
    return !has_expired && has_fields(item, time_ms) ? item : NULL;
}

const struct item *key_value_find(const struct map *map, struct key_name key, uint64_t time_ms,
                                  struct item *room)
{
    return key_value_if_live(map_find_stored(map, key.database, key.name, room), time_ms);
}

const struct item *key_finder_find(struct key_finder *finder, const struct map *map,
                                   struct key_name key, struct item *room)
{
    const struct items *items = map_items(map, key.database);
    struct element element;
    if (finder->items != items) {
        finder->items = items;
        items_seek(items, key.name, &finder->place);
    }
    if (!elements_reach(&items->elements, &finder->place, key.name, &element) ||
        !slice_equal(element.key, key.name)) {
        return NULL;
    }
    return items_next(items, &finder->place, room);
}

void key_value_store(struct map *map, struct key_name key, const struct item *item,
                     uint64_t expires_ms)
{
    struct item copy = *item;
    struct item_place place;
    copy.key = key.name;
    copy.facts.expires_ms = expires_ms;
    map_select(map, key.database);
    (void)map_locate(map, key.name, &place);
    map_put_with_facts(map, &place, &copy);
}

static uint64_t shifted(uint64_t expires_ms, uint64_t shift_ms)
{
    return expires_ms == 0 ? 0 : least(expires_ms + shift_ms, INT64_MAX);
}

void key_value_store_shifted(struct map *map, struct key_name key, const struct item *item,
                             uint64_t time_ms, uint64_t shift_ms)
{
    const uint64_t expires_ms = shifted(item->facts.expires_ms, shift_ms);
    if (item->fields_ms == 0 || shift_ms == 0) {
        key_value_store(map, key, item, expires_ms);
        return;
    }
    const struct collection hash = collection_of_item(item, time_ms);
    struct collection copy = collection_new(hash.type);
    struct elements_place place;
    elements_seek(&hash.elements, 0, &place);
    for (struct element field; elements_next(&hash.elements, &place, &field);) {
        if (field_exists(&hash, &field)) {
            const struct member member = {.exists = true,
                                          .value = field_value(&field),
                                          .expires_ms = shifted(field.expires_ms, shift_ms)};
            value_transfer(hash.type)->repair->set(&copy, field.key, &member);
        }
    }
    key_value_remove(map, key);
    copy.key = key.name;
    collection_create(map, &copy, expires_ms);
}

void key_value_remove(struct map *map, struct key_name key)
{
    struct item_place place;
    map_select(map, key.database);
    (void)map_locate(map, key.name, &place);
    if (place.is_found) {
        map_delete_at(map, &place);
    }
}

void key_value_share_database(struct map *map, unsigned database, const struct map *from)
{
    map_select(map, database);
    elements_drop(map->database->items.elements.root, &map->garbage);
    *map->database = database < from->database_count ? from->databases[database]
                                                     : (struct database){.items = items_new()};
    map->database->items.known.is_found = false;
    elements_share(map->database->items.elements.root);
}

struct collection key_value_collection(const struct item *item, enum value_type type,
                                       uint64_t time_ms)
{
    return item == NULL ? collection_new(type) : collection_of_item(item, time_ms);
}

void key_value_drop_fork(struct map *fork)
{
    map_drop(fork);
    (void)map_lazy_free_step(fork, SIZE_MAX);
}

/* ---- comparing ---- */

bool key_value_has_changed(const struct item *before, const struct item *after)
{
    if (before == NULL || after == NULL) {
        return before != after;
    }
    /* SWAPDB may bring another value with the same revisions. */
    return before->facts.modify != after->facts.modify ||
           before->facts.version != after->facts.version ||
           before->facts.expires_ms != after->facts.expires_ms ||
           !key_values_are_identical(before, after);
}

bool key_values_are_identical(const struct item *a, const struct item *b)
{
    if (a->type != b->type) {
        return false;
    }
    return item_has_trees(a) ? item_trees(a).digest == item_trees(b).digest
                             : slice_equal(a->value, b->value);
}

/* For types whose elements depend on how a value was written, and not only on its content. */
static bool dumps_are_equal(const struct item *a, const struct item *b)
{
    const struct value_kind *kind = value_kind(a->type);
    const struct collection values[] = {collection_of_item(a, 0), collection_of_item(b, 0)};
    if (kind->length(&values[0]) != kind->length(&values[1])) {
        return false;
    }
    struct buf dumps[2] = {{0}};
    dump_value(a, 0, dump_type(a, 0), &dumps[0]);
    dump_value(b, 0, dump_type(b, 0), &dumps[1]);
    const bool are_equal = slice_equal(buf_slice(&dumps[0]), buf_slice(&dumps[1]));
    buf_done(&dumps[0]);
    buf_done(&dumps[1]);
    return are_equal;
}

bool key_values_are_equal(const struct item *a, const struct item *b, uint64_t time_ms,
                          bool with_field_ttls)
{
    if (key_values_are_identical(a, b)) {
        return true;
    }
    const enum value_type type = key_value_type(a);
    if (type != key_value_type(b)) {
        return false;
    }
    const struct value_kind *kind = value_kind(type);
    if (!kind->shape.has_members) {
        return (kind->module != NULL || kind->shape.second_tree == SECOND_TREE_STORED) &&
               dumps_are_equal(a, b);
    }
    const struct collection first = collection_of_item(a, time_ms);
    const struct collection second = collection_of_item(b, time_ms);
    return members_are_equal(&first, &second, with_field_ttls);
}

static bool compare_synonyms(const struct item *a, const struct item *b,
                             bool agree(struct slice, struct slice))
{
    struct buf rooms[2] = {{0}};
    const bool result = index_item_size(a) == index_item_size(b) &&
                        agree(index_item_value(a, &rooms[0]), index_item_value(b, &rooms[1]));
    buf_done(&rooms[0]);
    buf_done(&rooms[1]);
    return result;
}

bool key_synonyms_are_equal(const struct item *a, const struct item *b)
{
    return key_values_are_identical(a, b) || compare_synonyms(a, b, slice_equal);
}

bool key_value_is_reworded(struct key_name key, const struct item *intended,
                           const struct item *present)
{
    return key_is_synonym_list(key)
               ? compare_synonyms(intended, present, synonym_lists_agree)
               : key.database == USERS_DATABASE || key.database == INDEXES_DATABASE;
}

bool key_values_compare_slowly(const struct item *a, const struct item *b)
{
    enum { QUICK_WEIGHT_MAX = 64 * 1024 };
    return value_kind(a->type)->module != NULL &&
           larger(item_weight(a), item_weight(b)) > QUICK_WEIGHT_MAX &&
           !key_values_are_identical(a, b);
}

bool changed_keys_next(struct changed_keys *keys, struct key_name *ret_key)
{
    struct elements_diff *diff = &keys->diff;
    for (; keys->database < TOMBSTONES_DATABASE; keys->database++, keys->has_begun = false) {
        if ((keys->databases >> keys->database & 1) == 0) {
            continue;
        }
        const struct elements *before = &map_items(keys->before, keys->database)->elements;
        const struct elements *after = &map_items(keys->after, keys->database)->elements;
        if (before->root == after->root) {
            continue;
        }
        if (!keys->has_begun) {
            elements_diff_begin(diff, before, after);
            keys->has_begun = true;
        }
        if (elements_diff_next(diff)) {
            const struct elements_diff_side *side =
                diff->before.has_element ? &diff->before : &diff->after;
            *ret_key = (struct key_name){keys->database, side->element.key};
            return true;
        }
    }
    return false;
}

static const struct item *read_side(const struct elements_diff_side *side, uint64_t time_ms,
                                    struct item *room)
{
    if (!side->has_element) {
        return NULL;
    }
    record_read(&side->element, room);
    return key_value_if_live(room, time_ms);
}

bool changed_keys_read(struct changed_keys *keys, uint64_t time_ms, struct key_change *ret_change)
{
    if (!changed_keys_next(keys, &ret_change->key)) {
        return false;
    }
    ret_change->before = read_side(&keys->diff.before, time_ms, &ret_change->rooms[0]);
    ret_change->after = read_side(&keys->diff.after, time_ms, &ret_change->rooms[1]);
    return true;
}
