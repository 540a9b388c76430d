/*
 * A follower with a full disk discards its snapshots and its applied log: what that frees, and what
 * a restart finds before and after the next snapshot.
 */
#include "bench.h"

#include "log/data_dir.h"

#include <errno.h>

enum { OLDER = 15, NEWEST = 30, APPLIED = 40, LAST = 45, SEGMENT_NUMBER_MAX = 16 };

static const char mark_path[] = "data/discard.tmp";
static const char quarantine_path[] = "data/damaged-0001";

/* An open storage with peers, two snapshots and a log of several segments. */
static struct bench *begin(void **state)
{
    struct bench *bench = *state;
    bench->scene.options.may_repair = true;
    fill(bench, LAST);
    take(bench, OLDER);
    take(bench, NEWEST);
    run_some(bench);
    return bench;
}

static bool has_file(struct bench *bench, const char *directory, struct file_name name)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name.text);
    return disk_bytes(bench->disk, path) != NULL;
}

static size_t count_segments(struct bench *bench, const char *directory)
{
    size_t count = 0;
    for (uint64_t number = 1; number <= SEGMENT_NUMBER_MAX; number++) {
        count += has_file(bench, directory, segment_name(number));
    }
    return count;
}

static void discard(struct bench *bench)
{
    storage_snapshot_discard(bench->scene.storage, APPLIED);
    assert_true(storage_snapshot_is_discarding(bench->scene.storage));
    run_some(bench);
    assert_false(storage_snapshot_is_discarding(bench->scene.storage));
    assert_false(has_file(bench, "data", snapshot_name(OLDER)));
    assert_false(has_file(bench, "data", snapshot_name(NEWEST)));
}

/* Starts the storage, which must report a lost log, and lets a leader reply. */
static void open_lost(struct bench *bench)
{
    struct storage_recovered restored;
    assert_int_equal(scene_open(&bench->scene), 0);
    storage_recovered(bench->scene.storage, &restored);
    assert_int_equal(restored.last_index, 0);
    assert_true(restored.lost_until >= LAST);
    storage_quarantine(bench->scene.storage);
}

static void a_discard_frees_the_applied_log_and_keeps_later_entries(void **state)
{
    struct bench *bench = begin(state);
    const size_t before = count_segments(bench, "data");
    discard(bench);
    assert_true(count_segments(bench, "data") <= before / 2);
    struct scene_read read = {.read.skips_cache = true};
    assert_int_equal(scene_read(&bench->scene, &read, APPLIED + 1, APPLIED + 1, UINT64_MAX), 0);
    scene_check_made(buf_slice(&read.entries), APPLIED + 1);
    buf_done(&read.entries);
}

static void nothing_may_be_discarded_while_a_snapshot_is_written(void **state)
{
    struct bench *bench = begin(state);
    assert_true(shots_begin(&bench->shots, LAST, term_of(LAST)));
    assert_false(storage_snapshot_may_discard(bench->scene.storage));
    assert_true(shots_commit(&bench->shots));
    assert_true(storage_snapshot_may_discard(bench->scene.storage));
}

/* The files may be intact, and only unreadable for a while. */
static void nothing_may_be_discarded_while_a_lost_log_awaits_a_leader(void **state)
{
    struct bench *bench = begin(state);
    disk_remove(bench->disk, "data/log-0000000000000001");
    struct storage_recovered restored;
    reopen(bench, &restored);
    assert_false(storage_snapshot_may_discard(bench->scene.storage));
    storage_quarantine(bench->scene.storage);
    run_some(bench);
    assert_true(storage_snapshot_may_discard(bench->scene.storage));
}

static void a_restart_after_the_next_snapshot_loses_nothing(void **state)
{
    struct bench *bench = begin(state);
    discard(bench);
    assert_true(storage_snapshot_is_missing(bench->scene.storage));
    take(bench, APPLIED);
    assert_false(storage_snapshot_is_missing(bench->scene.storage));
    assert_null(disk_bytes(bench->disk, mark_path));
    struct storage_recovered restored;
    reopen(bench, &restored);
    assert_int_equal(restored.lost_until, 0);
    assert_int_equal(restored.snapshot_index, APPLIED);
    assert_int_equal(restored.last_index, LAST);
}

