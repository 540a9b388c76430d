/* Parts of the node that need no simulated world: pending writes, options, the tags of reads. */
#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "cluster/writes/pending_writes.h"
#include "config/option_table.h"
#include "server/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- pending writes ---- */

static struct request request_of(struct caller *caller, uint64_t deadline_ms)
{
    return (struct request){.caller = caller, .deadline_ms = deadline_ms};
}

static void pending_writes_gives_each_request_once(void **state)
{
    (void)state;
    struct pending_writes writes;
    struct caller callers[3];
    pending_writes_init(&writes, 8);
    for (uint64_t i = 0; i < 3; i++) {
        struct request request = request_of(&callers[i], 100);
        pending_writes_add(&writes, 10 + 2 * i, &request); /* 11 and 13 have no request */
    }
    struct request taken;
    assert_true(pending_writes_take(&writes, 12, &taken));
    assert_ptr_equal(taken.caller, &callers[1]);
    assert_false(pending_writes_take(&writes, 12, &taken));
    assert_false(pending_writes_take(&writes, 11, &taken));
    assert_false(pending_writes_take(&writes, 99, &taken));
    assert_true(pending_writes_take(&writes, 10, &taken));
    assert_false(pending_writes_empty(&writes));
    assert_true(pending_writes_take(&writes, 14, &taken));
    assert_true(pending_writes_empty(&writes));
    pending_writes_done(&writes);
}

static void pending_writes_has_room_for_its_capacity_only(void **state)
{
    (void)state;
    struct pending_writes writes;
    struct caller caller;
    struct request request = request_of(&caller, 100);
    pending_writes_init(&writes, 4);
    assert_int_equal(pending_writes_room(&writes, 1000), 4);
    for (uint64_t index = 1000; index < 1004; index++) {
        assert_true(pending_writes_room(&writes, index) > 0);
        pending_writes_add(&writes, index, &request);
    }
    assert_int_equal(pending_writes_room(&writes, 1004), 0);
    assert_true(pending_writes_take(&writes, 1001, &request));
    assert_int_equal(pending_writes_room(&writes, 1004), 0); /* the oldest still waits */
    assert_true(pending_writes_take(&writes, 1000, &request));
    assert_int_equal(pending_writes_room(&writes, 1004), 2);
    pending_writes_done(&writes);
}

static void pending_writes_grows(void **state)
{
    (void)state;
    struct pending_writes writes;
    struct caller caller;
    struct request request = request_of(&caller, 0);
    pending_writes_init(&writes, 1024);
    for (uint64_t index = 50; index < 50 + 1024; index++) {
        request.deadline_ms = index;
        pending_writes_add(&writes, index, &request);
        if (index < 70) {
            assert_true(pending_writes_take(&writes, index, &request));
        }
    }
    assert_int_equal(pending_writes_room(&writes, 50 + 1024), 20);
    for (uint64_t index = 70; index < 50 + 1024; index++) {
        assert_true(pending_writes_take(&writes, index, &request));
        assert_int_equal(request.deadline_ms, index);
    }
    assert_true(pending_writes_empty(&writes));
    pending_writes_done(&writes);
}

static void pending_writes_takes_the_overdue_in_order_and_starts_again_lower(void **state)
{
    (void)state;
    struct pending_writes writes;
    struct caller callers[2];
    struct request request;
    pending_writes_init(&writes, 4);
    request = request_of(&callers[0], 100);
    pending_writes_add(&writes, 50, &request);
    request = request_of(&callers[1], 200);
    pending_writes_add(&writes, 51, &request);
    assert_false(pending_writes_take_overdue(&writes, 99, &request));
    assert_true(pending_writes_take_overdue(&writes, 100, &request));
    assert_ptr_equal(request.caller, &callers[0]);
    assert_false(pending_writes_take_overdue(&writes, 100, &request));
    assert_true(pending_writes_take_overdue(&writes, UINT64_MAX, &request));
    assert_true(pending_writes_empty(&writes));
    /* After leadership was lost and won again, indexes may be lower than before. */
    request = request_of(&callers[0], 100);
    pending_writes_add(&writes, 7, &request);
    assert_true(pending_writes_take(&writes, 7, &request));
    pending_writes_done(&writes);
}

/* ---- options ---- */

static struct kvapp_node_options sound_options(void)
{
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.bind = "127.0.0.1:8081";
    options.cluster = "127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082";
    return options;
}

static void expect_refusal(const struct kvapp_node_options *options, int err, const char *part)
{
    char error[512] = "";
    struct node_config config;
    assert_int_equal(node_config_init(options, &config, error, sizeof error), err);
    if (strstr(error, part) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", error, part);
    }
}

