/* The stream of changes. */
#include "../store/kv_words.h"
#include "store/encoding/reply_value.h"

static struct driver begin(void)
{
    struct driver driver = driver_new(10, 10);
    (void)execute_line(&driver, "kv.config changes-stream log");
    return driver;
}

/* Asserts the ids and values of the entries from an id on, which are written as words. */
static void assert_changes(struct driver *driver, const char *from, const char *expected)
{
    char line[64];
    (void)snprintf(line, sizeof line, "xrange log %s +", from);
    struct reader reader = reader_of(execute_line(driver, line).data);
    struct buf found = {0};
    bool is_name = false;
    for (struct reply_value value; reader.left > 0 && reply_value_next(&reader, &value);) {
        if (value.kind != VALUE_BYTES) {
            is_name = value.integer > 2; /* The fields begin. */
            continue;
        }
        if (!is_name && value.bytes.size > 0) {
            buf_print(&found, "%s%.*s", found.size > 0 ? " " : "", (int)value.bytes.size,
                      (const char *)value.bytes.data);
        }
        is_name = !is_name;
    }
    assert_text(buf_slice(&found), expected);
    buf_done(&found);
    kv_check(driver->kv);
}

static bool is_error(struct reply reply)
{
    return reply.data.data[0] == VALUE_ERROR;
}

static void each_change_has_its_revision_and_the_name_of_its_event(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)put(&driver, "a", "1");
    (void)apply(&driver, (struct command){
                             .operation = OPERATION_RENAME, .key = text("a"), .target = text("b")});
    (void)execute_line(&driver, "sadd s x");
    (void)execute_line(&driver, "sunionstore b s");
    (void)execute_line(&driver, "srem s none");
    (void)execute_line(&driver, "srem s x");
    assert_changes(&driver, "-",
                   "1-0 -1 reset 0 2-0 0 set a 2 3-0 0 rename_to b 3 3-1 0 rename_from a 0 "
                   "4-0 0 sadd s 4 5-0 0 sunionstore b 5 7-0 0 del s 0");
    driver_done(&driver);
}

static void a_flush_keeps_the_stream(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)put(&driver, "a", "1");
    const struct command flush = {.operation = OPERATION_CLEAR, .database = ALL_DATABASES};
    assert_int_equal(apply(&driver, flush).count, 1);
    assert_changes(&driver, "2", "2-0 0 set a 2 3-0 -1 flushall 0");
    assert_int_equal(get(&driver, "a").status, KV_ERR_NOT_FOUND);
    driver_done(&driver);
}

static void a_swap_leaves_keys_with_the_name_of_the_stream_in_place(void **state)
{
    (void)state;
    struct driver driver = begin();
    struct command other = {.operation = OPERATION_PUT, .database = 1, .key = text("log")};
    (void)execute_line(&driver, "swapdb 0 1");
    (void)apply(&driver, other);
    (void)execute_line(&driver, "swapdb 1 0");
    assert_changes(&driver, "2", "2-0 0 swapdb 0 1 3-0 1 set log 3 4-0 1 swapdb 0 0");
    other.operation = OPERATION_GET;
    assert_int_equal(query(&driver, other).revision, 3);
    driver_done(&driver);
}

static void another_type_under_its_name_stops_no_write_and_ends_in_a_reset(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)put(&driver, "log", "mine");
    assert_int_equal(put(&driver, "a", "1").status, 0);
    assert_text(get(&driver, "log").data, "mine");
    (void)apply(&driver, (struct command){.operation = OPERATION_DELETE, .key = text("log")});
    assert_changes(&driver, "-", "4-0 -1 reset 0");
    driver_done(&driver);
}

static void keys_that_cannot_be_the_stream_are_refused(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)put(&driver, "string", "1");
    (void)execute_line(&driver, "xadd later 1000-0 a b");
    assert_true(is_error(execute_line(&driver, "kv.config changes-stream string")));
    assert_true(is_error(execute_line(&driver, "kv.config changes-stream later")));
    assert_true(is_error(execute_line(&driver, "xadd log * a b")));
    assert_true(is_error(execute_line(&driver, "xsetid log 1000-0")));
    assert_changes(&driver, "3", "3-0 0 xadd later 3");
    driver_done(&driver);
}

static void the_stream_says_where_changes_are_missing(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)execute_line(&driver, "kv.config changes-stream other");
    (void)execute_line(&driver, "kv.config changes-stream log changes-stream-length 3");
    kv_skip_entries(driver.kv, 100);
    assert_changes(&driver, "-", "2-0 -1 stop 0 3-0 -1 reset 0 103-0 -1 reset 0");
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_change_has_its_revision_and_the_name_of_its_event),
        cmocka_unit_test(a_flush_keeps_the_stream),
        cmocka_unit_test(a_swap_leaves_keys_with_the_name_of_the_stream_in_place),
        cmocka_unit_test(another_type_under_its_name_stops_no_write_and_ends_in_a_reset),
        cmocka_unit_test(keys_that_cannot_be_the_stream_are_refused),
        cmocka_unit_test(the_stream_says_where_changes_are_missing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
