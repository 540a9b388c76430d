/* Sessions: retried, late and stale writes, limits and eviction. */
#include "../kv_driver.h"
#include "store/encoding/command.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct reply close_session(struct driver *driver, uint64_t session)
{
    return apply(driver,
                 (struct command){.operation = OPERATION_CLOSE_SESSION, .session = session});
}

static void assert_value(struct driver *driver, const char *key, const char *expected)
{
    struct reply reply = get(driver, key);
    assert_int_equal(reply.status, 0);
    assert_true(slice_equal(reply.data, slice_of_string(expected)));
}

static void an_entry_without_an_id_opens_a_session_under_its_index(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    put(&driver, "a", "x");
    assert_int_equal(open_session(&driver), 2);
    assert_int_equal(open_session(&driver), 3);
    assert_int_equal(kv_session_count(driver.kv), 2);
    driver_done(&driver);
}

static void a_logged_id_is_the_only_name_of_its_session(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    const struct command open = command_open_session(UINT64_MAX);
    const uint64_t id = apply(&driver, open).revision;
    assert_int_equal(id, open.number);
    assert_int_equal((uint64_t)(double)id, id);
    assert_int_equal(
        put_once(&driver, (struct stamp){.session = 1, .sequence = 1}, "a", "x").status,
        KV_ERR_SESSION_UNKNOWN);
    assert_int_equal(
        put_once(&driver, (struct stamp){.session = id, .sequence = 1}, "a", "x").status, 0);
    driver_done(&driver);
}

static void an_id_that_is_in_use_opens_no_session(void **state)
{
    (void)state;
    struct driver driver = driver_new(1, 4);
    const struct stamp stamp = {.session = apply(&driver, command_open_session(7)).revision,
                                .sequence = 1};
    const uint64_t revision = put_once(&driver, stamp, "a", "x").revision;
    assert_int_equal(apply(&driver, command_open_session(7)).status, KV_ERR_BUSY);
    assert_int_equal(put_once(&driver, stamp, "a", "x").revision, revision);
    driver_done(&driver);
}

static void eviction_does_not_depend_on_the_order_of_ids(void **state)
{
    (void)state;
    struct driver driver = driver_new(2, 4);
    const uint64_t oldest = apply(&driver, command_open_session(9)).revision;
    const uint64_t by_index = open_session(&driver);
    const uint64_t newest = apply(&driver, command_open_session(1)).revision;
    assert_int_equal(close_session(&driver, oldest).status, KV_ERR_SESSION_UNKNOWN);
    assert_int_equal(close_session(&driver, by_index).status, 0);
    assert_int_equal(close_session(&driver, newest).status, 0);
    driver_done(&driver);
}

static void a_retry_gets_the_first_reply_and_changes_nothing(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    struct stamp stamp = {.session = session, .sequence = 1};
    struct reply first = put_once(&driver, stamp, "a", "one");
    put(&driver, "a", "by another");
    struct reply second = put_once(&driver, stamp, "a", "one");
    assert_int_equal(first.status, 0);
    assert_int_equal(second.status, 0);
    assert_int_equal(first.revision, 2);
    assert_int_equal(second.revision, 2);
    assert_value(&driver, "a", "by another");
    driver_done(&driver);
}

/* Redirects and retries may log a write many times. It is applied once. */
static void a_write_logged_many_times_is_applied_once(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    put(&driver, "a", "x");
    struct command delete = {.operation = OPERATION_DELETE,
                             .session = session,
                             .sequence = 9,
                             .key = slice_of_string("a")};
    for (int i = 0; i < 10; i++) {
        struct reply reply = apply(&driver, delete);
        assert_int_equal(reply.status, 0);
        assert_int_equal(reply.count, 1);
        assert_int_equal(reply.revision, 3);
    }
    driver_done(&driver);
}