static void the_bind_address_says_which_member_it_is(void **state)
{
    (void)state;
    char error[512] = "";
    struct node_config config;
    struct kvapp_node_options options = sound_options();
    assert_int_equal(node_config_init(&options, &config, error, sizeof error), 0);
    assert_int_equal(config.id, 2);
    assert_string_equal(config.client_address, "127.0.0.1:9081");
    options.bind = NULL;
    options.node_id = 3;
    assert_int_equal(node_config_init(&options, &config, error, sizeof error), 0);
    assert_string_equal(config.address, "127.0.0.1:8082");
    kvapp_node_options_init(&options);
    options.bind = "localhost:8080";
    assert_int_equal(node_config_init(&options, &config, error, sizeof error), 0);
    assert_int_equal(config.members.count, 1);
    assert_int_equal(config.id, 1);
}

static void contradicting_options_are_refused_with_a_sentence(void **state)
{
    (void)state;
    struct kvapp_node_options options = sound_options();
    options.node_id = 1;
    expect_refusal(&options, KV_ERR_INVALID, "node id 1 is 127.0.0.1:8080");
    options = sound_options();
    options.node_id = 9;
    expect_refusal(&options, KV_ERR_INVALID, "node id 9 is not one of the 3 members");
    options = sound_options();
    options.bind = "127.0.0.1:7000";
    expect_refusal(&options, KV_ERR_INVALID, "127.0.0.1:7000 is not in the list of members");
    options = sound_options();
    options.bind = NULL;
    expect_refusal(&options, KV_ERR_INVALID, "node id or bind address");
    options = sound_options();
    options.cluster = NULL;
    options.bind = NULL;
    expect_refusal(&options, KV_ERR_INVALID, "bind address is needed");
    options = sound_options();
    options.client_port_offset = 60000;
    expect_refusal(&options, KV_ERR_ADDRESS, "exceed 65535");
    options = sound_options();
    options.timing.election_min_ms = 300;
    expect_refusal(&options, KV_ERR_INVALID, "minimum (300 ms) must be less than its maximum (300");
    options = sound_options();
    options.timing.heartbeat_ms = 150;
    expect_refusal(&options, KV_ERR_INVALID, "heartbeat interval (150 ms) must be less than");
    options = sound_options();
    options.timing.event_loop_ms = 0;
    expect_refusal(&options, KV_ERR_INVALID, "must be above 0");
    options = sound_options();
    options.reads = KVAPP_READS_STALE;
    expect_refusal(&options, KV_ERR_INVALID, "only a client can ask for stale reads");
}

static void every_field_holds_the_range_of_its_row(void **state)
{
    (void)state;
    for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
         option++) {
        if (option_has_number_field(option)) {
            const uint64_t max = option->max == 0 ? 1 : option->max;
            struct kvapp_node_options options = sound_options();
            option_field_set(option, &options, max, NULL);
            assert_int_equal(option_field_get(option, &options), max);
        } else if (option->field.name != NULL) {
            assert_int_equal(option->field.size, sizeof(const char *));
        }
    }
}

static void embedders_get_the_range_of_a_row_unless_a_release_allowed_more(void **state)
{
    (void)state;
    struct kvapp_node_options options = sound_options();
    options.etcd_max_txn_ops = 0;
    expect_refusal(&options, KV_ERR_INVALID, "etcd_max_txn_ops must be from 1 to 131072");
    options = sound_options();
    options.etcd_max_request_bytes = 32 * 1024 * 1024 + 1;
    expect_refusal(&options, KV_ERR_INVALID,
                   "etcd_max_request_bytes must be from 1024 to 33554432");

    char error[512] = "";
    struct node_config config;
    options = sound_options();
    options.network_threads = KVAPP_NETWORK_THREADS_AUTO;
    options.cache_size = 1;
    options.priority = 1000;
    options.slowlog_us = -5;
    assert_int_equal(node_config_init(&options, &config, error, sizeof error), 0);
    assert_int_equal(node_check_run_time_options(&options, error, sizeof error), 0);
}

/* The memory account recognizes the default by this constant. */
static void the_default_cache_size_is_the_one_that_may_shrink(void **state)
{
    (void)state;
    assert_int_equal(sound_options().cache_size, LOG_CACHE_SIZE_DEFAULT);
}

static void wrong_options_are_also_refused_while_the_node_runs(void **state)
{
    (void)state;
    char error[512] = "";
    struct kvapp_node_options options = sound_options();
    assert_int_equal(node_check_run_time_options(&options, error, sizeof error), 0);
    options.redis_writes = (enum kvapp_redis_writes)3;
    assert_int_equal(node_check_run_time_options(&options, error, sizeof error), KV_ERR_INVALID);
    assert_non_null(strstr(error, "or refuse, not 3"));
    options = sound_options();
    options.snapshot_rate = 0;
    assert_int_equal(node_check_run_time_options(&options, error, sizeof error), KV_ERR_INVALID);
    assert_non_null(strstr(error, "must be above 0"));
}

static void timing_modes_have_their_numbers(void **state)
{
    (void)state;
    struct kvapp_timing timing;
    assert_int_equal(kvapp_timing_mode("fast", &timing), 0);
    assert_int_equal(timing.election_max_ms, 300);
    assert_int_equal(kvapp_timing_mode("debug", &timing), 0);
    assert_int_equal(timing.network_delay_ms, 50);
    assert_int_equal(kvapp_timing_mode("demo", &timing), 0);
    assert_int_equal(timing.election_min_ms, 5000);
    assert_int_equal(kvapp_timing_mode("slow", &timing), KV_ERR_INVALID);
}

