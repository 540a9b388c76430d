/*
 * The first two bits of a length select its encoding, or mark the string as an integer or as
 * compressed:
 *
 *     00LLLLLL                 6 bits
 *     01LLLLLL LLLLLLLL        14 bits
 *     10000000, 10000001       32 or 64 bits follow, the highest first
 *     110000NN                 a string that is a number, in 1, 2 or 4 bytes
 *     11000011                 a compressed string: compressed size, original size, and the bytes
 */
#include "types/rdb/input.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/number.h"
#include "types/rdb/crc64.h"
#include "types/rdb/lzf.h"

#include <endian.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    LENGTH_32 = 0x80,
    LENGTH_64 = 0x81,
    STRING_COMPRESSED = 3,
    PIECE_SIZE = 64 * 1024, /* Memory grows by this much at most before the bytes have come. */
};

void rdb_input_begin(struct rdb_input *input, struct slice bytes,
                     struct slice (*more)(struct rdb_input *input))
{
    *input = (struct rdb_input){
        .window = bytes,
        .more = more,
        .string_max = UINT64_MAX,
        .packed_max = UINT64_MAX,
        .position = bytes.size,
        .summed = bytes.data,
    };
}

void rdb_fail(struct rdb_input *input, const char *format, ...)
{
    char text[sizeof input->error - 32];
    va_list arguments;
    if (input->has_error) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)snprintf(input->error, sizeof input->error, "%s, at byte %" PRIu64, text,
                   rdb_position(input));
    input->has_error = true;
}

/* ---- bytes ---- */

uint64_t rdb_checksum(struct rdb_input *input)
{
    const size_t size = (size_t)(input->window.data - input->summed);
    input->checksum = crc64(input->checksum, slice_of(input->summed, size));
    input->summed = input->window.data;
    return input->checksum;
}

/* Returns up to `size` of the next bytes, or none after an error. */
static struct slice take(struct rdb_input *input, uint64_t size)
{
    if (input->has_error) {
        return slice_of(NULL, 0);
    }
    if (input->window.size == 0 && size > 0 && input->more != NULL) {
        (void)rdb_checksum(input);
        input->window = input->more(input);
        input->summed = input->window.data;
        input->position += input->window.size;
    }
    if (input->window.size == 0 && size > 0) {
        rdb_fail(input, "unexpected end of data");
        return slice_of(NULL, 0);
    }
    const size_t taken = size < input->window.size ? (size_t)size : input->window.size;
    const struct slice bytes = slice_of(input->window.data, taken);
    if (taken > 0) {
        input->window = slice_of(input->window.data + taken, input->window.size - taken);
    }
    return bytes;
}

void rdb_read(struct rdb_input *input, void *out, size_t size)
{
    uint8_t *at = out;
    while (size > 0) {
        const struct slice bytes = take(input, size);
        if (bytes.size == 0) {
            memset(at, 0, size);
            return;
        }
        memcpy(at, bytes.data, bytes.size);
        at += bytes.size;
        size -= bytes.size;
    }
}

static void skip(struct rdb_input *input, uint64_t size)
{
    while (size > 0 && !input->has_error) {
        size -= take(input, size).size;
    }
}

/* Appends the next bytes. Memory is only taken as the bytes come. */
static void append(struct rdb_input *input, uint64_t size, struct buf *out)
{
    while (size > 0 && !input->has_error) {
        const struct slice bytes = take(input, size < PIECE_SIZE ? size : PIECE_SIZE);
        buf_append_slice(out, bytes);
        size -= bytes.size;
    }
}

uint8_t rdb_read_u8(struct rdb_input *input)
{
    uint8_t value;
    rdb_read(input, &value, sizeof value);
    return value;
}

uint32_t rdb_read_u32(struct rdb_input *input)
{
    uint8_t bytes[4];
    rdb_read(input, bytes, sizeof bytes);
    return get_u32(bytes);
}

