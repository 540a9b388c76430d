/* What the cluster remembers of backups, and whose turn it is. */
#include "../kv_lines.h"
#include "../kv_snapshots.h"
#include "store/records/backups.h"

enum { MINUTE = 60 * 1000, HOUR = 60 * MINUTE, START = 100 * HOUR };

static struct driver begin(void)
{
    struct driver driver = driver_new(10, 10);
    driver.time_ms = START;
    return driver;
}

/* Returns how long a program with an interval of an hour has to wait. */
static int64_t turn(struct driver *driver, const char *destination, const char *program)
{
    char line[100];
    (void)snprintf(line, sizeof line, "turn %s 3600000 %s", destination, program);
    const struct reply_value value = run(driver, BACKUP_NUMBER, line);
    assert_int_equal(value.kind, VALUE_INTEGER);
    return value.integer;
}

static struct backup_summary summary_of(const struct driver *driver)
{
    struct backup_summary summary;
    kv_backups(driver->kv, &summary);
    return summary;
}

static void the_program_that_took_the_last_backup_takes_the_next(void **state)
{
    (void)state;
    struct driver driver = begin();
    assert_int_equal(turn(&driver, "s3", "a"), 0);
    assert_true(turn(&driver, "s3", "b") > 0);
    driver.time_ms += MINUTE;
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 60000 vault");
    assert_int_equal(turn(&driver, "s3", "a"), HOUR - MINUTE);
    driver.time_ms = START + HOUR;
    assert_true(turn(&driver, "s3", "b") > 0);
    assert_int_equal(turn(&driver, "s3", "a"), 0);
    assert_int_equal(turn(&driver, "another", "b"), 0);
    driver_done(&driver);
}

static void others_take_over_from_programs_that_fail_within_minutes(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 0 vault");
    const char *const programs[] = {"a", "b", "c", "d"};
    for (size_t i = 1; i < 4; i++) {
        driver.time_ms += (uint64_t)turn(&driver, "s3", programs[i]) - 1;
        assert_int_equal(turn(&driver, "s3", programs[i - 1]), 0); /* It only tries again. */
        driver.time_ms++;
        assert_int_equal(turn(&driver, "s3", programs[i]), 0);
        assert_true(turn(&driver, "s3", programs[i - 1]) > 0);
    }
    assert_true(driver.time_ms < START + HOUR + 5 * MINUTE);
    driver_done(&driver);
}

static void the_newest_backup_is_the_one_that_began_last(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 1000 qu\033ick");
    (void)run(&driver, BACKUP_NUMBER, "done file 0 b 5000 slow");
    assert_string_equal(summary_of(&driver).by, "qu?ick");
    assert_int_equal(summary_of(&driver).taken_ms, START - 1000);
    assert_int_equal(summary_of(&driver).every_ms, HOUR);
    driver_done(&driver);
}

static void the_shortest_interval_that_is_in_use_counts(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)run(&driver, BACKUP_NUMBER, "done daily 86400000 a 0 vault");
    (void)turn(&driver, "hourly", "b");
    (void)run(&driver, BACKUP_NUMBER, "turn daily 86400000 a");
    assert_int_equal(summary_of(&driver).every_ms, HOUR);
    (void)run(&driver, BACKUP_NUMBER, "turn hourly 7200000 b");
    assert_int_equal(summary_of(&driver).every_ms, 2 * HOUR);
    driver_done(&driver);
}

static void many_destinations_take_bounded_memory(void **state)
{
    (void)state;
    struct driver driver = begin();
    for (int i = 0; i < 1000; i++) {
        char destination[16];
        (void)snprintf(destination, sizeof destination, "%d", i);
        assert_int_equal(turn(&driver, destination, "a"), 0);
    }
    assert_true(kv_memory(driver.kv) < 4096);
    assert_true(turn(&driver, "999", "b") > 0);
    driver_done(&driver);
}

static void wrong_calls_and_forget_leave_nothing(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "turn s3",       "turn s3 0 a",   "turn s3 -1 a",      "turn s3 9223372036854775807 a",
        "done s3 1 a 1", "forget it all", "done s3 1 a soon b"};
    struct driver driver = begin();
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(run(&driver, BACKUP_NUMBER, lines[i]).kind, VALUE_ERROR);
    }
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 0 vault");
    assert_int_equal(run(&driver, BACKUP_NUMBER, "forget").kind, VALUE_OK);
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    driver_done(&driver);
}

