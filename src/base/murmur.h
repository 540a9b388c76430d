/* MurmurHash64A, for values that must equal those of Redis. Everything else uses hash.h. */
#ifndef BASE_MURMUR_H
#define BASE_MURMUR_H

#include "base/bytes.h"

static inline uint64_t murmur_hash(struct slice bytes, uint64_t seed)
{
    static const uint64_t factor = 0xc6a4a7935bd1e995U;
    static const int shift = 47;
    uint64_t hash = seed ^ (bytes.size * factor);
    size_t at = 0;
    for (; at + 8 <= bytes.size; at += 8) {
        uint64_t word = get_u64(bytes.data + at) * factor;
        word = (word ^ word >> shift) * factor;
        hash = (hash ^ word) * factor;
    }
    if (at < bytes.size) {
        uint64_t rest = 0;
        if (at > 0) {
            rest = get_u64(slice_end(bytes) - 8) >> 8 * (at + 8 - bytes.size);
        } else {
            for (size_t i = 0; i < bytes.size; i++) {
                rest |= (uint64_t)bytes.data[i] << 8 * i;
            }
        }
        hash = (hash ^ rest) * factor;
    }
    hash = (hash ^ hash >> shift) * factor;
    return hash ^ hash >> shift;
}

#endif
