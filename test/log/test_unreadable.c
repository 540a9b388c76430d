/* A disk that cannot read a page of the log, or cannot open a file. */
#include "bench.h"

#include "kvapp/err.h"
#include "log/read_retry.h"

#include <errno.h>
#include <string.h>

enum { SECOND_US = 1000 * 1000 };

static const char first_path[] = "data/log-0000000000000001";

/* ---- the end of the log ---- */

/* The disk after a power failure. Entry 2 is the last one, and one of its pages is unreadable. */
static struct bench *begin_with_unreadable_tail(void **state)
{
    struct bench *bench = *state;
    fill(bench, 1);
    scene_append(&bench->scene, term_of(2), (size_t)2 * READ_PAGE_SIZE);
    scene_flush(&bench->scene);
    scene_settle(&bench->scene);
    replace_disk(bench, disk_copy(bench->disk));
    disk_control(bench->disk)->bad_path = first_path;
    disk_control(bench->disk)->bad_offset = READ_PAGE_SIZE;
    return bench;
}

static void run_for(struct bench *bench, uint64_t duration_us)
{
    const uint64_t end_us = io_now_us(bench->io) + duration_us;
    while (io_now_us(bench->io) < end_us) {
        scene_run_once(&bench->scene);
    }
}

/* The entry looks like a torn tail, but may have been acknowledged. */
static void a_last_entry_that_is_unreadable_for_five_seconds_is_kept(void **state)
{
    struct bench *bench = begin_with_unreadable_tail(state);
    scene_start(&bench->scene);
    run_for(bench, (uint64_t)5 * SECOND_US);
    assert_false(bench->scene.opened);
    disk_control(bench->disk)->bad_path = NULL;
    run_for(bench, (uint64_t)2 * SECOND_US);
    assert_true(bench->scene.opened);
    assert_int_equal(bench->scene.opened_err, 0);
    assert_int_equal(storage_last_index(bench->scene.storage), 2);
}

static void a_last_entry_that_stays_unreadable_is_cut_off_as_a_torn_tail(void **state)
{
    struct bench *bench = begin_with_unreadable_tail(state);
    struct storage_recovered restored;
    assert_int_equal(scene_open(&bench->scene), 0);
    storage_recovered(bench->scene.storage, &restored);
    assert_int_equal(restored.last_index, 1);
    assert_true(restored.torn_bytes > 0);
    fill(bench, 3);
    reopen(bench, &restored);
    assert_int_equal(restored.last_index, 3);
}

static void a_stop_while_the_start_waits_for_the_disk_changes_nothing(void **state)
{
    struct bench *bench = begin_with_unreadable_tail(state);
    struct disk *before = disk_copy(bench->disk);
    for (uint64_t seconds = 0; seconds < 5; seconds++) {
        scene_start(&bench->scene);
        run_for(bench, seconds * SECOND_US + SECOND_US / 2);
        scene_close(&bench->scene);
        assert_false(bench->scene.opened);
        assert_true(disk_equal(before, bench->disk));
    }
    disk_free(before);
}

/* ---- reading entries ---- */

/* Restarts with three entries, each in its own large sector, and reads them while a page is
 * unreadable. `offset` counts from the second entry's sector. */
static int read_with_unreadable_page(void **state, uint64_t offset)
{
    enum { SECTOR = 4 * READ_PAGE_SIZE };
    struct bench *bench = *state;
    struct storage_recovered restored;
    struct scene_read read = {.read.skips_cache = true};
    replace_disk(bench, disk_new());
    disk_control(bench->disk)->sector_size = SECTOR;
    bench->scene.options.segment_size = (uint64_t)8 * SECTOR;
    assert_int_equal(scene_open(&bench->scene), 0);
    storage_use_sector_layout(bench->scene.storage);
    run_some(bench);
    fill(bench, 3);
    reopen(bench, &restored);
    disk_control(bench->disk)->bad_path = "data/log-0000000000000002";
    disk_control(bench->disk)->bad_offset = (uint64_t)2 * SECTOR + offset;
    const int err = scene_read(&bench->scene, &read, 1, 3, UINT64_MAX);
    assert_int_equal(read.count, err == 0 ? 3 : 0);
    buf_done(&read.entries);
    return err;
}

