/* The kernels for AVX2 and AVX-512. They share a file because immintrin.h is slow to compile. */
#include "search/state/vector/kernels.h"

#if defined(__x86_64__)

#include <immintrin.h>

#define AVX2 __attribute__((target("avx2")))
#define AVX512 __attribute__((target("avx512f,avx512bw")))

AVX2 static inline __m256i load_256(const void *at)
{
    return _mm256_loadu_si256(at);
}

/* Loads 16 numbers of a code as 16-bit integers. */
AVX2 static inline __m256i widen_16(const void *at)
{
    return _mm256_cvtepi8_epi16(_mm_loadu_si128(at));
}

AVX2 static inline __m256d load_4_floats(const void *at)
{
    return _mm256_cvtps_pd(_mm_loadu_ps(at));
}

AVX2 static inline int32_t sum_256(__m256i sums)
{
    __m128i sum = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
    sum = _mm_add_epi32(sum, _mm_unpackhi_epi64(sum, sum));
    return _mm_cvtsi128_si32(_mm_add_epi32(sum, _mm_srli_epi64(sum, 32)));
}

AVX2 static int32_t weigh_avx2(const int8_t *code, const int16_t *weights, size_t size)
{
    __m256i sums = _mm256_setzero_si256();
#pragma GCC unroll 4
    for (size_t i = 0; i < size; i += 16) {
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(widen_16(code + i), load_256(weights + i)));
    }
    return sum_256(sums);
}

/* maddubs needs one unsigned factor, so the sign of `a` moves to `b`. Its sums of two products
 * cannot saturate, since no number is -128. */
AVX2 static inline int32_t multiply_avx2(const int8_t *a, const int8_t *b, size_t size)
{
    __m256i sums = _mm256_setzero_si256();
    size_t i = 0;
    for (; i + 32 <= size; i += 32) {
        const __m256i x = load_256(a + i);
        const __m256i y = _mm256_sign_epi8(load_256(b + i), x);
        const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), y);
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
    }
    if (i < size) {
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(widen_16(a + i), widen_16(b + i)));
    }
    return sum_256(sums);
}

AVX2 static inline void unpack_avx2(const uint8_t *block, __m256i ret_rows[4])
{
    ret_rows[3] = _mm256_setzero_si256();
    for (size_t row = 0; row < 3; row++) {
        const __m256i bytes = load_256(block + row * PACKED_ROW);
        ret_rows[row] = bytes & _mm256_set1_epi8(PACKED_MASK);
        ret_rows[3] = _mm256_srli_epi16(ret_rows[3] | (bytes ^ ret_rows[row]), 2);
    }
}

/* The sum of four products fits into 16 bits. */
AVX2 static int32_t weigh_packed_avx2(const uint8_t *code, const int8_t *weights, size_t size)
{
    __m256i sums = _mm256_setzero_si256();
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE, weights += PACKED_BLOCK_COUNT) {
        __m256i rows[4];
        unpack_avx2(code + at, rows);
        for (size_t row = 0; row < 4; row++) {
            rows[row] = _mm256_maddubs_epi16(rows[row], load_256(weights + row * PACKED_ROW));
        }
        for (size_t row = 0; row < 4; row += 2) {
            const __m256i products = _mm256_add_epi16(rows[row], rows[row + 1]);
            sums = _mm256_add_epi32(sums, _mm256_madd_epi16(products, _mm256_set1_epi16(1)));
        }
    }
    return sum_256(sums);
}

/* `a` keeps its offset to stay unsigned, which adds the offset times the sum of `b`. */
AVX2 static int32_t multiply_packed_avx2(const uint8_t *a, const uint8_t *b, size_t size)
{
    const __m256i offset = _mm256_set1_epi8(PACKED_OFFSET);
    __m256i sums = _mm256_setzero_si256();
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE) {
        __m256i x[4];
        __m256i y[4];
        unpack_avx2(a + at, x);
        unpack_avx2(b + at, y);
        __m256i products = _mm256_setzero_si256();
        __m256i b_sums = _mm256_setzero_si256();
        for (size_t row = 0; row < 4; row++) {
            const __m256i numbers = _mm256_sub_epi8(y[row], offset);
            products = _mm256_add_epi16(products, _mm256_maddubs_epi16(x[row], numbers));
            b_sums = _mm256_add_epi8(b_sums, numbers);
        }
        products = _mm256_sub_epi16(products, _mm256_maddubs_epi16(offset, b_sums));
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(products, _mm256_set1_epi16(1)));
    }
    return sum_256(sums);
}

AVX2 static void add_products_avx2(const uint8_t *a, const uint8_t *b, size_t count,
                                   struct lane_products *lanes)
{
    __m256d ab[] = {_mm256_loadu_pd(lanes->ab), _mm256_loadu_pd(lanes->ab + 4)};
    __m256d aa[] = {_mm256_loadu_pd(lanes->aa), _mm256_loadu_pd(lanes->aa + 4)};
    __m256d bb[] = {_mm256_loadu_pd(lanes->bb), _mm256_loadu_pd(lanes->bb + 4)};
    for (size_t i = 0; i < count; i += KERNEL_LANES) {
        for (size_t half = 0; half < 2; half++) {
            const __m256d x = load_4_floats(a + (i + 4 * half) * sizeof(float));
            const __m256d y = load_4_floats(b + (i + 4 * half) * sizeof(float));
            ab[half] += x * y;
            aa[half] += x * x;
            bb[half] += y * y;
        }
    }
    for (size_t half = 0; half < 2; half++) {
        _mm256_storeu_pd(lanes->ab + 4 * half, ab[half]);
        _mm256_storeu_pd(lanes->aa + 4 * half, aa[half]);
        _mm256_storeu_pd(lanes->bb + 4 * half, bb[half]);
    }
}

