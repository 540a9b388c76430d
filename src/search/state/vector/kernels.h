/*
 * The inner loops of vector search, for each instruction set. All sets give bit-identical results:
 * integer sums are exact, and floating-point sums have a fixed order. Number i is added to lane
 * i % KERNEL_LANES, in double precision and without fused multiply-add.
 */
#ifndef SEARCH_STATE_VECTOR_KERNELS_H
#define SEARCH_STATE_VECTOR_KERNELS_H

#include <stddef.h>
#include <stdint.h>

enum {
    KERNEL_LANES = 8,
    KERNEL_CODE_STEP = 16, /* the size of a code is a multiple of this */
    KERNEL_SETS_MAX = 3,
};

/*
 * A packed code has 6-bit numbers, each stored with PACKED_OFFSET added. A block holds four rows of
 * numbers in three rows of bytes:
 *
 *     byte i of row r    │ bits 2r+1 and 2r of number i of row 3 │ number i of row r │
 */
enum {
    PACKED_MAX = 31, /* the largest magnitude */
    PACKED_OFFSET = 32,
    PACKED_MASK = 63,
    PACKED_ROW = 32,
    PACKED_BLOCK_COUNT = 4 * PACKED_ROW,
    PACKED_BLOCK_SIZE = 3 * PACKED_ROW,
};

/* Packs PACKED_BLOCK_COUNT integers. */
void kernels_pack_block(const double *numbers, uint8_t *ret_block);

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
    /* The same for packed codes of `size` bytes. weigh_packed does not subtract PACKED_OFFSET. */
    int32_t (*weigh_packed)(const uint8_t *code, const int8_t *weights, size_t size);
    int32_t (*multiply_packed)(const uint8_t *a, const uint8_t *b, size_t size);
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
