/* The network of the simulated world: what arrives, when, and what does not. */
#include "sim_cluster.h"

#include "base/memory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LARGE = 1024 * 1024 };

static struct sim_link plain(void)
{
    return (struct sim_link){.delay_min_us = 100, .delay_mean_us = 200, .delay_max_us = 1000};
}

/* Sets both directions. */
static void set_link(struct process *a, struct process *b, const struct sim_link *link)
{
    sim_link_set(a->host, b->host, link);
    sim_link_set(b->host, a->host, link);
}

static void block(struct process *a, struct process *b, bool blocked)
{
    sim_link_block(a->host, b->host, blocked);
    sim_link_block(b->host, a->host, blocked);
}

static uint8_t *pattern_new(size_t size)
{
    uint8_t *bytes = memory_new(1, size);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)(i * 11 + i / 253);
    }
    return bytes;
}

static uint64_t faults_of(const struct cluster *cluster, enum sim_fault fault)
{
    return sim_world_counters(cluster->world)->faults[fault];
}

/* ---- delays ---- */

static void bytes_arrive_in_order_within_the_delay(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(31, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    struct sim_link link = {.delay_min_us = 5000, .delay_mean_us = 6000, .delay_max_us = 9000};
    set_link(from, to, &link);
    processes_connect(from, to);
    for (int i = 0; i < 20; i++) {
        buf_clear(&to->got);
        process_send(from, "message", 7);
        cluster_run(cluster, 4999);
        assert_true(from->sent);
        assert_int_equal(to->got.size, 0);
        cluster_run(cluster, 4200);
        assert_int_equal(to->got.size, 7);
        assert_memory_equal(to->got.data, "message", 7);
    }
    cluster_free(cluster);
}

static void large_send_waits_for_the_reader(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(32, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    struct sim_link link = plain();
    link.fragment_ppm = SIM_PPM;
    set_link(from, to, &link);
    processes_connect(from, to);
    uint8_t *bytes = pattern_new(LARGE);
    io_receive_pause(to->io, to->stream);
    process_send(from, bytes, LARGE);
    cluster_run(cluster, SECOND);
    assert_false(from->sent);
    assert_int_equal(to->got.size, 0);
    io_receive_start(to->io, to->stream, &to->receive);
    assert_true(cluster_run_until(cluster, &from->sent));
    assert_int_equal(from->sent_result, LARGE);
    cluster_run(cluster, SECOND);
    assert_int_equal(to->got.size, LARGE);
    assert_memory_equal(to->got.data, bytes, LARGE);
    assert_true(faults_of(cluster, SIM_FAULT_FRAGMENT) > 0);
    cluster_free(cluster);
    free(bytes);
}

static void fragments_arrive_apart_and_neighbours_together(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(33, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.fragment_ppm = SIM_PPM;
    set_link(from, to, &link);
    for (int i = 0; i < 50; i++) {
        process_send(from, "0123456789", 10);
        cluster_run(cluster, 10 * 1000);
    }
    assert_int_equal(to->got.size, 500);
    assert_true(to->pieces > 60);
    /* A paused process later receives everything in one part. */
    unsigned before = to->pieces;
    sim_host_pause(to->host, UINT64_MAX);
    for (int i = 0; i < 10; i++) {
        process_send(from, "0123456789", 10);
        cluster_run(cluster, 10 * 1000);
    }
    sim_host_resume(to->host);
    cluster_run(cluster, 1000);
    assert_int_equal(to->got.size, 600);
    assert_int_equal(to->pieces, before + 1);
    cluster_free(cluster);
}

static void lost_segments_come_late(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(34, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.loss_ppm = SIM_PPM / 4;
    set_link(from, to, &link);
    unsigned late = 0;
    for (int i = 0; i < 100; i++) {
        size_t before = to->got.size;
        process_send(from, "x", 1);
        cluster_run(cluster, 50 * 1000);
        late += to->got.size == before;
        assert_int_equal(sim_link_is_late(from->host, to->host), to->got.size == before);
        cluster_run(cluster, 20 * (uint64_t)SECOND);
        assert_false(sim_link_is_late(from->host, to->host));
        assert_int_equal(to->got.size, before + 1);
    }
    assert_true(late > 10 && late < 45);
    cluster_free(cluster);
}

/* ---- partitions ---- */

static void blocked_link_holds_bytes_until_it_opens(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(35, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    block(from, to, true);
    process_send(from, "held", 4);
    cluster_run(cluster, 100 * (uint64_t)SECOND);
    assert_true(from->sent);
    assert_int_equal(to->got.size, 0);
    assert_int_equal(faults_of(cluster, SIM_FAULT_BLOCK), 1);
    block(from, to, false);
    cluster_run(cluster, SECOND);
    assert_memory_equal(to->got.data, "held", 4);
    assert_false(from->ended);
    cluster_free(cluster);
}

static void one_blocked_direction_leaves_the_other_open(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(36, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    sim_link_block(from->host, to->host, true);
    process_send(from, "there", 5);
    process_send(to, "back", 4);
    cluster_run(cluster, SECOND);
    assert_int_equal(to->got.size, 0);
    assert_memory_equal(from->got.data, "back", 4);
    sim_link_block(from->host, to->host, false);
    cluster_run(cluster, SECOND);
    assert_memory_equal(to->got.data, "there", 5);
    cluster_free(cluster);
}

static void one_blocked_direction_is_enough_to_connect_no_more(void **state)
{
    (void)state;
    for (size_t blocked = 0; blocked < 2; blocked++) {
        struct cluster *cluster = cluster_new(37, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        process_listen(to);
        struct sim_host *hosts[2] = {from->host, to->host};
        sim_link_block(hosts[blocked], hosts[1 - blocked], true);
        process_connect(from, to);
        assert_true(cluster_run_until(cluster, &from->connected));
        assert_int_equal(from->connect_result, -ETIMEDOUT);
        assert_null(to->stream);
        assert_int_equal(faults_of(cluster, SIM_FAULT_CONNECT_TIMEOUT), 1);
        /* The attempt succeeds if the link opens in time. */
        process_connect(from, to);
        cluster_run(cluster, 5 * (uint64_t)SECOND);
        assert_false(from->connected);
        sim_link_block(hosts[blocked], hosts[1 - blocked], false);
        assert_true(cluster_run_until(cluster, &from->connected));
        assert_int_equal(from->connect_result, 0);
        cluster_free(cluster);
    }
}

static void connection_that_waits_too_long_breaks_for_its_sender(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(38, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.blocked = true;
    link.break_max_us = 10 * SECOND;
    sim_link_set(from->host, to->host, &link);
    process_send(from, "lost", 4);
    cluster_run(cluster, 11 * (uint64_t)SECOND);
    assert_true(from->ended);
    assert_int_equal(from->end_result, -ETIMEDOUT);
    assert_false(to->ended);
    process_send(from, "more", 4);
    assert_true(cluster_run_until(cluster, &from->sent));
    assert_int_equal(from->sent_result, -EPIPE);
    /* The other end notices it when it sends. */
    link.blocked = false;
    sim_link_set(from->host, to->host, &link);
    process_send(to, "hello?", 6);
    cluster_run(cluster, SECOND);
    assert_true(to->ended);
    assert_int_equal(to->end_result, -ECONNRESET);
    assert_int_equal(to->got.size, 0);
    cluster_free(cluster);
}

static void idle_connection_survives_a_partition(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(39, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.blocked = true;
    link.break_max_us = SECOND;
    set_link(from, to, &link);
    cluster_run(cluster, 100 * (uint64_t)SECOND);
    link.blocked = false;
    set_link(from, to, &link);
    process_send(from, "alive", 5);
    cluster_run(cluster, SECOND);
    assert_memory_equal(to->got.data, "alive", 5);
    cluster_free(cluster);
}

/* ---- old bytes ---- */

/* Data of a connection that was closed long ago arrives after data of a newer connection. */
static void clogged_connection_delivers_after_a_newer_one(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(40, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.clog_ppm = SIM_PPM;
    link.clog_max_us = 60 * SECOND;
    set_link(from, to, &link);
    process_send(from, "old", 3);
    cluster_run(cluster, 1000);
    process_disconnect(from);
    set_link(from, to, &(struct sim_link){.delay_max_us = 1000});
    /* The listener keeps the old stream in addition to the new one. */
    struct io_stream *old = to->stream;
    to->stream = NULL;
    process_connect(from, to);
    assert_true(cluster_run_until(cluster, &from->connected));
    cluster_run(cluster, 10 * 1000);
    assert_int_equal(to->got.size, 0);
    process_send(from, "new", 3);
    cluster_run(cluster, 100 * 1000);
    assert_memory_equal(to->got.data, "new", 3);
    io_receive_start(to->io, old, &to->receive);
    cluster_run(cluster, 61 * (uint64_t)SECOND);
    assert_int_equal(to->got.size, 6);
    assert_memory_equal(to->got.data, "newold", 6);
    assert_true(to->ended);
    assert_int_equal(to->end_result, 0);
    assert_int_equal(faults_of(cluster, SIM_FAULT_LATE), 1);
    io_stream_close(to->io, old, NULL);
    to->ended = false;
    cluster_free(cluster);
}

/* ---- cuts and corruption ---- */

static void reset_within_a_segment_delivers_a_prefix(void **state)
{
    (void)state;
    enum { SIZE = 1000, SEEDS = 40 };
    uint8_t *bytes = pattern_new(SIZE);
    size_t inside = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct cluster *cluster = cluster_new(seed, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        processes_connect(from, to);
        struct sim_link link = plain();
        link.cut_ppm = SIM_PPM;
        sim_link_set(from->host, to->host, &link);
        process_send(from, bytes, SIZE);
        cluster_run(cluster, SECOND);
        assert_true(from->sent);
        assert_true(from->ended);
        assert_int_equal(from->end_result, -ECONNRESET);
        assert_true(to->ended);
        assert_int_equal(to->end_result, -ECONNRESET);
        assert_true(to->got.size < SIZE);
        inside += to->got.size > 0;
        if (to->got.size > 0) {
            assert_memory_equal(to->got.data, bytes, to->got.size);
        }
        assert_int_equal(faults_of(cluster, SIM_FAULT_CUT), 1);
        cluster_free(cluster);
    }
    assert_true(inside > SEEDS / 2);
    free(bytes);
}

/* The reset cannot pass the link and is given up. Then the machine at the other end loses power. */
static void sender_notices_a_reset_connection_later(void **state)
{
    (void)state;
    enum { SIZE = 512 * 1024 };
    uint8_t *bytes = pattern_new(SIZE);
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct cluster *cluster = cluster_new(seed, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        processes_connect(from, to);
        struct sim_link link = plain();
        link.blocked = true;
        link.break_max_us = SECOND;
        sim_link_set(to->host, from->host, &link);
        link.blocked = false;
        link.cut_ppm = SIM_PPM;
        sim_link_set(from->host, to->host, &link);
        process_send(from, "cut", 3);
        cluster_run(cluster, 10 * (uint64_t)SECOND);
        assert_true(to->ended);
        assert_false(from->ended);
        set_link(from, to, &(struct sim_link){.delay_max_us = 1000});
        sim_link_block(to->host, from->host, true);
        if (seed % 2 == 0) {
            process_crash(to, SIM_CRASH_POWER);
            process_boot(to);
        }
        process_send(from, bytes, SIZE);
        cluster_run(cluster, 10 * (uint64_t)SECOND);
        assert_false(from->ended);
        sim_link_block(to->host, from->host, false);
        cluster_run(cluster, SECOND);
        assert_true(from->sent);
        assert_int_equal(from->sent_result, -ECONNRESET);
        assert_true(from->ended);
        assert_int_equal(from->end_result, -ECONNRESET);
        cluster_free(cluster);
    }
    free(bytes);
}

/* The end of a connection was lost on its way. A process that still sends gets a reset. */
static void half_open_connection_is_reset_when_it_is_used(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(48, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.blocked = true;
    link.break_max_us = SECOND;
    set_link(from, to, &link);
    process_disconnect(to);
    cluster_run(cluster, 10 * (uint64_t)SECOND);
    set_link(from, to, &(struct sim_link){.delay_max_us = 1000});
    cluster_run(cluster, 10 * (uint64_t)SECOND);
    assert_false(from->ended);
    process_send(from, "x", 1);
    cluster_run(cluster, SECOND);
    assert_true(from->ended);
    assert_int_equal(from->end_result, -ECONNRESET);
    cluster_free(cluster);
}

static void corruption_flips_one_bit(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(41, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    struct sim_link link = plain();
    link.corrupt_ppm = SIM_PPM;
    sim_link_set(from->host, to->host, &link);
    static const uint8_t zeros[100];
    process_send(from, zeros, sizeof zeros);
    cluster_run(cluster, SECOND);
    assert_int_equal(to->got.size, sizeof zeros);
    int bits = 0;
    for (size_t i = 0; i < sizeof zeros; i++) {
        bits += __builtin_popcount(to->got.data[i]);
    }
    assert_int_equal(bits, 1);
    cluster_free(cluster);
}

static void all_connections_of_a_link_can_be_reset(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(42, 3);
    struct process *processes = cluster->processes;
    processes_connect(&processes[0], &processes[1]);
    sim_link_reset(processes[0].host, processes[2].host);
    cluster_run(cluster, SECOND);
    assert_false(processes[0].ended);
    sim_link_reset(processes[1].host, processes[0].host);
    cluster_run(cluster, SECOND);
    for (int i = 0; i < 2; i++) {
        assert_true(processes[i].ended);
        assert_int_equal(processes[i].end_result, -ECONNRESET);
    }
    cluster_free(cluster);
}

/* ---- connecting ---- */

static void connects_are_refused_on_request(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(43, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    process_connect(from, to);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, -ECONNREFUSED);
    process_listen(to);
    struct sim_link link = plain();
    link.refuse_ppm = SIM_PPM;
    sim_link_set(from->host, to->host, &link);
    process_connect(from, to);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, -ECONNREFUSED);
    assert_int_equal(faults_of(cluster, SIM_FAULT_REFUSE), 1);
    sim_link_set(from->host, to->host, &(struct sim_link){.delay_max_us = 1000});
    processes_connect(from, to);
    cluster_free(cluster);
}

static void unknown_machine_times_out_unless_cancelled(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(44, 2);
    struct process *from = &cluster->processes[0];
    struct io_address address;
    assert_int_equal(io_address_parse("10.9.9.9:7000", &address), 0);
    process_connect(from, &cluster->processes[1]);
    assert_true(cluster_run_until(cluster, &from->connected));
    from->connected = false;
    io_connect_start(from->io, &from->connect, &address);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, -ETIMEDOUT);
    from->connected = false;
    io_connect_start(from->io, &from->connect, &address);
    cluster_run(cluster, SECOND);
    io_connect_cancel(from->io, &from->connect);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, -ECANCELED);
    cluster_free(cluster);
}

/* at every step of the handshake */
static void cancelled_connect_leaves_nothing_behind(void **state)
{
    (void)state;
    for (uint64_t wait_us = 0; wait_us < 3000; wait_us += 50) {
        struct cluster *cluster = cluster_new(wait_us, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        process_listen(to);
        process_connect(from, to);
        cluster_run(cluster, wait_us);
        io_connect_cancel(from->io, &from->connect);
        assert_true(cluster_run_until(cluster, &from->connected));
        assert_true(from->connect_result == 0 || from->connect_result == -ECANCELED);
        cluster_run(cluster, SECOND);
        if (from->connect_result == -ECANCELED && to->stream != NULL) {
            assert_true(to->ended);
            assert_int_equal(to->end_result, -ECONNRESET);
        }
        cluster_free(cluster);
    }
}

static void accept_errors_only_delay(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(45, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    process_listen(to);
    sim_host_accept_errors(to->host, SIM_PPM);
    process_connect(from, to);
    cluster_run(cluster, SECOND);
    assert_true(from->connected);
    assert_null(to->stream);
    assert_true(to->accept_errors >= 5 && to->accept_errors <= 11);
    sim_host_accept_errors(to->host, 0);
    cluster_run(cluster, SECOND);
    assert_non_null(to->stream);
    cluster_free(cluster);
}

/* ---- peers that are gone ---- */

static void killed_peer_ends_the_connection(void **state)
{
    (void)state;
    size_t resets = 0;
    size_t ends = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_new(seed, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        processes_connect(from, to);
        process_crash(to, SIM_CRASH_KILL);
        cluster_run(cluster, SECOND);
        assert_true(from->ended);
        resets += from->end_result == -ECONNRESET;
        ends += from->end_result == 0;
        /* The machine is on, but nothing listens. */
        process_disconnect(from);
        process_connect(from, to);
        assert_true(cluster_run_until(cluster, &from->connected));
        assert_int_equal(from->connect_result, -ECONNREFUSED);
        cluster_free(cluster);
    }
    assert_int_equal(resets + ends, 40);
    assert_true(resets > 5);
    assert_true(ends > 5);
}

static void peer_without_power_resets_or_leaves_a_half_open_connection(void **state)
{
    (void)state;
    size_t resets = 0;
    size_t half_open = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster *cluster = cluster_new(seed, 2);
        struct process *from = &cluster->processes[0];
        struct process *to = &cluster->processes[1];
        processes_connect(from, to);
        process_crash(to, SIM_CRASH_POWER);
        cluster_run(cluster, 100 * (uint64_t)SECOND);
        if (from->ended) {
            assert_int_equal(from->end_result, -ECONNRESET);
            resets++;
        } else {
            half_open++;
            /* The sender gets no reply until the machine is on again and resets the unknown
             * connection. */
            process_send(from, "anybody?", 8);
            cluster_run(cluster, 100 * (uint64_t)SECOND);
            assert_true(from->sent);
            assert_int_equal(from->sent_result, 8);
            assert_false(from->ended);
            process_boot(to);
            cluster_run(cluster, SECOND);
            assert_true(from->ended);
            assert_int_equal(from->end_result, -ECONNRESET);
        }
        assert_int_equal(faults_of(cluster, SIM_FAULT_HALF_OPEN),
                         half_open > 0 && from->sent_result == 8);
        cluster_free(cluster);
    }
    assert_true(resets > 8);
    assert_true(half_open > 20);
}

static void machine_without_power_accepts_no_connection(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(46, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    process_crash(to, SIM_CRASH_POWER);
    process_connect(from, to);
    cluster_run(cluster, 10 * (uint64_t)SECOND);
    assert_false(from->connected);
    process_boot(to);
    process_listen(to);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, 0);
    cluster_free(cluster);
}

static void closing_with_unread_bytes_resets_the_connection(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(47, 2);
    struct process *from = &cluster->processes[0];
    struct process *to = &cluster->processes[1];
    processes_connect(from, to);
    io_receive_pause(to->io, to->stream);
    process_send(from, "unread", 6);
    cluster_run(cluster, SECOND);
    process_disconnect(to);
    cluster_run(cluster, SECOND);
    assert_true(from->ended);
    assert_int_equal(from->end_result, -ECONNRESET);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(bytes_arrive_in_order_within_the_delay),
        cmocka_unit_test(large_send_waits_for_the_reader),
        cmocka_unit_test(fragments_arrive_apart_and_neighbours_together),
        cmocka_unit_test(lost_segments_come_late),
        cmocka_unit_test(blocked_link_holds_bytes_until_it_opens),
        cmocka_unit_test(one_blocked_direction_leaves_the_other_open),
        cmocka_unit_test(one_blocked_direction_is_enough_to_connect_no_more),
        cmocka_unit_test(connection_that_waits_too_long_breaks_for_its_sender),
        cmocka_unit_test(idle_connection_survives_a_partition),
        cmocka_unit_test(clogged_connection_delivers_after_a_newer_one),
        cmocka_unit_test(reset_within_a_segment_delivers_a_prefix),
        cmocka_unit_test(sender_notices_a_reset_connection_later),
        cmocka_unit_test(half_open_connection_is_reset_when_it_is_used),
        cmocka_unit_test(corruption_flips_one_bit),
        cmocka_unit_test(all_connections_of_a_link_can_be_reset),
        cmocka_unit_test(connects_are_refused_on_request),
        cmocka_unit_test(unknown_machine_times_out_unless_cancelled),
        cmocka_unit_test(cancelled_connect_leaves_nothing_behind),
        cmocka_unit_test(accept_errors_only_delay),
        cmocka_unit_test(killed_peer_ends_the_connection),
        cmocka_unit_test(peer_without_power_resets_or_leaves_a_half_open_connection),
        cmocka_unit_test(machine_without_power_accepts_no_connection),
        cmocka_unit_test(closing_with_unread_bytes_resets_the_connection),
    };
    return cmocka_run_group_tests_name("io_sim_network", cases, NULL, NULL);
}
