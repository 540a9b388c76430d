/*
 * The row of hashes, and its functions. store/values/value_kind.h and types/transfer.h have their
 * contracts.
 */
#include "base/pause.h"
#include "store/large_values/large_elements.h"
#include "store/values/string_value.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/dump/needs.h"
#include "types/effects/compare.h"
#include "types/hash/hash_fields.h"
#include "types/rdb/write.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- DUMP ---- */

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

static uint8_t hash_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection hash = collection_of_item(item, time_ms);
    if (item->fields_ms != 0 && has_expiring_fields(&hash)) {
        return RDB_HASH_EXPIRING;
    }
    return dump_is_small(&hash, PACKED_ELEMENT_MAX, PACKED_COUNT_MAX) ? RDB_HASH_LISTPACK
                                                                      : RDB_HASH;
}

static uint32_t hash_needs(const struct item *item, uint64_t time_ms)
{
    return item->fields_ms != 0 && hash_rdb_type(item, time_ms) == RDB_HASH_EXPIRING
               ? NEED_FIELD_TTLS
               : 0;
}

static const char *hash_encoding(const struct item *, uint8_t rdb_type)
{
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

static void hash_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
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

static bool hash_load_is_valid(size_t place, struct slice string)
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

/* ---- replicas ---- */

/* HSET also removes the field's expiry, so no HPERSIST is needed. */
static void emit_added(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    const struct element *old = &diff->before.element;
    const struct element *new = &diff->after.element;
    const bool has_value =
        diff->before.has_element && element_values_equal(field_value(old), field_value(new));
    if (has_value && old->expires_ms == new->expires_ms) {
        return;
    }
    if (!has_value || new->expires_ms == 0) {
        emitter_variadic(out, "HSET", key);
        emitter_bytes(out, new->key);
        emitter_element(out, field_value(new));
    }
    if (new->expires_ms != 0) {
        emitter_note_field(out, key, new->key);
    }
}

static void emit_removed(struct emitter *out, struct emitter_key key, const struct collection *,
                         const struct element *element)
{
    emitter_variadic(out, "HDEL", key);
    emitter_bytes(out, element->key);
}

/* ---- undo ---- */

static struct member get(const struct collection *hash, struct slice name)
{
    struct element field;
    if (!field_find(hash, name, &field)) {
        return (struct member){0};
    }
    return (struct member){
        .exists = true, .value = field_value(&field), .expires_ms = field.expires_ms};
}

static void set(struct collection *hash, struct slice name, const struct member *field)
{
    if (field->exists) {
        (void)hash_put(hash, name, field->value, field->expires_ms);
    } else {
        (void)elements_delete(&hash->elements, name);
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *field,
                         bool is_new)
{
    if (!field->exists) {
        patcher->call(patcher, "hdel", &name, 1);
    }
    if (!field->exists || field->value.is_large) {
        return;
    }
    const struct slice pair[] = {name, field->value.bytes};
    patcher->call(patcher, is_new ? "hsetnx" : "hset", pair, 2);
    if (field->expires_ms != 0) {
        char time[24];
        (void)snprintf(time, sizeof time, "%" PRIu64, field->expires_ms);
        const struct slice words[] = {slice_of_string(time), slice_of_string("FIELDS"),
                                      slice_of_string("1"), name};
        patcher->call(patcher, "hpexpireat", words, 4);
    }
}

static const struct value_repair hash_repair = {.merge = members_merge,
                                                .patch = members_patch,
                                                .get = get,
                                                .set = set,
                                                .patch_member = patch_member};

/* ---- the row ---- */

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = element_value_string(field_value(element)),
                                  .has_name = true,
                                  .name = element->key};
}

static const struct value_transfer transfer = {
    .needs = ON_SERVER(hash_needs),
    .rdb_type = ON_SERVER(hash_rdb_type),
    .dump = ON_SERVER(hash_dump),
    .encoding = ON_SERVER(hash_encoding),
    .forms = {{.word = "hash", .width = 2, .large = 1 << 1, .add = ON_SERVER(add_field)},
              {.word = "expiring-hash",
               .width = 3,
               .large = 1 << 1,
               .is_valid = ON_SERVER(hash_load_is_valid),
               .add = ON_SERVER(add_expiring_field)}},
    .emit_diff = ON_SERVER(compare_members),
    .emit_added = ON_SERVER(emit_added),
    .emit_removed = ON_SERVER(emit_removed),
    .repair = SERVER_OBJECT(hash_repair),
};

const struct value_kind hash_kind = {
    .name = "hash",
    .noun = "a hash",
    .group = "hash",
    .read_command = "hgetall",
    .read_arguments = "",
    .event_class = EVENT_HASH,
    .shape = {.is_sorted = true,
              .has_values = true,
              .has_members = true,
              .has_large_elements = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
