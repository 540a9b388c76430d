/* What etcd's clients count on, case by case. */
#include "etcd/state/calls.h"
#include "etcd_driver.h"
#include "store/commands/check.h"
#include "store/commands/store.h"

#define CASE(name) static void name(void **state)
#define DRIVER ((struct driver *)*state)

/* A request, the revision after it, and the fields of its response. */
#define ANSWERS(kind, request, expected_revision, expected)                                        \
    do {                                                                                           \
        const struct etcd_reply reply = send_text(DRIVER, kind, "%s", request);                    \
        assert_int_equal(reply.error, ETCD_OK);                                                    \
        assert_int_equal(reply.revision, expected_revision);                                       \
        assert_fields(reply.fields, expected);                                                     \
    } while (false)

/* A request that fails, and changes nothing. */
#define FAILS(kind, request, expected)                                                             \
    do {                                                                                           \
        const uint64_t digest = map_digest(map_of(DRIVER));                                        \
        assert_int_equal(send_text(DRIVER, kind, "%s", request).error, expected);                  \
        assert_int_equal(map_digest(map_of(DRIVER)), digest);                                      \
    } while (false)

static int set_up(void **state)
{
    *state = memory_new(1, sizeof(struct driver));
    *DRIVER = driver_with(&kv_options_default);
    return 0;
}

static int tear_down(void **state)
{
    driver_done(DRIVER);
    free(*state);
    return 0;
}

static void assert_events(const struct driver *driver, int64_t revision, const char *expected)
{
    struct buf events = {0};
    read_events(map_of(driver), revision, true, &events);
    assert_fields(buf_slice(&events), expected);
    buf_done(&events);
}

/* The values descend, and the revisions are 2, 3 and 4. */
static void put_three(void **state)
{
    ANSWERS(ETCD_PUT, "1='a' 2='z'", 2, "");
    ANSWERS(ETCD_PUT, "1='b' 2='y'", 3, "");
    ANSWERS(ETCD_PUT, "1='c' 2='x'", 4, "");
}

#define A "2{1='a' 2=2 3=2 4=1 5='z'} "
#define B "2{1='b' 2=3 3=3 4=1 5='y'} "
#define C "2{1='c' 2=4 3=4 4=1 5='x'} "

CASE(requests_without_effect_store_nothing_and_leave_revision_1)
{
    ANSWERS(ETCD_RANGE, "1='~' 2='~'", 1, "");
    ANSWERS(ETCD_DELETE_RANGE, "1='a'", 1, "");
    ANSWERS(ETCD_TXN, "", 1, "2=1");
    ANSWERS(ETCD_LEASE_KEEP_ALIVE, "1=5", 1, "2=5");
    FAILS(ETCD_TXN, "2{2{1='a'}} 2{2{1='b' 3=9}}", ETCD_ERR_LEASE_NOT_FOUND);
    assert_int_equal(map_count(map_of(DRIVER)), 0);
    assert_false(etcd_is_used(map_of(DRIVER)));
}

CASE(each_change_adds_one_whatever_else_is_logged)
{
    ANSWERS(ETCD_PUT, "1='a' 2='x'", 2, "");
    (void)put(DRIVER, "a", "of Redis");
    ANSWERS(ETCD_PUT, "1='a' 2='x' 4=1", 3, "2{1='a' 2=2 3=2 4=1 5='x'}");
    ANSWERS(ETCD_DELETE_RANGE, "1='a' 3=1", 4, "2=1 3{1='a' 2=2 3=3 4=2 5='x'}");
    ANSWERS(ETCD_PUT, "1='a'", 5, "");
    assert_events(DRIVER, 4,
                  "11{1=1 2{1='a' 3=4} 3{1='a' 2=2 3=3 4=2 5='x'}} "
                  "11{2{1='a' 2=5 3=5 4=1}}");
    assert_text(get(DRIVER, "a").data, "of Redis");
}

CASE(count_ignores_limit_and_filters)
{
    put_three(state);
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1", 4, A "3=1 4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=3", 4, A B C "4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1 10=4", 4, C "4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1 4=3", 4, A "3=1 4=2");
    ANSWERS(ETCD_RANGE, "1='a' 2='c' 3=1 9=1", 4, "4=2");
    ANSWERS(ETCD_RANGE, "1='c' 2='a'", 4, "");
}