static void errors_are_stored_as_replies_too(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    struct command conditional = {.operation = OPERATION_PUT,
                                  .session = session,
                                  .sequence = 1,
                                  .key = slice_of_string("a"),
                                  .value = slice_of_string("v"),
                                  .has_expected = true,
                                  .expected_revision = 3};
    struct command missing = {.operation = OPERATION_DELETE,
                              .session = session,
                              .sequence = 2,
                              .key = slice_of_string("b")};
    assert_int_equal(apply(&driver, conditional).status, KV_ERR_CONDITION);
    put(&driver, "a", "now at revision three");
    assert_int_equal(apply(&driver, missing).status, KV_ERR_NOT_FOUND);
    put(&driver, "b", "x");

    struct reply reply = apply(&driver, conditional);
    assert_int_equal(reply.status, KV_ERR_CONDITION);
    assert_int_equal(reply.revision, 0);
    assert_value(&driver, "a", "now at revision three");
    reply = apply(&driver, missing);
    assert_int_equal(reply.status, KV_ERR_NOT_FOUND);
    assert_int_equal(reply.revision, 4);
    assert_value(&driver, "b", "x");
    driver_done(&driver);
}

static void a_retried_delete_range_returns_the_same_count(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    put(&driver, "a1", "");
    put(&driver, "a2", "");
    struct command delete_all = {.operation = OPERATION_DELETE_RANGE,
                                 .session = session,
                                 .sequence = 1,
                                 .prefix = slice_of_string("a")};
    assert_int_equal(apply(&driver, delete_all).count, 2);
    put(&driver, "a3", "");
    assert_int_equal(apply(&driver, delete_all).count, 2);
    assert_int_equal(kv_key_count(driver.kv), 1);
    driver_done(&driver);
}

static void a_stored_reply_says_whether_there_is_more(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    char key[16];
    for (int i = 0; i <= DELETE_LIMIT_MAX; i++) {
        (void)snprintf(key, sizeof key, "a%d", i);
        put(&driver, key, "");
    }
    struct command delete_all = {.operation = OPERATION_DELETE_RANGE,
                                 .session = session,
                                 .sequence = 1,
                                 .prefix = slice_of_string("a")};
    for (int i = 0; i < 2; i++) {
        struct reply reply = apply(&driver, delete_all);
        assert_int_equal(reply.count, DELETE_LIMIT_MAX);
        assert_true(reply.more);
        assert_int_equal(kv_key_count(driver.kv), 1);
    }
    driver_done(&driver);
}

static void writes_that_arrive_out_of_order_are_each_applied_once(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 8);
    uint64_t session = open_session(&driver);
    static const uint64_t order[] = {5, 2, 8, 1, 7, 3, 6, 4};
    uint64_t revisions[9] = {0};
    char key[8];
    for (size_t i = 0; i < 8; i++) {
        (void)snprintf(key, sizeof key, "k%d", (int)order[i]);
        struct stamp stamp = {.session = session, .sequence = order[i]};
        struct reply reply = put_once(&driver, stamp, key, "first");
        assert_int_equal(reply.status, 0);
        revisions[order[i]] = reply.revision;
    }
    assert_int_equal(kv_key_count(driver.kv), 8);
    for (uint64_t sequence = 1; sequence <= 8; sequence++) {
        struct stamp stamp = {.session = session, .sequence = sequence};
        struct reply reply = put_once(&driver, stamp, "k", "again");
        assert_int_equal(reply.status, 0);
        assert_int_equal(reply.revision, revisions[sequence]);
    }
    assert_int_equal(get(&driver, "k").status, KV_ERR_NOT_FOUND);
    driver_done(&driver);
}

static void an_acknowledged_write_is_stale(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 8);
    uint64_t session = open_session(&driver);
    for (uint64_t sequence = 1; sequence <= 4; sequence++) {
        (void)put_once(&driver, (struct stamp){session, sequence, 0}, "a", "v");
    }
    (void)put_once(&driver, (struct stamp){session, 5, 3}, "a", "five");
    for (uint64_t sequence = 1; sequence <= 3; sequence++) {
        struct reply reply = put_once(&driver, (struct stamp){session, sequence, 0}, "a", "old");
        assert_int_equal(reply.status, KV_ERR_SEQUENCE_STALE);
        assert_int_equal(reply.revision, 0);
    }
    assert_int_equal(put_once(&driver, (struct stamp){session, 4, 0}, "a", "old").revision, 5);
    assert_int_equal(put_once(&driver, (struct stamp){session, 5, 3}, "a", "old").revision, 6);
    assert_value(&driver, "a", "five");
    driver_done(&driver);
}

static void an_old_acknowledgement_does_not_lower_the_low_water_mark(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 8);
    uint64_t session = open_session(&driver);
    (void)put_once(&driver, (struct stamp){session, 5, 4}, "a", "five");
    (void)put_once(&driver, (struct stamp){session, 6, 1}, "a", "six");
    struct reply reply = put_once(&driver, (struct stamp){session, 4, 0}, "a", "four");
    assert_int_equal(reply.status, KV_ERR_SEQUENCE_STALE);
    assert_value(&driver, "a", "six");
    driver_done(&driver);
}

