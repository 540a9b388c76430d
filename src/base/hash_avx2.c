/* XXH3 with AVX2, for long inputs on the processors that have it. The results are the same. */
#if defined(__x86_64__) && !defined(__clang__)
#pragma GCC target("avx2")
#endif

#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash_bytes_with_avx2(const void *data, size_t size, uint64_t seed)
{
    return XXH3_64bits_withSeed(data, size, seed);
}

uint64_t hash_pieces_with_avx2(struct slice (*next)(void *context), void *context, uint64_t seed)
{
    XXH3_state_t state = {0};
    (void)XXH3_64bits_reset_withSeed(&state, seed);
    for (struct slice piece = next(context); piece.size > 0; piece = next(context)) {
        (void)XXH3_64bits_update(&state, piece.data, piece.size);
    }
    return XXH3_64bits_digest(&state);
}
