/* The scalar kernels, which define the results of all others, and the choice of a set. */
#include "search/state/vector/kernels.h"

#include <string.h>

static int32_t weigh(const int8_t *code, const int16_t *weights, size_t size)
{
    int32_t sum = 0;
    for (size_t i = 0; i < size; i++) {
        sum += code[i] * weights[i];
    }
    return sum;
}

static int32_t multiply(const int8_t *a, const int8_t *b, size_t size)
{
    int32_t sum = 0;
    for (size_t i = 0; i < size; i++) {
        sum += a[i] * b[i];
    }
    return sum;
}

void kernels_pack_block(const double *numbers, uint8_t *ret_block)
{
    for (size_t i = 0; i < PACKED_ROW; i++) {
        int last = (int)numbers[PACKED_BLOCK_SIZE + i] + PACKED_OFFSET;
        for (size_t at = i; at < PACKED_BLOCK_SIZE; at += PACKED_ROW, last >>= 2) {
            ret_block[at] = (uint8_t)(last << 6 | ((int)numbers[at] + PACKED_OFFSET));
        }
    }
}

static void unpack(const uint8_t *block, int offset, int8_t ret_numbers[PACKED_BLOCK_COUNT])
{
    for (size_t i = 0; i < PACKED_ROW; i++) {
        int last = 0;
        for (size_t row = 0; row < 3; row++) {
            const size_t at = row * PACKED_ROW + i;
            ret_numbers[at] = (int8_t)((block[at] & PACKED_MASK) - offset);
            last |= block[at] >> 6 << 2 * row;
        }
        ret_numbers[PACKED_BLOCK_SIZE + i] = (int8_t)(last - offset);
    }
}

static int32_t weigh_packed(const uint8_t *code, const int8_t *weights, size_t size)
{
    int32_t sum = 0;
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE, weights += PACKED_BLOCK_COUNT) {
        int8_t numbers[PACKED_BLOCK_COUNT];
        unpack(code + at, 0, numbers);
        sum += multiply(numbers, weights, PACKED_BLOCK_COUNT);
    }
    return sum;
}

static int32_t multiply_packed(const uint8_t *a, const uint8_t *b, size_t size)
{
    int32_t sum = 0;
    for (size_t at = 0; at < size; at += PACKED_BLOCK_SIZE) {
        int8_t x[PACKED_BLOCK_COUNT];
        int8_t y[PACKED_BLOCK_COUNT];
        unpack(a + at, PACKED_OFFSET, x);
        unpack(b + at, PACKED_OFFSET, y);
        sum += multiply(x, y, PACKED_BLOCK_COUNT);
    }
    return sum;
}

static double load(const uint8_t *numbers, size_t index)
{
    float number;
    memcpy(&number, numbers + index * sizeof number, sizeof number);
    return number;
}

static void add_products(const uint8_t *a, const uint8_t *b, size_t count,
                         struct lane_products *lanes)
{
    for (size_t i = 0; i < count; i++) {
        const double x = load(a, i);
        const double y = load(b, i);
        lanes->ab[i % KERNEL_LANES] += x * y;
        lanes->aa[i % KERNEL_LANES] += x * x;
        lanes->bb[i % KERNEL_LANES] += y * y;
    }
}

static void add_squared_differences(const uint8_t *a, const uint8_t *b, size_t count,
                                    double lanes[KERNEL_LANES])
{
    for (size_t i = 0; i < count; i++) {
        const double difference = load(a, i) - load(b, i);
        lanes[i % KERNEL_LANES] += difference * difference;
    }
}

static const struct kernels kernels_scalar = {
    .name = "scalar",
    .weigh = weigh,
    .multiply = multiply,
    .weigh_packed = weigh_packed,
    .multiply_packed = multiply_packed,
    .add_products = add_products,
    .add_squared_differences = add_squared_differences,
};

size_t kernels_supported(const struct kernels *ret_sets[KERNEL_SETS_MAX])
{
    size_t count = 0;
    ret_sets[count++] = &kernels_scalar;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        ret_sets[count++] = &kernels_avx2;
    }
    if (__builtin_cpu_supports("avx512bw")) {
        ret_sets[count++] = &kernels_avx512;
    }
#elif defined(__aarch64__)
    ret_sets[count++] = &kernels_neon;
#endif
    return count;
}

const struct kernels *kernels_fastest(void)
{
    const struct kernels *sets[KERNEL_SETS_MAX] = {0};
    return sets[kernels_supported(sets) - 1];
}