/* In damaged-N/, the remains would keep the disk full. */
static void a_restart_before_the_next_snapshot_deletes_the_remains(void **state)
{
    struct bench *bench = begin(state);
    discard(bench);
    scene_close(&bench->scene);
    open_lost(bench);
    run_some(bench);
    assert_null(disk_bytes(bench->disk, quarantine_path));
    assert_null(disk_bytes(bench->disk, mark_path));
    fill(bench, 2);
    struct storage_recovered restored;
    reopen(bench, &restored);
    assert_int_equal(restored.last_index, 2);
}

static void a_disk_without_room_for_the_mark_is_freed_all_the_same(void **state)
{
    struct bench *bench = begin(state);
    disk_control(bench->disk)->unopenable_path = mark_path;
    disk_control(bench->disk)->fail_with = -ENOSPC;
    discard(bench);
    scene_close(&bench->scene);
    open_lost(bench);
    run_some(bench);
    assert_true(count_segments(bench, quarantine_path) > 0);
}

/* Interrupts a discard after each operation, by a power failure or by closing the storage. */
static void check_interruptions(struct bench *bench, bool crashes)
{
    struct disk *whole = disk_copy(bench->disk);
    struct prng prng;
    prng_init(&prng, 1);
    size_t kept = 0;
    size_t lost = 0;
    bool is_interrupted = true;
    for (uint64_t count = 0; is_interrupted; count++) {
        replace_disk(bench, disk_copy(whole));
        assert_int_equal(scene_open(&bench->scene), 0);
        storage_snapshot_discard(bench->scene.storage, APPLIED);
        is_interrupted = run_operations(bench, count);
        if (crashes) {
            replace_disk(bench, disk_crash(bench->disk, DISK_LOSE_SOME, &prng));
        } else {
            scene_close(&bench->scene);
        }
        struct storage_recovered restored;
        assert_int_equal(scene_open(&bench->scene), 0);
        storage_recovered(bench->scene.storage, &restored);
        if (restored.lost_until == 0) {
            assert_true(restored.first_index <= restored.snapshot_index + 1);
            assert_int_equal(restored.last_index, LAST);
            kept++;
        } else {
            assert_true(restored.lost_until >= LAST);
            lost++;
        }
    }
    assert_true(kept > 0 && lost > 0);
    disk_free(whole);
}

static void a_crash_during_a_discard_keeps_all_entries_or_reports_the_loss(void **state)
{
    check_interruptions(begin(state), true);
}

static void a_stop_during_a_discard_keeps_all_entries_or_reports_the_loss(void **state)
{
    check_interruptions(begin(state), false);
}

static void a_crash_while_the_remains_are_deleted_moves_none_of_them(void **state)
{
    struct bench *bench = begin(state);
    discard(bench);
    struct disk *discarded = disk_copy(bench->disk);
    struct prng prng;
    prng_init(&prng, 1);
    uint64_t count = 0;
    for (bool is_interrupted = true; is_interrupted; count++) {
        replace_disk(bench, disk_copy(discarded));
        open_lost(bench);
        is_interrupted = run_operations(bench, count);
        replace_disk(bench, disk_crash(bench->disk, DISK_LOSE_NONE, &prng));
        open_lost(bench);
        run_some(bench);
        assert_int_equal(count_segments(bench, quarantine_path), 0);
        assert_null(disk_bytes(bench->disk, mark_path));
    }
    assert_true(count > 5);
    disk_free(discarded);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_discard_frees_the_applied_log_and_keeps_later_entries),
        CASE(nothing_may_be_discarded_while_a_snapshot_is_written),
        CASE(nothing_may_be_discarded_while_a_lost_log_awaits_a_leader),
        CASE(a_restart_after_the_next_snapshot_loses_nothing),
        CASE(a_restart_before_the_next_snapshot_deletes_the_remains),
        CASE(a_disk_without_room_for_the_mark_is_freed_all_the_same),
        CASE(a_crash_during_a_discard_keeps_all_entries_or_reports_the_loss),
        CASE(a_stop_during_a_discard_keeps_all_entries_or_reports_the_loss),
        CASE(a_crash_while_the_remains_are_deleted_moves_none_of_them),
    };
    return cmocka_run_group_tests_name("storage_snapshot_discard", tests, NULL, NULL);
}
