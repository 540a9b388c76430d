/*
 * Each item begins with a head: a byte with the major type in its top three bits, and an argument
 * in the other five or in the next 1, 2, 4 or 8 bytes, big-endian. The argument is the item's
 * value, size or tag. A tag is followed by a byte string of little-endian numbers (RFC 8746).
 *
 * Redis never writes indefinite lengths or other tags, so they count as damage.
 */
#include "types/json/cbor.h"

#include "base/decimal.h"
#include "base/double_bits.h"
#include "base/pause.h"
#include "base/utf8.h"

#include <math.h>

enum { DEPTH_MAX = 127, ITEM_NS = 50, CHARACTER_NS = 5 };

enum major { UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE, SIMPLE_NULL };

struct head {
    enum major major;
    size_t width; /* of the argument; 0 if it is in the first byte */
    uint64_t argument;
};

enum number_type { NUMBER_UNSIGNED, NUMBER_SIGNED, NUMBER_FLOAT, NUMBER_BFLOAT };

static const struct typed_array {
    uint32_t tag;
    enum number_type type;
    size_t width;
} TYPED_ARRAYS[] = {
    {64, NUMBER_UNSIGNED, 1}, {69, NUMBER_UNSIGNED, 2}, {70, NUMBER_UNSIGNED, 4},
    {71, NUMBER_UNSIGNED, 8}, {72, NUMBER_SIGNED, 1},   {77, NUMBER_SIGNED, 2},
    {78, NUMBER_SIGNED, 4},   {79, NUMBER_SIGNED, 8},   {84, NUMBER_FLOAT, 2},
    {85, NUMBER_FLOAT, 4},    {86, NUMBER_FLOAT, 8},    {65536, NUMBER_BFLOAT, 2},
};

struct container {
    bool is_map;
    uint64_t count; /* of items; a member has two */
    uint64_t done;
};

struct converter {
    struct reader reader; /* every error sets its `failed` */
    struct buf *text;
    size_t room; /* bytes that may still be appended */
    size_t depth;
    struct container open[DEPTH_MAX];
};

static void require(struct converter *converter, bool condition)
{
    converter->reader.failed |= !condition;
}

static void put(struct converter *converter, const void *data, size_t size)
{
    require(converter, size <= converter->room);
    if (!converter->reader.failed) {
        converter->room -= size;
        buf_append(converter->text, data, size);
    }
}

static struct head read_head(struct converter *converter)
{
    const uint8_t first = reader_u8(&converter->reader);
    const unsigned info = first & 31;
    struct head head = {.major = (enum major)(first >> 5), .argument = info};
    require(converter, info < 28);
    if (info >= 24) {
        head.width = (size_t)1 << (info & 3);
        head.argument = 0;
        for (size_t i = 0; i < head.width; i++) {
            head.argument = head.argument << 8 | reader_u8(&converter->reader);
        }
    }
    return head;
}

/* ---- numbers ---- */

/* Writes the argument, or -1 minus the argument. */
static void put_integer(struct converter *converter, bool is_negative, uint64_t argument)
{
    char digits[sizeof "-18446744073709551616"];
    char *const end = digits + sizeof digits;
    char *at = end;
    /* The magnitude may be 2^64, so add the 1 as a carry. */
    unsigned carry = is_negative;
    do {
        const unsigned digit = (unsigned)(argument % 10) + carry;
        *--at = (char)('0' + digit % 10);
        carry = digit / 10;
        argument /= 10;
    } while (argument > 0 || carry > 0);
    if (is_negative) {
        *--at = '-';
    }
    put(converter, at, (size_t)(end - at));
}

/* Converts an IEEE 754 number of 2, 4 or 8 bytes, exactly. */
static double float_of(uint64_t bits, size_t width)
{
    if (width == 2) {
        const unsigned field = bits >> 10 & 31;
        const uint64_t fraction = bits & 1023;
        const uint64_t units = field == 0 ? fraction : (1024 + fraction) << (field - 1);
        const double magnitude = field == 31 ? INFINITY : (double)units * 0x1p-24;
        return bits >> 15 ? -magnitude : magnitude;
    }
    if (width == 4) {
        return float_from_bits((uint32_t)bits);
    }
    return double_from_bits(bits);
}

static void put_float(struct converter *converter, double number)
{
    uint8_t digits[DECIMAL_TEXT_SIZE_MAX];
    require(converter, isfinite(number));
    if (!converter->reader.failed) {
        put(converter, digits, decimal_format(number, digits));
    }
}

static void put_element(struct converter *converter, const struct typed_array *array,
                        const uint8_t *at)
{
    const bool is_negative = array->type == NUMBER_SIGNED && at[array->width - 1] >= 0x80;
    uint64_t bits = is_negative ? UINT64_MAX : 0;
    for (size_t i = array->width; i-- > 0;) {
        bits = bits << 8 | at[i];
    }
    if (array->type == NUMBER_FLOAT) {
        put_float(converter, float_of(bits, array->width));
    } else if (array->type == NUMBER_BFLOAT) {
        put_float(converter, float_of(bits << 16, 4)); /* the upper half of a 32-bit float */
    } else {
        put_integer(converter, is_negative, is_negative ? ~bits : bits);
    }
}