CASE(sorting_comes_before_the_limit_unless_there_is_no_order)
{
    put_three(state);
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1 5=1 6=4", 4, C "3=1 4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1 5=2 6=2 13=3", 4, B "3=1 4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 5=2", 4, C B A "4=3");
    ANSWERS(ETCD_RANGE, "1='a' 2='~' 3=1 6=4", 4, B "3=1 4=3");
    FAILS(ETCD_RANGE, "1='a' 5=3", ETCD_ERR_SORT_OPTION);
}

CASE(a_put_keeps_value_or_lease_only_of_a_key_that_exists)
{
    FAILS(ETCD_PUT, "1='a' 3=7", ETCD_ERR_LEASE_NOT_FOUND);
    FAILS(ETCD_PUT, "1='a' 5=1", ETCD_ERR_KEY_NOT_FOUND);
    FAILS(ETCD_PUT, "1='a' 6=1", ETCD_ERR_KEY_NOT_FOUND);
    FAILS(ETCD_PUT, "1='a' 2='x' 5=1", ETCD_ERR_VALUE_PROVIDED);
    FAILS(ETCD_PUT, "1='a' 3=7 6=1", ETCD_ERR_LEASE_PROVIDED);
    FAILS(ETCD_PUT, "2='x'", ETCD_ERR_KEY_EMPTY);
    ANSWERS(ETCD_LEASE_GRANT, "1=10 2=7", 1, "2=7 3=10");
    ANSWERS(ETCD_PUT, "1='a' 2='x'", 2, "");
    ANSWERS(ETCD_PUT, "1='a' 3=7 5=1", 3, "");
    ANSWERS(ETCD_PUT, "1='a' 2='y' 4=1 6=1", 4, "2{1='a' 2=2 3=3 4=2 5='x' 6=7}");
    ANSWERS(ETCD_RANGE, "1='a'", 4, "2{1='a' 2=2 3=4 4=3 5='y' 6=7} 4=1");
}

CASE(nested_compares_see_the_state_before_and_operations_the_state_so_far)
{
    ANSWERS(ETCD_TXN, "2{1{1='a'}} 2{2{1='a' 2='x'}} 2{4{1{3='a'} 2{1{1='a'}}}}", 2,
            "2=1 3{1{1{3=1}}} 3{2{1{3=2}}} "
            "3{4{2=1 3{1{2{1='a' 2=2 3=2 4=1 5='x'} 4=1 1{3=2}}} 1{}}}");
}

CASE(a_value_of_an_absent_key_is_neither_equal_nor_unequal)
{
    ANSWERS(ETCD_TXN, "1{2=3 3='a'}", 1, "");
    ANSWERS(ETCD_TXN, "1{1=3 2=3 3='a' 7='x'}", 1, "");
    ANSWERS(ETCD_TXN, "1{2=2 3='a' 64='z'}", 1, "2=1");
}

CASE(only_branches_and_deletes_may_share_keys)
{
    FAILS(ETCD_TXN, "2{2{1='a'}} 2{2{1='a'}}", ETCD_ERR_DUPLICATE_KEY);
    FAILS(ETCD_TXN, "3{2{1='b'}} 3{3{1='a' 2='c'}}", ETCD_ERR_DUPLICATE_KEY);
    FAILS(ETCD_TXN, "2{4{3{2{1='a'}}}} 2{4{2{3{1='a'}}}}", ETCD_ERR_DUPLICATE_KEY);
    ANSWERS(ETCD_TXN, "2{3{1='a' 2='c'}} 2{3{1='b'}} 3{2{1='b'}}", 1,
            "2=1 3{3{1{3=1}}} 3{3{1{3=1}}}");
    ANSWERS(ETCD_TXN, "2{4{2{2{1='a'}} 3{2{1='a'}}}}", 2, "2=1 3{4{2=1 3{2{1{3=2}}} 1{}}}");
}

