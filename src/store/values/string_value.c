/*
 * Reasons for the design that string_value.h describes:
 *
 * Strings of up to VALUE_SIZE_MAX bytes stay contiguous, which is faster to read and compatible
 * with old snapshots.
 */
#include "store/values/string_value.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/tree/elements_node.h"
#include "store/values/collection.h"

#include <endian.h>
#include <stdlib.h>

static const uint8_t zeros[STRING_BLOCK_SIZE];

/* ---- reading ---- */

struct string_value string_value_of(const struct item *item)
{
    if (item == NULL || !item_has_trees(item)) {
        return string_value_of_bytes(item == NULL ? slice_of(NULL, 0) : item->value);
    }
    struct string_value string = {.blocks = collection_of_item(item, 0).elements};
    struct slice size;
    CHECK(item_is_string(item) && elements_get(&string.blocks, slice_of(NULL, 0), &size));
    string.size = get_u32(size.data);
    return string;
}

/* Returns the key of the block that has the byte at this offset. */
static uint32_t block_key(size_t offset)
{
    return htobe32((uint32_t)(offset / STRING_BLOCK_SIZE));
}

/* Returns what is stored of the block that has the byte at this offset. */
static struct slice stored_block(const struct string_value *string, size_t offset)
{
    const uint32_t key = block_key(offset);
    struct slice block = {0};
    (void)elements_get(&string->blocks, slice_of(&key, sizeof key), &block);
    return block;
}

struct slice string_value_piece(const struct string_value *string, size_t from, size_t end)
{
    CHECK(from < end && end <= string->size);
    if (!string_value_has_blocks(string)) {
        CHECK(string->bytes != NULL);
        return slice_of(string->bytes + from, end - from);
    }
    pause_point(least(end - from, STRING_BLOCK_SIZE) / PAUSE_COPIED_BYTES);
    const struct slice block = stored_block(string, from);
    const size_t at = from % STRING_BLOCK_SIZE;
    return at < block.size ? slice_of(block.data + at, least(block.size - at, end - from))
                           : slice_of(zeros, least(STRING_BLOCK_SIZE - at, end - from));
}

bool string_value_is_gap(struct slice piece)
{
    return piece.data == zeros;
}

void string_value_read(const struct string_value *string, size_t from, size_t size, uint8_t *out)
{
    const size_t end = least(from + size, string->size);
    size_t done = 0;
    while (from + done < end) {
        const struct slice piece = string_value_piece(string, from + done, end);
        memcpy(out + done, piece.data, piece.size);
        done += piece.size;
    }
    if (done < size) {
        memset(out + done, 0, size - done);
    }
}

/* ---- strings that their user owns ---- */

struct string_value string_value_copy(const struct string_value *string)
{
    if (string_value_has_blocks(string)) {
        elements_share(string->blocks.root);
        return *string;
    }
    struct string_value copy = {0};
    string_value_write(&copy, 0, slice_of(string->bytes, string->size));
    return copy;
}

static struct slice without_last_zeros(struct slice bytes)
{
    while (bytes.size >= 8 && get_u64(bytes.data + bytes.size - 8) == 0) {
        bytes.size -= 8;
    }
    while (bytes.size > 0 && bytes.data[bytes.size - 1] == 0) {
        bytes.size--;
    }
    return bytes;
}

bool string_value_keeps_blocks(const struct string_value *string, size_t offset, size_t size)
{
    return offset % STRING_BLOCK_SIZE + size < stored_block(string, offset).size;
}

/* Overwrites stored bytes of one block in place. */
static void patch_block(struct elements *blocks, size_t offset, struct slice bytes)
{
    const uint32_t key = block_key(offset);
    struct elements_place place;
    CHECK(elements_find(blocks, slice_of(&key, sizeof key), &place));
    elements_patch_value(blocks, &place, offset % STRING_BLOCK_SIZE, bytes);
}

