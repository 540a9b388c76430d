/* Compares each set of kernels that this CPU supports with the scalar one, bit for bit. */
#include "base/prng.h"
#include "search/state/vector/kernels.h"
#include "search/state/vector/vector.h"

#include <math.h>
#include <setjmp.h>
#include <stdlib.h>

#include <cmocka.h>

static void compare_codes(const int8_t *a, const int8_t *b, const int16_t *weights, size_t size)
{
    const struct kernels *sets[KERNEL_SETS_MAX];
    const size_t set_count = kernels_supported(sets);
    for (size_t i = 1; i < set_count; i++) {
        assert_int_equal(sets[i]->multiply(a, b, size), sets[0]->multiply(a, b, size));
        assert_int_equal(sets[i]->weigh(a, weights, size), sets[0]->weigh(a, weights, size));
    }
}

static void codes_of_every_size_and_alignment_give_the_scalar_result(void **state)
{
    (void)state;
    print_message("# the fastest set is %s\n", kernels_fastest()->name);
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t size = 0; size <= 512; size += KERNEL_CODE_STEP) {
        for (size_t shift = 1; shift <= 8; shift++) {
            int8_t *a = malloc(shift + size);
            int8_t *b = malloc(shift + size);
            int16_t *weights = malloc((shift + size) * sizeof *weights);
            for (size_t i = 0; i < shift + size; i++) {
                a[i] = (int8_t)((int)prng_between(&prng, 0, 254) - 127);
                b[i] = (int8_t)((int)prng_between(&prng, 0, 254) - 127);
                weights[i] = (int16_t)prng_next(&prng);
            }
            compare_codes(a + shift, b + shift, weights + shift, size);
            free(a);
            free(b);
            free(weights);
        }
    }
}

static void the_largest_codes_do_not_saturate(void **state)
{
    (void)state;
    int8_t a[VECTOR_DIMENSIONS_MAX];
    int8_t b[VECTOR_DIMENSIONS_MAX];
    int16_t weights[VECTOR_DIMENSIONS_MAX];
    for (int signs = 0; signs < 4; signs++) {
        for (size_t i = 0; i < VECTOR_DIMENSIONS_MAX; i++) {
            a[i] = signs / 2 == 0 ? 127 : -127;
            b[i] = signs % 2 == 0 ? 127 : -127;
            weights[i] = (int16_t)(4 * b[i]);
        }
        compare_codes(a, b, weights, VECTOR_DIMENSIONS_MAX);
    }
}

/* The first rounds have the largest numbers, with each combination of signs. */
static int choose_number(struct prng *prng, size_t round, size_t sign_bit, int max)
{
    if (round < 4) {
        return (round & sign_bit) == 0 ? max : -max;
    }
    return (int)prng_between(prng, 0, 2 * (uint64_t)max) - max;
}

static void packed_codes_give_the_products_of_their_numbers(void **state)
{
    (void)state;
    enum { BLOCKS = 5 };
    struct prng prng;
    prng_init(&prng, 3);
    const struct kernels *sets[KERNEL_SETS_MAX];
    const size_t set_count = kernels_supported(sets);
    for (size_t round = 0; round < 20; round++) {
        uint8_t a[1 + BLOCKS * PACKED_BLOCK_SIZE];
        uint8_t b[1 + BLOCKS * PACKED_BLOCK_SIZE];
        int8_t weights[BLOCKS * PACKED_BLOCK_COUNT];
        int8_t *weight = weights;
        int32_t product = 0;
        int32_t weighted = 0;
        for (size_t size = 0; size + 1 < sizeof a;) {
            double x[PACKED_BLOCK_COUNT];
            double y[PACKED_BLOCK_COUNT];
            for (size_t i = 0; i < PACKED_BLOCK_COUNT; i++, weight++) {
                x[i] = choose_number(&prng, round, 1, PACKED_MAX);
                y[i] = choose_number(&prng, round, 2, PACKED_MAX);
                *weight = (int8_t)choose_number(&prng, round, 2, INT8_MAX);
                product += (int32_t)(x[i] * y[i]);
                weighted += ((int32_t)x[i] + PACKED_OFFSET) * *weight;
            }
            kernels_pack_block(x, a + 1 + size);
            kernels_pack_block(y, b + 1 + size);
            size += PACKED_BLOCK_SIZE;
            for (size_t i = 0; i < set_count; i++) {
                assert_int_equal(sets[i]->multiply_packed(a + 1, b + 1, size), product);
                assert_int_equal(sets[i]->weigh_packed(a + 1, weights, size), weighted);
            }
        }
    }
}

