/* Dumps hashes in Redis's format, and loads them with KV.LOAD. */
#include "base/pause.h"
#include "store/large_values/large_elements.h"
#include "types/dump/dump.h"
#include "types/dump/needs.h"
#include "types/hash/hash_fields.h"
#include "types/hash/hash_kind.h"
#include "types/rdb/write.h"

enum { PACKED_COUNT_MAX = 512 }; /* Redis 7.0 packs up to this many fields into one string. */

static bool has_expiring_fields(const struct collection *hash)
{
    struct elements_place place;
    struct element field;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field)) {
        if (field.expires_ms != 0 && field_exists(hash, &field)) {
            return true;
        }
    }
    return false;
}

uint8_t hash_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection hash = collection_of_item(item, time_ms);
    if (item->fields_ms != 0 && has_expiring_fields(&hash)) {
        return RDB_HASH_EXPIRING;
    }
    return dump_is_small(&hash, PACKED_ELEMENT_MAX, PACKED_COUNT_MAX) ? RDB_HASH_LISTPACK
                                                                      : RDB_HASH;
}

uint32_t hash_needs(const struct item *item, uint64_t time_ms)
{
    return item->fields_ms != 0 && hash_rdb_type(item, time_ms) == RDB_HASH_EXPIRING
               ? NEED_FIELD_TTLS
               : 0;
}

const char *hash_encoding(const struct item *item, uint8_t rdb_type)
{
    (void)item;
    return rdb_type == RDB_HASH_LISTPACK ? "listpack" : "hashtable";
}

static void dump_small_hash(const struct collection *hash, struct buf *out)
{
    struct elements_place place;
    struct element field;
    struct buf listpack = {0};
    size_t count = 0;
    listpack_begin(&listpack);
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field)) {
        if (field_exists(hash, &field)) {
            listpack_put(&listpack, field.key);
            listpack_put(&listpack, field.value);
            count += 2;
        }
    }
    dump_listpack(&listpack, count, out);
    buf_done(&listpack);
}

enum field_expiries {
    EXPIRIES_NONE,
    /* The earliest expiry comes first. Before each field is how much later it expires, plus 1; 0:
       never. */
    EXPIRIES_REDIS,
    EXPIRIES_VALKEY, /* After each value is its expiry; UINT64_MAX: never. */
};

static void dump_hash(const struct collection *hash, enum field_expiries form, struct buf *out)
{
    struct elements_place place;
    struct element field;
    uint64_t first_ms = UINT64_MAX;
    elements_seek(&hash->elements, 0, &place);
    while (form == EXPIRIES_REDIS && elements_next(&hash->elements, &place, &field)) {
        const bool is_earlier = field.expires_ms != 0 && field.expires_ms < first_ms;
        first_ms = is_earlier && field_exists(hash, &field) ? field.expires_ms : first_ms;
    }
    if (form == EXPIRIES_REDIS) {
        buf_put_u64(out, first_ms);
    }
    rdb_put_length(out, fields_count(hash));
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field)) {
        pause_point(DUMP_ELEMENT_WORK);
        if (!field_exists(hash, &field)) {
            continue;
        }
        if (form == EXPIRIES_REDIS) {
            rdb_put_length(out, field.expires_ms == 0 ? 0 : field.expires_ms - first_ms + 1);
        }
        rdb_put_string(out, field.key);
        dump_element(field_value(&field), out);
        if (form == EXPIRIES_VALKEY) {
            buf_put_u64(out, field.expires_ms == 0 ? UINT64_MAX : field.expires_ms);
        }
    }
}

void hash_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection hash = collection_of_item(item, time_ms);
    if (rdb_type == RDB_HASH_LISTPACK) {
        dump_small_hash(&hash, out);
    } else if (rdb_type == RDB_HASH) {
        dump_hash(&hash, EXPIRIES_NONE, out);
    } else {
        dump_hash(&hash, rdb_type == RDB_HASH_EXPIRING ? EXPIRIES_REDIS : EXPIRIES_VALKEY, out);
    }
}

/* ---- KV.LOAD ---- */

static void add_field(struct store *store, struct collection *hash, struct reader *strings)
{
    const struct slice name = reader_sized(strings);
    (void)hash_put(hash, name, field_argument(store, name, reader_sized(strings)), 0);
}

bool hash_load(struct store *store, struct load *load)
{
    return load_collection(store, load, add_field);
}

bool hash_load_is_valid(size_t place, struct slice string)
{
    return place != 2 || (string.size == sizeof(uint64_t) && get_u64(string.data) <= INT64_MAX);
}

/* Skips a field that has expired. */
static void add_expiring_field(struct store *store, struct collection *hash, struct reader *strings)
{
    const struct slice name = reader_sized(strings);
    const struct slice value = reader_sized(strings);
    const uint64_t expires_ms = get_u64(reader_sized(strings).data);
    if (expires_ms == 0 || expires_ms > map_expiry_time(&store->map)) {
        (void)hash_put(hash, name, field_argument(store, name, value), expires_ms);
    }
}

bool hash_load_expiring(struct store *store, struct load *load)
{
    return load_collection(store, load, add_expiring_field);
}
