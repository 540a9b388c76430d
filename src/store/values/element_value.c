#include "store/values/element_value.h"

#include "base/amounts.h"
#include "store/values/collection.h"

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