static void put_typed_array(struct converter *converter, uint64_t tag)
{
    const struct typed_array *array = NULL;
    for (size_t i = 0; i < sizeof TYPED_ARRAYS / sizeof TYPED_ARRAYS[0]; i++) {
        array = TYPED_ARRAYS[i].tag == tag ? &TYPED_ARRAYS[i] : array;
    }
    const struct head head = read_head(converter);
    require(converter, array != NULL && head.major == BYTES && head.argument % array->width == 0);
    require(converter, converter->depth < DEPTH_MAX);
    const struct slice bytes = reader_bytes(&converter->reader, head.argument);
    put(converter, "[", 1);
    for (size_t at = 0; at < bytes.size && !converter->reader.failed; at += array->width) {
        pause_point(ITEM_NS);
        if (at > 0) {
            put(converter, ",", 1);
        }
        put_element(converter, array, bytes.data + at);
    }
    put(converter, "]", 1);
}

/* ---- other items ---- */

/* Uses the shortest escape, so that the text is no larger than the one that Redis prints. */
static void put_escape(struct converter *converter, uint8_t byte)
{
    static const char special[] = "\"\\\b\f\n\r\t";
    static const char letters[] = "\"\\bfnrt";
    static const char hex[] = "0123456789abcdef";
    const char *found = memchr(special, byte, sizeof special - 1);
    if (found != NULL) {
        put(converter, (char[]){'\\', letters[found - special]}, 2);
    } else {
        put(converter, (char[]){'\\', 'u', '0', '0', hex[byte >> 4], hex[byte & 15]}, 6);
    }
}

static void put_string(struct converter *converter, struct slice string)
{
    enum { RUN_SIZE_MAX = 4096 };
    put(converter, "\"", 1);
    size_t run = 0; /* the start of the bytes that still have to be copied */
    for (size_t at = 0; at < string.size && !converter->reader.failed;) {
        const uint8_t byte = string.data[at];
        const bool needs_escape = byte < ' ' || byte == '"' || byte == '\\';
        uint32_t character;
        const size_t size = byte < 0x80 ? 1 : utf8_next(slice_after(string, at), &character);
        require(converter, size > 0);
        at += size;
        if (needs_escape || at == string.size || at - run >= RUN_SIZE_MAX) {
            pause_point(CHARACTER_NS * (at - run));
            put(converter, string.data + run, at - run - needs_escape);
            run = at;
        }
        if (needs_escape) {
            put_escape(converter, byte);
        }
    }
    put(converter, "\"", 1);
}

static void put_simple(struct converter *converter, struct head head)
{
    static const char *const names[] = {"false", "true", "null"};
    if (head.width >= 2) {
        put_float(converter, float_of(head.argument, head.width));
    } else if (head.width == 0 && head.argument >= SIMPLE_FALSE && head.argument <= SIMPLE_NULL) {
        const char *name = names[head.argument - SIMPLE_FALSE];
        put(converter, name, strlen(name));
    } else {
        require(converter, false);
    }
}

static void open_container(struct converter *converter, bool is_map, uint64_t count)
{
    require(converter, converter->depth < DEPTH_MAX && count <= converter->reader.left);
    put(converter, is_map ? "{" : "[", 1);
    if (!converter->reader.failed) {
        converter->open[converter->depth++] =
            (struct container){.is_map = is_map, .count = is_map ? 2 * count : count};
    }
}

/* Converts a scalar or a typed array, or opens a container. */
static void convert_item(struct converter *converter, bool is_name)
{
    const struct head head = read_head(converter);
    require(converter, !is_name || head.major == TEXT);
    switch (head.major) {
    case UNSIGNED:
    case NEGATIVE:
        put_integer(converter, head.major == NEGATIVE, head.argument);
        break;
    case BYTES:
        require(converter, false);
        break;
    case TEXT:
        put_string(converter, reader_bytes(&converter->reader, head.argument));
        break;
    case ARRAY:
    case MAP:
        open_container(converter, head.major == MAP, head.argument);
        break;
    case TAG:
        put_typed_array(converter, head.argument);
        break;
    case SIMPLE:
        put_simple(converter, head);
        break;
    }
}

bool cbor_to_json(struct slice cbor, size_t size_max, struct buf *text)
{
    const size_t old_size = text->size;
    struct converter converter = {.reader = reader_of(cbor), .text = text, .room = size_max};
    convert_item(&converter, false);
    while (converter.depth > 0 && !converter.reader.failed) {
        pause_point(ITEM_NS);
        struct container *container = &converter.open[converter.depth - 1];
        if (container->done == container->count) {
            put(&converter, container->is_map ? "}" : "]", 1);
            converter.depth--;
            continue;
        }
        const bool is_name = container->is_map && container->done % 2 == 0;
        if (container->done > 0) {
            put(&converter, container->is_map && !is_name ? ":" : ",", 1);
        }
        container->done++;
        convert_item(&converter, is_name);
    }
    if (!reader_finished(&converter.reader)) {
        text->size = old_size;
        return false;
    }
    return true;
}
