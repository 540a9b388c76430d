#include "state/commands/dump/dump.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "state/rdb/lzf.h"
#include "state/rdb/write.h"
#include "state/types/hash/hash_fields.h"
#include "state/types/sorted_set/sorted_set.h"
#include "state/values/element_value.h"
#include "state/values/string_value.h"

#include <stdlib.h>

/* Up to these limits, Redis 7.0 packs the elements of a collection into one string. */
enum {
    HASH_COUNT_MAX = 512,
    SET_COUNT_MAX = 512,
    SORTED_SET_COUNT_MAX = 128,
    PACKED_ELEMENT_MAX = 64, /* bytes of each */
    LIST_NODE_MAX = 8192,    /* bytes of each part of a list */
    LIST_NODE_SPARE = 8,     /* Redis guesses the size of an element, rather too high. */
};

enum { CHUNK_SIZE = 256 * 1024 }; /* of a large string, between two pause points */

/* ---- how a value is packed ---- */

/* Whether the elements of a hash or sorted set are few and short. */
static bool is_small(const struct collection *collection, size_t key_max, uint64_t count_max)
{
    struct elements_place place;
    struct element element;
    if (elements_count(&collection->elements) > count_max) {
        return false;
    }
    elements_seek(&collection->elements, 0, &place);
    while (elements_next(&collection->elements, &place, &element)) {
        if (element.key.size > key_max || element.value.size > PACKED_ELEMENT_MAX ||
            element.is_large) {
            return false;
        }
    }
    return true;
}

static bool has_only_integers(const struct collection *set)
{
    struct elements_place place;
    struct element element;
    int64_t number;
    if (elements_count(&set->elements) > SET_COUNT_MAX) {
        return false;
    }
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        if (!rdb_is_integer(element.key, &number)) {
            return false;
        }
    }
    return true;
}

static bool has_expiring_fields(const struct collection *hash)
{
    struct elements_place place;
    struct element field;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field)) {
        if (field.expires_ms != 0 && hash_has(hash, &field)) {
            return true;
        }
    }
    return false;
}

enum rdb_type dump_type(const struct item *item, uint64_t time_ms)
{
    const enum value_type type = item->type & ITEM_TYPE;
    if (type == TYPE_STRING) {
        return RDB_STRING;
    }
    const struct collection collection = collection_of_item(item, time_ms);
    switch (type) {
    case TYPE_HASH:
        return item->fields_ms != 0 && has_expiring_fields(&collection)    ? RDB_HASH_EXPIRING
               : is_small(&collection, PACKED_ELEMENT_MAX, HASH_COUNT_MAX) ? RDB_HASH_LISTPACK
                                                                           : RDB_HASH;
    case TYPE_SET:
        return has_only_integers(&collection) ? RDB_SET_INTSET : RDB_SET;
    case TYPE_SORTED_SET:
        return is_small(&collection, SCORE_SIZE + PACKED_ELEMENT_MAX, SORTED_SET_COUNT_MAX)
                   ? RDB_SORTED_SET_LISTPACK
                   : RDB_SORTED_SET;
    case TYPE_LIST:
        return RDB_LIST_LISTPACKS;
    default:
        return RDB_STREAM_2;
    }
}

/* ---- collections ---- */

/* Puts a string in blocks, which is not compressed. */
static void put_large(const struct string_value *string, struct buf *out)
{
    rdb_put_length(out, string->size);
    uint8_t *bytes = buf_extend(out, string->size);
    for (size_t at = 0; at < string->size; at += CHUNK_SIZE) {
        const size_t size = least(string->size - at, CHUNK_SIZE);
        string_value_read(string, at, size, bytes + at);
        pause_point(size);
    }
}

/* A match never reaches back before its chunk, so the compressed chunks form one valid string. */
static void dump_compressed_string(const struct item *item, struct buf *out)
{
    enum { SAVED_MIN = 16 };
    const struct string_value string = string_value_of(item);
    struct buf chunk = {0};
    struct buf compressed = {0};
    for (size_t at = 0; at < string.size; at += chunk.size) {
        const size_t size = string.size - at < CHUNK_SIZE ? string.size - at : CHUNK_SIZE;
        buf_clear(&chunk);
        string_value_read(&string, at, size, buf_extend(&chunk, size));
        pause_point(3 * size);
        CHECK(lzf_compress(buf_slice(&chunk), SIZE_MAX, &compressed));
    }
    const bool is_smaller = compressed.size + SAVED_MIN <= string.size;
    if (is_smaller) {
        rdb_put_compressed(out, buf_slice(&compressed), string.size);
    }
    buf_done(&chunk);
    buf_done(&compressed);
    if (!is_smaller) {
        put_large(&string, out);
    }
}