static void the_note_survives_flushall_and_is_in_a_snapshot(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 0 vault");
    assert_int_equal(kv_key_count(driver.kv), 0);
    (void)apply(&driver, (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    struct buf bytes = {0};
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    read_snapshot(snapshot, &bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    int err = 0;
    struct driver loaded = {.kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                                kv_applied_index(driver.kv), kv_digest(driver.kv),
                                                &err)};
    assert_int_equal(err, 0);
    kv_keep_figures(loaded.kv);
    kv_suspend(loaded.kv, true);
    assert_string_equal(summary_of(&loaded).by, "vault");
    kv_suspend(loaded.kv, false);
    driver_done(&loaded);
    buf_done(&bytes);
    driver_done(&driver);
}

static void only_entries_that_are_notes_alone_leave_a_snapshot_complete(void **state)
{
    (void)state;
    struct driver driver = begin();
    (void)turn(&driver, "s3", "a");
    const uint64_t written = put(&driver, "key", "value").revision;
    (void)turn(&driver, "s3", "a");
    (void)run(&driver, BACKUP_NUMBER, "done s3 3600000 a 0 vault");
    assert_int_equal(kv_index_before_notes(driver.kv), written);
    const uint64_t again = put(&driver, "key", "value").revision;
    assert_int_equal(kv_index_before_notes(driver.kv), again);
    driver_done(&driver);
}

/* ---- archives ---- */

/* Notes a position of an archive that was complete at `complete_ms`. */
static void note(struct driver *driver, const char *place, int chain, int position, int complete_ms)
{
    char line[100];
    (void)snprintf(line, sizeof line, "archive %s %d 1000 %d 0 0 0 0 %d", place, chain, position,
                   complete_ms);
    assert_int_equal(run(driver, ARCHIVE_NUMBER, line).kind, VALUE_OK);
}

static int64_t position_of(const struct driver *driver, const char *place)
{
    const struct backup_summary summary = summary_of(driver);
    const struct archive_note *found = archives_find(&summary.archives, slice_of_string(place));
    return found == NULL ? -1 : (int64_t)found->position;
}

static void a_position_only_goes_back_in_a_new_chain(void **state)
{
    (void)state;
    struct driver driver = begin();
    note(&driver, "s3", -7, 0, 1);
    note(&driver, "s3", -7, 1, 1);
    note(&driver, "s3", -7, 0, 2);
    assert_int_equal(position_of(&driver, "s3"), 1);
    note(&driver, "s3", 8, 0, 2);
    assert_int_equal(position_of(&driver, "s3"), 0);
    driver_done(&driver);
}

static void a_new_archive_replaces_the_one_that_is_furthest_out_of_date(void **state)
{
    (void)state;
    struct driver driver = begin();
    note(&driver, "a", 1, 0, 10);
    note(&driver, "b", 1, 1, 20);
    note(&driver, "c", 1, 2, 40);
    note(&driver, "d", 1, 3, 30);
    assert_int_equal(position_of(&driver, ""), 2);
    note(&driver, "a", 1, 4, 50);
    note(&driver, "e", 1, 5, 5);
    const char *const places[] = {"", "a", "b", "c", "d", "e"};
    const int64_t positions[] = {4, 4, -1, 2, 3, 5};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        assert_int_equal(position_of(&driver, places[i]), positions[i]);
    }
    driver_done(&driver);
}

static void wrong_archive_notes_and_forget_leave_nothing(void **state)
{
    (void)state;
    static const char *const lines[] = {"archive s3 1 1 0 0 0 0 0",
                                        "archive s3 0 1 0 0 0 0 0 0",
                                        "archive s3 1 0 0 0 0 0 0 0",
                                        "archive s3 1 1 -1 0 0 0 0 0",
                                        "archive s3 1 1 1000 0 0 0 0 0",
                                        "archive s3 1 1 1 1 0 2 0 0",
                                        "archive s3 1 1 2 2 0 1 0 0",
                                        "archive s3 1 1 2 1 9 2 8 0",
                                        "archive s3 1 1 2 1 9 2 9223372036854775807 0",
                                        "archive s3 1 9223372036854775807 0 0 0 0 0 0"};
    struct driver driver = begin();
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(run(&driver, ARCHIVE_NUMBER, lines[i]).kind, VALUE_ERROR);
    }
    /* Released versions have logged this number, and replied with an error. */
    assert_int_equal(run(&driver, BACKUP_NUMBER, "archive s3 1 1 0 0 0 0 0 0").kind, VALUE_ERROR);
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    note(&driver, "s3", 1, 0, 0);
    assert_int_equal(run(&driver, BACKUP_NUMBER, "forget").kind, VALUE_OK);
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    driver_done(&driver);
}

