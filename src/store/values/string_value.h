/*
 * Strings of any size. A string of up to VALUE_SIZE_MAX bytes is the value of its item. A larger
 * string is split into blocks, which are stored in a tree like the elements of a large collection
 * (collection.h). So snapshots, forks, RENAME and COPY share the blocks, and a write copies only
 * those it changes.
 *
 *     empty key                       size of the string u32
 *     number of a block, big-endian   its STRING_BLOCK_SIZE bytes, without the zeros at their end
 *
 * A block of zeros has no element, so a gap costs nothing. A string's form and elements depend only
 * on its bytes. So equal strings have equal digests, however they were written.
 *
 * To give a key the string of another item, in any database, use map_put_copy: it copies no block.
 */
#ifndef STORE_VALUES_STRING_VALUE_H
#define STORE_VALUES_STRING_VALUE_H

#include "base/limits.h"
#include "store/tree/large_element.h"
#include "store/values/map.h"

enum { STRING_BLOCK_SIZE = LIMIT(16 * 1024, 512) };

/* A string in either form. A zeroed struct is the empty string. */
struct string_value {
    size_t size;
    const uint8_t *bytes;   /* borrowed; only if there are no blocks */
    struct elements blocks; /* without a root if there are none */
};

/* ---- reading ---- */

/* Returns the value of a string item, or the empty string for NULL. It is valid until the next
 * write to the map. */
struct string_value string_value_of(const struct item *item);

static inline struct string_value string_value_of_bytes(struct slice bytes)
{
    return (struct string_value){.size = bytes.size, .bytes = bytes.data};
}

static inline bool string_value_has_blocks(const struct string_value *string)
{
    return string->blocks.root != NULL;
}

/* Returns what the blocks add to item_weight. */
static inline uint64_t string_value_weight(const struct string_value *string)
{
    return elements_weight(string->blocks.count, string->blocks.bytes);
}

/* Returns the contiguous chunk that starts at `from`. It has at least one byte, and does not extend
 * past `end`. Requires from < end <= size. Valid until the next write to the string. */
struct slice string_value_piece(const struct string_value *string, size_t from, size_t end);

/* Whether a chunk is part of a gap. A gap contains only zeros, so a search can skip it. */
bool string_value_is_gap(struct slice piece);

/* Copies `size` bytes from `from` on. Bytes past the end of the string read as zeros. */
void string_value_read(const struct string_value *string, size_t from, size_t size, uint8_t *out);

/* ---- strings owned by the caller ---- */

/* Returns a string in blocks that the caller owns, and that no write to the original changes. This
 * takes constant time if the original has blocks. */
struct string_value string_value_copy(const struct string_value *string);

/* Overwrites bytes of an owned string, which may be a zeroed struct. The string grows to at least
 * `offset` + bytes.size, which must not exceed STRING_SIZE_MAX. Zeros fill a gap. */
void string_value_write(struct string_value *string, size_t offset, struct slice bytes);

/* Whether every write of `size` bytes at the offset of a string in blocks only changes stored
 * bytes, and so needs no memory. */
bool string_value_keeps_blocks(const struct string_value *string, size_t offset, size_t size);

/* Releases an owned string. Blocks that nothing else shares go to the garbage, or are freed
 * immediately if `garbage` is NULL. */
void string_value_drop(struct string_value *string, struct elements_garbage *garbage);

/* ---- strings of keys ---- */

/* As map_put, with an owned string, which the item takes over. */
void string_value_store(struct map *map, struct item_place *place, struct slice key,
                        struct string_value *string, uint64_t expires_ms);

/* As string_value_write, for a key of the selected database that has a string or does not exist.
 * The key keeps its expiry. Neither slice may belong to the map. Returns the new size. */
size_t string_value_write_key(struct map *map, struct slice key, size_t offset, struct slice bytes);

/* Returns the size of the string whose blocks come from a snapshot, or 0 if they are damaged. */
size_t string_value_check(const struct elements *blocks);

/* ---- the values of elements ---- */

/*
 * The elements of lists and the values of hashes and streams, which may have STRING_SIZE_MAX bytes.
 * A large one is a string in blocks, to which its collection has a handle
 * (store/tree/large_element.h). Its blocks never change, so collections, snapshots and replies
 * share them.
 */

/* Returns the value of a list's element, or of a field. */
static inline struct element_value list_element_value(const struct element *element)
{
    return (struct element_value){.bytes = element->key, .is_large = element->is_large};
}

static inline struct element_value field_value(const struct element *field)
{
    return (struct element_value){.bytes = field->value, .is_large = field->is_large};
}

static inline size_t element_value_size(struct element_value value)
{
    return value.is_large ? (size_t)large_element_read(value.bytes).size : value.bytes.size;
}

/* Returns the value as a string, which is valid as long as the value is. */
struct string_value element_value_string(struct element_value value);

/* Wraps a string in blocks as a value. The handle is stored in `room`, and owns no reference. */
struct element_value element_value_of(const struct string_value *string,
                                      struct large_element *room);

/* Returns the bytes of a value. Those of a large one are copied into `scratch`. */
struct slice element_value_flatten(struct element_value value, struct buf *scratch);

/* Whether two large values may be equal. Takes constant time. */
bool large_values_may_be_equal(struct element_value a, struct element_value b);

/* Compares as slice_compare does. With `ends_at_zero`, a value ends at its first zero byte. */
int element_value_compare(struct element_value a, struct element_value b, bool ends_at_zero);

#endif
