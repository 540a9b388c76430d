#include "types/rdb/lzf.h"

#include "base/amounts.h"
#include "base/pause.h"

enum {
    LITERALS_MAX = 32,
    MATCH_MIN = 3,
    MATCH_MAX = LZF_STEP_WRITTEN_MAX,
    LONG_MATCH = 9, /* the smallest match whose size has a byte of its own */
    HASH_BITS = 12,
};

/* ---- decompressing ---- */

bool lzf_decompress_step(struct reader *compressed, uint8_t *out, size_t size, size_t *at)
{
    uint8_t *to = out + *at;
    const uint8_t control = reader_u8(compressed);
    if (control < LITERALS_MAX) {
        const struct slice literals = reader_bytes(compressed, control + 1u);
        if (compressed->failed || literals.size > size - *at) {
            return false;
        }
        memcpy(to, literals.data, literals.size);
        pause_point(literals.size);
        *at += literals.size;
        return true;
    }
    size_t count = control >> 5;
    count += count == 7 ? reader_u8(compressed) + 2u : 2u;
    const size_t distance = ((control & 0x1fu) << 8) + reader_u8(compressed) + 1u;
    if (compressed->failed || distance > *at || count > size - *at) {
        return false;
    }
    pause_point(count);
    *at += count;
    if (distance == 1) {
        memset(to, to[-1], count);
        return true;
    }
    /* A match that overlaps itself repeats, so each copy can be twice as long as the last one. */
    for (const uint8_t *from = to - distance; count > 0;) {
        const size_t part = least(count, (size_t)(to - from));
        memcpy(to, from, part);
        to += part;
        count -= part;
    }
    return true;
}

bool lzf_decompress(struct slice compressed, uint8_t *out, size_t size)
{
    size_t at = 0;
    for (struct reader reader = reader_of(compressed); reader.left > 0;) {
        if (at == size || !lzf_decompress_step(&reader, out, size, &at)) {
            return false;
        }
    }
    return at == size;
}

/* ---- compressing ---- */

static void put_literals(const uint8_t *from, size_t count, struct buf *out)
{
    while (count > 0) {
        const size_t next = count < LITERALS_MAX ? count : LITERALS_MAX;
        buf_put_u8(out, (uint8_t)(next - 1));
        buf_append(out, from, next);
        from += next;
        count -= next;
    }
}

static void put_match(size_t distance, size_t size, struct buf *out)
{
    const size_t offset = distance - 1;
    if (size < LONG_MATCH) {
        buf_put_u8(out, (uint8_t)((size - 2) << 5 | offset >> 8));
    } else {
        buf_put_u8(out, (uint8_t)(7u << 5 | offset >> 8));
        buf_put_u8(out, (uint8_t)(size - LONG_MATCH));
    }
    buf_put_u8(out, (uint8_t)offset);
}

void lzf_compress_zeros(uint64_t count, struct buf *out)
{
    static const uint8_t zeros[MATCH_MIN];
    if (count > MATCH_MIN) {
        put_literals(zeros, 1, out);
        for (count--; count >= MATCH_MIN;) {
            const size_t size = count < MATCH_MAX ? (size_t)count : MATCH_MAX;
            put_match(1, size, out);
            pause_point(MATCH_MIN);
            count -= size;
        }
    }
    put_literals(zeros, (size_t)count, out);
}

static size_t hash_of(const uint8_t *at)
{
    const uint32_t next = (uint32_t)at[0] << 16 | (uint32_t)at[1] << 8 | at[2];
    return next * UINT32_C(2654435761) >> (32 - HASH_BITS);
}

static size_t match_size(const uint8_t *before, const uint8_t *at, const uint8_t *end)
{
    const size_t max = least((size_t)(end - at), MATCH_MAX);
    return *before != *at ? 0 : common_prefix_size(slice_of(before, max), slice_of(at, max));
}

/* Takes the newest place where the next three bytes stood before, if there is one. */
bool lzf_compress(struct slice bytes, size_t size_max, struct buf *out)
{
    uint32_t places[1 << HASH_BITS] = {0}; /* plus 1; 0: none */
    const size_t before = out->size;
    size_t literals = 0; /* bytes before `at` that are not written yet */
    size_t at = 0;
    while (at + MATCH_MIN <= bytes.size && out->size - before < size_max) {
        uint32_t *place = &places[hash_of(bytes.data + at)];
        const size_t earlier = *place;
        *place = (uint32_t)at + 1;
        const size_t distance = at + 1 - earlier;
        const size_t size =
            earlier == 0 || distance > LZF_DISTANCE_MAX
                ? 0
                : match_size(bytes.data + earlier - 1, bytes.data + at, slice_end(bytes));
        if (size < MATCH_MIN) {
            at++;
            literals++;
            continue;
        }
        put_literals(bytes.data + at - literals, literals, out);
        put_match(distance, size, out);
        at += size;
        literals = 0;
    }
    literals += bytes.size - at;
    put_literals(slice_end(bytes) - literals, literals, out);
    const bool is_smaller = out->size - before < size_max;
    out->size = is_smaller ? out->size : before;
    return is_smaller;
}
