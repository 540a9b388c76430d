/* The kernels for NEON, which every ARM64 CPU has. */
#include "search/state/vector/kernels.h"

#if defined(__aarch64__)

#include <arm_neon.h>

enum { PAIRS = KERNEL_LANES / 2 };

static int32_t weigh(const int8_t *code, const int16_t *weights, size_t size)
{
    int32x4_t sums[4] = {0};
    for (size_t i = 0; i < size; i += 16) {
        const int8x16_t numbers = vld1q_s8(code + i);
        const int16x8_t low = vmovl_s8(vget_low_s8(numbers));
        const int16x8_t high = vmovl_high_s8(numbers);
        const int16x8_t low_weights = vld1q_s16(weights + i);
        const int16x8_t high_weights = vld1q_s16(weights + i + 8);
        sums[0] = vmlal_s16(sums[0], vget_low_s16(low), vget_low_s16(low_weights));
        sums[1] = vmlal_high_s16(sums[1], low, low_weights);
        sums[2] = vmlal_s16(sums[2], vget_low_s16(high), vget_low_s16(high_weights));
        sums[3] = vmlal_high_s16(sums[3], high, high_weights);
    }
    return vaddvq_s32(vaddq_s32(vaddq_s32(sums[0], sums[1]), vaddq_s32(sums[2], sums[3])));
}

/* The sum of two products fits into 16 bits, since no number is -128. */
static inline int32x4_t add_16_products(int32x4_t sums, int8x16_t x, int8x16_t y)
{
    return vpadalq_s16(sums, vmlal_high_s8(vmull_s8(vget_low_s8(x), vget_low_s8(y)), x, y));
}

static int32_t multiply(const int8_t *a, const int8_t *b, size_t size)
{
    int32x4_t sums = vdupq_n_s32(0);
    for (size_t i = 0; i < size; i += 16) {
        sums = add_16_products(sums, vld1q_s8(a + i), vld1q_s8(b + i));
    }
    return vaddvq_s32(sums);
}

/* Unpacks 16 numbers of each row of a block. */
static inline int8x16x4_t unpack(const uint8_t *at)
{
    int8x16x4_t rows;
    uint8x16_t last = vdupq_n_u8(0);
    for (size_t row = 0; row < 3; row++) {
        const uint8x16_t bytes = vld1q_u8(at + row * PACKED_ROW);
        rows.val[row] = vreinterpretq_s8_u8(vandq_u8(bytes, vdupq_n_u8(PACKED_MASK)));
        last = vsriq_n_u8(bytes, last, 2);
    }
    rows.val[3] = vreinterpretq_s8_u8(vshrq_n_u8(last, 2));
    return rows;
}

static int32_t weigh_packed(const uint8_t *code, const int8_t *weights, size_t size)
{
    int32x4_t sums = vdupq_n_s32(0);
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE, weights += PACKED_BLOCK_COUNT) {
        for (size_t i = 0; i < PACKED_ROW; i += 16) {
            const int8x16x4_t x = unpack(code + at + i);
            for (size_t row = 0; row < 4; row++) {
                sums = add_16_products(sums, x.val[row], vld1q_s8(weights + row * PACKED_ROW + i));
            }
        }
    }
    return vaddvq_s32(sums);
}

static int32_t multiply_packed(const uint8_t *a, const uint8_t *b, size_t size)
{
    const int8x16_t offset = vdupq_n_s8(PACKED_OFFSET);
    int32x4_t sums = vdupq_n_s32(0);
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE) {
        for (size_t i = 0; i < PACKED_ROW; i += 16) {
            const int8x16x4_t x = unpack(a + at + i);
            const int8x16x4_t y = unpack(b + at + i);
            for (size_t row = 0; row < 4; row++) {
                sums = add_16_products(sums, x.val[row] - offset, y.val[row] - offset);
            }
        }
    }
    return vaddvq_s32(sums);
}

static inline float64x2_t load_2_floats(const uint8_t *numbers, size_t index)
{
    return vcvt_f64_f32(vreinterpret_f32_u8(vld1_u8(numbers + index * sizeof(float))));
}

static void add_products(const uint8_t *a, const uint8_t *b, size_t count,
                         struct lane_products *lanes)
{
    float64x2x4_t ab = vld1q_f64_x4(lanes->ab);
    float64x2x4_t aa = vld1q_f64_x4(lanes->aa);
    float64x2x4_t bb = vld1q_f64_x4(lanes->bb);
    for (size_t i = 0; i < count; i += KERNEL_LANES) {
        for (size_t pair = 0; pair < PAIRS; pair++) {
            const float64x2_t x = load_2_floats(a, i + 2 * pair);
            const float64x2_t y = load_2_floats(b, i + 2 * pair);
            ab.val[pair] += x * y;
            aa.val[pair] += x * x;
            bb.val[pair] += y * y;
        }
    }
    vst1q_f64_x4(lanes->ab, ab);
    vst1q_f64_x4(lanes->aa, aa);
    vst1q_f64_x4(lanes->bb, bb);
}

static void add_squared_differences(const uint8_t *a, const uint8_t *b, size_t count,
                                    double lanes[KERNEL_LANES])
{
    float64x2x4_t sums = vld1q_f64_x4(lanes);
    for (size_t i = 0; i < count; i += KERNEL_LANES) {
        for (size_t pair = 0; pair < PAIRS; pair++) {
            const size_t at = i + 2 * pair;
            const float64x2_t difference = load_2_floats(a, at) - load_2_floats(b, at);
            sums.val[pair] += difference * difference;
        }
    }
    vst1q_f64_x4(lanes, sums);
}

const struct kernels kernels_neon = {
    .name = "NEON",
    .weigh = weigh,
    .multiply = multiply,
    .weigh_packed = weigh_packed,
    .multiply_packed = multiply_packed,
    .add_products = add_products,
    .add_squared_differences = add_squared_differences,
};

#endif