static void a_stale_write_does_not_acknowledge_newer_ones(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 8);
    uint64_t session = open_session(&driver);
    for (uint64_t sequence = 1; sequence <= 3; sequence++) {
        (void)put_once(&driver, (struct stamp){session, sequence, 0}, "a", "v");
    }
    (void)put_once(&driver, (struct stamp){session, 4, 2}, "a", "four");
    struct reply reply = put_once(&driver, (struct stamp){session, 2, 1}, "a", "two");
    assert_int_equal(reply.status, KV_ERR_SEQUENCE_STALE);
    assert_int_equal(put_once(&driver, (struct stamp){session, 3, 0}, "a", "three").revision, 4);
    assert_value(&driver, "a", "four");
    driver_done(&driver);
}

static void a_session_that_was_never_opened_is_unknown(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    (void)open_session(&driver);
    struct reply reply = put_once(&driver, (struct stamp){77, 1, 0}, "a", "v");
    assert_int_equal(reply.status, KV_ERR_SESSION_UNKNOWN);
    assert_int_equal(get(&driver, "a").status, KV_ERR_NOT_FOUND);
    assert_int_equal(close_session(&driver, 77).status, KV_ERR_SESSION_UNKNOWN);
    driver_done(&driver);
}

static void a_closed_session_is_unknown(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    (void)put_once(&driver, (struct stamp){session, 1, 0}, "a", "v");
    assert_int_equal(close_session(&driver, session).status, 0);
    assert_int_equal(kv_session_count(driver.kv), 0);
    struct reply reply = put_once(&driver, (struct stamp){session, 1, 0}, "a", "again");
    assert_int_equal(reply.status, KV_ERR_SESSION_UNKNOWN);
    assert_value(&driver, "a", "v");
    assert_int_equal(close_session(&driver, session).status, KV_ERR_SESSION_UNKNOWN);
    driver_done(&driver);
}

/* Only the log decides which session is evicted, not the clock of a server. */
static void the_least_recently_used_session_is_evicted(void **state)
{
    (void)state;
    struct driver driver = driver_new(3, 4);
    uint64_t a = open_session(&driver);
    uint64_t b = open_session(&driver);
    uint64_t c = open_session(&driver);
    (void)put_once(&driver, (struct stamp){a, 1, 0}, "a", "v");
    /* A duplicate counts as use as well. */
    (void)put_once(&driver, (struct stamp){c, 1, 0}, "c", "v");
    (void)put_once(&driver, (struct stamp){a, 1, 0}, "a", "v");
    uint64_t d = open_session(&driver);
    assert_int_equal(put_once(&driver, (struct stamp){b, 1, 0}, "b", "v").status,
                     KV_ERR_SESSION_UNKNOWN);
    uint64_t e = open_session(&driver);
    assert_int_equal(put_once(&driver, (struct stamp){c, 2, 0}, "c", "w").status,
                     KV_ERR_SESSION_UNKNOWN);
    assert_int_equal(put_once(&driver, (struct stamp){a, 2, 0}, "a", "w").status, 0);
    assert_int_equal(put_once(&driver, (struct stamp){d, 1, 0}, "d", "w").status, 0);
    assert_int_equal(put_once(&driver, (struct stamp){e, 1, 0}, "e", "w").status, 0);
    assert_int_equal(kv_session_count(driver.kv), 3);
    driver_done(&driver);
}

static void the_oldest_reply_becomes_stale_when_there_are_too_many(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 3);
    uint64_t session = open_session(&driver);
    for (uint64_t sequence = 1; sequence <= 5; sequence++) {
        struct reply reply = put_once(&driver, (struct stamp){session, sequence, 0}, "a", "v");
        assert_int_equal(reply.status, 0);
    }
    put(&driver, "a", "kept");
    for (uint64_t sequence = 1; sequence <= 5; sequence++) {
        struct reply reply = put_once(&driver, (struct stamp){session, sequence, 0}, "a", "bad");
        assert_int_equal(reply.status, sequence <= 2 ? KV_ERR_SEQUENCE_STALE : 0);
        assert_int_equal(reply.revision, sequence <= 2 ? 0 : sequence + 1);
    }
    assert_value(&driver, "a", "kept");
    driver_done(&driver);
}

