#include "store/values/scan_cursor.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/hash.h"
#include "store/values/collection.h"
#include "store/values/map.h"
#include "store/values/value_kind.h"

enum {
    AFTER_BITS = 20, /* of which the last ones are an exponent */
    EXPONENT_BITS = 4,
    EXPONENT_MAX = (1 << EXPONENT_BITS) - 1,
    MANTISSA_BITS = AFTER_BITS - EXPONENT_BITS,
    /* With an exponent, a mantissa begins with a 1. If a 0 is there, a shard follows, and then a
     * short mantissa, whose exponent is higher than the field says. */
    SHARD_BITS = 4,
    SHORT_MANTISSA_BITS = MANTISSA_BITS - 1 - SHARD_BITS,
    SHORT_EXPONENT_BIAS = 3,
    SIZE_BITS = 5,
    SIZE_MODULUS = 1 << SIZE_BITS,
    BYTE_BITS = 8,
    HASH_BITS = 20,
    SPARE_MAX = 48,
    LOOK_BYTES_MAX = 16 * 1024 * 1024, /* of the keys that a search looks at */
    COMPARED_PER_BYTE = 32,            /* bytes of a long prefix that count as one of these */
};

STATIC_CHECK(AFTER_BITS + SIZE_BITS + BYTE_BITS + HASH_BITS == 53,
             "a double holds every cursor without a loss");

/* How far around the expected place a search looks, one after the other. All of it takes about ten
 * milliseconds, after very many keys have come or gone. */
static const uint64_t reaches[] = {8, 256, 8192, 65536};

/* ---- sorted keys ---- */

/* Returns the keys of a database, or the elements of a collection; none if there is nothing to look
 * at. */
static struct elements keys_of(const struct map *map, const struct scanned *scanned)
{
    const struct elements none = {.is_sorted = true};
    if (map == NULL || scanned->database >= map->database_count) {
        return none;
    }
    const struct items *items = &map->databases[scanned->database].items;
    struct item room;
    const struct item *item = scanned->has_target ? items_get(items, scanned->target, &room) : NULL;
    if (item == NULL) {
        return scanned->has_target ? none : items->elements;
    }
    if (!value_kind(item->type)->shape.has_members) {
        return none;
    }
    const struct collection collection = collection_of_item(item, map->time_ms);
    return *collection_by_key(&collection);
}

/* Returns how many keys are less than `key`, or equal to it. */
static uint64_t keys_up_to(const struct elements *keys, struct slice key)
{
    struct elements_place place;
    const bool is_found = elements_find(keys, key, &place);
    return elements_rank(keys, &place) + is_found;
}

static bool walk_next(const struct elements *keys, struct elements_place *place,
                      struct slice *ret_key)
{
    struct element element;
    const bool is_found = elements_next(keys, place, &element);
    *ret_key = is_found ? element.key : slice_of(NULL, 0);
    return is_found;
}

/* ---- numbers ---- */

/* The hash of a text, byte by byte. */
static const uint64_t hash_start = 0xcbf29ce484222325;

static uint64_t hash_extend(uint64_t hash, struct slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        hash = (hash ^ bytes.data[i]) * 0x100000001b3;
    }
    return hash;
}

static uint64_t hash_end(uint64_t hash)
{
    return (hash ^ hash >> 32) * 0x9e3779b97f4a7c15 >> (64 - HASH_BITS);
}

static uint64_t hash_of(struct slice prefix)
{
    if (prefix.size > SHORT_KEY_SIZE_MAX) {
        return hash_end(hash_bytes_seeded(prefix.data, prefix.size, hash_start));
    }
    return hash_end(hash_extend(hash_start, prefix));
}

/* What a cursor says. */
struct fields {
    uint64_t after; /* how many keys follow the position, about */
    uint64_t error; /* by how many that can be wrong */
    unsigned size;  /* of the prefix, modulo SIZE_MODULUS */
    uint8_t byte;
    uint64_t hash;
    unsigned shard;
};

/* Returns the first field. */
static uint64_t encode_after(uint64_t after, uint64_t shard)
{
    const unsigned bits = shard == 0 ? MANTISSA_BITS : SHORT_MANTISSA_BITS;
    const unsigned bias = shard == 0 ? 0 : SHORT_EXPONENT_BIAS;
    uint64_t exponent = shard == 0 ? 0 : 1;
    for (; after >> (exponent + bias) >= 1U << bits && exponent < EXPONENT_MAX; exponent++) {
    }
    const uint64_t mantissa = least(after >> (exponent + bias), (1U << bits) - 1);
    return (shard << bits | mantissa) << EXPONENT_BITS | exponent;
}