/* Sends a Txn with so many reads, and then one Txn with so many. */
static enum etcd_error send_reads(struct driver *driver, int outer, int inner)
{
    struct buf words = {0};
    for (int i = 0; i < outer + inner; i++) {
        buf_print(&words, "%s2{1{1='a'}} ", i == outer ? "2{4{" : "");
    }
    const enum etcd_error error =
        send_text(driver, ETCD_TXN, "%.*s%s", (int)words.size, words.data, inner > 0 ? "}}" : "")
            .error;
    buf_done(&words);
    return error;
}

CASE(a_nested_txn_gets_what_is_left_of_128_operations)
{
    assert_int_equal(send_reads(DRIVER, 128, 0), ETCD_OK);
    assert_int_equal(send_reads(DRIVER, 129, 0), ETCD_ERR_TOO_MANY_OPERATIONS);
    assert_int_equal(send_reads(DRIVER, 99, 28), ETCD_OK);
    assert_int_equal(send_reads(DRIVER, 99, 29), ETCD_ERR_TOO_MANY_OPERATIONS);
}

CASE(nesting_ends_with_the_operations)
{
    struct buf request = {0};
    struct buf inner = {0};
    for (int depth = 1; depth <= 500; depth++) {
        buf_clear(&inner);
        protobuf_put_message(&inner, 4, buf_slice(&request));
        buf_clear(&request);
        protobuf_put_message(&request, 2, buf_slice(&inner));
        assert_int_equal(call_unchecked(DRIVER, ETCD_CALL_TXN, buf_slice(&request)).error,
                         depth <= 128 ? ETCD_OK : ETCD_ERR_TOO_MANY_OPERATIONS);
    }
    buf_done(&request);
    buf_done(&inner);
}

CASE(a_txn_that_fails_late_changes_nothing)
{
    put_three(state);
    ANSWERS(ETCD_LEASE_GRANT, "1=10 2=7", 4, "2=7 3=10");
    FAILS(ETCD_TXN, "2{2{1='a' 3=7}} 2{3{1='b' 2='d'}} 2{2{1='e'}} 2{1{1='a' 4=5}}",
          ETCD_ERR_FUTURE_REVISION);
    ANSWERS(ETCD_RANGE, "1='~' 2='~'", 4, A B C "4=3");
}

CASE(the_compacted_revision_keeps_its_keys_and_events)
{
    put_three(state);
    ANSWERS(ETCD_DELETE_RANGE, "1='a' 2='c'", 5, "2=2");
    FAILS(ETCD_COMPACT, "1=6", ETCD_ERR_FUTURE_REVISION);
    ANSWERS(ETCD_COMPACT, "1=4", 5, "");
    ANSWERS(ETCD_RANGE, "1='~' 2='~' 4=4", 5, A B C "4=3");
    FAILS(ETCD_RANGE, "1='a' 4=3", ETCD_ERR_COMPACTED);
    FAILS(ETCD_COMPACT, "1=4", ETCD_ERR_COMPACTED);
    ANSWERS(ETCD_COMPACT, "1=5", 5, "");
    assert_events(DRIVER, 5, "11{1=1 2{1='a' 3=5}} 11{1=1 2{1='b' 3=5}}");
}

CASE(a_grant_has_at_least_two_seconds_and_an_unused_id)
{
    ANSWERS(ETCD_LEASE_GRANT, "1=-5", 1, "2=77 3=2");
    ANSWERS(ETCD_LEASE_GRANT, "1=9000000000", 1, "2=78 3=9000000000");
    FAILS(ETCD_LEASE_GRANT, "1=9000000001", ETCD_ERR_LEASE_TTL_TOO_LARGE);
    FAILS(ETCD_LEASE_GRANT, "1=5 2=77", ETCD_ERR_LEASE_EXISTS);
    ANSWERS(ETCD_LEASE_REVOKE, "1=77", 1, "");
    FAILS(ETCD_LEASE_REVOKE, "1=77", ETCD_ERR_LEASE_NOT_FOUND);
}

