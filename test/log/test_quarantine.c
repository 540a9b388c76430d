/*
 * The quarantine of a damaged log while the storage is in use: it is written to or closed, or the
 * disk fails. test_repair.c has the cases for what is reported, and for crashes.
 */
#include "bench.h"

#include "kvapp/err.h"
#include "log/layout.h"

#include <errno.h>

enum { LAST = 15 };

static const char first_path[] = "data/log-0000000000000001";
static const char moved_path[] = "data/damaged-0001/log-0000000000000001";

/* A closed storage with peers and a damaged log. `file` holds the damaged segment. */
static struct bench *begin(void **state)
{
    struct bench *bench = *state;
    fill(bench, LAST);
    scene_close(&bench->scene);
    bench->scene.options.may_repair = true;
    struct buf *segment = disk_bytes(bench->disk, first_path);
    segment->data[2 * SECTOR_SIZE + 100] ^= 1;
    buf_append_slice(&bench->file, buf_slice(segment));
    return bench;
}

static void open_lost(struct bench *bench)
{
    struct storage_recovered restored;
    assert_int_equal(scene_open(&bench->scene), 0);
    storage_recovered(bench->scene.storage, &restored);
    assert_int_equal(restored.last_index, 0);
    assert_int_equal(restored.lost_until, LAST);
}

static void check_moved(struct bench *bench)
{
    const struct buf *moved = disk_bytes(bench->disk, moved_path);
    assert_non_null(moved);
    assert_true(slice_equal(buf_slice(moved), buf_slice(&bench->file)));
}

static void check_next_start_completes(struct bench *bench)
{
    scene_close(&bench->scene);
    open_lost(bench);
    storage_quarantine(bench->scene.storage);
    run_some(bench);
    check_moved(bench);
}

static void a_damaged_log_is_not_reported_as_unreadable(void **state)
{
    struct bench *bench = begin(state);
    open_lost(bench);
    assert_false(storage_is_unreadable(bench->scene.storage));
}

static void each_message_of_the_leader_may_request_the_quarantine_again(void **state)
{
    struct bench *bench = begin(state);
    open_lost(bench);
    scene_append(&bench->scene, 1, 100);
    scene_flush(&bench->scene);
    do {
        storage_quarantine(bench->scene.storage);
    } while (run_operations(bench, 1));
    assert_int_equal(bench->scene.stored, bench->scene.ticket);
    check_moved(bench);
    assert_null(disk_bytes(bench->disk, "data/damaged-0002"));
}

static void a_directory_of_the_operator_does_not_affect_the_numbering(void **state)
{
    struct bench *bench = begin(state);
    disk_create(bench->disk, "data/damaged-0007.copy");
    open_lost(bench);
    storage_quarantine(bench->scene.storage);
    run_some(bench);
    check_moved(bench);
}

static void files_that_the_server_is_writing_stay_in_place(void **state)
{
    static const char *const paths[] = {"data/FACTS.tmp", "data/graph.tmp", "data/index.tmp"};
    const size_t count = sizeof paths / sizeof paths[0];
    struct bench *bench = begin(state);
    open_lost(bench);
    for (size_t i = 0; i < count; i++) {
        disk_create(bench->disk, paths[i]);
    }
    storage_quarantine(bench->scene.storage);
    run_some(bench);
    check_moved(bench);
    for (size_t i = 0; i < count; i++) {
        assert_non_null(disk_bytes(bench->disk, paths[i]));
    }
}

static void the_next_start_completes_a_quarantine_that_was_stopped(void **state)
{
    struct bench *bench = begin(state);
    struct disk *damaged = disk_copy(bench->disk);
    uint64_t count = 0;
    for (bool is_interrupted = true; is_interrupted; count++) {
        replace_disk(bench, disk_copy(damaged));
        open_lost(bench);
        storage_quarantine(bench->scene.storage);
        is_interrupted = run_operations(bench, count);
        check_next_start_completes(bench);
    }
    assert_true(count > 10);
    disk_free(damaged);
}

static void a_failed_quarantine_stops_the_storage_and_the_next_start_completes_it(void **state)
{
    struct bench *bench = begin(state);
    struct disk *damaged = disk_copy(bench->disk);
    uint64_t number = 1;
    for (;; number++) {
        replace_disk(bench, disk_copy(damaged));
        open_lost(bench);
        struct disk_control *control = disk_control(bench->disk);
        control->fail_at = control->started + number;
        control->fail_with = -EROFS;
        storage_quarantine(bench->scene.storage);
        run_some(bench);
        if (control->started < control->fail_at) {
            break;
        }
        assert_int_equal(bench->scene.failed_count, 1);
        assert_int_equal(bench->scene.failed_err, KV_ERR_IO);
        const uint64_t changes = control->changes;
        storage_quarantine(bench->scene.storage);
        run_some(bench);
        assert_int_equal(control->changes, changes);
        check_next_start_completes(bench);
    }
    assert_true(number > 10);
    disk_free(damaged);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_damaged_log_is_not_reported_as_unreadable),
        CASE(each_message_of_the_leader_may_request_the_quarantine_again),
        CASE(a_directory_of_the_operator_does_not_affect_the_numbering),
        CASE(files_that_the_server_is_writing_stay_in_place),
        CASE(the_next_start_completes_a_quarantine_that_was_stopped),
        CASE(a_failed_quarantine_stops_the_storage_and_the_next_start_completes_it),
    };
    return cmocka_run_group_tests_name("storage_quarantine", tests, NULL, NULL);
}