static void an_unreadable_page_of_padding_does_not_fail_a_read(void **state)
{
    assert_int_equal(read_with_unreadable_page(state, READ_PAGE_SIZE), 0);
}

static void an_unreadable_page_of_an_entry_fails_the_read(void **state)
{
    assert_int_equal(read_with_unreadable_page(state, 0), KV_ERR_IO);
}

/* ---- opening files ---- */

/* A closed storage, on a disk on which opening `path` fails with `error`. */
static struct bench *begin_with_unopenable(void **state, const char *path, int error)
{
    struct bench *bench = *state;
    fill(bench, 3);
    scene_close(&bench->scene);
    disk_control(bench->disk)->unopenable_path = path;
    disk_control(bench->disk)->fail_with = -error;
    return bench;
}

static void check_nothing_was_lost(struct bench *bench)
{
    struct storage_recovered restored;
    disk_control(bench->disk)->unopenable_path = NULL;
    reopen(bench, &restored);
    assert_int_equal(restored.last_index, 3);
    assert_int_equal(restored.lost_until, 0);
}

static void check_refused(struct bench *bench, const char *path, int error)
{
    assert_int_equal(scene_open(&bench->scene), KV_ERR_IO);
    assert_non_null(strstr(bench->scene.sentence, path));
    assert_non_null(strstr(bench->scene.sentence, io_error_sentence(-error)));
    check_nothing_was_lost(bench);
}

static void without_peers_a_segment_that_the_disk_cannot_open_stops_the_start(void **state)
{
    check_refused(begin_with_unopenable(state, first_path, EIO), first_path, EIO);
}

static void with_peers_a_segment_that_the_disk_cannot_open_awaits_a_leader(void **state)
{
    struct bench *bench = begin_with_unopenable(state, first_path, EIO);
    bench->scene.options.may_repair = true;
    struct storage_recovered restored;
    assert_int_equal(scene_open(&bench->scene), 0);
    storage_recovered(bench->scene.storage, &restored);
    assert_int_equal(restored.lost_until, UINT64_MAX);
    assert_true(storage_is_unreadable(bench->scene.storage));
    check_nothing_was_lost(bench);
}

static void a_lack_of_file_descriptors_is_not_taken_for_a_lost_log(void **state)
{
    struct bench *bench = begin_with_unopenable(state, first_path, EMFILE);
    bench->scene.options.may_repair = true;
    check_refused(bench, first_path, EMFILE);
}

static void votes_that_the_disk_cannot_open_stop_the_start_even_with_peers(void **state)
{
    struct bench *bench = begin_with_unopenable(state, "data/VOTE", EIO);
    bench->scene.options.may_repair = true;
    check_refused(bench, "data/VOTE", EIO);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_last_entry_that_is_unreadable_for_five_seconds_is_kept),
        CASE(a_last_entry_that_stays_unreadable_is_cut_off_as_a_torn_tail),
        CASE(a_stop_while_the_start_waits_for_the_disk_changes_nothing),
        CASE(an_unreadable_page_of_padding_does_not_fail_a_read),
        CASE(an_unreadable_page_of_an_entry_fails_the_read),
        CASE(without_peers_a_segment_that_the_disk_cannot_open_stops_the_start),
        CASE(with_peers_a_segment_that_the_disk_cannot_open_awaits_a_leader),
        CASE(a_lack_of_file_descriptors_is_not_taken_for_a_lost_log),
        CASE(votes_that_the_disk_cannot_open_stop_the_start_even_with_peers),
    };
    return cmocka_run_group_tests_name("storage_unreadable", tests, NULL, NULL);
}