static void put_value(struct element_value value, struct buf *out)
{
    if (value.is_large) {
        const struct string_value string = element_value_string(value);
        put_large(&string, out);
    } else {
        rdb_put_string(out, value.bytes);
    }
}

static void put_listpack(struct buf *listpack, size_t count, struct buf *out)
{
    listpack_end(listpack, count);
    rdb_put_packed(out, buf_slice(listpack));
    buf_clear(listpack);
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
        if (hash_has(hash, &field)) {
            listpack_put(&listpack, field.key);
            listpack_put(&listpack, field.value);
            count += 2;
        }
    }
    put_listpack(&listpack, count, out);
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
        first_ms = is_earlier && hash_has(hash, &field) ? field.expires_ms : first_ms;
    }
    if (form == EXPIRIES_REDIS) {
        buf_put_u64(out, first_ms);
    }
    rdb_put_length(out, hash_count(hash));
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field)) {
        pause_point(DUMP_ELEMENT_WORK);
        if (!hash_has(hash, &field)) {
            continue;
        }
        if (form == EXPIRIES_REDIS) {
            rdb_put_length(out, field.expires_ms == 0 ? 0 : field.expires_ms - first_ms + 1);
        }
        rdb_put_string(out, field.key);
        put_value(field_value(&field), out);
        if (form == EXPIRIES_VALKEY) {
            buf_put_u64(out, field.expires_ms == 0 ? UINT64_MAX : field.expires_ms);
        }
    }
}

static int compare_numbers(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a;
    const int64_t right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

/* Puts integers in their order, in as many bytes each as the largest one needs. */
static void dump_integers(const struct collection *set, struct buf *out)
{
    int64_t numbers[SET_COUNT_MAX] = {0};
    struct elements_place place;
    struct element element;
    size_t count = 0;
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        CHECK(rdb_is_integer(element.key, &numbers[count]));
        count++;
    }
    qsort(numbers, count, sizeof numbers[0], compare_numbers);
    const int64_t low = numbers[0];
    const int64_t high = numbers[count - 1];
    const uint32_t width = low >= INT16_MIN && high <= INT16_MAX   ? 2
                           : low >= INT32_MIN && high <= INT32_MAX ? 4
                                                                   : 8;
    struct buf bytes = {0};
    buf_put_u32(&bytes, width);
    buf_put_u32(&bytes, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        uint8_t number[8];
        put_u64(number, (uint64_t)numbers[i]);
        buf_append(&bytes, number, width);
    }
    rdb_put_packed(out, buf_slice(&bytes));
    buf_done(&bytes);
}

static void dump_set(const struct collection *set, struct buf *out)
{
    struct elements_place place;
    struct element element;
    rdb_put_length(out, elements_count(&set->elements));
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        pause_point(DUMP_ELEMENT_WORK);
        rdb_put_string(out, element.key);
    }
}

/* A score is a number if it is a whole one. */
static void put_score(struct buf *listpack, double score)
{
    const double whole_max = 4e18;
    char text[DOUBLE_TEXT_SIZE_MAX];
    if (score > -whole_max && score < whole_max && (double)(int64_t)score == score) {
        listpack_put_number(listpack, (int64_t)score);
    } else {
        const size_t size = number_format_double(score, text);
        listpack_put(listpack, slice_of(text, size));
    }
}

static void dump_small_sorted_set(const struct collection *set, struct buf *out)
{
    struct elements_place place;
    struct element element;
    struct buf listpack = {0};
    listpack_begin(&listpack);
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        const struct scored_member member = sorted_set_decode(&element);
        listpack_put(&listpack, member.member);
        put_score(&listpack, member.score);
    }
    put_listpack(&listpack, 2 * elements_count(&set->elements), out);
    buf_done(&listpack);
}

