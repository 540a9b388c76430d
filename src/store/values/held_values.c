/*
 * The records never leave the process, so they contain structs:
 *
 *     an item       database u8 │ 0 │ struct item │ key │ the value, unless it is outside the tree
 *     a database    database u8 │ 1 │ struct database
 */
#include "store/values/held_values.h"

#include "store/tree/item_record.h"

struct record {
    unsigned number; /* of the database */
    bool is_database;
    union {
        struct item item;
        struct database database;
    };
};

void held_values_add(struct buf *held, unsigned database, const struct item *item)
{
    buf_put_u8(held, (uint8_t)database);
    buf_put_u8(held, false);
    buf_append(held, item, sizeof *item);
    buf_append_slice(held, item->key);
    if (item->outside != NULL) {
        item->outside->references++;
    } else {
        buf_append_slice(held, item->value);
    }
}

void held_values_add_database(struct buf *held, const struct map *map, unsigned database)
{
    if (database < map->database_count) {
        buf_put_u8(held, (uint8_t)database);
        buf_put_u8(held, true);
        buf_append(held, &map->databases[database], sizeof map->databases[database]);
        elements_share(map->databases[database].items.elements.root);
    }
}

static void read_record(struct reader *held, struct record *ret_record)
{
    ret_record->number = reader_u8(held);
    ret_record->is_database = reader_u8(held) != 0;
    if (ret_record->is_database) {
        struct database *database = &ret_record->database;
        memcpy(database, reader_bytes(held, sizeof *database).data, sizeof *database);
        database->items.known.is_found = false;
        return;
    }
    struct item *item = &ret_record->item;
    memcpy(item, reader_bytes(held, sizeof *item).data, sizeof *item);
    item->key = reader_bytes(held, item->key.size);
    if (item->outside == NULL) {
        item->value = reader_bytes(held, item->value.size);
    }
}

void held_values_show(struct slice held, struct map *view)
{
    struct record record;
    for (struct reader reader = reader_of(held); reader.left > 0;) {
        read_record(&reader, &record);
        map_select(view, record.number);
        struct items *items = &view->database->items;
        struct item_place place;
        if (record.is_database) {
            elements_drop(items->elements.root, &view->garbage);
            *view->database = record.database;
            elements_share(items->elements.root);
        } else if (items_find(items, record.item.key, &place) == NULL) {
            items_put(items, &place, &record.item, &view->garbage);
        }
    }
}

void held_values_release(struct slice held, struct elements_garbage *garbage)
{
    struct record record;
    for (struct reader reader = reader_of(held); reader.left > 0;) {
        read_record(&reader, &record);
        if (record.is_database) {
            elements_drop(record.database.items.elements.root, garbage);
        } else if (record.item.outside != NULL) {
            outside_drop(record.item.outside, item_has_trees(&record.item), garbage);
        }
    }
}
