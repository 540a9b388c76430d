/* Dumps strings in Redis's format, and loads them with KV.LOAD. */
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"
#include "types/rdb/write.h"

enum { EMBEDDED_STRING_MAX = 44 }; /* bytes that Redis stores together with the object */

static uint8_t string_rdb_type(const struct item *, uint64_t)
{
    return RDB_STRING;
}

static void string_dump(const struct item *item, uint64_t, uint8_t, struct buf *out)
{
    if (item_has_trees(item)) {
        const struct string_value string = string_value_of(item);
        dump_large_string(&string, out);
    } else {
        rdb_put_string(out, item->value);
    }
}

static const char *string_encoding(const struct item *item, uint8_t)
{
    int64_t number;
    return item_has_trees(item)                      ? "raw"
           : rdb_is_integer(item->value, &number)    ? "int"
           : item->value.size <= EMBEDDED_STRING_MAX ? "embstr"
                                                     : "raw";
}

static bool string_load(struct store *store, struct load *load)
{
    struct item_place place;
    (void)map_locate(&store->map, load->key, &place);
    store_string(store, &place, load->key, reader_sized(&load->elements), load->expires_ms);
    return true;
}

const struct value_transfer string_transfer = {
    .rdb_type = ON_SERVER(string_rdb_type),
    .dump = ON_SERVER(string_dump),
    .encoding = ON_SERVER(string_encoding),
    .forms = {{.word = "string", .width = 1, .is_single = true, .load = ON_SERVER(string_load)}},
    .emit_diff = ON_SERVER(string_emit_diff),
};
