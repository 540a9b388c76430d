/* The vector versions take the longer run in chunks of 16 windows. They compare an id of the
 * shorter run with the last ids of all windows, and then with one window, so an id needs no branch.
 */
#include "search/state/index/id_kernels.h"

#include "base/amounts.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

enum {
    WINDOW = 16,
    SPARSE_RATIO = 256, /* With runs this unequal, a binary search is faster than the windows. */
};

static size_t intersect(struct id_run few, struct id_run many)
{
    size_t count = 0;
    size_t at = 0;
    for (size_t i = 0; i < few.count; i++) {
        at = id_run_seek(many.ids, many.count, at, few.ids[i]);
        few.positions[count] = (uint32_t)i;
        many.positions[count] = (uint32_t)at;
        count += at < many.count && many.ids[at] == few.ids[i];
    }
    return count;
}

__attribute__((always_inline)) static inline size_t rank(struct id_run few, const uint64_t *bitmap,
                                                         uint32_t start, uint32_t *ranks)
{
    uint32_t word = start / 64;
    int before = -__builtin_popcountll(bitmap[word] & ~(UINT64_MAX << start % 64));
    size_t count = 0;
    for (size_t i = 0; i < few.count; i++) {
        const uint32_t id = few.ids[i];
        for (; word < id / 64; word++) {
            before += __builtin_popcountll(bitmap[word]);
        }
        const int within = __builtin_popcountll(bitmap[word] & ~(UINT64_MAX << id % 64));
        few.positions[count] = (uint32_t)i;
        ranks[count] = (uint32_t)(before + within);
        count += bitmap[word] >> id % 64 & 1;
    }
    return count;
}

static const struct id_kernels scalar = {"scalar", intersect, rank};

/* `count_less` returns how many ids of a window are less than `id`. */
__attribute__((always_inline, unused)) static inline size_t
intersect_in_windows(struct id_run few, struct id_run many,
                     size_t count_less(const uint32_t *window, uint32_t id))
{
    if (many.count < WINDOW || many.count / SPARSE_RATIO > few.count) {
        return intersect(few, many);
    }
    const size_t last = many.count - WINDOW; /* The last window may overlap the one before. */
    size_t count = 0;
    for (size_t chunk = 0, i = 0; chunk < many.count && i < few.count; chunk += WINDOW * WINDOW) {
        uint32_t ends[WINDOW];
        for (size_t window = 0; window < WINDOW; window++) {
            ends[window] = many.ids[least(chunk + window * WINDOW, last) + WINDOW - 1];
        }
        for (; i < few.count && few.ids[i] <= ends[WINDOW - 1]; i++) {
            const uint32_t id = few.ids[i];
            size_t at = least(chunk + count_less(ends, id) * WINDOW, last);
            at += count_less(many.ids + at, id);
            few.positions[count] = (uint32_t)i;
            many.positions[count] = (uint32_t)at;
            count += many.ids[at] == id;
        }
    }
    return count;
}

#if defined(__x86_64__)

#define AVX2 __attribute__((target("avx2")))

/* No id exceeds INT32_MAX, so signed comparisons do. */
AVX2 static inline size_t count_less_avx2(const uint32_t *window, uint32_t id)
{
    const __m256i wanted = _mm256_set1_epi32((int)id);
    const __m256i low = _mm256_cmpgt_epi32(wanted, _mm256_loadu_si256((const void *)window));
    const __m256i high = _mm256_cmpgt_epi32(wanted, _mm256_loadu_si256((const void *)(window + 8)));
    const unsigned bits = (unsigned)_mm256_movemask_epi8(_mm256_packs_epi32(low, high));
    return (size_t)__builtin_popcount(bits) / 2;
}

AVX2 static size_t intersect_avx2(struct id_run few, struct id_run many)
{
    return intersect_in_windows(few, many, count_less_avx2);
}

/* These CPUs count bits with one instruction. */
AVX2 static size_t rank_avx2(struct id_run few, const uint64_t *bitmap, uint32_t start,
                             uint32_t *ranks)
{
    return rank(few, bitmap, start, ranks);
}

static const struct id_kernels avx2 = {"avx2", intersect_avx2, rank_avx2};

#elif defined(__aarch64__)

static inline size_t count_less_neon(const uint32_t *window, uint32_t id)
{
    const uint32x4_t wanted = vdupq_n_u32(id);
    uint32x4_t less = vdupq_n_u32(0);
    for (size_t i = 0; i < WINDOW; i += 4) { /* A true comparison is -1. */
        less = vsubq_u32(less, vcltq_u32(vld1q_u32(window + i), wanted));
    }
    return vaddvq_u32(less);
}

static size_t intersect_neon(struct id_run few, struct id_run many)
{
    return intersect_in_windows(few, many, count_less_neon);
}

static const struct id_kernels neon = {"neon", intersect_neon, rank};

#endif

size_t id_kernels_supported(const struct id_kernels *ret_sets[ID_KERNEL_SETS_MAX])
{
    size_t count = 0;
    ret_sets[count++] = &scalar;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        ret_sets[count++] = &avx2;
    }
#elif defined(__aarch64__)
    ret_sets[count++] = &neon;
#endif
    return count;
}

const struct id_kernels *id_kernels_fastest(void)
{
    const struct id_kernels *sets[ID_KERNEL_SETS_MAX] = {0};
    return sets[id_kernels_supported(sets) - 1];
}