CASE(a_lease_ends_with_its_keys_in_one_revision_and_never_early)
{
    ANSWERS(ETCD_LEASE_GRANT, "1=5 2=-1", 1, "2=-1 3=5");
    ANSWERS(ETCD_PUT, "1='b' 3=-1", 2, "");
    ANSWERS(ETCD_PUT, "1='a' 3=-1", 3, "");
    DRIVER->time_ms += 4000;
    ANSWERS(ETCD_LEASE_KEEP_ALIVE, "1=-1", 3, "2=-1 3=5");
    DRIVER->time_ms += 4999;
    assert_int_equal(do_duty(DRIVER, ETCD_CALL_END_LEASES, 10).revision, 3);
    DRIVER->time_ms += 1;
    assert_int_equal(do_duty(DRIVER, ETCD_CALL_END_LEASES, 10).revision, 4);
    assert_events(DRIVER, 4,
                  "11{1=1 2{1='a' 3=4} 3{1='a' 2=3 3=3 4=1 6=-1}} "
                  "11{1=1 2{1='b' 3=4} 3{1='b' 2=2 3=2 4=1 6=-1}}");
}

CASE(a_restored_keyspace_continues_at_a_higher_revision)
{
    put_three(state);
    etcd_continue_restored(&kv_store(DRIVER->kv)->map, 4);
    reload(DRIVER);
    ANSWERS(ETCD_RANGE, "1='~' 2='~' 4=1000000004", 1000000004, A B C "4=3");
    FAILS(ETCD_RANGE, "1='a' 4=1000000003", ETCD_ERR_COMPACTED);
    ANSWERS(ETCD_PUT, "1='d'", 1000000005, "");
    etcd_continue_restored(&kv_store(DRIVER->kv)->map, 1000000010);
    ANSWERS(ETCD_PUT, "1='d'", 1000000011, "");
}

CASE(the_age_of_revisions_is_known_to_the_second)
{
    for (int i = 0; i < 100; i++) {
        DRIVER->time_ms = 100000 + 500 * (uint64_t)i;
        (void)send_text(DRIVER, ETCD_PUT, "1='a'");
    }
    assert_int_equal(etcd_revision_before(map_of(DRIVER), 100000), 0);
    assert_int_equal(etcd_revision_before(map_of(DRIVER), 110000), 21);
    assert_int_equal(etcd_revision_before(map_of(DRIVER), 900000), 101);
}

