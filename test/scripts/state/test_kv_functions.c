/* Libraries of functions in the state: what changes them, and what does not show or delete them. */
#include "../../store/kv_snapshots.h"
#include "base/limits.h"
#include "scripts/state/functions.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/kv/state.h"
#include "store/values/map.h"

enum { DELETE_LIBRARY = 2301, FLUSH = 2303, LOAD = 2305 };

/* Appends a library as the server logs it. `functions` are names with blanks between them. */
static void put_library(struct buf *out, const char *name, const char *program,
                        const char *functions)
{
    struct buf library = {0};
    buf_put_sized(&library, text(name));
    buf_put_sized(&library, text(program));
    struct slice function;
    while (slice_next_word(&functions, &function)) {
        library_put_function(&(struct library_function){.name = function}, &library);
    }
    buf_put_sized(out, buf_slice(&library));
    buf_done(&library);
}

/* Returns the error, or "" if there was none. The text is valid until the next call. */
static const char *run(struct driver *driver, int64_t number, struct buf *arguments)
{
    static char error[256];
    const struct command command = {
        .operation = OPERATION_CALL, .number = number, .arguments = buf_slice(arguments)};
    const struct reply reply = apply(driver, command);
    assert_int_equal(reply.status, 0);
    struct reply_value value;
    struct reader reader = reader_of(reply.data);
    assert_true(reply_value_next(&reader, &value));
    const struct slice shown = value.kind == VALUE_ERROR ? value.bytes : text("");
    (void)snprintf(error, sizeof error, "%.*s", (int)shown.size, (const char *)shown.data);
    buf_done(arguments);
    return error;
}

static const char *load(struct driver *driver, bool replaces, const char *name,
                        const char *functions)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, text("load"));
    if (replaces) {
        buf_put_sized(&arguments, text("replace"));
    }
    put_library(&arguments, name, name, functions);
    return run(driver, LOAD, &arguments);
}

static const char *run_word(struct driver *driver, int64_t number, const char *word)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, text("x"));
    if (word != NULL) {
        buf_put_sized(&arguments, text(word));
    }
    return run(driver, number, &arguments);
}

/* Asserts in which library a function is; NULL: in none. */
static void assert_in(const struct driver *driver, const char *name, const char *library)
{
    struct stored_function function;
    const bool is_found = functions_find(kv_map(driver->kv), text(name), &function);
    assert_int_equal(is_found, library != NULL);
    if (is_found && library != NULL) {
        assert_text(function.library, library);
        assert_text(function.text, library);
    }
}

static void functions_are_found_in_any_case(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_int_equal(map_items_digest(kv_map(driver.kv), LIBRARIES_DATABASE), 0);
    assert_string_equal(load(&driver, false, "one", "First second"), "");
    assert_in(&driver, "fIRST", "one");
    assert_in(&driver, "third", NULL);
    assert_string_equal(run_word(&driver, DELETE_LIBRARY, "one"), "");
    assert_in(&driver, "first", NULL);
    assert_string_equal(run_word(&driver, DELETE_LIBRARY, "one"), "ERR Library not found");
    assert_int_equal(map_items_digest(kv_map(driver.kv), LIBRARIES_DATABASE), 0);
    driver_done(&driver);
}

static void a_failed_load_changes_nothing(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)load(&driver, false, "one", "a b");
    (void)load(&driver, false, "two", "c");
    const uint64_t digest = map_items_digest(kv_map(driver.kv), LIBRARIES_DATABASE);
    assert_string_equal(load(&driver, false, "one", "d"), "ERR Library 'one' already exists");
    assert_string_equal(load(&driver, true, "one", "d C"), "ERR Function C already exists");
    assert_true(map_items_digest(kv_map(driver.kv), LIBRARIES_DATABASE) == digest);
    assert_in(&driver, "a", "one");
    assert_in(&driver, "d", NULL);
    assert_string_equal(load(&driver, true, "one", "b d"), "");
    assert_in(&driver, "a", NULL);
    assert_in(&driver, "d", "one");
    kv_check(driver.kv);
    driver_done(&driver);
}

static void libraries_have_limits(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    char name[16];
    for (int i = 0; i < 1000; i++) { /* These entries have no budget, as in released levels. */
        (void)snprintf(name, sizeof name, "l%d", i);
        assert_string_equal(load(&driver, false, name, name), "");
    }
    assert_string_equal(load(&driver, false, "more", "more"),
                        "ERR there can be 1000 libraries, with 1 MiB of text together: delete one");
    assert_string_equal(load(&driver, true, "l1", "more"), "");
    assert_string_equal(run_word(&driver, FLUSH, "x"),
                        "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    assert_string_equal(run_word(&driver, FLUSH, NULL), "");
    assert_int_equal(map_items_digest(kv_map(driver.kv), LIBRARIES_DATABASE), 0);
    driver_done(&driver);
}

static void commands_for_keys_do_not_meet_libraries(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)load(&driver, false, "one", "a");
    assert_int_equal(kv_key_count(driver.kv), 0);
    const struct reply cleared =
        apply(&driver, (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    assert_int_equal(cleared.count, 0);
    assert_in(&driver, "a", "one");
    driver_done(&driver);
}

static void a_snapshot_has_the_libraries(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)load(&driver, false, "one", "a b");
    struct buf bytes = {0};
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    (void)run_word(&driver, DELETE_LIBRARY, "one");
    read_snapshot(snapshot, &bytes);
    int err = 0;
    struct driver loaded = {.kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                                kv_snapshot_index(snapshot),
                                                kv_snapshot_digest(snapshot), &err)};
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    assert_int_equal(err, 0);
    assert_in(&loaded, "b", "one");
    assert_in(&driver, "b", NULL);
    driver_done(&loaded);
    buf_done(&bytes);
    driver_done(&driver);
}

static void functions_work_after_the_first_load_has_failed(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_string_not_equal(load(&driver, false, "one", "a bad-name"), "");
    assert_string_equal(load(&driver, false, "one", "a b"), "");
    assert_in(&driver, "b", "one");
    kv_check(driver.kv);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(functions_are_found_in_any_case),
        cmocka_unit_test(a_failed_load_changes_nothing),
        cmocka_unit_test(libraries_have_limits),
        cmocka_unit_test(commands_for_keys_do_not_meet_libraries),
        cmocka_unit_test(a_snapshot_has_the_libraries),
        cmocka_unit_test(functions_work_after_the_first_load_has_failed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
