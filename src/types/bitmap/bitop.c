/* BITOP: combines the bits of several strings, block by block. */
#include "types/bitmap/bitmap.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/pause.h"
#include "base/vectorized.h"
#include "store/commands/arguments.h"

#include <stdlib.h>

enum bit_operation {
    BITS_AND,
    BITS_OR,
    BITS_XOR,
    BITS_NOT,
    /* The rest need the newer call. */
    BITS_ONE,   /* in exactly one source */
    BITS_DIFF,  /* in the first source and in no other */
    BITS_DIFF1, /* in another source, but not in the first */
    BITS_ANDOR, /* in the first source and in another */
    BIT_OPERATIONS,
};

/* Returns BIT_OPERATIONS for an unknown word. */
static enum bit_operation operation_named(struct slice word)
{
    static const char *const words[BIT_OPERATIONS] = {"and", "or",   "xor",   "not",
                                                      "one", "diff", "diff1", "andor"};
    return (enum bit_operation)slice_find_word(word, words, BIT_OPERATIONS);
}

static bool check_operation(struct store *store, enum bit_operation operation, size_t source_count)
{
    if (operation == BIT_OPERATIONS || (operation > BITS_NOT && !store->is_newer)) {
        return fail_syntax(store);
    }
    if (operation == BITS_NOT && source_count != 1) {
        return fail(store, "ERR BITOP NOT must be called with a single source key.");
    }
    return operation < BITS_DIFF || source_count >= 2 ||
           fail_with(store, "ERR BITOP %s must be called with at least two source keys.",
                     operation == BITS_DIFF    ? "DIFF"
                     : operation == BITS_DIFF1 ? "DIFF1"
                                               : "ANDOR");
}

/* What a BITOP combines. Zeros follow each source, up to the size of the largest one. */
struct sources {
    enum bit_operation operation;
    struct string_value *strings;
    size_t count;
    size_t size;
};

/* Puts an error and returns false if a key has another type. */
static bool read_sources(struct store *store, struct reader keys, struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        struct item room;
        const struct item *item = map_find(&store->map, reader_sized(&keys), &room);
        if (!fits_type(store, item == NULL || item_is_string(item))) {
            return false;
        }
        sources->strings[i] = string_value_of(item);
        const size_t size = sources->strings[i].size;
        sources->size = size > sources->size ? size : sources->size;
    }
    return true;
}

/* Whether no source has a bit that is 1 in the block that begins at `from`. */
static bool is_gap(const struct sources *sources, size_t from)
{
    for (size_t i = 0; i < sources->count; i++) {
        const struct string_value *string = &sources->strings[i];
        if (from < string->size &&
            !string_value_is_gap(string_value_piece(string, from, from + 1))) {
            return false;
        }
    }
    return true;
}

/* Returns `size` bytes of a source. They are copied to `room` only if some are not stored. */
static const uint8_t *read_block(const struct string_value *string, size_t from, size_t size,
                                 uint8_t room[STRING_BLOCK_SIZE])
{
    pause_point(size / 8);
    if (from + size <= string->size) {
        const struct slice piece = string_value_piece(string, from, from + size);
        if (piece.size == size) {
            return piece.data;
        }
    }
    string_value_read(string, from, size, room);
    return room;
}

/* Computes AND, OR, XOR or DIFF. `result` may be one of the operands. */
VECTORIZED static void combine_two(enum bit_operation operation, const uint8_t *left,
                                   const uint8_t *right, size_t size, uint8_t *result)
{
    for (size_t i = 0; i < size; i++) {
        result[i] = (uint8_t)(operation == BITS_AND   ? left[i] & right[i]
                              : operation == BITS_OR  ? left[i] | right[i]
                              : operation == BITS_XOR ? left[i] ^ right[i]
                                                      : left[i] & ~right[i]);
    }
}

/* The newer operations, which depend on the first source, and on how many others have a bit. */
static void combine_with_first(const struct sources *sources, size_t from, size_t size,
                               const uint8_t *first, uint8_t result[STRING_BLOCK_SIZE])
{
    const enum bit_operation operation = sources->operation;
    uint8_t room[STRING_BLOCK_SIZE];
    uint8_t any[STRING_BLOCK_SIZE];
    uint8_t several[STRING_BLOCK_SIZE];
    memset(any, 0, size);
    memset(several, 0, size);
    for (size_t source = 1; source < sources->count; source++) {
        const uint8_t *other = read_block(&sources->strings[source], from, size, room);
        for (size_t i = 0; i < size; i++) {
            several[i] |= any[i] & other[i];
            any[i] |= other[i];
        }
    }
    if (operation == BITS_ONE) {
        combine_two(BITS_XOR, first, any, size, result);
        combine_two(BITS_DIFF, result, several, size, result);
    } else if (operation == BITS_DIFF1) {
        combine_two(BITS_DIFF, any, first, size, result);
    } else {
        combine_two(operation == BITS_DIFF ? BITS_DIFF : BITS_AND, first, any, size, result);
    }
}

