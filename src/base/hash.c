#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

static bool uses_avx2(size_t size)
{
#ifdef __x86_64__
    return size > XXH3_MIDSIZE_MAX && __builtin_cpu_supports("avx2");
#else
    (void)size;
    return false;
#endif
}

uint64_t hash_bytes(const void *data, size_t size)
{
    return uses_avx2(size) ? hash_bytes_with_avx2(data, size, 0) : XXH3_64bits(data, size);
}

uint64_t hash_bytes_seeded(const void *data, size_t size, uint64_t seed)
{
    return uses_avx2(size) ? hash_bytes_with_avx2(data, size, seed)
                           : XXH3_64bits_withSeed(data, size, seed);
}

__attribute__((flatten)) uint64_t hash_chain(const uint8_t first[32], struct slice second,
                                             struct slice third, uint64_t seed)
{
    seed = XXH3_64bits_withSeed(first, 32, seed);
    seed = hash_bytes_seeded(second.data, second.size, seed);
    return hash_bytes_seeded(third.data, third.size, seed);
}

uint64_t hash_parts(const struct slice *parts, size_t count, uint64_t seed)
{
    if (uses_avx2(SIZE_MAX)) {
        return hash_parts_with_avx2(parts, count, seed);
    }
    XXH3_state_t state = {0};
    (void)XXH3_64bits_reset_withSeed(&state, seed);
    for (size_t i = 0; i < count; i++) {
        (void)XXH3_64bits_update(&state, parts[i].data, parts[i].size);
    }
    return XXH3_64bits_digest(&state);
}

uint64_t hash_pieces(struct slice (*next)(void *context), void *context)
{
    XXH3_state_t state = {0};
    (void)XXH3_64bits_reset(&state);
    for (struct slice piece = next(context); piece.size > 0; piece = next(context)) {
        (void)XXH3_64bits_update(&state, piece.data, piece.size);
    }
    return XXH3_64bits_digest(&state);
}