/* The greatest score comes first: so Redis adds each member in front when it reads them. */
static void dump_sorted_set(const struct collection *set, struct buf *out)
{
    const uint64_t count = elements_count(&set->elements);
    struct elements_walk *walk = memory_new(1, sizeof *walk);
    struct element element;
    rdb_put_length(out, count);
    elements_walk_begin(&set->elements, count, true, walk);
    while (elements_walk_next(walk, &element)) {
        const struct scored_member member = sorted_set_decode(&element);
        uint64_t bits;
        memcpy(&bits, &member.score, sizeof bits);
        pause_point(DUMP_ELEMENT_WORK);
        rdb_put_string(out, member.member);
        buf_put_u64(out, bits);
    }
    free(walk);
}

/* A list consists of listpacks, each of which has some 8 KiB. A large element stands alone. */
static void dump_list(const struct collection *list, struct buf *out)
{
    enum { CONTAINER_PLAIN = 1, CONTAINER_LISTPACK = 2 };
    struct elements_place place;
    struct element element;
    struct buf listpack = {0};
    struct buf nodes = {0};
    size_t in_node = 0;
    uint64_t node_count = 0;
    listpack_begin(&listpack);
    elements_seek(&list->elements, 0, &place);
    for (bool is_end = false; !is_end;) {
        pause_point(DUMP_ELEMENT_WORK);
        is_end = !elements_next(&list->elements, &place, &element);
        if (in_node > 0 &&
            (is_end || element.is_large ||
             listpack.size + element.key.size + 1 + LIST_NODE_SPARE > LIST_NODE_MAX)) {
            rdb_put_length(&nodes, CONTAINER_LISTPACK);
            put_listpack(&listpack, in_node, &nodes);
            listpack_begin(&listpack);
            node_count++;
            in_node = 0;
        }
        if (!is_end && element.is_large) {
            rdb_put_length(&nodes, CONTAINER_PLAIN);
            put_value(list_element_value(&element), &nodes);
            node_count++;
        } else if (!is_end) {
            listpack_put(&listpack, element.key);
            in_node++;
        }
    }
    rdb_put_length(out, node_count);
    buf_append_slice(out, buf_slice(&nodes));
    buf_done(&listpack);
    buf_done(&nodes);
}

void dump_value(const struct item *item, uint64_t time_ms, enum rdb_type type, struct buf *out)
{
    if (item->type == TYPE_LARGE_STRING) {
        const struct string_value string = string_value_of(item);
        put_large(&string, out);
        return;
    }
    if (type == RDB_STRING) {
        rdb_put_string(out, item->value);
        return;
    }
    const struct collection collection = collection_of_item(item, time_ms);
    switch (type) {
    case RDB_HASH:
    case RDB_HASH_EXPIRING:
        dump_hash(&collection, type == RDB_HASH ? EXPIRIES_NONE : EXPIRIES_REDIS, out);
        break;
    case RDB_HASH_LISTPACK:
        dump_small_hash(&collection, out);
        break;
    case RDB_SET:
        dump_set(&collection, out);
        break;
    case RDB_SET_INTSET:
        dump_integers(&collection, out);
        break;
    case RDB_SORTED_SET:
        dump_sorted_set(&collection, out);
        break;
    case RDB_SORTED_SET_LISTPACK:
        dump_small_sorted_set(&collection, out);
        break;
    case RDB_LIST_LISTPACKS:
        dump_list(&collection, out);
        break;
    default:
        dump_stream(&collection, out);
    }
}

bool dump_key(const struct item *item, uint64_t time_ms, unsigned version, struct buf *out)
{
    const enum rdb_type own = dump_type(item, time_ms);
    const bool loses_expiries = own == RDB_HASH_EXPIRING && version < RDB_VERSION_FIELDS;
    const bool is_valkey_hash = own == RDB_HASH_EXPIRING && version >= RDB_VERSION_VALKEY;
    const enum rdb_type type = loses_expiries ? RDB_HASH : own;
    buf_put_u8(out, is_valkey_hash ? (uint8_t)RDB_VALKEY_HASH_EXPIRING : (uint8_t)type);
    rdb_put_string(out, item->key);
    if (is_valkey_hash) {
        const struct collection hash = collection_of_item(item, time_ms);
        dump_hash(&hash, EXPIRIES_VALKEY, out);
    } else if (item->type == TYPE_LARGE_STRING) {
        dump_compressed_string(item, out);
    } else {
        dump_value(item, time_ms, type, out);
    }
    return !loses_expiries;
}
