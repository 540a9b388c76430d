/* The largest keys and the memory of prefixes: store/kv/memory_scan.c. */
#include "../kv_snapshots.h"
#include "base/limits.h"
#include "store/kv/memory_scan.h"

static void put_zeros(struct driver *driver, uint8_t database, const char *key, size_t size)
{
    uint8_t *value = memory_new(1, size + 1);
    (void)apply(driver, (struct command){.operation = OPERATION_PUT,
                                         .database = database,
                                         .key = text(key),
                                         .value = slice_of(value, size)});
    free(value);
}

static struct memory_scan *finish(struct memory_scan *scan, const struct driver *driver)
{
    while (!memory_scan_step(scan, kv_map(driver->kv))) {
    }
    return scan;
}

static struct memory_scan *scan_all(const struct driver *driver, unsigned database,
                                    const char *prefix)
{
    return finish(memory_scan_new(database, text(prefix), text("")), driver);
}

/* Returns zeros if the level does not have the group. */
static struct key_group group_of(const struct memory_scan *scan, size_t level, const char *name)
{
    const struct key_group *groups[LEVEL_GROUPS_MAX];
    const size_t count = breakdown_groups(&scan->breakdown, level, groups);
    for (size_t i = 0; i < count; i++) {
        if (slice_equal(buf_slice(&groups[i]->name), text(name))) {
            return *groups[i];
        }
    }
    return (struct key_group){0};
}

static void the_largest_keys_of_each_database_are_found(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    char key[16];
    for (size_t i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "%zu", i);
        put_zeros(&driver, i % 2 == 0 ? 0 : 15, key, i * 7 % 1000);
    }
    for (size_t odd = 0; odd < 2; odd++) {
        struct memory_scan *scan = scan_all(&driver, odd == 0 ? 0 : 15, "");
        const struct group_ranking *found = &scan->breakdown.largest_keys;
        assert_int_equal(found->count, LARGEST_KEYS_MAX);
        assert_int_equal(scan->visited, 500);
        for (size_t i = 0; i < found->count; i++) {
            const size_t size = 998 + odd - 2 * i;
            (void)snprintf(key, sizeof key, "%zu", size * 143 % 1000); /* 7 * 143 = 1001 */
            assert_text(buf_slice(&found->at[i].name), key);
            assert_int_equal(found->at[i].bytes, size);
        }
        memory_scan_free(scan);
    }
    driver_done(&driver);
}

/* "m:" has only small keys, and lies among many prefixes with one larger key each. */
static void put_prefixes(struct driver *driver)
{
    char key[32];
    for (size_t i = 0; i < 300; i++) {
        (void)snprintf(key, sizeof key, "%c%zu:x", i % 2 == 0 ? 'a' : 'z', i);
        put_zeros(driver, 0, key, 100 + i);
        (void)snprintf(key, sizeof key, "m:%zu/y", i);
        put_zeros(driver, 0, key, 1);
    }
}

static void a_prefix_of_small_keys_is_found_among_many_prefixes(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    put_prefixes(&driver);
    struct memory_scan *all = scan_all(&driver, 0, "");
    struct memory_scan *part = scan_all(&driver, 0, "m:");
    assert_int_equal(group_of(all, 0, "m:").keys, 300);
    assert_int_equal(group_of(all, 0, "m:").bytes, part->breakdown.total.bytes);
    assert_int_equal(group_of(all, 0, "z299:").keys, 1);
    assert_true(group_of(all, 1, "z299:x").is_key);
    assert_int_equal(memory_scan_count(kv_map(driver.kv), 0, text("m:"), text("m;")), 300);
    memory_scan_free(all);
    memory_scan_free(part);
    driver_done(&driver);
}

static void scans_that_end_early_add_up_to_the_whole(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    put_prefixes(&driver);
    struct memory_scan *all = scan_all(&driver, 0, "");
    for (uint64_t counted_max = 1; counted_max < 600; counted_max += 75) {
        struct buf from = {0};
        uint64_t bytes = 0;
        uint64_t prefix_bytes = 0;
        do {
            struct memory_scan *scan = memory_scan_new(0, text(""), buf_slice(&from));
            scan->counted_max = counted_max;
            bytes += finish(scan, &driver)->breakdown.total.bytes;
            prefix_bytes += group_of(scan, 0, "m:").bytes;
            assert_true(scan->counted <= counted_max);
            buf_clear(&from);
            buf_append_slice(&from, buf_slice(&scan->next));
            memory_scan_free(scan);
        } while (from.size > 0);
        assert_int_equal(bytes, all->breakdown.total.bytes);
        assert_int_equal(prefix_bytes, group_of(all, 0, "m:").bytes);
        buf_done(&from);
    }
    memory_scan_free(all);
    driver_done(&driver);
}

static void keys_may_change_between_steps(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    put_prefixes(&driver);
    struct memory_scan *scan = memory_scan_new(0, text(""), text(""));
    assert_false(memory_scan_step(scan, kv_map(driver.kv)));
    put_zeros(&driver, 0, "0", 2000);
    put_zeros(&driver, 0, "zz", 1000);
    assert_text(buf_slice(&finish(scan, &driver)->breakdown.largest_keys.at[0].name), "zz");
    assert_int_equal(scan->breakdown.total.keys, 601);
    memory_scan_free(scan);
    driver_done(&driver);
}

static void long_names_and_deep_prefixes_are_cut(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    char key[GROUP_NAME_SIZE_MAX + 2] = {0};
    memset(key, 'x', GROUP_NAME_SIZE_MAX + 1);
    put_zeros(&driver, 0, key, 1);
    key[GROUP_NAME_SIZE_MAX] = '\0';
    put_zeros(&driver, 0, key, 1);
    put_zeros(&driver, 0, "::::::::::::", 1);
    put_zeros(&driver, 0, ":", 1);
    struct memory_scan *scan = scan_all(&driver, 0, "");
    assert_int_equal(group_of(scan, 0, key).keys, 2);
    assert_false(group_of(scan, 0, key).is_key);
    assert_int_equal(group_of(scan, 0, ":").keys, 2);
    assert_true(group_of(scan, 1, ":").is_key);
    assert_int_equal(group_of(scan, 1, "::").keys, 1);
    memory_scan_free(scan);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_largest_keys_of_each_database_are_found),
        cmocka_unit_test(a_prefix_of_small_keys_is_found_among_many_prefixes),
        cmocka_unit_test(scans_that_end_early_add_up_to_the_whole),
        cmocka_unit_test(keys_may_change_between_steps),
        cmocka_unit_test(long_names_and_deep_prefixes_are_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
