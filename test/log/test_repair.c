/*
 * A damaged log on a server with peers is quarantined: what is left, what is reported, and for how
 * long. A crash at any operation changes none of that.
 */
#include "disk.h"
#include "scene.h"
#include "shots.h"

#include "kvapp/err.h"
#include "log/layout.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    ENTRIES = 12,
    TERM = 3,
    VOTED_FOR = 5,
    SEGMENT_SIZE = 4096,
    DAMAGED = 2 * SECTOR_SIZE + 100, /* in the first batch that is no seal */
};

static const char first_path[] = "data/log-0000000000000001";
static const char second_path[] = "data/log-0000000000000002";

static void begin(struct scene *scene, struct disk *disk)
{
    scene_init(scene, disk_io(disk), "data");
    scene->options.segment_size = SEGMENT_SIZE;
    scene->options.may_repair = true;
}

static void end(struct scene *scene)
{
    scene_close(scene);
    io_free(scene->io);
}

static void write_entries(struct scene *scene, int count)
{
    for (int i = 0; i < count; i++) {
        scene_append(scene, TERM, 700);
        scene_flush(scene);
        scene_settle(scene);
    }
}

/* A new disk, with so many entries by an open storage. */
static struct disk *begin_with_entries(struct scene *scene, int count)
{
    struct disk *disk = disk_new();
    begin(scene, disk);
    assert_int_equal(scene_open(scene), 0);
    storage_vote(scene->storage, TERM, VOTED_FOR);
    write_entries(scene, count);
    return disk;
}

/* A disk with a log of several segments, sealed. */
static struct disk *subject_new(void)
{
    struct scene scene;
    struct disk *disk = begin_with_entries(&scene, ENTRIES);
    end(&scene);
    assert_non_null(disk_bytes(disk, second_path));
    return disk;
}

static void spoil(struct disk *disk, const char *path, size_t offset)
{
    disk_bytes(disk, path)->data[offset] ^= 1;
}

static void run_some(struct scene *scene)
{
    for (int turn = 0; turn < 300; turn++) {
        scene_run_once(scene);
    }
}

/* Opens a storage to which a leader answers soon. */
static struct storage_recovered open_and_look(struct scene *scene, struct disk *disk)
{
    struct storage_recovered restored;
    begin(scene, disk);
    assert_int_equal(scene_open(scene), 0);
    storage_recovered(scene->storage, &restored);
    assert_int_equal(restored.term, TERM);
    assert_int_equal(restored.voted_for, VOTED_FOR);
    storage_quarantine(scene->storage);
    run_some(scene);
    return restored;
}

static void assert_lost(const struct storage_recovered *restored, uint64_t until)
{
    assert_int_equal(restored->lost_until, until);
    assert_int_equal(restored->lost_term, TERM);
    assert_int_equal(restored->last_index, 0);
    assert_int_equal(restored->snapshot_index, 0);
}

/* Damages a log and opens it; the damage is said once, and the log is gone. */
static void check_damage(struct disk *disk, uint64_t until)
{
    struct scene scene;
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_lost(&restored, until);
    end(&scene);
    disk_free(disk);
}

static void a_damaged_log_is_quarantined_with_a_loss_bound(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    check_damage(disk, ENTRIES);
}

static void without_peers_the_start_is_refused_and_nothing_changes(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    struct disk *before = disk_copy(disk);
    struct scene scene;
    begin(&scene, disk);
    scene.options.may_repair = false;
    assert_int_equal(scene_open(&scene), KV_ERR_DAMAGED);
    assert_non_null(strstr(scene.sentence, "nothing was changed"));
    end(&scene);
    assert_true(disk_equal(before, disk));
    disk_free(before);
    disk_free(disk);
}

static void an_incomplete_log_has_no_loss_bound(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    disk_remove(disk, first_path);
    check_damage(disk, UINT64_MAX);
    /* Its header holds what the checksums of its batches begin with. */
    disk = subject_new();
    spoil(disk, second_path, 100);
    spoil(disk, second_path, 10);
    check_damage(disk, UINT64_MAX);
}

static void a_missing_file_leaves_no_loss_bound(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    char path[64];
    for (unsigned number = 1; number < 20; number++) {
        (void)snprintf(path, sizeof path, "data/log-%016x", number);
        if (disk_bytes(disk, path) != NULL) {
            disk_remove(disk, path);
        }
    }
    check_damage(disk, UINT64_MAX);
}