/* In demo mode a read at a follower takes up to ten seconds, of which none is without a leader. */
static void clients_of_redis_wait_as_long_as_the_mode_needs(void **state)
{
    (void)state;
    static struct kvapp_node node = {.core.leader = 1};
    assert_int_equal(kvapp_timing_mode("fast", &node.config.timing), 0);
    assert_int_equal(leader_deadline_ms(&node, 500), 3500);
    assert_int_equal(kvapp_timing_mode("demo", &node.config.timing), 0);
    assert_true(leader_deadline_ms(&node, 500) > 10500);
}

/* ---- tags of reads ---- */

static struct read_batch *wait_here(struct reads *reads)
{
    struct read_batch *batch = memory_new(1, sizeof *batch);
    batch->kind = READ_LINEARIZABLE;
    batch->tag = reads->next_tag++;
    list_init(&batch->link);
    list_push(&reads->waiting, &batch->link);
    return batch;
}

static void answer_comes(struct kvapp_node *node, uint64_t tag, uint64_t index)
{
    struct buf bytes = {0};
    const struct read_index_response response = {.tag = tag, .index = index};
    read_index_response_encode(&response, &bytes);
    struct frame frame;
    size_t size;
    assert_int_equal(frame_decode(buf_slice(&bytes), &frame, &size), 0);
    assert_int_equal(read_index_take_response(node, 2, frame.payload), 0);
    buf_done(&bytes);
}

static void a_read_index_is_for_all_earlier_reads(void **state)
{
    (void)state;
    char reason[256];
    struct kvapp_node *node = node_allocate();
    assert_int_equal(io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &node->io), 0);
    reads_init(node->reads);
    reads_start(node->reads, 1000);
    const struct read_batch *first = wait_here(node->reads);
    const struct read_batch *second = wait_here(node->reads);
    const struct read_batch *third = wait_here(node->reads);
    answer_comes(node, second->tag, 7);
    assert_int_equal(first->index, 7);
    assert_int_equal(second->index, 7);
    assert_int_equal(third->index, 0);
    answer_comes(node, third->tag, 9);
    assert_int_equal(first->index, 7);
    assert_int_equal(third->index, 9);
    reads_done(node->reads);
    io_free(node->io);
    free(node);
}

/* An answer to a question from before a restart does not confirm later reads. */
static void an_answer_to_an_earlier_process_answers_no_read(void **state)
{
    (void)state;
    struct kvapp_node *node = node_allocate();
    reads_init(node->reads);
    reads_start(node->reads, 5000);
    uint64_t older_life = node->reads->next_tag - 1;
    const struct read_batch *batch = wait_here(node->reads);
    answer_comes(node, older_life, 7);
    answer_comes(node, node->reads->next_tag, 7);
    answer_comes(node, UINT64_MAX, 7);
    assert_int_equal(batch->index, 0);
    answer_comes(node, batch->tag, 0); /* refused */
    assert_int_equal(batch->index, 0);
    reads_done(node->reads);
    free(node);
}

static void two_processes_begin_with_different_tags(void **state)
{
    (void)state;
    struct reads lives[2] = {0};
    for (uint64_t i = 0; i < 2; i++) {
        reads_init(&lives[i]);
        reads_start(&lives[i], (i + 1) << 40);
    }
    assert_true(lives[0].first_tag > 0);
    assert_true(lives[1].first_tag - lives[0].first_tag > UINT32_MAX);
    reads_start(&lives[0], UINT64_MAX);
    assert_true(lives[0].first_tag <= UINT64_MAX / 2 + 1); /* there is room to count */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pending_writes_gives_each_request_once),
        cmocka_unit_test(pending_writes_has_room_for_its_capacity_only),
        cmocka_unit_test(pending_writes_grows),
        cmocka_unit_test(pending_writes_takes_the_overdue_in_order_and_starts_again_lower),
        cmocka_unit_test(the_bind_address_says_which_member_it_is),
        cmocka_unit_test(contradicting_options_are_refused_with_a_sentence),
        cmocka_unit_test(every_field_holds_the_range_of_its_row),
        cmocka_unit_test(embedders_get_the_range_of_a_row_unless_a_release_allowed_more),
        cmocka_unit_test(the_default_cache_size_is_the_one_that_may_shrink),
        cmocka_unit_test(wrong_options_are_also_refused_while_the_node_runs),
        cmocka_unit_test(timing_modes_have_their_numbers),
        cmocka_unit_test(clients_of_redis_wait_as_long_as_the_mode_needs),
        cmocka_unit_test(a_read_index_is_for_all_earlier_reads),
        cmocka_unit_test(an_answer_to_an_earlier_process_answers_no_read),
        cmocka_unit_test(two_processes_begin_with_different_tags),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