/* The numbers begin at offset 1. Their magnitudes differ, so that the order of additions shows. */
static uint8_t *new_floats(struct prng *prng, size_t count)
{
    uint8_t *bytes = malloc(1 + count * sizeof(float));
    for (size_t i = 0; i < count; i++) {
        const double number = ldexp((int32_t)prng_next(prng), -(int)prng_between(prng, 20, 40));
        assert_true(vector_set(VECTOR_FLOAT32, bytes + 1, i, number));
    }
    return bytes;
}

static void floating_point_sums_have_the_scalar_bits(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 2);
    const struct kernels *sets[KERNEL_SETS_MAX];
    const size_t set_count = kernels_supported(sets);
    struct lane_products products[KERNEL_SETS_MAX] = {0};
    double differences[KERNEL_SETS_MAX][KERNEL_LANES] = {0};
    for (size_t count = 0; count <= 800; count += KERNEL_LANES) {
        uint8_t *a = new_floats(&prng, count);
        uint8_t *b = new_floats(&prng, count);
        for (size_t i = 0; i < set_count; i++) {
            sets[i]->add_products(a + 1, b + 1, count, &products[i]);
            sets[i]->add_squared_differences(a + 1, b + 1, count, differences[i]);
            assert_memory_equal(&products[i], &products[0], sizeof products[0]);
            assert_memory_equal(differences[i], differences[0], sizeof differences[0]);
        }
        free(a);
        free(b);
    }
}

static void every_type_gives_the_documented_distances(void **state)
{
    (void)state;
    enum { COUNT = 301 };
    for (enum vector_type type = VECTOR_FLOAT32; type <= VECTOR_UINT8; type++) {
        uint8_t a[COUNT * 8] = {0};
        uint8_t b[COUNT * 8] = {0};
        const uint8_t zero[COUNT * 8] = {0};
        for (size_t i = 0; i < COUNT; i += 100) {
            assert_true(vector_set(type, a, i, 3));
        }
        assert_true(vector_set(type, b, COUNT - 1, 5));
        struct vector_options options = {.type = type, .metric = VECTOR_L2, .dimensions = COUNT};
        assert_true(vector_distance(&options, a, b) == 31);
        options.metric = VECTOR_IP;
        assert_true(vector_distance(&options, a, b) == -14);
        options.metric = VECTOR_COSINE;
        assert_true(vector_distance(&options, a, b) == 0.5);
        assert_true(vector_distance(&options, a, a) == 0);
        assert_true(vector_distance(&options, a, zero) == 1);
    }
}

static void all_finite_16_bit_numbers_are_valid_and_convert_back(void **state)
{
    (void)state;
    for (enum vector_type type = VECTOR_FLOAT16; type <= VECTOR_BFLOAT16; type++) {
        const struct vector_options options = {.type = type, .dimensions = 5};
        const uint32_t infinity = type == VECTOR_FLOAT16 ? 0x7c00 : 0x7f80;
        for (uint32_t bits = 0; bits <= UINT16_MAX; bits++) {
            const size_t at = bits % 5;
            uint8_t blob[10] = {0};
            put_u16(blob + 2 * at, (uint16_t)bits);
            const bool is_finite = (bits & 0x7fff) < infinity;
            assert_int_equal(vector_is_valid(&options, slice_of(blob, 10)), is_finite);
            double number;
            vector_get(type, blob, at, 1, &number);
            uint8_t copy[2];
            assert_int_equal(vector_set(type, copy, 0, number * 0.9999), is_finite);
            assert_true(!is_finite || get_u16(copy) == bits);
        }
    }
}

static void numbers_beyond_their_type_are_refused(void **state)
{
    (void)state;
    uint8_t blob[8];
    assert_false(vector_set(VECTOR_FLOAT32, blob, 0, 1e39));
    assert_false(vector_set(VECTOR_FLOAT64, blob, 0, NAN));
    assert_false(vector_set(VECTOR_INT8, blob, 0, 128));
    assert_false(vector_set(VECTOR_INT8, blob, 0, 0.5));
    assert_false(vector_set(VECTOR_UINT8, blob, 0, -1));
    const float singles[] = {1, NAN, 2};
    const double doubles[] = {1, 2, -INFINITY};
    struct vector_options options = {.type = VECTOR_FLOAT32, .dimensions = 3};
    assert_false(vector_is_valid(&options, slice_of(singles, sizeof singles)));
    options.type = VECTOR_FLOAT64;
    assert_false(vector_is_valid(&options, slice_of(doubles, sizeof doubles)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(codes_of_every_size_and_alignment_give_the_scalar_result),
        cmocka_unit_test(the_largest_codes_do_not_saturate),
        cmocka_unit_test(packed_codes_give_the_products_of_their_numbers),
        cmocka_unit_test(floating_point_sums_have_the_scalar_bits),
        cmocka_unit_test(every_type_gives_the_documented_distances),
        cmocka_unit_test(all_finite_16_bit_numbers_are_valid_and_convert_back),
        cmocka_unit_test(numbers_beyond_their_type_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
