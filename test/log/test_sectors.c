/*
 * The sector layout: a power failure may destroy every physical sector that is being written, with
 * all data in it, and still loses nothing that was stored.
 */
#include "run.h"

#include "base/memory.h"
#include "log/segment.h"
#include "log/vote.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static const struct identity identity = {.cluster_id = 0xc1, .node_id = 7};

static struct disk *disk_of_sectors(uint32_t sector_size)
{
    struct disk *disk = disk_new();
    disk_control(disk)->sector_size = sector_size;
    return disk;
}

/* The header of a segment, whose file must be there. */
static struct segment header_of(struct disk *disk, uint64_t number)
{
    char path[64];
    struct segment segment;
    (void)snprintf(path, sizeof path, "data/log-%016" PRIx64, number);
    struct buf *bytes = disk_bytes(disk, path);
    assert_non_null(bytes);
    assert_int_equal(segment_decode(bytes->data, &identity, &segment), 0);
    assert_int_equal(segment.number, number);
    return segment;
}

/* Waits until nothing is being prepared any more. */
static void idle(struct run *run)
{
    for (int turn = 0; turn < 200; turn++) {
        scene_run_once(&run->scene);
    }
}

/* A directory in use whose log is in the sector layout, and what it holds. */
static struct disk *used_disk(uint32_t sector_size, struct moment *ret_now)
{
    struct run run = {.model = memory_new(1, sizeof *run.model), .sectors = true};
    struct moment nothing = {0};
    model_begin(run.model, &nothing);
    run_begin(&run, disk_of_sectors(sector_size));
    assert_true(run_until_opened(&run));
    idle(&run);
    assert_true(run_run_script(&run));
    idle(&run);
    *ret_now = *model_now(run.model);
    ret_now->ticket = 0;
    struct disk *copy = disk_copy(run.disk);
    run_end(&run);
    free(run.model);
    return copy;
}

static bool ruin_after(struct disk *used, const struct moment *before, uint64_t stop_at,
                       struct prng *prng)
{
    struct run run = {.model = memory_new(1, sizeof *run.model), .stop_at = stop_at};
    model_begin(run.model, before);
    run_begin(&run, disk_copy(used));
    bool ended = run_until_opened(&run) && run_run_script(&run) && run_run_script(&run);
    struct disk *found = disk_crash(run.disk, DISK_LOSE_RUIN, prng);
    /* The power fails once more while the next start repairs what it found. */
    struct run second = {.model = run.model, .stop_at = prng_between(prng, 1, 40)};
    run_begin(&second, found);
    (void)run_until_opened(&second);
    struct disk *found_again = disk_crash(found, DISK_LOSE_RUIN, prng);
    run_end(&second);
    struct moment now;
    run_check_found(&run, found_again, &now);
    run_end(&run);
    free(run.model);
    return !ended;
}

static void a_destroyed_physical_sector_loses_nothing_that_was_stored(void **state)
{
    (void)state;
    static const uint32_t sizes[] = {512, 4096, 16 * 1024, 64 * 1024};
    struct prng prng;
    prng_init(&prng, 30);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct moment before;
        struct disk *used = used_disk(sizes[i], &before);
        uint64_t stop_at = 1;
        while (ruin_after(used, &before, stop_at, &prng)) {
            stop_at++;
        }
        assert_true(stop_at > 40);
        disk_free(used);
    }
}

/* On the way from one layout to the other the old one's promise holds: sectors of 512 bytes. */
static bool crash_on_the_way(uint64_t stop_at, struct prng *prng)
{
    struct run run = {.model = memory_new(1, sizeof *run.model), .stop_at = stop_at};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_of_sectors(64 * 1024));
    bool ended = run_until_opened(&run) && run_run_script(&run);
    if (ended) {
        storage_use_sector_layout(run.scene.storage);
        ended = run_run_script(&run) && run_run_script(&run);
    }
    struct disk *found = disk_crash(run.disk, DISK_LOSE_SPOIL, prng);
    struct run second = {.model = run.model, .sectors = true, .stop_at = prng_between(prng, 1, 60)};
    run_begin(&second, found);
    (void)run_until_opened(&second);
    struct disk *found_again = disk_crash(found, DISK_LOSE_SPOIL, prng);
    run_end(&second);
    run_check_found(&run, found_again, &now);
    run_end(&run);
    free(run.model);
    return !ended;
}

static void a_crash_during_the_change_of_layout_loses_nothing_that_was_stored(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 31);
    for (int repeat = 0; repeat < 4; repeat++) {
        uint64_t stop_at = 1;
        while (crash_on_the_way(stop_at, &prng)) {
            stop_at++;
        }
        assert_true(stop_at > 80);
    }
}