/* It looks as the remains of a torn write do, and was acknowledged all the same. */
static void damage_at_the_end_of_the_log_leaves_no_loss_bound(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    struct buf *bytes = NULL;
    char path[64];
    for (unsigned number = 1; number < 20; number++) {
        (void)snprintf(path, sizeof path, "data/log-%016x", number);
        struct buf *found = disk_bytes(disk, path);
        if (found != NULL && found->data[SECTOR_SIZE] != 0) {
            bytes = found;
        }
    }
    size_t last = 0;
    for (size_t at = 0; at < bytes->size; at += SECTOR_SIZE) {
        last = bytes->data[at] != 0 ? at : last;
    }
    bytes->data[last] ^= 1;
    spoil(disk, first_path, DAMAGED);
    check_damage(disk, UINT64_MAX);
}

/* The peers can resend entries, but not this server's votes. */
static void a_damaged_log_does_not_hide_a_lost_vote(void **state)
{
    (void)state;
    struct scene scene;
    struct disk *disk = begin_with_entries(&scene, ENTRIES);
    struct disk *earlier = disk_copy(disk);
    storage_vote(scene.storage, TERM + 1, VOTED_FOR);
    write_entries(&scene, 2);
    end(&scene);
    struct buf *votes = disk_bytes(disk, "data/VOTE");
    buf_clear(votes);
    buf_append_slice(votes, buf_slice(disk_bytes(earlier, "data/VOTE")));
    spoil(disk, first_path, DAMAGED);
    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), KV_ERR_DAMAGED);
    assert_non_null(strstr(scene.sentence, "may have lost a vote"));
    end(&scene);
    disk_free(earlier);
    disk_free(disk);
}

static void quarantined_files_are_unchanged(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    struct disk *before = disk_copy(disk);
    struct scene scene;
    (void)open_and_look(&scene, disk);
    end(&scene);
    const struct buf *was = disk_bytes(before, first_path);
    const struct buf *is = disk_bytes(disk, "data/damaged-0001/log-0000000000000001");
    assert_non_null(is);
    assert_int_equal(is->size, was->size);
    assert_memory_equal(is->data, was->data, was->size);
    disk_free(before);
    disk_free(disk);
}

static void a_lost_log_is_reported_until_it_is_repaired(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    struct scene scene;
    (void)open_and_look(&scene, disk);
    write_entries(&scene, 4);
    end(&scene);
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_int_equal(restored.last_index, 4);
    assert_int_equal(restored.lost_until, ENTRIES);
    storage_repaired(scene.storage);
    end(&scene);
    restored = open_and_look(&scene, disk);
    assert_int_equal(restored.last_index, 4);
    assert_int_equal(restored.lost_until, 0);
    assert_int_equal(restored.lost_term, 0);
    end(&scene);
    disk_free(disk);
}

/* The bound of the first stays; the files of the second go to a directory of their own. */
static void a_log_may_be_lost_again_before_it_is_repaired(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    struct scene scene;
    (void)open_and_look(&scene, disk);
    write_entries(&scene, 4);
    end(&scene);
    spoil(disk, first_path, DAMAGED);
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_lost(&restored, ENTRIES);
    assert_non_null(disk_bytes(disk, "data/damaged-0001/log-0000000000000001"));
    assert_non_null(disk_bytes(disk, "data/damaged-0002/log-0000000000000001"));
    end(&scene);
    disk_free(disk);
}

static void a_diverged_log_is_quarantined_by_the_next_start(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    struct scene scene;
    (void)open_and_look(&scene, disk);
    write_entries(&scene, 3);
    storage_mark_diverged(scene.storage);
    end(&scene);
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_lost(&restored, ENTRIES + 3);
    end(&scene);
    assert_non_null(disk_bytes(disk, "data/damaged-0001/log-0000000000000001"));
    /* Once is enough. */
    restored = open_and_look(&scene, disk);
    assert_lost(&restored, ENTRIES + 3);
    end(&scene);
    assert_null(disk_bytes(disk, "data/damaged-0002/log-0000000000000001"));
    disk_free(disk);
}

static void the_only_snapshot_of_a_compacted_log_may_be_lost(void **state)
{
    (void)state;
    struct scene scene;
    struct disk *disk = begin_with_entries(&scene, 30);
    struct shots shots;
    shots_init(&shots, &scene);
    assert_true(shots_take(&shots, 24, TERM));
    shots_done(&shots);
    storage_compact(scene.storage, 25);
    for (int turn = 0; turn < 200; turn++) {
        scene_run_once(&scene);
    }
    end(&scene);
    disk_remove(disk, "data/snapshot-0000000000000018");
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_true(restored.lost_until >= 30);
    assert_lost(&restored, restored.lost_until);
    end(&scene);
    disk_free(disk);
}

