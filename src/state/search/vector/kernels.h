/*
 * The inner loops of vector search, for each instruction set. All sets give bit-identical results:
 * integer sums are exact, and floating-point sums have a fixed order. Number i is added to lane
 * i % KERNEL_LANES, in double precision and without fused multiply-add.
 */
#ifndef STATE_SEARCH_VECTOR_KERNELS_H
#define STATE_SEARCH_VECTOR_KERNELS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    KERNEL_LANES = 8,
    KERNEL_CODE_STEP = 16, /* the size of a code is a multiple of this */
    KERNEL_SETS_MAX = 3,
};

struct lane_products {
    double ab[KERNEL_LANES];
    double aa[KERNEL_LANES];
    double bb[KERNEL_LANES];
};

/* No argument needs alignment. */
struct kernels {
    const char *name;
    /* Returns the dot product of a code and weights. The caller rules out an overflow. */
    int32_t (*weigh)(const int8_t *code, const int16_t *weights, size_t size);
    /* Returns the dot product of two codes, which must not contain -128. */
    int32_t (*multiply)(const int8_t *a, const int8_t *b, size_t size);
    /* These two read `count` FLOAT32 numbers, which is a multiple of KERNEL_LANES. */
    void (*add_products)(const uint8_t *a, const uint8_t *b, size_t count,
                         struct lane_products *lanes);
    void (*add_squared_differences)(const uint8_t *a, const uint8_t *b, size_t count,
                                    double lanes[KERNEL_LANES]);
};

/* Lists the sets that this CPU supports, from scalar to fastest, and returns their number. */
size_t kernels_supported(const struct kernels *ret_sets[KERNEL_SETS_MAX]);

const struct kernels *kernels_fastest(void);

/* Each exists only on its architecture. */
extern const struct kernels kernels_avx2, kernels_avx512, kernels_neon;

#endif