static uint64_t encode(uint64_t after, unsigned shard, struct slice prefix, uint8_t byte)
{
    uint64_t cursor = hash_of(prefix);
    cursor = cursor << BYTE_BITS | byte;
    cursor = cursor << SIZE_BITS | prefix.size % SIZE_MODULUS;
    return cursor << AFTER_BITS | encode_after(after, shard);
}

static uint64_t take(uint64_t *cursor, unsigned bits)
{
    const uint64_t field = *cursor & (((uint64_t)1 << bits) - 1);
    *cursor >>= bits;
    return field;
}

static struct fields decode(uint64_t cursor)
{
    struct fields fields;
    uint64_t exponent = take(&cursor, EXPONENT_BITS);
    uint64_t mantissa = take(&cursor, MANTISSA_BITS);
    const bool has_shard = exponent > 0 && mantissa >> (MANTISSA_BITS - 1) == 0;
    exponent += has_shard ? SHORT_EXPONENT_BIAS : 0;
    fields.after = take(&mantissa, has_shard ? SHORT_MANTISSA_BITS : MANTISSA_BITS) << exponent;
    fields.shard = (unsigned)mantissa;
    fields.error = ((uint64_t)1 << exponent) - 1;
    fields.size = (unsigned)take(&cursor, SIZE_BITS);
    fields.byte = (uint8_t)take(&cursor, BYTE_BITS);
    fields.hash = cursor;
    return fields;
}

unsigned scan_cursor_shard(uint64_t cursor)
{
    return decode(cursor).shard;
}

uint64_t scan_cursor_first_of(unsigned shard)
{
    return encode_after(0, shard);
}

/* ---- the position of a cursor ---- */

static void set_position(struct slice prefix, uint8_t byte, struct buf *ret_position)
{
    buf_set(ret_position, prefix);
    buf_put_u8(ret_position, byte);
}

/* Whether the position with this prefix is less than the one that was found before. */
static bool is_first(struct slice prefix, uint8_t byte, const struct buf *position)
{
    if (position->size == 0) {
        return true;
    }
    const struct slice found = slice_of(position->data, position->size - 1);
    const size_t common = common_prefix_size(prefix, found);
    const uint8_t ours = common < prefix.size ? prefix.data[common] : byte;
    const uint8_t theirs = common < found.size ? found.data[common] : position->data[found.size];
    return ours < theirs || (ours == theirs && prefix.size < found.size);
}

/* The key that a search has looked at last. */
struct previous_key {
    struct slice key;
    /* Unfinished hashes of its short prefixes whose size fits the cursor. */
    uint64_t hashes[SHORT_KEY_SIZE_MAX / SIZE_MODULUS + 1];
};

/* Checks whether a short prefix of the key is the wanted one. Skips the prefixes below `size_min`,
 * whose hashes the previous key has left. */
static void try_short_prefixes(struct slice key, size_t size_min, uint64_t hashes[],
                               const struct fields *wanted, struct buf *ret_position)
{
    const size_t size_max = least(key.size, SHORT_KEY_SIZE_MAX);
    for (size_t i = 0, size = wanted->size; size <= size_max; i++, size += SIZE_MODULUS) {
        if (size < size_min) {
            continue;
        }
        const struct slice prefix = slice_of(key.data, size);
        hashes[i] = i == 0 ? hash_extend(hash_start, prefix)
                           : hash_extend(hashes[i - 1],
                                         slice_of(slice_end(prefix) - SIZE_MODULUS, SIZE_MODULUS));
        if (hash_end(hashes[i]) == wanted->hash && is_first(prefix, wanted->byte, ret_position)) {
            set_position(prefix, wanted->byte, ret_position);
        }
    }
}

static void try_long_prefix(struct slice prefix, const struct fields *wanted,
                            struct buf *ret_position)
{
    if (prefix.size > SHORT_KEY_SIZE_MAX && prefix.size % SIZE_MODULUS == wanted->size &&
        is_first(prefix, wanted->byte, ret_position) && hash_of(prefix) == wanted->hash) {
        set_position(prefix, wanted->byte, ret_position);
    }
}

/* Tries the prefixes of the next key. Returns the cost, which counts toward LOOK_BYTES_MAX. */
static size_t look_after(struct previous_key *previous, struct slice key,
                         const struct fields *wanted, struct buf *ret_position)
{
    const size_t common = common_prefix_size(previous->key, key);
    try_short_prefixes(key, previous->key.data == NULL ? 0 : common + 1, previous->hashes, wanted,
                       ret_position);
    previous->key = key;
    if (key.size <= SHORT_KEY_SIZE_MAX) {
        return key.size;
    }
    try_long_prefix(slice_of(key.data, common), wanted, ret_position);
    if (wanted->byte == 0) {
        try_long_prefix(key, wanted, ret_position);
    }
    return SHORT_KEY_SIZE_MAX + (wanted->byte == 0 ? key.size : common) / COMPARED_PER_BYTE;
}

