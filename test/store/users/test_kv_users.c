/* Users in the state: what changes them, and what does not show or delete them. */
#include "../kv_lines.h"
#include "../kv_snapshots.h"
#include "base/limits.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"
#include "store/kv/state.h"
#include "store/records/users.h"

enum { DELUSER = 1101, SETUSER = 1102 };

static void assert_user(const struct driver *driver, const char *after, const char *name,
                        const char *rules)
{
    struct stored_user user;
    const bool has = user_next(kv_map(driver->kv), text(after), &user);
    assert_int_equal(has, name != NULL);
    if (has && name != NULL) {
        assert_text(user.name, name);
        assert_text(user.rules, rules);
    }
}

static void rules_change_a_user(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_user(&driver, "", NULL, NULL);
    assert_int_equal(run(&driver, SETUSER, "setuser bob on ~a +get").kind, VALUE_OK);
    const uint64_t digest = users_digest(kv_map(driver.kv));
    assert_int_equal(run(&driver, SETUSER, "setuser bob ~b -get +nosuch").kind, VALUE_OK);
    assert_int_equal(run(&driver, SETUSER, "setuser default nopass").kind, VALUE_OK);
    assert_true(users_digest(kv_map(driver.kv)) != digest);
    assert_user(&driver, "", "bob", "on ~a ~b resetchannels -@all -get +nosuch");
    assert_user(&driver, "bob", "default", "on nopass ~* &* +@all");
    assert_user(&driver, "default", NULL, NULL);
    const struct reply_value error = run(&driver, SETUSER, "setuser bob +set x");
    assert_int_equal(error.kind, VALUE_ERROR);
    assert_text(error.bytes, "ERR Error in ACL SETUSER modifier 'x': Syntax error");
    assert_user(&driver, "", "bob", "on ~a ~b resetchannels -@all -get +nosuch");
    driver_done(&driver);
}

static void a_password_of_default_is_for_everybody(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_true(kv_needs_no_password(driver.kv));
    (void)run(&driver, SETUSER, "setuser bob resetpass");
    assert_true(kv_needs_no_password(driver.kv));
    (void)run(&driver, SETUSER, "setuser default resetpass");
    assert_false(kv_needs_no_password(driver.kv));
    (void)run(&driver, SETUSER, "setuser default nopass");
    assert_true(kv_needs_no_password(driver.kv));
    (void)run(&driver, SETUSER, "setuser default off");
    assert_false(kv_needs_no_password(driver.kv));
    driver_done(&driver);
}

static void only_the_default_user_stays(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)run(&driver, SETUSER, "setuser bob");
    assert_int_equal(run(&driver, DELUSER, "deluser bob default").kind, VALUE_ERROR);
    assert_int_equal(run(&driver, DELUSER, "deluser alice bob bob").integer, 1);
    assert_int_equal(users_digest(kv_map(driver.kv)), 0);
    driver_done(&driver);
}

static void commands_for_keys_do_not_meet_users(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)run(&driver, 205, "KEA"); /* all keyspace events */
    (void)run(&driver, SETUSER, "setuser bob on");
    assert_int_equal(kv_last_events(driver.kv).size, 0);
    assert_int_equal(kv_key_count(driver.kv), 0);
    const struct reply cleared =
        apply(&driver, (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    assert_int_equal(cleared.count, 0);
    assert_user(&driver, "", "bob", "on resetchannels -@all");
    struct command put = {.operation = OPERATION_PUT, .key = text("bob"), .value = text("x")};
    put.database = USERS_DATABASE;
    struct buf bytes = {0};
    command_encode(&put, &bytes);
    assert_int_equal(apply_bytes(&driver, buf_slice(&bytes)).status, KV_ERR_MALFORMED);
    buf_done(&bytes);
    driver_done(&driver);
}

static void a_snapshot_has_the_users(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)run(&driver, SETUSER, "setuser bob on ~a +get");
    struct buf bytes = {0};
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    read_snapshot(snapshot, &bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    int err = 0;
    struct driver loaded = {.kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                                kv_applied_index(driver.kv), kv_digest(driver.kv),
                                                &err)};
    assert_int_equal(err, 0);
    assert_user(&loaded, "", "bob", "on ~a resetchannels -@all +get");
    assert_int_equal(users_digest(kv_map(loaded.kv)), users_digest(kv_map(driver.kv)));
    driver_done(&loaded);
    buf_done(&bytes);
    driver_done(&driver);
}

static void a_password_is_not_logged(void **state)
{
    (void)state;
    static const char *const lines[] = {"setuser bob >secret", "setuser bob <secret",
                                        "setuser bob (+get >secret)", "setuser bob (>secret)"};
    struct buf arguments = {0};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        const struct command command = command_of(SETUSER, lines[i], &arguments);
        assert_int_equal(command_check(&command), KV_ERR_INVALID);
    }
    const struct command command = command_of(SETUSER, "setuser bob ~a>b", &arguments);
    assert_int_equal(command_check(&command), 0);
    buf_done(&arguments);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_change_a_user),
        cmocka_unit_test(a_password_of_default_is_for_everybody),
        cmocka_unit_test(only_the_default_user_stays),
        cmocka_unit_test(commands_for_keys_do_not_meet_users),
        cmocka_unit_test(a_snapshot_has_the_users),
        cmocka_unit_test(a_password_is_not_logged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