/* Overwrites bytes that are all in one block. */
static void write_block(struct string_value *string, size_t offset, struct slice bytes)
{
    pause_point(2 * STRING_BLOCK_SIZE / PAUSE_COPIED_BYTES);
    uint8_t room[STRING_BLOCK_SIZE];
    const struct slice before = stored_block(string, offset);
    const size_t at = offset % STRING_BLOCK_SIZE;
    if (at + bytes.size < before.size) { /* The last byte stays, so the block keeps its size. */
        patch_block(&string->blocks, offset, bytes);
        return;
    }
    struct slice after = bytes;
    if (at > 0) {
        const struct string_value block = string_value_of_bytes(before);
        after = slice_of(room, at + bytes.size);
        string_value_read(&block, 0, at, room);
        memcpy(room + at, bytes.data, bytes.size);
    }
    after = without_last_zeros(after);
    const uint32_t key = block_key(offset);
    if (after.size > 0) {
        (void)elements_put(&string->blocks, slice_of(&key, sizeof key), after);
    } else {
        (void)elements_delete(&string->blocks, slice_of(&key, sizeof key));
    }
}

void string_value_write(struct string_value *string, size_t offset, struct slice bytes)
{
    CHECK(offset + bytes.size <= STRING_SIZE_MAX && (bytes.data != NULL || bytes.size == 0));
    const bool is_new = !string_value_has_blocks(string);
    if (is_new) {
        CHECK(string->size == 0);
        string->blocks = collection_new(TYPE_STRING).elements;
        string->blocks.has_digest = true;
    }
    if (is_new || offset + bytes.size > string->size) {
        uint8_t size[4];
        string->size = offset + bytes.size;
        put_u32(size, (uint32_t)string->size);
        (void)elements_put(&string->blocks, slice_of(NULL, 0), slice_of(size, sizeof size));
    }
    for (size_t done = 0; done < bytes.size;) {
        const size_t room = STRING_BLOCK_SIZE - (offset + done) % STRING_BLOCK_SIZE;
        const size_t size = least(room, bytes.size - done);
        write_block(string, offset + done, slice_of(bytes.data + done, size));
        done += size;
    }
}

void string_value_drop(struct string_value *string, struct elements_garbage *garbage)
{
    struct elements_garbage at_once = {0};
    size_t nodes = SIZE_MAX;
    elements_drop(string->blocks.root, garbage != NULL ? garbage : &at_once);
    (void)elements_free_step(&at_once, &nodes);
    *string = (struct string_value){0};
}

/* ---- strings of keys ---- */

static struct item_trees trees_of(const struct string_value *string)
{
    return (struct item_trees){.elements = string->blocks.root,
                               .count = string->blocks.count,
                               .memory = string->blocks.memory,
                               .bytes = string->blocks.bytes,
                               .digest = string->blocks.digest};
}

/* Returns the first `size` bytes of a string, which the caller frees. */
static uint8_t *flatten(const struct string_value *string, size_t size)
{
    uint8_t *bytes = memory_grow(NULL, size + 1);
    string_value_read(string, 0, size, bytes);
    return bytes;
}

void string_value_store(struct map *map, struct item_place *place, struct slice key,
                        struct string_value *string, uint64_t expires_ms)
{
    if (string->size <= VALUE_SIZE_MAX) {
        uint8_t *bytes = flatten(string, string->size);
        map_put(map, place, key, slice_of(bytes, string->size), expires_ms);
        free(bytes);
        string_value_drop(string, &map->garbage);
        return;
    }
    const struct item_trees trees = trees_of(string);
    map_put_typed(map, place, key, slice_of(&trees, sizeof trees), TYPE_LARGE_STRING, expires_ms,
                  0);
    *string = (struct string_value){0};
}

size_t string_value_write_key(struct map *map, struct slice key, size_t offset, struct slice bytes)
{
    struct item_place place;
    const struct item *item = map_locate(map, key, &place);
    const uint64_t expires_ms = item == NULL ? 0 : item->facts.expires_ms;
    struct string_value string = string_value_of(item);
    const size_t size = string.size > offset + bytes.size ? string.size : offset + bytes.size;
    if (string_value_has_blocks(&string)) {
        (void)items_own_value(&map->database->items, &place, &map->garbage);
        string_value_write(&string, offset, bytes);
        const struct item_trees trees = trees_of(&string);
        map_update_trees(map, &place, &trees, 0);
    } else if (size > VALUE_SIZE_MAX) {
        string = string_value_copy(&string);
        string_value_write(&string, offset, bytes);
        string_value_store(map, &place, key, &string, expires_ms);
    } else {
        uint8_t *changed = flatten(&string, size);
        slice_copy(changed + offset, bytes);
        map_put(map, &place, key, slice_of(changed, size), expires_ms);
        free(changed);
    }
    return size;
}

