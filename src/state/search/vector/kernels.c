/* The scalar kernels, which define the results of all others, and the choice of a set. */
#include "state/search/vector/kernels.h"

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
