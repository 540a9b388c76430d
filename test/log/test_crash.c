/* Crashes and failing operations: stops a script of calls at every disk operation, and compares
 * what is recovered with a model. */
#include "run.h"

#include "base/memory.h"
#include "kvapp/err.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* ---- every operation of a script ---- */

static const enum disk_loss losses[] = {
    DISK_LOSE_ALL,
    DISK_LOSE_NONE,
    DISK_LOSE_SOME,
    DISK_LOSE_SPOIL,
};

/* Runs the script three times over on a new disk, stopped by the crash after `stop_at` operations;
 * returns false when the script ended before. */
static bool crash_after(uint64_t stop_at, enum disk_loss loss, struct prng *prng)
{
    struct run run = {.model = memory_new(1, sizeof *run.model), .stop_at = stop_at};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_new());
    bool ended = run_until_opened(&run) && run_run_script(&run) && run_run_script(&run) &&
                 run_run_script(&run);
    struct disk *found = disk_crash(run.disk, loss, prng);
    /* The recovery is interrupted too, at one operation or another. */
    struct run second = {.model = run.model, .stop_at = prng_between(prng, 1, 40)};
    run_begin(&second, found);
    (void)run_until_opened(&second);
    struct disk *found_again = disk_crash(found, loss, prng);
    run_end(&second);
    run_check_found(&run, found_again, &now);
    run_end(&run);
    free(run.model);
    return !ended;
}

/* Also in the middle of a truncation. */
static void a_crash_after_any_operation_loses_nothing_that_was_stored(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 20);
    /* Chance is asked several times; the two that leave nothing to it are asked once. */
    static const int repeats[] = {1, 1, 8, 8};
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        for (int repeat = 0; repeat < repeats[i]; repeat++) {
            uint64_t stop_at = 1;
            while (crash_after(stop_at, losses[i], &prng)) {
                stop_at++;
            }
            assert_true(stop_at > 80);
        }
    }
}

/*
 * The log reached the disk and the vote beside it did not. The term that the next start
 * speaks of must not fall again when the entries that showed it are truncated.
 */
static void a_term_known_only_from_the_log_survives_the_truncation_of_its_entries(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_new());
    assert_true(run_until_opened(&run));
    scene_run_once(&run.scene);
    struct disk *before = disk_crash(run.disk, DISK_LOSE_ALL, &prng);
    model_vote(run.model, &run.scene, 5, 7);
    model_append(run.model, &run.scene, 100);
    model_flush(run.model, &run.scene);
    struct disk *found = disk_copy(run.disk);
    run_end(&run);
    struct buf *vote = disk_bytes(found, "data/VOTE");
    memcpy(vote->data, disk_bytes(before, "data/VOTE")->data, vote->size);
    disk_free(before);

    run_begin(&run, found);
    assert_true(run_until_opened(&run));
    struct storage_recovered restored;
    storage_recovered(run.scene.storage, &restored);
    assert_int_equal(restored.last_index, 1);
    assert_int_equal(restored.term, 5);
    assert_int_equal(restored.voted_for, 0);
    storage_truncate(run.scene.storage, 1);
    scene_flush(&run.scene);
    assert_true(run_until_stored(&run));
    found = disk_crash(run.disk, DISK_LOSE_ALL, &prng);
    run_end(&run);

    run_begin(&run, found);
    assert_true(run_until_opened(&run));
    storage_recovered(run.scene.storage, &restored);
    assert_int_equal(restored.last_index, 0);
    assert_int_equal(restored.term, 5);
    run_end(&run);
    free(run.model);
}

/* ---- every operation fails once ---- */

static void check_stopped(struct run *run)
{
    struct scene *scene = &run->scene;
    uint64_t changes = disk_control(run->disk)->changes;
    uint64_t stored = scene->stored;
    scene_append(scene, 99, 10);
    scene_flush(scene);
    for (int turn = 0; turn < 100; turn++) {
        scene_run_once(scene);
    }
    /* What was in flight may have ended, nothing new may have begun, nothing been reported. */
    assert_int_equal(disk_control(run->disk)->changes, changes);
    assert_int_equal(scene->stored, stored);
    assert_int_equal(scene->failed_count, 1);
}

static bool fail_operation(uint64_t number, int64_t error, struct prng *prng)
{
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    struct moment now = {0};
    model_begin(run.model, &now);
    struct disk *disk = disk_new();
    disk_control(disk)->fail_at = number;
    disk_control(disk)->fail_with = error;
    run_begin(&run, disk);
    bool opened = run_until_opened(&run);
    bool ended = opened && run_run_script(&run) && run_run_script(&run) && run_run_script(&run);
    int expected = error == -ENOSPC ? KV_ERR_FULL : KV_ERR_IO;
    if (!opened) {
        assert_int_equal(run.scene.opened_err, expected);
    } else if (!ended) {
        assert_int_equal(run.scene.failed_err, expected);
        assert_non_null(strstr(run.scene.sentence, io_error_sentence(error)));
        check_stopped(&run);
    }
    bool happened = disk_control(disk)->started >= number;
    struct disk *found = disk_crash(disk, DISK_LOSE_SOME, prng);
    run_check_found(&run, found, &now);
    run_end(&run);
    free(run.model);
    return happened;
}