/* Computes the block of the result that begins at `from`, and returns its bytes. */
static struct slice combine(const struct sources *sources, size_t from,
                            uint8_t result[STRING_BLOCK_SIZE])
{
    const size_t size = least(sources->size - from, STRING_BLOCK_SIZE);
    uint8_t room[STRING_BLOCK_SIZE];
    const uint8_t *left = read_block(&sources->strings[0], from, size, result);
    if (sources->operation > BITS_NOT) {
        combine_with_first(sources, from, size, left, result);
        return slice_of(result, size);
    }
    if (sources->operation == BITS_NOT) {
        combine_two(BITS_XOR, left, memset(room, 0xff, size), size, result);
        return slice_of(result, size);
    }
    for (size_t source = 1; source < sources->count; source++) {
        const uint8_t *right = read_block(&sources->strings[source], from, size, room);
        combine_two(sources->operation, left, right, size, result);
        left = result;
    }
    return slice_of(left, size);
}

static void note_overwrite(struct store *store, const struct item *before)
{
    if (before != NULL) {
        event_overwritten(&store->map, before->key, before->type, TYPE_STRING);
    }
}

static void store_small(struct store *store, const struct sources *sources,
                        struct slice destination)
{
    uint8_t block[STRING_BLOCK_SIZE];
    buf_clear(&store->value);
    for (size_t from = 0; from < sources->size; from += STRING_BLOCK_SIZE) {
        buf_append_slice(&store->value, combine(sources, from, block));
    }
    struct item_place place;
    const struct item *item = map_locate(&store->map, destination, &place);
    if (sources->size > 0) {
        note_overwrite(store, item);
        map_put(&store->map, &place, destination, buf_slice(&store->value), 0);
    } else if (item != NULL) {
        map_delete(&store->map, item);
    }
}

static bool is_computed(const struct sources *sources, size_t from)
{
    return sources->operation == BITS_NOT || !is_gap(sources, from);
}

static uint64_t computed_size(const struct sources *sources)
{
    uint64_t size = 0;
    for (size_t from = 0; from < sources->size; from += STRING_BLOCK_SIZE) {
        size += is_computed(sources, from) ? STRING_BLOCK_SIZE : 0;
    }
    return size;
}

/* Only sets the status if the result exceeds the memory budget. */
static void store_large(struct store *store, const struct sources *sources,
                        struct slice destination, struct reply *reply)
{
    uint8_t block[STRING_BLOCK_SIZE];
    struct string_value result = {0};
    /* The leader predicts the size for an entry (growth.h), and this does so for a script. */
    if (store->notes != NULL && !growth_fits(store, computed_size(sources), reply)) {
        return;
    }
    string_value_write(&result, sources->size, slice_of(NULL, 0));
    for (size_t from = 0; from < sources->size; from += STRING_BLOCK_SIZE) {
        if (is_computed(sources, from)) {
            string_value_write(&result, from, combine(sources, from, block));
            if (!growth_fits(store, string_value_weight(&result), reply)) {
                string_value_drop(&result, &store->map.garbage);
                return;
            }
        }
    }
    struct item_place place;
    note_overwrite(store, map_locate(&store->map, destination, &place));
    string_value_store(&store->map, &place, destination, &result, 0);
}

/* Entries without a budget count gaps like stored bytes, although BITOP skips them. */
static uint64_t bitop_work(const struct store *store, const struct sources *sources)
{
    uint64_t size = sources->size;
    uint64_t gaps_work = 0;
    if (executor_logs_budget(store) && sources->operation != BITS_NOT) {
        uint64_t stored = 0;
        for (size_t i = 0; i < sources->count; i++) {
            stored += string_read_size(&sources->strings[i], sources->strings[i].size);
        }
        gaps_work = size / STRING_BLOCK_SIZE * WORK_ELEMENT_READ * sources->count;
        size = stored < size ? stored : size;
    }
    const uint64_t work = value_rewrite_work(0, size) + size * sources->count;
    return work_estimate(store, work / 6, work) + gaps_work;
}

void execute_bitop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct sources sources = {.operation = operation_named(reader_sized(arguments))};
    const struct slice destination = reader_sized(arguments);
    sources.count = reader_count_sized(*arguments);
    if (!check_operation(store, sources.operation, sources.count)) {
        return;
    }
    sources.strings = memory_new(sources.count, sizeof *sources.strings);
    if (read_sources(store, *arguments, &sources) &&
        spend_work(store, bitop_work(store, &sources), reply)) {
        if (sources.size > VALUE_SIZE_MAX) {
            store_large(store, &sources, destination, reply);
        } else {
            store_small(store, &sources, destination);
        }
        reply_put_integer(&store->page, (int64_t)sources.size);
    }
    free(sources.strings);
}
