/* Databases: keys of their own, the digest, snapshots, and clusters that have only one. */
#include "../kv_snapshots.h"
#include "base/limits.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/reply_value.h"
#include "store/kv/state.h"

enum { SWAPDB = 201 };

static struct command put_in(uint8_t database, const char *key, const char *value)
{
    return (struct command){
        .operation = OPERATION_PUT, .database = database, .key = text(key), .value = text(value)};
}

static struct reply get_in(struct driver *driver, uint8_t database, const char *key)
{
    return query(driver, (struct command){
                             .operation = OPERATION_GET, .database = database, .key = text(key)});
}

static void fill(struct driver *driver)
{
    (void)apply(driver, put_in(0, "k", "zero"));
    (void)apply(driver, put_in(3, "k", "three"));
    (void)apply(driver, put_in(15, "k", "fifteen"));
}

static struct reply swap(struct driver *driver, const char *one, const char *other)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, text(one));
    buf_put_sized(&arguments, text(other));
    struct reply reply = apply(driver, (struct command){.operation = OPERATION_CALL,
                                                        .number = SWAPDB,
                                                        .arguments = buf_slice(&arguments)});
    buf_done(&arguments);
    return reply;
}

static void a_key_has_a_value_in_each_database(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    fill(&driver);
    assert_text(get_in(&driver, 0, "k").data, "zero");
    assert_text(get_in(&driver, 3, "k").data, "three");
    assert_text(get_in(&driver, 15, "k").data, "fifteen");
    assert_int_equal(get_in(&driver, 1, "k").status, KV_ERR_NOT_FOUND);
    assert_int_equal(kv_key_count(driver.kv), 3);
    assert_int_equal(kv_database_counts(driver.kv, 3).stored, 1);
    (void)apply(&driver, (struct command){.operation = OPERATION_CLEAR, .database = 3});
    assert_int_equal(kv_key_count(driver.kv), 2);
    (void)apply(&driver, (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    assert_int_equal(kv_key_count(driver.kv), 0);
    driver_done(&driver);
}

static void the_digest_depends_on_the_database(void **state)
{
    (void)state;
    uint64_t digests[DATABASES];
    for (uint8_t i = 0; i < DATABASES; i++) {
        struct driver driver = driver_new(10, 10);
        (void)apply(&driver, put_in(i, "k", "v"));
        digests[i] = kv_digest(driver.kv);
        for (uint8_t j = 0; j < i; j++) {
            assert_true(digests[i] != digests[j]);
        }
        driver_done(&driver);
    }
}

static void swapped_databases_keep_their_keys(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    fill(&driver);
    assert_int_equal(swap(&driver, "0", "3").data.data[0], VALUE_OK);
    assert_text(get_in(&driver, 0, "k").data, "three");
    assert_text(get_in(&driver, 3, "k").data, "zero");
    static const char *const wrong[][2] = {{"x", "1"}, {"1", ""}, {"16", "1"}, {"1", "-1"}};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(swap(&driver, wrong[i][0], wrong[i][1]).data.data[0], VALUE_ERROR);
    }
    assert_text(get_in(&driver, 0, "k").data, "three");
    driver_done(&driver);
}

static void a_snapshot_has_the_first_format_if_that_is_enough(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)apply(&driver, put_in(0, "k", "v"));
    for (uint32_t format = SNAPSHOT_FORMAT_FIRST; format <= SNAPSHOT_FORMAT_COLLECTIONS; format++) {
        struct buf bytes = {0};
        struct kv_snapshot *snapshot = kv_freeze(driver.kv);
        read_snapshot(snapshot, &bytes);
        assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
        assert_int_equal(get_u32(bytes.data + PIECE_HEADER_SIZE), format);
        int err = 0;
        struct kv *loaded = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                          kv_applied_index(driver.kv), kv_digest(driver.kv), &err);
        assert_int_equal(err, 0);
        kv_check(loaded);
        kv_free(loaded);
        buf_done(&bytes);
        (void)apply(&driver, put_in(2, "k", "v"));
    }
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_has_a_value_in_each_database),
        cmocka_unit_test(the_digest_depends_on_the_database),
        cmocka_unit_test(swapped_databases_keep_their_keys),
        cmocka_unit_test(a_snapshot_has_the_first_format_if_that_is_enough),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
