/* Compares the vectorized popcount with counting bit by bit. */
#include "base/prng.h"
#include "types/bitmap/popcount.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SIZE = 20 * 1000 };

static void expect_counts(const uint8_t bytes[SIZE])
{
    for (size_t from = 0; from < 40; from += 13) {
        uint64_t count = 0;
        for (size_t size = 0; from + size < SIZE; size++) {
            if (size < 600 || size % 256 <= 1 || size % 256 == 255) {
                assert_int_equal(popcount_bytes(slice_of(bytes + from, size)), count);
            }
            for (unsigned bit = 0; bit < 8; bit++) {
                count += bytes[from + size] >> bit & 1;
            }
        }
    }
}

static void random_bytes_are_counted_at_any_size_and_alignment(void **)
{
    uint8_t bytes[SIZE];
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < SIZE; i++) {
        bytes[i] = (uint8_t)prng_next(&prng);
    }
    expect_counts(bytes);
}

static void no_carry_is_lost_if_all_bits_are_set(void **)
{
    uint8_t bytes[SIZE];
    memset(bytes, 0xff, sizeof bytes);
    expect_counts(bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_bytes_are_counted_at_any_size_and_alignment),
        cmocka_unit_test(no_carry_is_lost_if_all_bits_are_set),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