/* Storage writes nothing more after a failed sync or on a full disk. */
static void a_failing_operation_stops_storage_and_loses_nothing_that_was_stored(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 21);
    uint64_t number = 1;
    while (fail_operation(number, number % 2 == 0 ? -EIO : -ENOSPC, &prng)) {
        number++;
    }
    assert_true(number > 80);
}

/*
 * A directory with two sessions behind it, whose last one crashed in mid-write, is opened, used and
 * closed, and one operation of all that fails. Returns whether it was reached.
 */
static bool fail_second_life(struct disk *disk, const struct moment *before, uint64_t number,
                             struct prng *prng)
{
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    model_begin(run.model, before);
    disk_control(disk)->fail_at = number;
    disk_control(disk)->fail_with = -EIO;
    run_begin(&run, disk);
    bool opened = run_until_opened(&run);
    if (opened) {
        (void)run_run_script(&run);
    } else {
        assert_int_equal(run.scene.opened_err, KV_ERR_IO);
        assert_non_null(strstr(run.scene.sentence, io_error_sentence(-EIO)));
    }
    disk_control(disk)->hold_writes = false;
    uint64_t stored = run.scene.stored;
    scene_close(&run.scene);
    assert_true(run.scene.stored >= stored);
    struct disk *found = disk_crash(disk, DISK_LOSE_SOME, prng);
    struct moment now;
    run_check_found(&run, found, &now);
    bool reached = disk_control(disk)->started >= number;
    io_free(run.io);
    disk_free(disk);
    free(run.model);
    return reached;
}

static void a_failure_in_recovery_or_closing_loses_nothing_that_was_stored(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 22);
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_new());
    assert_true(run_until_opened(&run) && run_run_script(&run) && run_run_script(&run));
    disk_control(run.disk)->hold_writes = true;
    for (int i = 0; i < 3; i++) {
        model_append(run.model, &run.scene, 700);
    }
    model_flush(run.model, &run.scene);
    for (int turn = 0; turn < 20; turn++) {
        scene_run_once(&run.scene);
    }
    uint64_t number = 1;
    bool reached = true;
    while (reached) {
        struct disk *torn = disk_crash(run.disk, DISK_LOSE_SPOIL, &prng);
        /* The second run begins with what this start has recovered. */
        struct run first = {.model = run.model, .scene.stored = run.scene.stored};
        run_check_found(&first, disk_copy(torn), &now);
        reached = fail_second_life(torn, &now, number++, &prng);
    }
    assert_true(number > 40);
    run_end(&run);
    free(run.model);
}

/* A start, on what a process left that was killed: how much it says to be stored. */
static void start_again(struct disk *disk, struct run *ret_life,
                        struct storage_recovered *ret_found)
{
    *ret_life = (struct run){.disk = NULL};
    run_begin(ret_life, disk);
    assert_true(run_until_opened(ret_life));
    storage_recovered(ret_life->scene.storage, ret_found);
}

static bool fail_and_lose_power_later(uint64_t number, struct prng *prng)
{
    struct run first = {.model = memory_new(1, sizeof *first.model)};
    struct moment now = {0};
    model_begin(first.model, &now);
    struct disk *disk = disk_new();
    disk_control(disk)->fail_at = number;
    disk_control(disk)->fail_with = -EIO;
    run_begin(&first, disk);
    if (run_until_opened(&first) && run_run_script(&first)) {
        (void)run_run_script(&first);
    }
    bool reached = disk_control(disk)->started >= number;
    struct run second;
    struct run third;
    struct storage_recovered told;
    struct storage_recovered found;
    start_again(disk_crash(disk, DISK_LOSE_NONE, prng), &second, &told);
    start_again(disk_crash(second.disk, DISK_LOSE_ALL, prng), &third, &found);
    assert_true(found.term > told.term ||
                (found.term == told.term && found.voted_for == told.voted_for));
    assert_int_equal(found.last_index, told.last_index);
    run_end(&third);
    run_end(&second);
    run_end(&first);
    free(first.model);
    return reached;
}

/* After a failed sync the next start may still read the data from the system's memory. */
static void data_that_a_failed_sync_left_in_memory_is_synced_before_it_is_reported(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 23);
    uint64_t number = 1;
    while (fail_and_lose_power_later(number, &prng)) {
        number++;
    }
    assert_true(number > 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_after_any_operation_loses_nothing_that_was_stored),
        cmocka_unit_test(a_term_known_only_from_the_log_survives_the_truncation_of_its_entries),
        cmocka_unit_test(a_failing_operation_stops_storage_and_loses_nothing_that_was_stored),
        cmocka_unit_test(a_failure_in_recovery_or_closing_loses_nothing_that_was_stored),
        cmocka_unit_test(data_that_a_failed_sync_left_in_memory_is_synced_before_it_is_reported),
    };
    return cmocka_run_group_tests_name("storage_crash", tests, NULL, NULL);
}