/* Finds the first position that fits. If another prefix has the same hash, the scan goes on too
 * early and not too late. */
static void find(const struct elements *keys, uint64_t cursor, struct buf *ret_position)
{
    const struct fields wanted = decode(cursor);
    const uint64_t count = elements_count(keys);
    const uint64_t place = wanted.after < count ? count - wanted.after : 0;
    size_t looked_bytes = 0;
    bool is_all = count == 0;
    buf_clear(ret_position);
    for (size_t i = 0; i < sizeof reaches / sizeof reaches[0] && !is_all; i++) {
        const uint64_t reach = reaches[i] + wanted.error;
        const uint64_t first = place > reach ? place - reach : 0;
        struct elements_place walk;
        elements_seek(keys, first, &walk);
        struct previous_key previous = {0};
        struct slice key;
        for (uint64_t rank = first;
             rank < place + reach && looked_bytes < LOOK_BYTES_MAX && walk_next(keys, &walk, &key);
             rank++) {
            looked_bytes += look_after(&previous, key, &wanted, ret_position);
        }
        is_all = ret_position->size > 0 || (first == 0 && place + reach >= count);
    }
}

void scan_cursor_find(const struct map *map, const struct scanned *scanned, uint64_t cursor,
                      struct buf *ret_position)
{
    const struct elements keys = keys_of(map, scanned);
    buf_clear(ret_position);
    if (cursor != scan_cursor_first_of(scan_cursor_shard(cursor)) && keys.root != NULL) {
        find(&keys, cursor, ret_position);
    }
}

/* ---- the end of a page ---- */

uint32_t scan_cursor_spare(uint64_t wanted)
{
    return wanted / 2 + 2 < SPARE_MAX ? (uint32_t)(wanted / 2 + 2) : SPARE_MAX;
}

/* A place where the page may end: before the key. */
struct end {
    struct slice key;
    size_t prefix_size; /* what the key shares with the one before it */
    uint64_t after;     /* how many keys follow the place */
    bool is_tried;
};

/* Collects the places among the last keys, as far as they are behind `from`. */
static size_t list_ends(const struct elements *keys, struct slice from, struct slice last,
                        uint32_t spare, struct end ends[SPARE_MAX + 1])
{
    const uint64_t end = keys_up_to(keys, last);
    const uint64_t count = elements_count(keys);
    uint64_t rank = end > spare + 1 ? end - spare - 1 : 0;
    struct elements_place walk;
    elements_seek(keys, rank, &walk);
    struct slice before;
    struct slice key;
    size_t found = 0;
    if (end == 0 || !walk_next(keys, &walk, &before)) {
        return 0;
    }
    for (rank++; rank <= end && walk_next(keys, &walk, &key); rank++) {
        const size_t size = common_prefix_size(before, key);
        if (slice_compare(slice_of(key.data, size + 1), from) > 0) {
            ends[found++] = (struct end){.key = key, .prefix_size = size, .after = count - rank};
        }
        before = key;
    }
    return found;
}

uint64_t scan_cursor_choose(const struct map *map, const struct scanned *scanned, struct slice from,
                            struct slice last, uint32_t spare, struct buf *ret_position)
{
    const struct elements keys = keys_of(map, scanned);
    struct end ends[SPARE_MAX + 1];
    CHECK(spare <= SPARE_MAX);
    const size_t count = list_ends(&keys, from, last, spare, ends);
    for (size_t tries = 0; tries < count; tries++) {
        size_t first = 0;
        while (first + 1 < count && ends[first].is_tried) {
            first++;
        }
        struct end *best = &ends[first]; /* The shortest prefix is that of the most keys. */
        for (size_t i = first + 1; i < count; i++) {
            const bool is_better = !ends[i].is_tried && ends[i].prefix_size <= best->prefix_size;
            best = is_better ? &ends[i] : best;
        }
        best->is_tried = true;
        const struct slice prefix = slice_of(best->key.data, best->prefix_size);
        const uint8_t byte = best->key.data[best->prefix_size];
        const uint64_t cursor = encode(best->after, scanned->shard, prefix, byte);
        /* Another prefix nearby may have the same hash. */
        find(&keys, cursor, ret_position);
        if (slice_equal(buf_slice(ret_position), slice_of(best->key.data, best->prefix_size + 1))) {
            return cursor;
        }
    }
    /* This server may not know the next key yet. */
    set_position(last, 0, ret_position);
    return encode(1, scanned->shard, last, 0);
}
