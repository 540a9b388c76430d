/* The vector versions move a window along the longer run, and compare each id of the shorter run
 * with the whole window. So only the window's movement needs a branch. */
#include "search/state/index/id_kernels.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

enum {
    WINDOW = 16,
    SPARSE_RATIO = 256, /* With runs this unequal, a binary search is faster than the window. */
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

static const struct id_kernels scalar = {"scalar", intersect};

/* `find` returns the position of an id in the window, or WINDOW. */
__attribute__((always_inline, unused)) static inline size_t
intersect_in_windows(struct id_run few, struct id_run many,
                     unsigned find(const uint32_t *window, uint32_t id))
{
    if (many.count < WINDOW || many.count / SPARSE_RATIO > few.count) {
        return intersect(few, many);
    }
    const size_t last = many.count - WINDOW;
    size_t count = 0;
    size_t at = 0;
    for (size_t i = 0; i < few.count; i++) {
        const uint32_t id = few.ids[i];
        while (many.ids[at + WINDOW - 1] < id && at < last) {
            at = at + WINDOW < last ? at + WINDOW : last;
        }
        const unsigned found = find(many.ids + at, id);
        few.positions[count] = (uint32_t)i;
        many.positions[count] = (uint32_t)at + found;
        count += found < WINDOW;
    }
    return count;
}

#if defined(__x86_64__)

#define AVX2 __attribute__((target("avx2")))

AVX2 static inline unsigned find_avx2(const uint32_t *window, uint32_t id)
{
    const __m256i wanted = _mm256_set1_epi32((int)id);
    const __m256i low = _mm256_cmpeq_epi32(wanted, _mm256_loadu_si256((const void *)window));
    const __m256i high = _mm256_cmpeq_epi32(wanted, _mm256_loadu_si256((const void *)(window + 8)));
    const unsigned bits = (unsigned)_mm256_movemask_ps(_mm256_castsi256_ps(low)) |
                          (unsigned)_mm256_movemask_ps(_mm256_castsi256_ps(high)) << 8;
    return (unsigned)__builtin_ctz(bits | 1U << WINDOW);
}

AVX2 static size_t intersect_avx2(struct id_run few, struct id_run many)
{
    return intersect_in_windows(few, many, find_avx2);
}

static const struct id_kernels avx2 = {"avx2", intersect_avx2};

#elif defined(__aarch64__)

static inline unsigned find_neon(const uint32_t *window, uint32_t id)
{
    const uint32x4_t wanted = vdupq_n_u32(id);
    uint32x4_t equal = vdupq_n_u32(0);
    uint32x4_t less = equal;
    for (size_t i = 0; i < WINDOW; i += 4) { /* A true comparison is -1. */
        equal = vorrq_u32(equal, vceqq_u32(vld1q_u32(window + i), wanted));
        less = vsubq_u32(less, vcltq_u32(vld1q_u32(window + i), wanted));
    }
    return vmaxvq_u32(equal) != 0 ? vaddvq_u32(less) : WINDOW;
}

static size_t intersect_neon(struct id_run few, struct id_run many)
{
    return intersect_in_windows(few, many, find_neon);
}

static const struct id_kernels neon = {"neon", intersect_neon};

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
