/* The parts of the quarantine that need no server: blame, fingerprints and decisions. */
#include "cluster/decisions.h"
#include "cluster/quarantine/held_entry.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct crash_record_start start = {.owner = 7, .environment = 1, .wall_ms = 1000};

/* ---- the crash record ---- */

static struct crash_record new_record(void)
{
    struct crash_record record = {0};
    crash_record_open(&record, &start);
    record.doubts = 0;
    record.finished_index = 16;
    return record;
}

static void kill_in(struct crash_record *record, uint64_t index)
{
    record->running_index = index;
    record->sample = (struct evidence){.index = index, .fingerprints = {77}, .label.name = "hset"};
    record->has_sample = true;
    crash_record_open(record, &start);
}

static void crash_in(struct crash_record *record, uint64_t index)
{
    const struct evidence evidence = {.index = index, .fingerprints = {77}};
    crash_record_add_death(record, CRASH_SIGNAL, &evidence, start.wall_ms);
    crash_record_open(record, &start);
}

static void the_first_crash_blames_the_request_and_the_second_holds_the_entry(void **state)
{
    (void)state;
    struct crash_record record = new_record();
    crash_in(&record, 17);
    assert_true(suspects_have(&record.suspects, 77));
    assert_int_equal(crash_record_held_index(&record), 0);
    crash_in(&record, 17);
    assert_int_equal(crash_record_held_index(&record), 17);
}

static void only_the_third_kill_in_one_entry_blames_it(void **state)
{
    (void)state;
    struct crash_record record = new_record();
    for (uint64_t i = 0; i < 6; i++) {
        kill_in(&record, 17 + i / 2);
    }
    assert_int_equal(record.suspects.count + crash_record_held_index(&record), 0);
    kill_in(&record, 19);
    assert_int_equal(crash_record_held_index(&record), 19);
}

static void kills_never_hold_an_entry_that_has_finished_before(void **state)
{
    (void)state;
    struct crash_record record = new_record();
    for (int i = 0; i < 5; i++) {
        kill_in(&record, 16);
    }
    assert_int_equal(crash_record_held_index(&record), 0);
}

static void a_record_of_another_boot_proves_nothing(void **state)
{
    (void)state;
    struct crash_record record = new_record();
    crash_record_open(&record, &(struct crash_record_start){.owner = start.owner + 2});
    assert_int_equal(record.doubts, DOUBT_OWN);
}

static void another_executable_gets_one_more_attempt(void **state)
{
    (void)state;
    struct crash_record record = new_record();
    crash_in(&record, 17);
    crash_in(&record, 17);
    record.environment++;
    crash_record_open(&record, &start);
    assert_int_equal(crash_record_held_index(&record), 0);
    crash_in(&record, 17);
    assert_int_equal(crash_record_held_index(&record), 17);
}

/* ---- suspects ---- */

static void a_retry_matches_with_another_session_and_seed_in_any_batch(void **state)
{
    (void)state;
    struct command call = {.operation = OPERATION_CALL,
                           .number = 2005,
                           .session = 5,
                           .sequence = 1,
                           .last = 111,
                           .arguments = slice_of("\1\0\0\0k", 5)};
    struct suspects suspects = {0};
    suspects_add(&suspects, fingerprint_command(&call), 1);
    call.session = 0;
    call.sequence = 0;
    call.last = 222;
    struct buf commands = {0};
    struct buf bytes = {0};
    command_encode_into_batch(&(struct command){.operation = OPERATION_COUNT}, &commands);
    struct command batch = {.operation = OPERATION_BATCH, .commands = buf_slice(&commands)};
    command_encode(&batch, &bytes);
    assert_false(suspects_match(&suspects, buf_slice(&bytes)));
    command_encode_into_batch(&call, &commands);
    batch.commands = buf_slice(&commands);
    buf_clear(&bytes);
    command_encode(&batch, &bytes);
    assert_true(suspects_match(&suspects, buf_slice(&bytes)));
    buf_done(&commands);
    buf_done(&bytes);
}

static void a_suspect_expires_although_servers_keep_telling_each_other(void **state)
{
    (void)state;
    struct suspects servers[2] = {0};
    struct quarantine_report report = {0};
    suspects_add(&servers[0], 77, SUSPECT_MS);
    for (uint64_t ms = 0; ms < SUSPECT_MS + 60000; ms += 1000) {
        struct suspects *server = &servers[ms / 1000 % 2];
        suspects_learn(server, ms, &report); /* It was sent a second ago. */
        suspects_expire(server, ms);
        suspects_report(server, ms, &report);
        assert_true(ms >= SUSPECT_MS || suspects_have(server, 77));
    }
    assert_int_equal(servers[0].count + servers[1].count, 0);
}

/* ---- decisions ---- */

static void decide(struct decisions *decisions, uint64_t index, enum decision_kind kind,
                   uint64_t last)
{
    struct buf payload = {0};
    decision_encode(&(struct decision){kind, 1, {{17, last}}}, &payload);
    assert_int_equal(decisions_add(decisions, index, buf_slice(&payload)), 0);
    buf_done(&payload);
}

static void a_hold_lasts_until_its_void_is_committed(void **state)
{
    (void)state;
    struct decisions decisions = {0};
    decide(&decisions, 20, DECISION_HOLD, 17);
    decide(&decisions, 22, DECISION_VOID, 21);
    assert_non_null(decisions_open_hold(&decisions, 16, 21));
    assert_null(decisions_find_void(&decisions, 17, 21));
    assert_null(decisions_open_hold(&decisions, 16, 22));
    assert_non_null(decisions_find_void(&decisions, 21, 22));
    decisions_truncate(&decisions, 22);
    assert_non_null(decisions_open_hold(&decisions, 16, 30));
    decisions_done(&decisions);
}

static void a_follower_learns_the_commit_of_an_entry_only_with_its_decisions(void **state)
{
    (void)state;
    struct decisions decisions = {0};
    decide(&decisions, 20, DECISION_HOLD, 17);
    decide(&decisions, 22, DECISION_VOID, 21);
    assert_int_equal(decisions_commit_limit(&decisions, 21), 16);
    assert_true(decisions_commit_limit(&decisions, 22) >= 22);
    decisions_done(&decisions);
}

static void an_operator_voids_only_the_write_batch_of_the_entry(void **state)
{
    (void)state;
    static const uint64_t times_ms[] = {5, 5, 6, 6};
    struct dependents dependents = {0};
    for (uint64_t i = 0; i < 4; i++) {
        const struct entry entry = {.index = 17 + i, .term = 2, .time_ms = times_ms[i]};
        dependents_add(&dependents, &entry, NULL);
    }
    assert_int_equal(dependents.decision.range_count, 1);
    assert_int_equal(dependents.decision.ranges[0].last, 18);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_crash_blames_the_request_and_the_second_holds_the_entry),
        cmocka_unit_test(only_the_third_kill_in_one_entry_blames_it),
        cmocka_unit_test(kills_never_hold_an_entry_that_has_finished_before),
        cmocka_unit_test(a_record_of_another_boot_proves_nothing),
        cmocka_unit_test(another_executable_gets_one_more_attempt),
        cmocka_unit_test(a_retry_matches_with_another_session_and_seed_in_any_batch),
        cmocka_unit_test(a_suspect_expires_although_servers_keep_telling_each_other),
        cmocka_unit_test(a_hold_lasts_until_its_void_is_committed),
        cmocka_unit_test(a_follower_learns_the_commit_of_an_entry_only_with_its_decisions),
        cmocka_unit_test(an_operator_voids_only_the_write_batch_of_the_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
