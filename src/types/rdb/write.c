#include "types/rdb/write.h"

#include "base/number.h"
#include "base/pause.h"
#include "types/rdb/crc64.h"
#include "types/rdb/lzf.h"
#include "types/rdb/packed.h"

#include <endian.h>

enum {
    COMPRESSED_SIZE_MIN = 21,              /* Shorter strings stay as they are. */
    COMPRESSED_SIZE_MAX = 4 * 1024 * 1024, /* So do longer ones: compressing cannot pause. */
    SAVED_MIN = 4,                         /* bytes that compressing must save */
    NUMBER_TEXT_MAX = 11,                  /* of 32 bits */
    COMPRESS_WORK = 3,                     /* for pause_point (base/pause.h), for each byte */
    CHECKSUM_WORK = 2,
    CHECKSUM_PIECE = 64 * 1024, /* bytes between two pauses */
};

/* ---- lengths and strings ---- */

void rdb_put_length(struct buf *out, uint64_t length)
{
    if (length < 1 << 6) {
        buf_put_u8(out, (uint8_t)length);
    } else if (length < 1 << 14) {
        buf_put_u8(out, (uint8_t)(0x40 | length >> 8));
        buf_put_u8(out, (uint8_t)length);
    } else if (length <= UINT32_MAX) {
        buf_put_u8(out, 0x80);
        buf_put_u32(out, htobe32((uint32_t)length));
    } else {
        buf_put_u8(out, 0x81);
        buf_put_u64(out, htobe64(length));
    }
}

size_t rdb_length_size(uint64_t length)
{
    return length < 1 << 6 ? 1 : length < 1 << 14 ? 2 : length <= UINT32_MAX ? 5 : 9;
}

bool rdb_is_integer(struct slice string, int64_t *ret_number)
{
    return string.size > 0 && string.size <= INTEGER_TEXT_SIZE_MAX &&
           number_parse(string, ret_number);
}

static bool put_number(struct buf *out, struct slice string)
{
    int64_t number;
    if (string.size > NUMBER_TEXT_MAX || !rdb_is_integer(string, &number) ||
        number != (int32_t)number) {
        return false;
    }
    if (number == (int8_t)number) {
        buf_put_u8(out, 0xc0);
        buf_put_u8(out, (uint8_t)number);
    } else if (number == (int16_t)number) {
        buf_put_u8(out, 0xc1);
        buf_put_u16(out, (uint16_t)number);
    } else {
        buf_put_u8(out, 0xc2);
        buf_put_u32(out, (uint32_t)number);
    }
    return true;
}

void rdb_put_compressed(struct buf *out, struct slice compressed, size_t size)
{
    buf_put_u8(out, 0xc3);
    rdb_put_length(out, compressed.size);
    rdb_put_length(out, size);
    buf_append_slice(out, compressed);
}

void rdb_put_packed(struct buf *out, struct slice string)
{
    struct buf compressed = {0};
    pause_point(COMPRESS_WORK * string.size);
    if (string.size >= COMPRESSED_SIZE_MIN && string.size <= COMPRESSED_SIZE_MAX &&
        lzf_compress(string, string.size - SAVED_MIN, &compressed)) {
        rdb_put_compressed(out, buf_slice(&compressed), string.size);
    } else {
        rdb_put_length(out, string.size);
        buf_append_slice(out, string);
    }
    buf_done(&compressed);
}

void rdb_put_string(struct buf *out, struct slice string)
{
    if (!put_number(out, string)) {
        rdb_put_packed(out, string);
    }
}

/* ---- listpacks ---- */

void listpack_begin(struct buf *listpack)
{
    (void)buf_extend(listpack, sizeof(uint32_t) + sizeof(uint16_t));
}

/* Puts the size of the element that began at `begin`, for those who go backward: seven bits in each
 * byte, the lowest last; all but the first byte have the highest bit. */
static void put_backward_size(struct buf *listpack, size_t begin)
{
    const size_t size = listpack->size - begin;
    const size_t count = listpack_backward_size(size);
    for (size_t i = count; i > 0; i--) {
        const size_t bits = size >> (7 * (i - 1)) & 0x7f;
        buf_put_u8(listpack, (uint8_t)(bits | (i == count ? 0 : 0x80)));
    }
}

void listpack_put_number(struct buf *listpack, int64_t number)
{
    const size_t begin = listpack->size;
    uint8_t bytes[8];
    put_u64(bytes, (uint64_t)number);
    if (number >= 0 && number <= 127) {
        buf_put_u8(listpack, (uint8_t)number);
    } else if (number >= -4096 && number <= 4095) {
        buf_put_u8(listpack, (uint8_t)(0xc0 | ((uint64_t)number >> 8 & 0x1f)));
        buf_put_u8(listpack, (uint8_t)number);
    } else {
        const bool is_16 = number == (int16_t)number;
        const bool is_24 = number >= -(1 << 23) && number < 1 << 23;
        const bool is_32 = number == (int32_t)number;
        buf_put_u8(listpack, is_16 ? 0xf1 : is_24 ? 0xf2 : is_32 ? 0xf3 : 0xf4);
        buf_append(listpack, bytes, is_16 ? 2 : is_24 ? 3 : is_32 ? 4 : 8);
    }
    put_backward_size(listpack, begin);
}

void listpack_put(struct buf *listpack, struct slice string)
{
    const size_t begin = listpack->size;
    int64_t number;
    if (rdb_is_integer(string, &number)) {
        listpack_put_number(listpack, number);
        return;
    }
    if (string.size < 1 << 6) {
        buf_put_u8(listpack, (uint8_t)(0x80 | string.size));
    } else if (string.size < 1 << 12) {
        buf_put_u8(listpack, (uint8_t)(0xe0 | string.size >> 8));
        buf_put_u8(listpack, (uint8_t)string.size);
    } else {
        buf_put_u8(listpack, 0xf0);
        buf_put_u32(listpack, (uint32_t)string.size);
    }
    buf_append_slice(listpack, string);
    put_backward_size(listpack, begin);
}

void listpack_end(struct buf *listpack, size_t count)
{
    buf_put_u8(listpack, 0xff);
    put_u32(listpack->data, (uint32_t)listpack->size);
    put_u16(listpack->data + 4, count < UINT16_MAX ? (uint16_t)count : UINT16_MAX);
}

/* ---- the end ---- */

void rdb_put_footer(struct buf *out, size_t begin, uint16_t version)
{
    buf_put_u16(out, version);
    uint64_t checksum = 0;
    while (begin < out->size && !pausing.is_cancelled) {
        const size_t left = out->size - begin;
        const size_t size = left < CHECKSUM_PIECE ? left : CHECKSUM_PIECE;
        checksum = crc64(checksum, slice_of(out->data + begin, size));
        pause_point(CHECKSUM_WORK * size);
        begin += size;
    }
    buf_put_u64(out, checksum);
}