size_t string_value_check(const struct elements *blocks)
{
    struct elements_place place;
    struct element element;
    elements_seek(blocks, 0, &place);
    if (!elements_next(blocks, &place, &element) || element.key.size != 0 ||
        element.value.size != 4) {
        return 0;
    }
    const uint64_t size = get_u32(element.value.data);
    bool is_sound = size <= STRING_SIZE_MAX;
    while (is_sound && elements_next(blocks, &place, &element)) {
        const struct slice block = element.value;
        is_sound = element.key.size == 4 && block.size > 0 && block.size <= STRING_BLOCK_SIZE &&
                   block.data[block.size - 1] != 0;
        const uint64_t number = is_sound ? __builtin_bswap32(get_u32(element.key.data)) : 0;
        is_sound = is_sound && number * STRING_BLOCK_SIZE + block.size <= size;
    }
    return is_sound ? (size_t)size : 0;
}

/* ---- the values of elements ---- */

struct string_value element_value_string(struct element_value value)
{
    if (!value.is_large) {
        return string_value_of_bytes(value.bytes);
    }
    const struct large_element large = large_element_read(value.bytes);
    struct string_value string = {.size = (size_t)large.size,
                                  .blocks = collection_new(TYPE_STRING).elements};
    string.blocks.has_digest = true;
    string.blocks.root = large.root;
    string.blocks.count = large.count;
    string.blocks.memory = large.memory;
    string.blocks.bytes = large.bytes;
    string.blocks.digest = large.digest;
    return string;
}

struct element_value element_value_of(const struct string_value *string, struct large_element *room)
{
    CHECK(string_value_has_blocks(string));
    *room = (struct large_element){.root = string->blocks.root,
                                   .count = string->blocks.count,
                                   .memory = string->blocks.memory,
                                   .bytes = string->blocks.bytes,
                                   .digest = string->blocks.digest,
                                   .size = string->size};
    return (struct element_value){.bytes = slice_of(room, sizeof *room), .is_large = true};
}

struct slice element_value_flatten(struct element_value value, struct buf *scratch)
{
    if (!value.is_large) {
        return value.bytes;
    }
    const struct string_value string = element_value_string(value);
    buf_clear(scratch);
    string_value_read(&string, 0, string.size, buf_extend(scratch, string.size));
    return buf_slice(scratch);
}

/* Equal strings have equal digests: string_value.h. */
bool large_values_may_be_equal(struct element_value a, struct element_value b)
{
    return large_element_read(a.bytes).digest == large_element_read(b.bytes).digest;
}

/* Returns the next bytes of a string, and none at its end. */
static struct slice next_piece(const struct string_value *string, size_t from, bool ends_at_zero)
{
    if (from == string->size) {
        return slice_of(NULL, 0);
    }
    const struct slice piece = string_value_piece(string, from, string->size);
    const uint8_t *zero = ends_at_zero ? memchr(piece.data, 0, piece.size) : NULL;
    return zero == NULL ? piece : slice_of(piece.data, (size_t)(zero - piece.data));
}

int element_value_compare(struct element_value a, struct element_value b, bool ends_at_zero)
{
    const struct string_value left = element_value_string(a);
    const struct string_value right = element_value_string(b);
    for (size_t done = 0;;) {
        const struct slice of_left = next_piece(&left, done, ends_at_zero);
        const struct slice of_right = next_piece(&right, done, ends_at_zero);
        const size_t size = least(of_left.size, of_right.size);
        if (size == 0) {
            return (of_left.size > 0) - (of_right.size > 0);
        }
        const int order = memcmp(of_left.data, of_right.data, size);
        if (order != 0) {
            return order;
        }
        done += size;
    }
}
