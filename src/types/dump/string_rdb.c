/* Dumps strings in Redis's format, and loads them with KV.LOAD. */
#include "store/strings/string_kind.h"
#include "types/dump/dump.h"
#include "types/rdb/write.h"

enum { EMBEDDED_STRING_MAX = 44 }; /* bytes that Redis stores together with the object */

uint8_t string_rdb_type(const struct item *item, uint64_t time_ms)
{
    (void)item;
    (void)time_ms;
    return RDB_STRING;
}

void string_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    (void)time_ms;
    (void)rdb_type;
    if (item_has_trees(item)) {
        const struct string_value string = string_value_of(item);
        dump_large_string(&string, out);
    } else {
        rdb_put_string(out, item->value);
    }
}

const char *string_encoding(const struct item *item, uint8_t rdb_type)
{
    int64_t number;
    (void)rdb_type;
    return item_has_trees(item)                      ? "raw"
           : rdb_is_integer(item->value, &number)    ? "int"
           : item->value.size <= EMBEDDED_STRING_MAX ? "embstr"
                                                     : "raw";
}

bool string_load(struct store *store, struct load *load)
{
    struct item_place place;
    (void)map_locate(&store->map, load->key, &place);
    store_string(store, &place, load->key, reader_sized(&load->elements), load->expires_ms);
    return true;
}
