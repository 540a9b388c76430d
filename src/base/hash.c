#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash_bytes(const void *data, size_t size)
{
    return XXH3_64bits(data, size);
}

uint64_t hash_bytes_seeded(const void *data, size_t size, uint64_t seed)
{
    return XXH3_64bits_withSeed(data, size, seed);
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