/* Simulated seed 134560: the start went on with the one that it had set aside. */
static void a_snapshot_is_quarantined_together_with_the_log(void **state)
{
    (void)state;
    struct scene scene;
    struct disk *disk = begin_with_entries(&scene, ENTRIES);
    struct shots shots;
    shots_init(&shots, &scene);
    assert_true(shots_take(&shots, 2, TERM));
    assert_true(shots_take(&shots, 4, TERM));
    shots_done(&shots);
    end(&scene);
    spoil(disk, first_path, DAMAGED);
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_lost(&restored, ENTRIES);
    assert_int_equal(restored.membership.size, 0);
    assert_int_equal(storage_snapshot_newest(scene.storage), 0);
    assert_int_equal(storage_snapshot_oldest(scene.storage), 0);
    end(&scene);
    assert_non_null(disk_bytes(disk, "data/damaged-0001/snapshot-0000000000000004"));
    disk_free(disk);
}

/* ---- until a leader answers ---- */

static void until_a_leader_answers_nothing_changes_on_the_disk(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    spoil(disk, first_path, DAMAGED);
    struct disk *before = disk_copy(disk);
    struct scene scene;
    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), 0);
    storage_vote(scene.storage, TERM + 1, 0);
    scene_append(&scene, TERM + 1, 100);
    scene_flush(&scene);
    storage_use_sector_layout(scene.storage);
    run_some(&scene);
    assert_int_equal(scene.stored, 0);
    assert_true(disk_equal(before, disk));
    end(&scene);
    assert_true(disk_equal(before, disk));

    /* What was flushed meanwhile is stored once there is somebody to get the rest from. */
    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), 0);
    storage_vote(scene.storage, TERM + 1, 0);
    scene_append(&scene, TERM + 1, 100);
    scene_flush(&scene);
    storage_quarantine(scene.storage);
    scene_settle(&scene);
    end(&scene);
    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), 0);
    struct storage_recovered restored;
    storage_recovered(scene.storage, &restored);
    assert_int_equal(restored.last_index, 1);
    assert_int_equal(restored.term, TERM + 1);
    assert_int_equal(restored.lost_until, ENTRIES);
    assert_int_equal(restored.lost_term, TERM);
    end(&scene);
    disk_free(before);
    disk_free(disk);
}

static void a_temporary_read_error_has_no_effect(void **state)
{
    (void)state;
    struct disk *whole = subject_new();
    uint64_t number = 1;
    for (bool reached = true; reached; number++) {
        struct disk *disk = disk_copy(whole);
        struct scene scene;
        begin(&scene, disk);
        struct disk_control *control = disk_control(disk);
        control->fail_at = control->started + number;
        control->fail_with = -EIO;
        control->fail_reads_after = true;
        scene_start(&scene);
        while (!scene.opened && control->started < control->fail_at + 2) {
            scene_run_once(&scene);
        }
        reached = control->started >= control->fail_at;
        control->fail_at = 0;
        while (!scene.opened) {
            scene_run_once(&scene);
        }
        struct storage_recovered restored;
        if (scene.opened_err == 0) {
            storage_recovered(scene.storage, &restored);
            assert_int_equal(restored.last_index, ENTRIES);
            assert_int_equal(restored.lost_until, 0);
        }
        end(&scene);
        disk_free(disk);
    }
    assert_true(number > 10);
    disk_free(whole);
}

/* One that stays is damage, but the next start may be luckier. */
static void an_unreadable_log_is_only_lost_once_a_leader_has_answered(void **state)
{
    (void)state;
    struct disk *disk = subject_new();
    struct disk *before = disk_copy(disk);
    struct disk_control *control = disk_control(disk);
    control->bad_path = first_path;
    struct scene scene;
    begin(&scene, disk);
    scene.options.may_repair = false;
    assert_int_equal(scene_open(&scene), KV_ERR_IO);
    assert_non_null(strstr(scene.sentence, "log-0000000000000001 cannot be read at offset 0"));
    assert_non_null(strstr(scene.sentence, io_error_sentence(-EIO)));
    end(&scene);

    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), 0);
    assert_true(storage_is_unreadable(scene.storage));
    run_some(&scene);
    end(&scene);
    assert_true(disk_equal(before, disk));

    control->bad_path = NULL;
    struct storage_recovered restored = open_and_look(&scene, disk);
    assert_int_equal(restored.last_index, ENTRIES);
    assert_int_equal(restored.lost_until, 0);
    end(&scene);

    control->bad_path = first_path;
    restored = open_and_look(&scene, disk);
    assert_lost(&restored, UINT64_MAX);
    assert_false(storage_is_unreadable(scene.storage));
    end(&scene);
    assert_non_null(disk_bytes(disk, "data/damaged-0001/log-0000000000000001"));
    disk_free(before);
    disk_free(disk);
}

