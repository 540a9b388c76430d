/* Reads the registers of HyperLogLogs. test/redis compares the commands with Redis's. */
#include "base/prng.h"
#include "types/hyperloglog/hyperloglog.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void both_encodings_return_their_registers_and_estimate(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned used = 0; used < 8 * HYPERLOGLOG_REGISTERS; used += used / 2 + 1) {
        uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
        for (unsigned i = 0; i < used; i++) {
            const uint8_t rank = (uint8_t)prng_between(&prng, 1, used % 2 == 0 ? 32 : 63);
            registers[prng_next(&prng) % HYPERLOGLOG_REGISTERS] = rank;
        }
        struct buf value = {0};
        hyperloglog_init(&value);
        (void)hyperloglog_raise(&value, registers);
        for (int round = 0; round < 2; round++) {
            uint8_t merged[HYPERLOGLOG_REGISTERS] = {0};
            uint64_t count = 0;
            assert_true(hyperloglog_merge(buf_slice(&value), merged));
            assert_memory_equal(merged, registers, sizeof merged);
            assert_true(hyperloglog_count(buf_slice(&value), &count));
            assert_int_equal(count, hyperloglog_estimate(registers));
            assert_true(hyperloglog_make_dense(&value));
        }
        buf_done(&value);
    }
}

static void runs_must_cover_exactly_all_registers(void **state)
{
    (void)state;
    struct buf value = {0};
    hyperloglog_init(&value);
    const size_t whole = value.size;
    buf_put_u8(&value, 0);
    for (size_t size = whole - 2; size <= value.size; size++) {
        uint64_t count;
        assert_int_equal(hyperloglog_count(slice_of(value.data, size), &count), size == whole);
    }
    buf_done(&value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_encodings_return_their_registers_and_estimate),
        cmocka_unit_test(runs_must_cover_exactly_all_registers),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