uint64_t rdb_read_u64(struct rdb_input *input)
{
    uint8_t bytes[8];
    rdb_read(input, bytes, sizeof bytes);
    return get_u64(bytes);
}

/* ---- lengths ---- */

/* Reads a length. Returns true if it is the kind of a string instead. */
static bool read_length(struct rdb_input *input, uint64_t *ret_length)
{
    const uint8_t first = rdb_read_u8(input);
    uint64_t length = first & 0x3f;
    if (first >> 6 == 1) {
        length = length << 8 | rdb_read_u8(input);
    } else if (first == LENGTH_32) {
        uint32_t big;
        rdb_read(input, &big, sizeof big);
        length = be32toh(big);
    } else if (first == LENGTH_64) {
        rdb_read(input, &length, sizeof length);
        length = be64toh(length);
    } else if (first >> 6 == 2) {
        rdb_fail(input, "unknown length encoding 0x%02x", first);
    }
    *ret_length = input->has_error ? 0 : length;
    return first >> 6 == 3;
}

uint64_t rdb_read_length(struct rdb_input *input)
{
    uint64_t length;
    if (read_length(input, &length)) {
        rdb_fail(input, "expected a length, but found a string");
        return 0;
    }
    return length;
}

/* ---- strings ---- */

static struct slice read_number(struct rdb_input *input, uint64_t kind, struct buf *room)
{
    uint8_t bytes[4] = {0};
    rdb_read(input, bytes, (size_t)1 << kind);
    const int64_t number = kind == 0   ? (int8_t)bytes[0]
                           : kind == 1 ? (int16_t)get_u16(bytes)
                                       : (int32_t)get_u32(bytes);
    number_format(number, room);
    return buf_slice(room);
}

/* Whether a string of this size is to be left out. */
static bool is_too_long(struct rdb_input *input, uint64_t size, uint64_t size_max, bool is_packed)
{
    if (size <= size_max) {
        return false;
    }
    if (is_packed) {
        rdb_fail(input, "a value of %" PRIu64 " bytes is too large to read", size);
    }
    input->skipped = size > input->skipped ? size : input->skipped;
    return true;
}

static struct slice read_compressed(struct rdb_input *input, uint64_t size_max, bool is_packed,
                                    struct buf *room)
{
    const uint64_t compressed = rdb_read_length(input);
    const uint64_t size = rdb_read_length(input);
    if (is_too_long(input, size, size_max, is_packed)) {
        skip(input, compressed);
        return slice_of(NULL, 0);
    }
    struct buf bytes = {0};
    append(input, compressed, &bytes);
    if (!input->has_error && size / LZF_RATIO_MAX <= compressed) {
        if (!lzf_decompress(buf_slice(&bytes), buf_extend(room, size), size)) {
            rdb_fail(input, "a compressed string is damaged");
        }
    } else {
        rdb_fail(input, "a compressed string of %" PRIu64 " bytes cannot expand to %" PRIu64,
                 compressed, size);
    }
    buf_done(&bytes);
    return input->has_error ? slice_of(NULL, 0) : buf_slice(room);
}

static struct slice read_string(struct rdb_input *input, uint64_t size_max, bool is_packed,
                                struct buf *room)
{
    uint64_t size;
    buf_clear(room);
    if (read_length(input, &size)) {
        if (size > STRING_COMPRESSED) {
            rdb_fail(input, "unknown string encoding %" PRIu64, size);
        }
        return size == STRING_COMPRESSED ? read_compressed(input, size_max, is_packed, room)
                                         : read_number(input, input->has_error ? 0 : size, room);
    }
    if (is_too_long(input, size, size_max, is_packed)) {
        skip(input, size);
        return slice_of(NULL, 0);
    }
    if (input->more == NULL) {
        const struct slice bytes = take(input, size);
        if (bytes.size < size) {
            rdb_fail(input, "unexpected end of data");
        }
        return input->has_error ? slice_of(NULL, 0) : bytes;
    }
    append(input, size, room);
    return input->has_error ? slice_of(NULL, 0) : buf_slice(room);
}