static void a_snapshot_that_cannot_be_read_is_read_again_by_the_next_start(void **state)
{
    (void)state;
    struct scene scene;
    struct disk *disk = begin_with_entries(&scene, 30);
    struct shots shots;
    shots_init(&shots, &scene);
    assert_true(shots_take(&shots, 24, TERM));
    shots_done(&shots);
    storage_compact(scene.storage, 25);
    run_some(&scene);
    end(&scene);

    disk_control(disk)->bad_path = "data/snapshot-0000000000000018";
    begin(&scene, disk);
    scene.options.may_repair = false;
    assert_int_equal(scene_open(&scene), KV_ERR_IO);
    assert_non_null(strstr(scene.sentence, "snapshot-0000000000000018 cannot be read"));
    end(&scene);

    begin(&scene, disk);
    assert_int_equal(scene_open(&scene), 0);
    assert_true(storage_is_unreadable(scene.storage));
    end(&scene);
    disk_free(disk);
}

/* ---- crashes ---- */

static void a_crash_during_a_quarantine_changes_no_report(void **state)
{
    (void)state;
    static const enum disk_loss losses[] = {DISK_LOSE_ALL, DISK_LOSE_NONE, DISK_LOSE_SOME};
    struct prng prng;
    prng_init(&prng, 7);
    size_t crashes = 0;
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        bool stopped = true;
        for (uint64_t stop_at = 1; stopped; stop_at++) {
            struct disk *whole = subject_new();
            spoil(whole, first_path, DAMAGED);
            struct disk *disk = disk_copy(whole); /* with the damage at rest */
            disk_free(whole);
            struct scene scene;
            begin(&scene, disk);
            scene_start(&scene);
            uint64_t begun = disk_control(disk)->started;
            bool answered = false;
            for (int turn = 0; turn < 400 && disk_control(disk)->started - begun < stop_at;
                 turn++) {
                if (scene.opened && !answered) {
                    storage_quarantine(scene.storage);
                    answered = true;
                }
                scene_run_once(&scene);
            }
            stopped = disk_control(disk)->started - begun >= stop_at;
            struct disk *found = disk_crash(disk, losses[i], &prng);
            end(&scene);
            disk_free(disk);
            crashes += stopped;
            check_damage(found, ENTRIES);
        }
    }
    assert_true(crashes > 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_log_is_quarantined_with_a_loss_bound),
        cmocka_unit_test(without_peers_the_start_is_refused_and_nothing_changes),
        cmocka_unit_test(an_incomplete_log_has_no_loss_bound),
        cmocka_unit_test(a_missing_file_leaves_no_loss_bound),
        cmocka_unit_test(damage_at_the_end_of_the_log_leaves_no_loss_bound),
        cmocka_unit_test(a_damaged_log_does_not_hide_a_lost_vote),
        cmocka_unit_test(quarantined_files_are_unchanged),
        cmocka_unit_test(a_lost_log_is_reported_until_it_is_repaired),
        cmocka_unit_test(a_log_may_be_lost_again_before_it_is_repaired),
        cmocka_unit_test(a_diverged_log_is_quarantined_by_the_next_start),
        cmocka_unit_test(the_only_snapshot_of_a_compacted_log_may_be_lost),
        cmocka_unit_test(a_snapshot_is_quarantined_together_with_the_log),
        cmocka_unit_test(until_a_leader_answers_nothing_changes_on_the_disk),
        cmocka_unit_test(a_temporary_read_error_has_no_effect),
        cmocka_unit_test(an_unreadable_log_is_only_lost_once_a_leader_has_answered),
        cmocka_unit_test(a_snapshot_that_cannot_be_read_is_read_again_by_the_next_start),
        cmocka_unit_test(a_crash_during_a_quarantine_changes_no_report),
    };
    return cmocka_run_group_tests_name("a log that is repaired", tests, NULL, NULL);
}
