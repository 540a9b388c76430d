/*
 * The Harley-Seal algorithm. Carry-save adders keep a binary counter for each bit position of a
 * vector, so only their overflow needs a popcount: one for eight vectors of input.
 */
#include "types/bitmap/popcount.h"

#include "base/amounts.h"
#include "base/codec.h"
#include "base/vectorized.h"

enum {
    WORD_SIZE = sizeof(uint64_t),
    LANES = 4,
    VECTOR_SIZE = LANES * WORD_SIZE,
    GROUP_SIZE = 8 * VECTOR_SIZE,
    ROUND_GROUPS_MAX = 32,
};

/* Adds two words to `sum` bit by bit, and returns the carries. */
static inline uint64_t add_two(uint64_t *sum, uint64_t one, uint64_t other)
{
    const uint64_t carries = (one & other) | ((one ^ other) & *sum);
    *sum ^= one ^ other;
    return carries;
}

/* The same for one lane of four vectors. A carry counts four times. */
static inline uint64_t add_four(uint64_t *ones, uint64_t *twos, const uint8_t *at)
{
    const uint64_t first = add_two(ones, get_u64(at), get_u64(at + VECTOR_SIZE));
    at += 2 * VECTOR_SIZE;
    return add_two(twos, first, add_two(ones, get_u64(at), get_u64(at + VECTOR_SIZE)));
}

static inline uint64_t count_words(const uint64_t *words, size_t count)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        sum += (uint64_t)__builtin_popcountll(words[i]);
    }
    return sum;
}

/* AVX2 has no popcount, so the overflow is counted in a loop of its own. */
VECTORIZED static uint64_t count_groups(const uint8_t *at, size_t count)
{
    uint64_t ones[LANES] = {0};
    uint64_t twos[LANES] = {0};
    uint64_t fours[LANES] = {0};
    uint64_t eights[ROUND_GROUPS_MAX * LANES];
    uint64_t sum = 0;
    for (size_t round; count > 0; count -= round) {
        round = least(count, ROUND_GROUPS_MAX);
        for (size_t group = 0; group < round; group++, at += GROUP_SIZE) {
            for (size_t i = 0; i < LANES; i++) {
                const uint8_t *lane = at + i * WORD_SIZE;
                const uint64_t first = add_four(&ones[i], &twos[i], lane);
                const uint64_t second = add_four(&ones[i], &twos[i], lane + GROUP_SIZE / 2);
                eights[group * LANES + i] = add_two(&fours[i], first, second);
            }
        }
        sum += count_words(eights, round * LANES);
    }
    return 8 * sum + 4 * count_words(fours, LANES) + 2 * count_words(twos, LANES) +
           count_words(ones, LANES);
}

uint64_t popcount_bytes(struct slice bytes)
{
    const size_t rest_size = bytes.size % GROUP_SIZE;
    const uint64_t sum = count_groups(bytes.data, bytes.size / GROUP_SIZE);
    if (rest_size == 0) {
        return sum;
    }
    uint8_t rest[GROUP_SIZE] = {0};
    memcpy(rest, slice_end(bytes) - rest_size, rest_size);
    return sum + count_groups(rest, 1);
}