CASE(flushall_keeps_the_keyspace_and_nothing_counts_its_keys)
{
    put_three(state);
    (void)apply(DRIVER, (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    assert_int_equal(kv_key_count(DRIVER->kv), 0);
    ANSWERS(ETCD_RANGE, "1='~' 2='~'", 4, A B C "4=3");
}

CASE(clients_cannot_make_the_calls_alone_in_batches_or_in_sessions)
{
    struct buf arguments = {0};
    struct buf commands = {0};
    struct command call = etcd_call_make(ETCD_CALL_PUT, text("\x0a\x01k"), 0, &arguments);
    assert_int_equal(command_check(&call), KV_ERR_COMMAND_UNKNOWN);
    command_encode_into_batch(&call, &commands);
    const struct command batch = {.operation = OPERATION_BATCH, .commands = buf_slice(&commands)};
    assert_int_equal(apply(DRIVER, batch).status, KV_ERR_INVALID);
    call.session = open_session(DRIVER);
    call.sequence = 1;
    assert_int_equal(apply(DRIVER, call).status, KV_ERR_INVALID);
    assert_false(etcd_is_used(map_of(DRIVER)));
    buf_done(&arguments);
    buf_done(&commands);
}

static bool note_use(void *context, const struct etcd_use *use)
{
    buf_print(context, "%.*s%s%s%s%s ", (int)use->key.size, use->key.data,
              use->range_end.size > 0 ? ".." : "", use->reads ? ":r" : "", use->writes ? ":w" : "",
              use->lease != 0 ? ":lease" : "");
    return true;
}

CASE(a_txn_uses_the_keys_of_its_compares_and_of_both_branches)
{
    (void)state;
    struct buf request = {0};
    struct buf uses = {0};
    struct etcd_summary summary;
    (void)encode_text("1{3='a'} 2{2{1='b' 3=7}} 3{4{1{3='c' 64='d'} 3{3{1='e' 3=1}}}}", &request);
    assert_int_equal(etcd_request_check(ETCD_TXN, buf_slice(&request), &summary), ETCD_OK);
    assert_true(etcd_request_visit(ETCD_TXN, buf_slice(&request), note_use, &uses));
    assert_text(buf_slice(&uses), "a:r b:w:lease c..:r e:r:w ");
    buf_done(&request);
    buf_done(&uses);
}

static void put_word(struct buf *out, struct slice bytes)
{
    buf_print(out, " %.*s", (int)bytes.size, bytes.data);
}

CASE(a_logged_txn_is_shown_in_words)
{
    (void)state;
    struct buf request = {0};
    struct buf arguments = {0};
    struct buf words = {0};
    (void)encode_text("1{3='a'} 2{2{1='a' 2='x'}} 3{3{1='b' 2='~'}}", &request);
    const struct command call = etcd_call_make(ETCD_CALL_TXN, buf_slice(&request), 0, &arguments);
    etcd_call_describe(&call, put_word, &words);
    assert_text(buf_slice(&words), " (if a as expected then put a x; else delete b to the end;)");
    buf_done(&request);
    buf_done(&arguments);
    buf_done(&words);
}

CASE(damaged_requests_fail_without_effect_or_pass_the_check)
{
    struct buf request = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        buf_clear(&request);
        (void)encode_text(i % 2 == 0
                              ? "1='k' 2='m' 3=1 4=2 5=2 6=3"
                              : "1{3='a' 64='c'} 2{2{1='a' 2='x' 4=1}} 2{1{1='a' 2='~' 5=2}} "
                                "3{4{2{3{1='a' 2='c' 3=1}}}}",
                          &request);
        for (uint64_t flips = prng_between(&prng, 1, 3); flips > 0; flips--) {
            request.data[prng_between(&prng, 0, request.size - 1)] = (uint8_t)prng_next(&prng);
        }
        request.size -= prng_chance(&prng, 1, 4) ? prng_between(&prng, 0, request.size) : 0;
        const uint64_t digest = map_digest(map_of(DRIVER));
        const uint64_t number = prng_between(&prng, ETCD_CALL_FIRST, ETCD_CALL_SWEEP);
        const struct etcd_reply reply =
            call_unchecked(DRIVER, (enum etcd_call_number)number, buf_slice(&request));
        if (reply.error != ETCD_OK || number == ETCD_CALL_TXN_READ) {
            assert_int_equal(map_digest(map_of(DRIVER)), digest);
        }
        (void)send_bytes(DRIVER, ETCD_RANGE, buf_slice(&request));
    }
    reload(DRIVER);
    buf_done(&request);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(requests_without_effect_store_nothing_and_leave_revision_1),
        TEST(each_change_adds_one_whatever_else_is_logged),
        TEST(count_ignores_limit_and_filters),
        TEST(sorting_comes_before_the_limit_unless_there_is_no_order),
        TEST(a_put_keeps_value_or_lease_only_of_a_key_that_exists),
        TEST(nested_compares_see_the_state_before_and_operations_the_state_so_far),
        TEST(a_value_of_an_absent_key_is_neither_equal_nor_unequal),
        TEST(only_branches_and_deletes_may_share_keys),
        TEST(a_nested_txn_gets_what_is_left_of_128_operations),
        TEST(nesting_ends_with_the_operations),
        TEST(a_txn_that_fails_late_changes_nothing),
        TEST(the_compacted_revision_keeps_its_keys_and_events),
        TEST(a_grant_has_at_least_two_seconds_and_an_unused_id),
        TEST(a_lease_ends_with_its_keys_in_one_revision_and_never_early),
        TEST(a_restored_keyspace_continues_at_a_higher_revision),
        TEST(the_age_of_revisions_is_known_to_the_second),
        TEST(flushall_keeps_the_keyspace_and_nothing_counts_its_keys),
        TEST(clients_cannot_make_the_calls_alone_in_batches_or_in_sessions),
        TEST(a_txn_uses_the_keys_of_its_compares_and_of_both_branches),
        TEST(a_logged_txn_is_shown_in_words),
        TEST(damaged_requests_fail_without_effect_or_pass_the_check),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
