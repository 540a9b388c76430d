/* The search for the largest keys: state/commands/admin/largest_keys.c. */
#include "base/limits.h"
#include "kv_snapshots.h"
#include "state/commands/admin/largest_keys.h"

static void put_zeros(struct driver *driver, uint8_t database, const char *key, size_t size)
{
    uint8_t *value = memory_new(1, size + 1);
    (void)apply(driver, (struct command){.operation = OPERATION_PUT,
                                         .database = database,
                                         .key = text(key),
                                         .value = slice_of(value, size)});
    free(value);
}

/* Walks to the end, with so many keys in each step. */
static const struct large_keys *find(struct largest_keys *largest, const struct driver *driver,
                                     size_t step)
{
    while (!largest_keys_step(largest, kv_map(driver->kv), step)) {
    }
    return largest_keys_found(largest);
}

static void the_largest_keys_of_all_databases_are_found(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    char key[16];
    for (size_t i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "%zu", i);
        put_zeros(&driver, i % 2 == 0 ? 0 : 15, key, i * 7 % 1000);
    }
    for (size_t step = 1; step <= 1001; step += 100) {
        struct largest_keys largest = {0};
        const struct large_keys *found = find(&largest, &driver, step);
        assert_int_equal(found->count, LARGEST_KEYS_MAX);
        assert_int_equal(largest.visited, 1000);
        for (size_t i = 0; i < found->count; i++) {
            const size_t size = 999 - i;
            (void)snprintf(key, sizeof key, "%zu", size * 143 % 1000); /* 7 * 143 = 1001 */
            assert_text(buf_slice(&found->at[i].key), key);
            assert_int_equal(found->at[i].size, size);
            assert_int_equal(found->at[i].database, size % 2 == 0 ? 0 : 15);
        }
        largest_keys_done(&largest);
    }
    driver_done(&driver);
}

static void the_last_result_stays_until_the_next_walk_is_over(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    struct largest_keys largest = {0};
    put_zeros(&driver, 0, "a", 10);
    put_zeros(&driver, 0, "b", 20);
    assert_text(buf_slice(&find(&largest, &driver, 1)->at[0].key), "b");
    put_zeros(&driver, 0, "b", 5);
    assert_false(largest_keys_step(&largest, kv_map(driver.kv), 1));
    assert_int_equal(largest_keys_found(&largest)->at[0].size, 20);
    assert_text(buf_slice(&find(&largest, &driver, 1)->at[0].key), "a");
    largest_keys_done(&largest);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_largest_keys_of_all_databases_are_found),
        cmocka_unit_test(the_last_result_stays_until_the_next_walk_is_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
