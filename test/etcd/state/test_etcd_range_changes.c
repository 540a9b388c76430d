/* The changes that are found for a range are those that a pass over all changes finds. */
#include "etcd_driver.h"

#include "etcd/state/range_changes.h"
#include "etcd/state/request.h"

#include <inttypes.h>

/* Returns the last revision that the search has covered, or 0 if it has declined. */
static int64_t compare(const struct map *map, struct slice key, struct slice end, int64_t first)
{
    struct range_changes search = {
        .key = key, .end = end, .first = first, .last = etcd_revision(map)};
    const bool is_found = range_changes_find(&search, map);
    struct etcd_changes all;
    struct etcd_change expected;
    struct etcd_change found = {0};
    etcd_changes_begin(&all, map, first, 0);
    while (is_found && etcd_changes_next(&all, &expected) && expected.revision <= search.last) {
        if (etcd_range_has(key, end, expected.key)) {
            assert_true(range_changes_next(&search, &found));
            assert_int_equal(found.revision, expected.revision);
            assert_int_equal(found.is_delete, expected.is_delete);
            assert_true(found.sub == expected.sub || found.sub == ETCD_SUB_UNKNOWN);
            assert_bytes(found.key, expected.key);
        }
    }
    assert_false(range_changes_next(&search, &found));
    range_changes_done(&search);
    return is_found ? search.last : 0;
}

/* Puts `count` of 100 keys in one revision, in no order. A key is a digit, a zero and a digit. */
static void put_keys(struct driver *driver, uint64_t first, uint64_t count)
{
    struct buf request = {0};
    for (uint64_t i = 0; i < count; i++) {
        const unsigned number = (unsigned)((first + 37 * i) % 100);
        char line[32];
        (void)snprintf(line, sizeof line, "2{2{1='%u~%u'}}", number / 10, number % 10);
        (void)encode_text(line, &request);
    }
    assert_int_equal(send_bytes(driver, ETCD_TXN, buf_slice(&request)).error, ETCD_OK);
    buf_done(&request);
}

static void random_ranges_have_the_same_changes(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    const struct map *map = map_of(&driver);
    struct prng prng;
    int searches = 0;
    prng_init(&prng, 1);
    for (int step = 1; step <= 1000; step++) {
        const unsigned digit = (unsigned)prng_between(&prng, 0, 9);
        put_keys(&driver, prng_between(&prng, 0, 99), step % 7 == 0 ? 90 : 1 + digit / 3);
        if (step % 5 == 0) {
            (void)send_text(&driver, ETCD_DELETE_RANGE, "1='%u' 2='9~5'", digit);
        }
        if (step % 100 == 0) {
            (void)send_text(&driver, ETCD_COMPACT, "1=%" PRId64, etcd_revision(map) - 50);
            (void)do_duty(&driver, ETCD_CALL_SWEEP, 500 * (uint64_t)digit);
        }
        const int64_t first = (int64_t)prng_between(
            &prng, step < 100 ? 1 : (uint64_t)etcd_compacted(map), (uint64_t)etcd_revision(map));
        const uint8_t key[] = {(uint8_t)('0' + digit), 0, '3'};
        const uint8_t end[] = {(uint8_t)('1' + digit), 0, '1'};
        searches += compare(map, slice_of(key, 3), slice_of(NULL, 0), first) != 0;
        searches += compare(map, slice_of(key, 1), slice_of(NULL, 0), first) != 0;
        searches += compare(map, slice_of(key, 1), slice_of(end, 1), first) != 0;
        searches += compare(map, slice_of(key, 3), slice_of(end, 3), first) != 0;
        searches += compare(map, slice_of(key, 2), slice_of("", 1), first) != 0;
    }
    assert_true(searches > 2500);
    driver_done(&driver);
}

static void many_changes_are_found_in_steps(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    for (uint64_t i = 0; i < 200; i++) {
        put_keys(&driver, i, 100);
    }
    const int64_t last = compare(map_of(&driver), text("2"), text("5"), 2);
    assert_in_range(last, 2, etcd_revision(map_of(&driver)) - 1);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_ranges_have_the_same_changes),
        cmocka_unit_test(many_changes_are_found_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