AVX2 static void add_squared_differences_avx2(const uint8_t *a, const uint8_t *b, size_t count,
                                              double lanes[KERNEL_LANES])
{
    __m256d low = _mm256_loadu_pd(lanes);
    __m256d high = _mm256_loadu_pd(lanes + 4);
    for (size_t at = 0; at < count * sizeof(float); at += KERNEL_LANES * sizeof(float)) {
        const __m256d first = load_4_floats(a + at) - load_4_floats(b + at);
        const __m256d second = load_4_floats(a + at + 16) - load_4_floats(b + at + 16);
        low += first * first;
        high += second * second;
    }
    _mm256_storeu_pd(lanes, low);
    _mm256_storeu_pd(lanes + 4, high);
}

const struct kernels kernels_avx2 = {
    .name = "AVX2",
    .weigh = weigh_avx2,
    .multiply = multiply_avx2,
    .weigh_packed = weigh_packed_avx2,
    .multiply_packed = multiply_packed_avx2,
    .add_products = add_products_avx2,
    .add_squared_differences = add_squared_differences_avx2,
};

AVX512 static inline __m512d load_8_floats(const void *at)
{
    return _mm512_cvtps_pd(_mm256_loadu_ps(at));
}

AVX512 static inline __m256i fold_512(__m512i sums)
{
    return _mm256_add_epi32(_mm512_castsi512_si256(sums), _mm512_extracti64x4_epi64(sums, 1));
}

AVX512 static int32_t weigh_avx512(const int8_t *code, const int16_t *weights, size_t size)
{
    __m512i wide = _mm512_setzero_si512();
    size_t i = 0;
    for (; i + 32 <= size; i += 32) {
        const __m512i numbers = _mm512_cvtepi8_epi16(load_256(code + i));
        wide = _mm512_add_epi32(wide, _mm512_madd_epi16(numbers, _mm512_loadu_si512(weights + i)));
    }
    __m256i sums = fold_512(wide);
    if (i < size) {
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(widen_16(code + i), load_256(weights + i)));
    }
    return sum_256(sums);
}

AVX512 static int32_t multiply_avx512(const int8_t *a, const int8_t *b, size_t size)
{
    const __m512i zero = _mm512_setzero_si512();
    __m512i wide = zero;
    size_t i = 0;
    for (; i + 64 <= size; i += 64) {
        const __m512i x = _mm512_loadu_si512(a + i);
        const __m512i y = _mm512_loadu_si512(b + i);
        const __m512i signed_y = _mm512_mask_sub_epi8(y, _mm512_movepi8_mask(x), zero, y);
        const __m512i pairs = _mm512_maddubs_epi16(_mm512_abs_epi8(x), signed_y);
        wide = _mm512_add_epi32(wide, _mm512_madd_epi16(pairs, _mm512_set1_epi16(1)));
    }
    return sum_256(fold_512(wide)) + (i < size ? multiply_avx2(a + i, b + i, size - i) : 0);
}

AVX512 static void add_products_avx512(const uint8_t *a, const uint8_t *b, size_t count,
                                       struct lane_products *lanes)
{
    __m512d ab = _mm512_loadu_pd(lanes->ab);
    __m512d aa = _mm512_loadu_pd(lanes->aa);
    __m512d bb = _mm512_loadu_pd(lanes->bb);
    for (size_t at = 0; at < count * sizeof(float); at += KERNEL_LANES * sizeof(float)) {
        const __m512d x = load_8_floats(a + at);
        const __m512d y = load_8_floats(b + at);
        ab += x * y;
        aa += x * x;
        bb += y * y;
    }
    _mm512_storeu_pd(lanes->ab, ab);
    _mm512_storeu_pd(lanes->aa, aa);
    _mm512_storeu_pd(lanes->bb, bb);
}

AVX512 static void add_squared_differences_avx512(const uint8_t *a, const uint8_t *b, size_t count,
                                                  double lanes[KERNEL_LANES])
{
    __m512d sums = _mm512_loadu_pd(lanes);
    for (size_t at = 0; at < count * sizeof(float); at += KERNEL_LANES * sizeof(float)) {
        const __m512d difference = load_8_floats(a + at) - load_8_floats(b + at);
        sums += difference * difference;
    }
    _mm512_storeu_pd(lanes, sums);
}

const struct kernels kernels_avx512 = {
    .name = "AVX-512",
    .weigh = weigh_avx512,
    .multiply = multiply_avx512,
    .weigh_packed = weigh_packed_avx2,
    .multiply_packed = multiply_packed_avx2,
    .add_products = add_products_avx512,
    .add_squared_differences = add_squared_differences_avx512,
};

#endif