struct slice rdb_read_string(struct rdb_input *input, struct buf *room)
{
    return read_string(input, input->string_max, false, room);
}

struct slice rdb_read_packed(struct rdb_input *input, struct buf *room)
{
    return read_string(input, input->packed_max, true, room);
}

void rdb_skip_string(struct rdb_input *input)
{
    uint64_t size;
    if (!read_length(input, &size)) {
        skip(input, size);
    } else if (size == STRING_COMPRESSED) {
        const uint64_t compressed = rdb_read_length(input);
        (void)rdb_read_length(input);
        skip(input, compressed);
    } else if (size < STRING_COMPRESSED) {
        skip(input, UINT64_C(1) << size);
    } else {
        rdb_fail(input, "unknown string encoding %" PRIu64, size);
    }
}

/* ---- strings in chunks ---- */

uint64_t rdb_chunks_begin(struct rdb_chunks *chunks, struct rdb_input *input)
{
    uint64_t size;
    *chunks = (struct rdb_chunks){.input = input};
    if (!read_length(input, &size)) {
        chunks->left = size;
    } else if (size == STRING_COMPRESSED) {
        chunks->is_compressed = true;
        chunks->compressed_left = rdb_read_length(input);
        chunks->left = rdb_read_length(input);
    } else if (size < STRING_COMPRESSED) {
        return read_number(input, size, &chunks->bytes).size;
    } else {
        rdb_fail(input, "unknown string encoding %" PRIu64, size);
    }
    return chunks->left;
}

/* Appends up to PIECE_SIZE bytes of a compressed string, and the rest of the last match. */
static void decompress_piece(struct rdb_chunks *chunks)
{
    struct buf *bytes = &chunks->bytes;
    const uint64_t wanted =
        least(chunks->compressed_left, minus(PIECE_SIZE, chunks->compressed.size));
    append(chunks->input, wanted, &chunks->compressed);
    chunks->compressed_left -= wanted;
    const size_t before = bytes->size;
    const size_t room = least(chunks->left, PIECE_SIZE + LZF_STEP_WRITTEN_MAX);
    const size_t stop = before + least(room, PIECE_SIZE);
    const size_t needed = chunks->compressed_left > 0 ? LZF_STEP_READ_MAX : 0;
    struct reader compressed = reader_of(buf_slice(&chunks->compressed));
    bool is_sound = !chunks->input->has_error;
    (void)buf_reserve(bytes, room);
    while (is_sound && bytes->size < stop && compressed.left >= needed) {
        is_sound = lzf_decompress_step(&compressed, bytes->data, before + room, &bytes->size);
    }
    buf_consume(&chunks->compressed, chunks->compressed.size - compressed.left);
    chunks->left -= bytes->size - before;
    if (!is_sound || (chunks->left == 0 && compressed.left + chunks->compressed_left > 0)) {
        rdb_fail(chunks->input, "a compressed string is damaged");
    }
}

struct slice rdb_chunks_next(struct rdb_chunks *chunks, size_t size)
{
    struct buf *bytes = &chunks->bytes;
    while (bytes->size - chunks->returned < size && !chunks->input->has_error) {
        const size_t dropped = minus(chunks->returned, LZF_DISTANCE_MAX);
        CHECK(chunks->left > 0);
        buf_consume(bytes, dropped);
        chunks->returned -= dropped;
        if (chunks->is_compressed) {
            decompress_piece(chunks);
        } else {
            const size_t count = least(chunks->left, PIECE_SIZE);
            append(chunks->input, count, bytes);
            chunks->left -= count;
        }
    }
    if (chunks->input->has_error) {
        return slice_of(NULL, 0);
    }
    chunks->returned += size;
    return slice_of(bytes->data + chunks->returned - size, size);
}

void rdb_chunks_done(struct rdb_chunks *chunks)
{
    buf_done(&chunks->compressed);
    buf_done(&chunks->bytes);
}