static void damage_is_shown_until_it_is_cleared_or_forgotten(void **state)
{
    (void)state;
    struct driver driver = begin();
    struct item room;
    assert_int_equal(run(&driver, CLAIMS_NUMBER, "damage s3 hole").kind, VALUE_OK);
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    note(&driver, "s3", 1, 0, 0);
    note(&driver, "disk", 2, 0, 0);
    assert_int_equal(run(&driver, ARCHIVE_NUMBER, "damage s3 hole").kind, VALUE_ERROR);
    (void)run(&driver, CLAIMS_NUMBER, "damage s3 hole");
    (void)run(&driver, CLAIMS_NUMBER, "damage disk rot");
    (void)run(&driver, CLAIMS_NUMBER, "damage disk ro\033t");
    (void)run(&driver, CLAIMS_NUMBER, "damage s3 holes");
    assert_true(slice_is_word(archives_find_damage(kv_map(driver.kv), &room), "ro?t"));
    (void)run(&driver, CLAIMS_NUMBER, "keep s3 1000 a 3 0");
    (void)run(&driver, BACKUP_NUMBER, "forget");
    assert_int_equal(backups_digest(kv_map(driver.kv)), 0);
    driver_done(&driver);
}

/* ---- claims ---- */

/* Returns how many backups the job must keep. */
static int64_t kept(struct driver *driver, const char *line)
{
    struct buf arguments = {0};
    struct reader reply =
        reader_of(apply(driver, command_of(CLAIMS_NUMBER, line, &arguments)).data);
    buf_done(&arguments);
    struct reply_value value;
    assert_true(reply_value_next(&reply, &value) && reply_value_next(&reply, &value));
    return value.integer;
}

static void a_claim_binds_other_jobs_until_it_is_withdrawn_or_expires(void **state)
{
    (void)state;
    struct driver driver = begin();
    assert_int_equal(kept(&driver, "keep s3 3600000 a 24 0"), 24);
    assert_int_equal(kept(&driver, "keep s3 3600000 b 9 0"), 24);
    assert_int_equal(kept(&driver, "keep disk 3600000 b 2 0"), 2);
    (void)kept(&driver, "keep s3 3600000 a 0 0");
    assert_int_equal(kept(&driver, "keep s3 0 2 2 0"), 9);
    driver.time_ms += 3 * HOUR;
    assert_int_equal(kept(&driver, "keep s3 0 1 1 0"), 1);
    assert_int_equal(kept(&driver, "keep s3 3600000 c 1 0"), 2);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_program_that_took_the_last_backup_takes_the_next),
        cmocka_unit_test(others_take_over_from_programs_that_fail_within_minutes),
        cmocka_unit_test(the_newest_backup_is_the_one_that_began_last),
        cmocka_unit_test(the_shortest_interval_that_is_in_use_counts),
        cmocka_unit_test(many_destinations_take_bounded_memory),
        cmocka_unit_test(wrong_calls_and_forget_leave_nothing),
        cmocka_unit_test(the_note_survives_flushall_and_is_in_a_snapshot),
        cmocka_unit_test(only_entries_that_are_notes_alone_leave_a_snapshot_complete),
        cmocka_unit_test(a_position_only_goes_back_in_a_new_chain),
        cmocka_unit_test(a_new_archive_replaces_the_one_that_is_furthest_out_of_date),
        cmocka_unit_test(wrong_archive_notes_and_forget_leave_nothing),
        cmocka_unit_test(damage_is_shown_until_it_is_cleared_or_forgotten),
        cmocka_unit_test(a_claim_binds_other_jobs_until_it_is_withdrawn_or_expires),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
