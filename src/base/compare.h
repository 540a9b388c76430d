/* The inline form of slice_compare, for loops that mostly compare short keys. */
#ifndef BASE_COMPARE_H
#define BASE_COMPARE_H

#include "base/bytes.h"
#include "base/codec.h"

/* As memcmp, but short keys take a few comparisons of words instead of a call. */
static inline int compare_bytes(const uint8_t *one, const uint8_t *other, size_t size)
{
    uint64_t a = 0;
    uint64_t b = 0;
    if (size >= 8 && size <= 16) {
        const size_t at = get_u64(one) == get_u64(other) ? size - 8 : 0;
        a = get_u64(one + at);
        b = get_u64(other + at);
    } else if (size > 16 && size <= 32) {
        const size_t at = get_u64(one) != get_u64(other)                           ? 0
                          : get_u64(one + 8) != get_u64(other + 8)                 ? 8
                          : get_u64(one + size - 16) != get_u64(other + size - 16) ? size - 16
                                                                                   : size - 8;
        a = get_u64(one + at);
        b = get_u64(other + at);
    } else if (size >= 4 && size < 8) {
        a = get_u32(one) | (uint64_t)get_u32(one + size - 4) << 32;
        b = get_u32(other) | (uint64_t)get_u32(other + size - 4) << 32;
    } else if (size > 32) {
        return memcmp(one, other, size);
    } else if (size > 0) {
        a = one[0] | (uint64_t)one[size / 2] << 8 | (uint64_t)one[size - 1] << 16;
        b = other[0] | (uint64_t)other[size / 2] << 8 | (uint64_t)other[size - 1] << 16;
    }
    return a == b ? 0 : __builtin_bswap64(a) < __builtin_bswap64(b) ? -1 : 1;
}

static inline int slice_compare_inline(struct slice a, struct slice b)
{
    const int order = compare_bytes(a.data, b.data, a.size < b.size ? a.size : b.size);
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

#endif
