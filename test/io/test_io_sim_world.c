/* The simulated world as a whole: the trace of a seed, turns, clocks and crashes. */
#include "sim_cluster.h"

#include "base/memory.h"
#include "base/prng.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

/* ---- one seed, one hash ---- */

enum { STORY_STEPS = 300 };

static const uint64_t STORY_7_HASH = 0x7d5728f535ef6f14;

static void set_all_faults(struct cluster *cluster)
{
    struct sim_link link = {.delay_min_us = 50,
                            .delay_mean_us = 500,
                            .delay_max_us = 20000,
                            .break_max_us = 5 * SECOND,
                            .loss_ppm = 50 * 1000,
                            .clog_ppm = 10 * 1000,
                            .clog_max_us = SECOND,
                            .fragment_ppm = 200 * 1000,
                            .corrupt_ppm = 20 * 1000,
                            .cut_ppm = 20 * 1000,
                            .refuse_ppm = 20 * 1000};
    for (size_t i = 0; i < cluster->count; i++) {
        struct sim_host *host = cluster->processes[i].host;
        struct sim_disk_faults faults = *sim_disk_get(host);
        faults.spike_ppm = 50 * 1000;
        faults.spike_max_us = 100 * 1000;
        faults.stall_ppm = 10 * 1000;
        faults.stall_max_us = SECOND;
        faults.read_error_ppm = 10 * 1000;
        faults.write_error_ppm = 10 * 1000;
        faults.sync_error_ppm = 10 * 1000;
        faults.lost_write_ppm = 10 * 1000;
        faults.misdirect_ppm = 10 * 1000;
        faults.garbage_ppm = 10 * 1000;
        faults.sector_size = 4096;
        faults.ruin_ppm = 100 * 1000;
        faults.any_names = true;
        sim_disk_set(host, &faults);
        sim_host_accept_errors(host, 100 * 1000);
        for (size_t j = 0; j < cluster->count; j++) {
            sim_link_set(host, cluster->processes[j].host, &link);
        }
    }
}

static void write_something(struct process *process, struct prng *chance)
{
    char path[] = "/d/0";
    char bytes[900];
    path[3] = (char)('0' + prng_between(chance, 0, 4));
    memset(bytes, (int)prng_between(chance, 0, 255), sizeof bytes);
    struct io_file *file = process_open(process, path, IO_OPEN_CREATE);
    unsigned flags = prng_chance(chance, 1, 2) ? IO_WRITE_DURABLE : 0;
    (void)process_write(process, file, prng_between(chance, 0, 9999), bytes, sizeof bytes, flags);
    if (prng_chance(chance, 1, 3)) {
        (void)process_sync(process, file);
    }
    (void)process_read(process, file, prng_between(chance, 0, 9999), bytes, sizeof bytes);
    process_close(process, file);
}

static void talk(struct process *from, struct process *to)
{
    if (to->listener == NULL) {
        process_listen(to);
    }
    if (from->stream != NULL && from->ended) {
        process_disconnect(from);
    }
    if (from->stream == NULL && (from->connected || from->connect.on_done == NULL)) {
        process_connect(from, to);
    }
    for (int i = 0; i < 5 && from->stream != NULL && from->sent; i++) {
        process_send(from, "something to talk about", 23);
        cluster_run(from->cluster, 1000);
    }
}

static void disturb(struct process *process, struct prng *chance)
{
    struct cluster *cluster = process->cluster;
    uint64_t offset = prng_between(chance, 0, 9999);
    switch (prng_between(chance, 0, 7)) {
    case 0:
        sim_host_pause(process->host, sim_world_now(cluster->world) + SECOND / 2);
        return;
    case 1:
        sim_clock_rate(process->host, (int32_t)prng_between(chance, 0, 400000) - 200000);
        return;
    case 2:
        sim_clock_jump(process->host, (int64_t)prng_between(chance, 0, 7200000) - 3600000);
        return;
    case 3:
        if (sim_disk_flip(process->host, "/d/0", offset, 0) == 0) {
            assert_int_equal(sim_disk_break(process->host, "/d/0", offset), 0);
        }
        return;
    case 4:
    case 5:
        process_crash(process, prng_chance(chance, 1, 2) ? SIM_CRASH_POWER : SIM_CRASH_KILL);
        cluster_run(cluster, prng_between(chance, 0, SECOND));
        process_boot(process);
        assert_int_equal(sim_disk_make_path(process->host, "/d"), 0);
        return;
    default:
        sim_link_block(process->host, cluster->processes[0].host, prng_chance(chance, 1, 4));
    }
}