/* Versions that do not know the layout go on with the directory until it is asked for. */
static void the_sector_layout_is_used_from_the_call_on_and_after_restarts(void **state)
{
    (void)state;
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_of_sectors(4096));
    assert_true(run_until_opened(&run) && run_run_script(&run));
    idle(&run);
    struct storage_stats stats;
    storage_stats(run.scene.storage, &stats);
    for (uint64_t number = 1; number <= stats.segment_count; number++) {
        assert_false(header_of(run.disk, number).sector_layout);
    }
    storage_use_sector_layout(run.scene.storage);
    idle(&run);
    /* The prepared segment was made anew, and the next write goes there. */
    struct segment newest = header_of(run.disk, stats.segment_count);
    assert_true(newest.sector_layout);
    assert_int_equal(newest.sector_size, 4096);
    model_append(run.model, &run.scene, 10);
    model_flush(run.model, &run.scene);
    assert_true(run_until_stored(&run));
    struct buf *bytes = disk_bytes(run.disk, "data/log-0000000000000001");
    assert_non_null(bytes);
    idle(&run);
    storage_stats(run.scene.storage, &stats);
    assert_true(header_of(run.disk, stats.segment_count).sector_layout);

    struct disk *found = disk_copy(run.disk);
    run_end(&run);
    struct run next = {.model = run.model};
    run_begin(&next, found);
    assert_true(run_until_opened(&next));
    model_check_entries(model_now(run.model), &next.scene, 1);
    assert_true(run_run_script(&next) && run_run_script(&next));
    idle(&next);
    storage_stats(next.scene.storage, &stats);
    assert_true(header_of(next.disk, stats.segment_count).sector_layout);
    run_end(&next);
    free(run.model);
}

/* The directory was copied to a disk with larger sectors. */
static void larger_sectors_than_the_segments_begin_a_new_one(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 32);
    struct moment before;
    struct disk *used = used_disk(4096, &before);
    disk_control(used)->sector_size = 32 * 1024;
    uint64_t stop_at = 1;
    while (ruin_after(used, &before, stop_at, &prng)) {
        stop_at++;
    }
    disk_free(used);
}

/* Both copies of the vote must not stand in one physical sector. */
static void the_copies_of_the_vote_move_apart_where_sectors_are_large(void **state)
{
    (void)state;
    struct moment before;
    struct disk *used = used_disk(64 * 1024, &before);
    struct buf *file = disk_bytes(used, "data/VOTE");
    struct vote_copies votes;
    assert_int_equal(vote_choose(buf_slice(file), &identity, &votes), 0);
    assert_int_equal(votes.at[votes.newest].term, before.term);
    assert_true(votes.echoed);
    assert_true(vote_slot_offset(1, file->size) >= 64 * 1024);
    for (unsigned ruined = 0; ruined < 2; ruined++) {
        struct disk *disk = disk_copy(used);
        file = disk_bytes(disk, "data/VOTE");
        size_t from = (size_t)vote_slot_offset(ruined, file->size);
        size_t end = from + 64 * 1024 < file->size ? from + 64 * 1024 : file->size;
        memset(file->data + from, 0xa5, end - from);
        struct run run = {.disk = NULL};
        struct storage_recovered restored;
        run_begin(&run, disk);
        assert_true(run_until_opened(&run));
        storage_recovered(run.scene.storage, &restored);
        assert_int_equal(restored.term, before.term);
        assert_int_equal(restored.voted_for, before.voted_for);
        run_end(&run);
    }
    disk_free(used);
}

static void a_full_disk_keeps_the_votes_where_they_are_until_it_has_space(void **state)
{
    (void)state;
    struct run run = {.model = memory_new(1, sizeof *run.model)};
    struct moment now = {0};
    model_begin(run.model, &now);
    run_begin(&run, disk_of_sectors(64 * 1024));
    assert_true(run_until_opened(&run));
    idle(&run);
    struct disk_control *control = disk_control(run.disk);
    control->full_from = control->started + 1;
    storage_use_sector_layout(run.scene.storage);
    for (uint64_t term = 1; term <= 3; term++) {
        model_vote(run.model, &run.scene, term, 7);
        model_flush(run.model, &run.scene);
        assert_true(run_until_stored(&run));
        idle(&run);
    }
    assert_int_equal(disk_bytes(run.disk, "data/VOTE")->size, VOTE_FILE_SIZE);
    control->full_from = 0;
    model_vote(run.model, &run.scene, 4, 7);
    model_flush(run.model, &run.scene);
    assert_true(run_until_stored(&run));
    idle(&run);
    assert_true(disk_bytes(run.disk, "data/VOTE")->size > VOTE_FILE_SIZE);
    struct disk *found = disk_copy(run.disk);
    run_check_found(&run, found, &now);
    run_end(&run);
    free(run.model);
}

/* A disk on which one vote was given, in the first layout and with large sectors; closed cleanly.
 */
static struct disk *disk_with_a_vote(void)
{
    struct scene scene;
    struct disk *disk = disk_of_sectors(64 * 1024);
    scene_init(&scene, disk_io(disk), "data");
    assert_int_equal(scene_open(&scene), 0);
    storage_vote(scene.storage, 3, 7);
    scene_flush(&scene);
    scene_settle(&scene);
    scene_close(&scene);
    io_free(scene.io);
    return disk;
}