/* Its sequence number is lower than all stored ones, so its own reply is dropped. */
static void a_late_write_is_applied_once_even_if_its_reply_is_not_stored(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 3);
    uint64_t session = open_session(&driver);
    for (uint64_t sequence = 10; sequence <= 12; sequence++) {
        (void)put_once(&driver, (struct stamp){session, sequence, 0}, "a", "v");
    }
    struct reply reply = put_once(&driver, (struct stamp){session, 5, 0}, "late", "first");
    assert_int_equal(reply.status, 0);
    assert_int_equal(reply.revision, 5);
    put(&driver, "late", "by another");
    reply = put_once(&driver, (struct stamp){session, 5, 0}, "late", "first");
    assert_int_equal(reply.status, KV_ERR_SEQUENCE_STALE);
    assert_value(&driver, "late", "by another");
    assert_int_equal(put_once(&driver, (struct stamp){session, 10, 0}, "a", "x").revision, 2);
    assert_int_equal(put_once(&driver, (struct stamp){session, 6, 0}, "six", "x").status, 0);
    driver_done(&driver);
}

static void a_command_beyond_a_limit_uses_no_sequence_number(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    struct stamp stamp = {.session = session, .sequence = 1};
    static char long_key[KEY_SIZE_MAX + 2];
    memset(long_key, 'k', KEY_SIZE_MAX + 1);
    assert_int_equal(put_once(&driver, stamp, long_key, "v").status, KV_ERR_KEY_TOO_LARGE);
    assert_int_equal(put_once(&driver, stamp, "a", "v").status, 0);
    assert_value(&driver, "a", "v");
    driver_done(&driver);
}

static void sessions_do_not_see_each_others_sequences(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t one = open_session(&driver);
    uint64_t two = open_session(&driver);
    assert_int_equal(put_once(&driver, (struct stamp){one, 1, 0}, "a", "one").revision, 3);
    assert_int_equal(put_once(&driver, (struct stamp){two, 1, 0}, "a", "two").revision, 4);
    assert_value(&driver, "a", "two");
    driver_done(&driver);
}

static void the_largest_sequence_numbers_work(void **state)
{
    (void)state;
    struct driver driver = driver_new(4, 4);
    uint64_t session = open_session(&driver);
    struct stamp last = {session, UINT64_MAX, UINT64_MAX - 1};
    assert_int_equal(put_once(&driver, last, "a", "v").revision, 2);
    assert_int_equal(put_once(&driver, last, "a", "w").revision, 2);
    assert_value(&driver, "a", "v");
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_without_an_id_opens_a_session_under_its_index),
        cmocka_unit_test(a_logged_id_is_the_only_name_of_its_session),
        cmocka_unit_test(an_id_that_is_in_use_opens_no_session),
        cmocka_unit_test(eviction_does_not_depend_on_the_order_of_ids),
        cmocka_unit_test(a_retry_gets_the_first_reply_and_changes_nothing),
        cmocka_unit_test(a_write_logged_many_times_is_applied_once),
        cmocka_unit_test(errors_are_stored_as_replies_too),
        cmocka_unit_test(a_retried_delete_range_returns_the_same_count),
        cmocka_unit_test(a_stored_reply_says_whether_there_is_more),
        cmocka_unit_test(writes_that_arrive_out_of_order_are_each_applied_once),
        cmocka_unit_test(an_acknowledged_write_is_stale),
        cmocka_unit_test(an_old_acknowledgement_does_not_lower_the_low_water_mark),
        cmocka_unit_test(a_stale_write_does_not_acknowledge_newer_ones),
        cmocka_unit_test(a_session_that_was_never_opened_is_unknown),
        cmocka_unit_test(a_closed_session_is_unknown),
        cmocka_unit_test(the_least_recently_used_session_is_evicted),
        cmocka_unit_test(the_oldest_reply_becomes_stale_when_there_are_too_many),
        cmocka_unit_test(a_late_write_is_applied_once_even_if_its_reply_is_not_stored),
        cmocka_unit_test(a_command_beyond_a_limit_uses_no_sequence_number),
        cmocka_unit_test(sessions_do_not_see_each_others_sequences),
        cmocka_unit_test(the_largest_sequence_numbers_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