/* Runs three hosts with all faults and returns the hash. */
static uint64_t run_with_faults(uint64_t seed, struct sim_counters *ret_counters)
{
    struct cluster *cluster = cluster_new(seed, 3);
    struct prng chance;
    prng_init(&chance, seed);
    set_all_faults(cluster);
    for (int i = 0; i < STORY_STEPS; i++) {
        struct process *process = &cluster->processes[prng_between(&chance, 0, 2)];
        struct process *other = &cluster->processes[prng_between(&chance, 0, 2)];
        uint64_t draw = prng_between(&chance, 0, 9);
        if (draw < 4) {
            write_something(process, &chance);
        } else if (draw < 9 && process != other) {
            talk(process, other);
        } else {
            disturb(process, &chance);
        }
        cluster_run(cluster, prng_between(&chance, 0, SECOND));
    }
    uint64_t hash = sim_world_hash(cluster->world);
    *ret_counters = *sim_world_counters(cluster->world);
    cluster_free(cluster);
    return hash;
}

static void same_seed_gives_the_same_trace(void **state)
{
    (void)state;
    uint64_t last = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim_counters first;
        struct sim_counters second;
        uint64_t hash = run_with_faults(seed, &first);
        assert_true(run_with_faults(seed, &second) == hash);
        assert_memory_equal(&first, &second, sizeof first);
        assert_true(hash != last);
        last = hash;
    }
}

/* The hash must be the same with every compiler and build. It changes with every change of the
 * world's behaviour. */
static void seed_7_gives_the_recorded_hash(void **state)
{
    (void)state;
    struct sim_counters counters;
    uint64_t hash = run_with_faults(7, &counters);
    print_message("# %llu events, hash %016llx\n", (unsigned long long)counters.events,
                  (unsigned long long)hash);
    assert_true(hash == STORY_7_HASH);
}

static void every_fault_happens_in_some_run(void **state)
{
    (void)state;
    uint64_t faults[SIM_FAULT_COUNT] = {0};
    for (uint64_t seed = 100; seed < 140; seed++) {
        struct sim_counters counters;
        (void)run_with_faults(seed, &counters);
        for (size_t i = 0; i < SIM_FAULT_COUNT; i++) {
            faults[i] += counters.faults[i];
        }
    }
    for (size_t i = 0; i < SIM_FAULT_COUNT; i++) {
        /* other tests cover these */
        bool elsewhere = i == SIM_FAULT_NO_SPACE || i == SIM_FAULT_WIPE || i == SIM_FAULT_RESTORE ||
                         i == SIM_FAULT_CONNECT_TIMEOUT || i == SIM_FAULT_THREAD_OVERTAKEN;
        if (faults[i] == 0 && !elsewhere) {
            fail_msg("no %s", sim_fault_words((enum sim_fault)i));
        }
    }
}

/* ---- events and turns ---- */

struct note {
    struct sim_event event;
    struct sim_world *world;
    uint64_t at_us;
    unsigned count;
};

static void on_note(struct sim_event *event)
{
    struct note *note = CONTAINER_OF(event, struct note, event);
    note->at_us = sim_world_now(note->world);
    note->count++;
}

static void events_of_the_driver_happen_on_time(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(61, 1);
    struct note note = {.event = {.run = on_note}, .world = cluster->world};
    struct note never = {.event = {.run = on_note}, .world = cluster->world};
    sim_world_schedule(cluster->world, &note.event, 1000);
    sim_world_schedule(cluster->world, &note.event, 2500);
    sim_world_schedule(cluster->world, &never.event, 2500);
    sim_world_cancel(cluster->world, &never.event);
    cluster_run(cluster, 2499);
    assert_int_equal(note.count, 0);
    cluster_run(cluster, 10);
    assert_int_equal(note.count, 1);
    assert_int_equal(note.at_us, 2500);
    assert_int_equal(never.count, 0);
    sim_world_schedule(cluster->world, &note.event, 0);
    cluster_run(cluster, 1);
    assert_int_equal(note.count, 2);
    assert_int_equal(note.at_us, 2509);
    cluster_free(cluster);
}