static void check_vote(struct disk *disk, uint64_t term, uint64_t voted_for)
{
    struct scene scene;
    struct storage_recovered restored;
    scene_init(&scene, disk_io(disk), "data");
    assert_int_equal(scene_open(&scene), 0);
    storage_recovered(scene.storage, &restored);
    assert_int_equal(restored.term, term);
    assert_int_equal(restored.voted_for, voted_for);
    scene_close(&scene);
    io_free(scene.io);
}

/* The log goes on after a start that had no vote to write: it must not count on one copy. */
static void either_copy_of_the_vote_is_enough_after_a_quiet_start(void **state)
{
    (void)state;
    struct disk *disk = disk_with_a_vote();
    struct scene scene;
    scene_init(&scene, disk_io(disk), "data");
    assert_int_equal(scene_open(&scene), 0);
    scene_append(&scene, 3, 100);
    scene_flush(&scene);
    scene_settle(&scene);
    for (unsigned slot = 0; slot < 2; slot++) {
        struct disk *found = disk_copy(disk);
        struct buf *file = disk_bytes(found, "data/VOTE");
        memset(file->data + vote_slot_offset(slot, file->size), 0xa5, SECTOR_SIZE);
        check_vote(found, 3, 7);
        disk_free(found);
    }
    /* The power fails while the second copy moves: the file is longer, and there is nothing yet. */
    struct disk *found = disk_copy(disk);
    struct buf *file = disk_bytes(found, "data/VOTE");
    size_t more = VOTE_FILE_SIZE_MAX - file->size;
    memset(buf_extend(file, more), 0, more);
    check_vote(found, 3, 7);
    disk_free(found);
    scene_close(&scene);
    io_free(scene.io);
    disk_free(disk);
}

static void a_copy_of_the_vote_that_cannot_be_read_is_not_needed(void **state)
{
    (void)state;
    for (unsigned slot = 0; slot < 2; slot++) {
        struct moment before;
        struct disk *disk = used_disk(64 * 1024, &before);
        disk_control(disk)->bad_path = "data/VOTE";
        disk_control(disk)->bad_offset = vote_slot_offset(slot, VOTE_FILE_SIZE_MAX);
        check_vote(disk, before.term, before.voted_for);
        disk_free(disk);
    }
}

/* Some disks say only when they sync that they are full: by then the file is longer. */
static void votes_are_found_after_a_disk_was_full_too_late(void **state)
{
    (void)state;
    struct disk *disk = disk_with_a_vote();
    struct scene scene;
    scene_init(&scene, disk_io(disk), "data");
    assert_int_equal(scene_open(&scene), 0);
    struct disk_control *control = disk_control(disk);
    control->fail_at = control->started + 1;
    control->fail_with = -ENOSPC;
    storage_use_sector_layout(scene.storage);
    for (int turn = 0; turn < 200; turn++) {
        scene_run_once(&scene);
    }
    assert_true(disk_bytes(disk, "data/VOTE")->size > VOTE_FILE_SIZE);
    struct prng prng;
    prng_init(&prng, 33);
    uint64_t stored_term = 3;
    for (uint64_t term = 4; term < 8; term++) {
        control->fail_at = control->started + 1;
        storage_vote(scene.storage, term, 7);
        scene_flush(&scene);
        scene_settle(&scene);
        stored_term = scene.stored == scene.ticket ? term : stored_term;
        /* The power fails before the vote is echoed; the new length has lasted. */
        struct disk *found = disk_crash(disk, DISK_LOSE_ALL, &prng);
        struct buf *file = disk_bytes(found, "data/VOTE");
        size_t more = VOTE_FILE_SIZE_MAX - file->size;
        memset(buf_extend(file, more), 0, more);
        check_vote(found, stored_term, 7);
        disk_free(found);
    }
    scene_close(&scene);
    io_free(scene.io);
    disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_destroyed_physical_sector_loses_nothing_that_was_stored),
        cmocka_unit_test(a_crash_during_the_change_of_layout_loses_nothing_that_was_stored),
        cmocka_unit_test(the_sector_layout_is_used_from_the_call_on_and_after_restarts),
        cmocka_unit_test(larger_sectors_than_the_segments_begin_a_new_one),
        cmocka_unit_test(the_copies_of_the_vote_move_apart_where_sectors_are_large),
        cmocka_unit_test(a_full_disk_keeps_the_votes_where_they_are_until_it_has_space),
        cmocka_unit_test(either_copy_of_the_vote_is_enough_after_a_quiet_start),
        cmocka_unit_test(a_copy_of_the_vote_that_cannot_be_read_is_not_needed),
        cmocka_unit_test(votes_are_found_after_a_disk_was_full_too_late),
    };
    return cmocka_run_group_tests_name("storage_sectors", tests, NULL, NULL);
}
