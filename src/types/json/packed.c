#include "types/json/packed.h"

#include "base/amounts.h"
#include "base/decimal.h"
#include "base/double_bits.h"
#include "base/pause.h"

#include <math.h>

static double compact_double(int64_t digits, int decimals)
{
    return digits < 0 ? -decimal_to_double((uint64_t)-digits, -decimals)
                      : decimal_to_double((uint64_t)digits, -decimals);
}

double packed_double_of(const uint8_t *number)
{
    if (*number >= PACKED_COMPACT_DOUBLE) {
        return compact_double(packed_digits(number), (*number - PACKED_COMPACT_INTEGER) / 4);
    }
    return *number == PACKED_DOUBLE ? double_from_bits(get_u64(number + 1))
                                    : (double)packed_integer_of(number);
}

int packed_compare_numbers(const uint8_t *a, const uint8_t *b)
{
    const bool a_is_double = packed_type(a) == IS_DOUBLE;
    const bool b_is_double = packed_type(b) == IS_DOUBLE;
    if (a_is_double || b_is_double) {
        const double x = packed_double_of(a);
        const double y = packed_double_of(b);
        if (x != y || a_is_double == b_is_double) {
            return (x > y) - (x < y);
        }
    }
    /* A double that equals a rounded integer is an integer itself. */
    const packed_integer x =
        a_is_double ? (packed_integer)packed_double_of(a) : packed_integer_of(a);
    const packed_integer y =
        b_is_double ? (packed_integer)packed_double_of(b) : packed_integer_of(b);
    return (x > y) - (x < y);
}

/* ---- writing ---- */

/* Rounds a double to as many decimals as 31 bits always hold, which leaves 8 or 9 significant
 * digits. Returns false, and appends nothing, if that changes the number. */
static bool put_compact_double(struct buf *out, double number)
{
    const uint64_t bits = double_to_bits(number);
    const int twos = (int)(bits >> 52 & 0x7ff) - 1022; /* The magnitude is below 2^twos. */
    int decimals = (31 - twos) * 1233 / 4096;          /* times log10(2) */
    if (decimals < 1) {
        return false;
    }
    decimals = decimals < PACKED_DECIMALS_MAX ? decimals : PACKED_DECIMALS_MAX;
    int32_t digits = (int32_t)(number * decimal_to_double(1, decimals) + copysign(0.5, number));
    if (double_to_bits(compact_double(digits, decimals)) != bits) {
        return false;
    }
    for (; decimals > 3 && digits % 1000 == 0; decimals -= 3) {
        digits /= 1000;
    }
    for (; decimals > 1 && digits % 10 == 0; decimals--) {
        digits /= 10;
    }
    packed_put_compact(out, digits, decimals);
    return true;
}

void packed_put_double(struct buf *out, double number, bool is_compact)
{
    if (!is_compact || !put_compact_double(out, number)) {
        buf_put_u8(out, PACKED_DOUBLE);
        buf_put_u64(out, double_to_bits(number));
    }
}

static bool is_plain(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (packed_needs_escape(text.data[i])) {
            return false;
        }
    }
    return true;
}

void packed_put_string(struct buf *out, struct slice first, struct slice second)
{
    const size_t size = first.size + second.size;
    if (size < PACKED_SHORT && is_plain(first) && is_plain(second)) {
        buf_put_u8(out, (uint8_t)(PACKED_SHORT + size));
    } else {
        buf_put_u8(out, PACKED_STRING);
        buf_put_u32(out, (uint32_t)size);
    }
    packed_append(out, first);
    packed_append(out, second);
}

void packed_append(struct buf *out, struct slice bytes)
{
    enum { CHUNK_SIZE = 256 * 1024 };
    for (struct reader rest = reader_of(bytes); rest.left > 0;) {
        const struct slice chunk = reader_bytes(&rest, least(rest.left, CHUNK_SIZE));
        buf_append_slice(out, chunk);
        pause_point(chunk.size / PAUSE_COPIED_BYTES);
    }
}

/* ---- checking ---- */

static bool is_tag_of_value(uint8_t tag)
{
    return tag <= PACKED_STRING || tag >= PACKED_SHORT ||
           (tag >= PACKED_COMPACT_INTEGER && tag < PACKED_COMPACT_DOUBLE + 4 * PACKED_DECIMALS_MAX);
}

/* The recursion ends at `depth_max`. */
size_t packed_check(struct slice bytes, size_t depth_max)
{
    const uint8_t *value = bytes.data;
    if (bytes.size == 0 || !is_tag_of_value(*value) || packed_is_large(value) ||
        (*value >= PACKED_ARRAY && *value <= PACKED_STRING && bytes.size < PACKED_HEADER_SIZE) ||
        packed_size(value) > bytes.size ||
        (*value == PACKED_DOUBLE && !isfinite(packed_double_of(value))) ||
        (packed_is_container(value) && depth_max == 0)) {
        return 0;
    }
    if (!packed_is_container(value)) {
        return packed_size(value);
    }
    bool is_name = *value == PACKED_OBJECT;
    for (struct reader rest = reader_of(packed_content(value)); rest.left > 0;) {
        const size_t size = packed_check(slice_of(rest.at, rest.left), depth_max - 1);
        if (size == 0 || (is_name && (packed_type(rest.at) != IS_STRING || size == rest.left))) {
            return 0;
        }
        (void)reader_bytes(&rest, size);
        is_name = !is_name && *value == PACKED_OBJECT;
    }
    return packed_size(value);
}
