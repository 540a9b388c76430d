/* The checksum of RDB files and DUMP payloads. */
#include "base/prng.h"
#include "types/rdb/crc64.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void the_checksum_does_not_depend_on_the_size_of_chunks(void **state)
{
    (void)state;
    uint8_t bytes[20000];
    struct prng prng;
    prng_init(&prng, 1);
    const uint64_t first = prng_next(&prng);
    uint64_t bytewise = first;
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)prng_next(&prng);
        bytewise = crc64(bytewise, slice_of(bytes + i, 1));
        if (i % 63 == 0) {
            assert_int_equal(crc64(first, slice_of(bytes, i + 1)), bytewise);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_checksum_does_not_depend_on_the_size_of_chunks),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