static void io_run_does_not_move_the_time(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(62, 1);
    struct process *process = &cluster->processes[0];
    cluster_run(cluster, 1000);
    assert_int_equal(io_run(process->io, 0), 0);
    uint64_t before_us = io_now_us(process->io);
    io_timer_set(process->io, &process->timer, before_us + 10);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(io_run(process->io, UINT64_MAX), 0);
    }
    assert_int_equal(io_now_us(process->io), before_us);
    assert_int_equal(sim_world_now(cluster->world), 1000);
    assert_int_equal(process->fired, 0);
    cluster_run(cluster, 100);
    assert_int_equal(process->fired, 1);
    cluster_free(cluster);
}

static void events_during_a_turn_wait_for_the_next_one(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(63, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    sim_host_turn_time(to->host, 50 * 1000, 50 * 1000);
    sim_host_wake(to->host);
    cluster_run(cluster, 100);
    uint64_t before = to->turns;
    for (int i = 0; i < 10; i++) {
        process_send(from, "x", 1);
        cluster_run(cluster, 2500);
    }
    assert_int_equal(to->turns, before);
    cluster_run(cluster, 30 * 1000);
    assert_int_equal(to->turns, before + 1);
    assert_int_equal(to->got.size, 10);
    cluster_free(cluster);
}

static void paused_process_finds_its_events_later(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(64, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    sim_host_pause(to->host, sim_world_now(cluster->world) + 10 * SECOND);
    io_timer_set(to->io, &to->timer, io_now_us(to->io) + SECOND);
    uint64_t before_us = io_now_us(to->io);
    process_send(from, "wake up", 7);
    cluster_run(cluster, 9 * (uint64_t)SECOND);
    assert_int_equal(to->got.size, 0);
    assert_int_equal(to->fired, 0);
    cluster_run(cluster, SECOND + 1000);
    assert_int_equal(to->got.size, 7);
    assert_int_equal(to->fired, 1);
    assert_true(io_now_us(to->io) - before_us >= 10 * SECOND);
    cluster_free(cluster);
}

static void driver_can_wake_a_process(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(65, 1);
    struct process *process = &cluster->processes[0];
    cluster_run(cluster, SECOND);
    uint64_t turns = process->turns;
    cluster_run(cluster, SECOND);
    assert_int_equal(process->turns, turns);
    sim_host_wake(process->host);
    sim_host_wake(process->host);
    cluster_run(cluster, 100);
    assert_int_equal(process->turns, turns + 1);
    cluster_free(cluster);
}

/* ---- clocks ---- */

/* Returns how many milliseconds of the world a timer of ten seconds takes. */
static uint64_t ten_seconds_ms(int32_t ppm)
{
    struct cluster *cluster = cluster_new(66, 1);
    struct process *process = &cluster->processes[0];
    cluster_run(cluster, SECOND);
    sim_clock_rate(process->host, ppm);
    sim_host_wake(process->host);
    cluster_run(cluster, 1000);
    uint64_t start_us = io_now_us(process->io);
    uint64_t begin_us = sim_world_now(cluster->world);
    io_timer_set(process->io, &process->timer, start_us + 10 * SECOND);
    while (process->fired == 0 && sim_world_now(cluster->world) < 60 * (uint64_t)SECOND) {
        cluster_run(cluster, 1000);
    }
    assert_true(process->fired == 0 || io_now_us(process->io) >= start_us + 10 * SECOND);
    uint64_t took_ms = (sim_world_now(cluster->world) - begin_us) / 1000;
    cluster_free(cluster);
    return took_ms;
}

static void timers_follow_the_rate_of_the_clock(void **state)
{
    (void)state;
    uint64_t plain = ten_seconds_ms(0);
    uint64_t fast = ten_seconds_ms(200 * 1000);
    uint64_t slow = ten_seconds_ms(-200 * 1000);
    assert_true(plain >= 9999 && plain < 10010);
    assert_true(fast > 8300 && fast < 8345);
    assert_true(slow > 12490 && slow < 12510);
    assert_true(ten_seconds_ms(-SIM_PPM) >= 58 * 1000);
}

static void clock_continues_after_it_was_stopped(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(67, 1);
    struct process *process = &cluster->processes[0];
    cluster_run(cluster, 1000);
    io_timer_set(process->io, &process->timer, io_now_us(process->io) + SECOND);
    cluster_run(cluster, SECOND / 2);
    sim_clock_rate(process->host, -SIM_PPM);
    cluster_run(cluster, 100 * (uint64_t)SECOND);
    assert_int_equal(process->fired, 0);
    sim_clock_rate(process->host, 0);
    cluster_run(cluster, SECOND / 2 - 2000);
    assert_int_equal(process->fired, 0);
    cluster_run(cluster, 4000);
    assert_int_equal(process->fired, 1);
    cluster_free(cluster);
}

static void wall_clock_jumps_do_not_change_the_monotonic_clock(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(68, 1);
    struct process *process = &cluster->processes[0];
    cluster_run(cluster, SECOND);
    sim_host_wake(process->host);
    cluster_run(cluster, 100);
    uint64_t wall_ms = io_wall_ms(process->io);
    uint64_t now_us = io_now_us(process->io);
    sim_clock_jump(process->host, 3600 * 1000);
    assert_int_equal(io_wall_ms(process->io), wall_ms + 3600 * 1000);
    sim_clock_jump(process->host, -2 * 3600 * 1000);
    assert_int_equal(io_wall_ms(process->io), wall_ms - 3600 * 1000);
    assert_int_equal(io_run(process->io, 0), 0);
    assert_int_equal(io_now_us(process->io) / 1000, now_us / 1000);
    cluster_free(cluster);
}

static void processes_have_their_own_random_numbers(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(69, 2);
    uint64_t first = io_random(cluster->processes[0].io);
    assert_true(first != io_random(cluster->processes[0].io));
    assert_true(first != io_random(cluster->processes[1].io));
    cluster_free(cluster);
}

/* ---- cut off ---- */

/* A process with one operation of every kind in flight. */
struct busy {
    struct process *process;
    struct file_request write;
    struct file_request open;
    struct file_request late_write;
    struct file_request late_open;
    struct iovec part;
    struct io_connect connect;
    int64_t connected;
    bool connect_done;
    struct io_file *file;
};

static void on_busy_connect(struct io_connect *connect, struct io_stream *stream, int64_t result)
{
    struct busy *busy = CONTAINER_OF(connect, struct busy, connect);
    assert_null(stream);
    busy->connect_done = true;
    busy->connected = result;
}

static void busy_start(struct busy *busy, struct process *process, struct process *other)
{
    *busy = (struct busy){.process = process, .connect = {.on_done = on_busy_connect}};
    struct io_address address;
    busy->part = (struct iovec){.iov_base = "late", .iov_len = 4};
    busy->file = process_open(process, "/d/file", IO_OPEN_CREATE);
    assert_int_equal(process_write(process, busy->file, 0, "kept", 4, IO_WRITE_DURABLE), 4);
    process_sync_names(process, "/d");
    assert_int_equal(io_address_parse("10.0.0.2:7000", &address), 0);
    (void)other;
    io_connect_start(process->io, &busy->connect, &address);
    io_write(process->io, file_request(&busy->write), busy->file, 4, &busy->part, 1, 0);
    io_open(process->io, file_request(&busy->open), "/d/other", IO_OPEN_READ_ONLY);
    io_timer_set(process->io, &process->timer, io_now_us(process->io) + 3600 * (uint64_t)SECOND);
    process_send(process, "before", 6);
}

static void on_nobody(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    (void)accept;
    (void)stream;
    (void)error;
    fail_msg("a process that was cut off accepted a connection");
}

/* Starts more operations after the process was cut off. */
static void busy_go_on(struct busy *busy)
{
    struct io *io = busy->process->io;
    struct io_address address;
    struct io_listener *listener = NULL;
    struct io_accept accept = {.on_done = on_nobody};
    assert_int_equal(io_address_parse("0.0.0.0:7001", &address), 0);
    assert_int_equal(io_listen(io, &address, &accept, &listener), -ENETDOWN);
    assert_int_equal(io_lock(io, busy->file), -EIO);
    busy->part = (struct iovec){.iov_base = "late", .iov_len = 4};
    io_write(io, file_request(&busy->late_write), busy->file, 0, &busy->part, 1, IO_WRITE_DURABLE);
    io_open(io, file_request(&busy->late_open), "/d/late", IO_OPEN_CREATE);
    busy->connect_done = false;
    io_connect_start(io, &busy->connect, &address);
    assert_false(busy->late_write.done);
    sim_io_drain(io, 100);
    assert_int_equal(busy->late_write.result, -EIO);
    assert_int_equal(busy->late_open.result, -EIO);
    assert_true(busy->connect_done);
    assert_int_equal(busy->connected, -ENETDOWN);
    process_send(busy->process, "after", 5);
    sim_io_drain(io, 100);
    assert_true(busy->process->sent);
    assert_int_equal(busy->process->sent_result, -EPIPE);
}

static void process_that_was_cut_off_closes_without_an_effect(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(70, 2);
    struct process *process = &cluster->processes[0];
    struct process *peer = &cluster->processes[1];
    processes_connect(process, peer);
    struct busy busy;
    busy_start(&busy, process, peer);
    struct io *io = process->io;
    sim_host_crash(process->host, SIM_CRASH_KILL);
    uint64_t hash = sim_world_hash(cluster->world);
    sim_io_drain(io, 100);
    assert_int_equal(busy.write.result, -EIO);
    assert_int_equal(busy.open.result, -EIO);
    assert_true(busy.connect_done);
    assert_int_equal(busy.connected, -ENETDOWN);
    assert_true(process->ended);
    assert_int_equal(process->end_result, -ECONNRESET);
    /* An hour has passed, but only on the private clock. */
    assert_int_equal(process->fired, 1);
    assert_true(sim_world_now(cluster->world) < 10 * SECOND);
    busy_go_on(&busy);
    assert_true(sim_world_hash(cluster->world) == hash);
    /* A new process runs on the machine before the old one is freed. */
    struct io *next = NULL;
    sim_host_boot(process->host, &next);
    process->io = next;
    cluster_run(cluster, SECOND);
    struct io_stream *stream = process->stream;
    process->stream = NULL;
    assert_false(process_has(process, "/d/late"));
    assert_true(peer->ended);
    assert_true(peer->got.size <= 6);
    char bytes[4];
    struct io_file *file = process_open(process, "/d/file", 0);
    assert_int_equal(process_read(process, file, 0, bytes, 4), 4);
    assert_memory_equal(bytes, "kept", 4);
    io_stream_close(io, stream, NULL);
    process->files[0] = NULL;
    io_file_close(io, busy.file);
    io_free(io);
    process->files[0] = file;
    process->files[1] = NULL;
    cluster_free(cluster);
}

static void io_that_was_cut_off_outlives_the_world(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(71, 1);
    struct process *process = &cluster->processes[0];
    struct io *io = process->io;
    io_timer_set(io, &process->timer, io_now_us(io) + SECOND);
    sim_host_crash(process->host, SIM_CRASH_POWER);
    process->io = NULL;
    sim_world_free(cluster->world);
    sim_io_drain(io, 10);
    assert_int_equal(process->fired, 1);
    (void)io_wall_ms(io);
    (void)io_random(io);
    io_free(io);
    free(cluster);
}

static void a_process_can_follow_one_that_ended_normally(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(72, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = process_open(process, "/d/file", IO_OPEN_CREATE);
    assert_int_equal(process_write(process, file, 0, "abc", 3, 0), 3);
    process_close(process, file);
    io_free(process->io);
    assert_null(sim_host_io(process->host));
    cluster_run(cluster, SECOND);
    process_boot(process);
    assert_true(process_has(process, "/d/file"));
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(same_seed_gives_the_same_trace),
        cmocka_unit_test(seed_7_gives_the_recorded_hash),
        cmocka_unit_test(every_fault_happens_in_some_run),
        cmocka_unit_test(events_of_the_driver_happen_on_time),
        cmocka_unit_test(io_run_does_not_move_the_time),
        cmocka_unit_test(events_during_a_turn_wait_for_the_next_one),
        cmocka_unit_test(paused_process_finds_its_events_later),
        cmocka_unit_test(driver_can_wake_a_process),
        cmocka_unit_test(timers_follow_the_rate_of_the_clock),
        cmocka_unit_test(clock_continues_after_it_was_stopped),
        cmocka_unit_test(wall_clock_jumps_do_not_change_the_monotonic_clock),
        cmocka_unit_test(processes_have_their_own_random_numbers),
        cmocka_unit_test(process_that_was_cut_off_closes_without_an_effect),
        cmocka_unit_test(io_that_was_cut_off_outlives_the_world),
        cmocka_unit_test(a_process_can_follow_one_that_ended_normally),
    };
    return cmocka_run_group_tests_name("io_sim_world", cases, NULL, NULL);
}
