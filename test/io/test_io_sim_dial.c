/*
 * Connecting to host names in virtual time: with slow, silent or wrong name servers, and with hosts
 * that have dead addresses.
 */
#include "sim_cluster.h"

#include <errno.h>

struct call {
    struct io_dial dial;
    bool done;
    struct io_stream *stream;
    int64_t result;
};

static void on_dialed(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct call *call = CONTAINER_OF(dial, struct call, dial);
    assert_false(call->done);
    call->done = true;
    call->stream = stream;
    call->result = result;
}

static void call_start(struct call *call, struct process *from, const char *host_port)
{
    *call = (struct call){.dial.on_done = on_dialed};
    io_dial_start(from->io, &call->dial, host_port);
    assert_false(call->done);
}

/* Connects and returns how many milliseconds that took. */
static uint64_t call_ms(struct cluster *cluster, struct call *call, const char *host_port)
{
    uint64_t begun_us = sim_world_now(cluster->world);
    call_start(call, &cluster->processes[0], host_port);
    assert_true(cluster_run_until(cluster, &call->done));
    uint64_t took_us = sim_world_now(cluster->world) - begun_us;
    if (call->stream != NULL) {
        assert_int_equal(call->result, 0);
        io_stream_close(cluster->processes[0].io, call->stream, NULL);
    }
    return took_us / 1000;
}

/* Process 10.0.0.1 connects, and 10.0.0.2 listens. */
static struct cluster *caller_and_server(void)
{
    struct cluster *cluster = cluster_new(1, 3);
    process_listen(&cluster->processes[1]);
    sim_name_server(cluster->world, 5 * 1000, false);
    return cluster;
}

static void a_name_leads_to_its_host(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_set(cluster->world, "kv2", "10.0.0.2");
    struct call call;
    assert_true(call_ms(cluster, &call, "kv2:7000") < 50);
    assert_non_null(call.stream);
    cluster_free(cluster);
}

static void a_dead_first_address_costs_little_time(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_link_block(cluster->processes[0].host, cluster->processes[2].host, true);
    sim_name_set(cluster->world, "kv2", "10.0.0.3 10.9.9.9 10.0.0.2");
    struct call call;
    assert_true(call_ms(cluster, &call, "kv2:7000") < 1000);
    assert_non_null(call.stream);
    cluster_free(cluster);
}

static void an_address_that_refuses_costs_no_time(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_set(cluster->world, "kv2", "10.0.0.3 10.0.0.2");
    struct call call;
    assert_true(call_ms(cluster, &call, "kv2:7000") < 100);
    assert_non_null(call.stream);
    sim_name_set(cluster->world, "kv2", "10.0.0.3 10.0.0.3");
    assert_true(call_ms(cluster, &call, "kv2:7000") < 100);
    assert_null(call.stream);
    assert_int_equal(call.result, -ECONNREFUSED);
    cluster_free(cluster);
}

static void the_last_address_may_be_silent_after_one_that_refused(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_set(cluster->world, "kv2", "10.0.0.3 10.9.9.9");
    struct call call;
    call_start(&call, &cluster->processes[0], "kv2:7000");
    cluster_run(cluster, 1000 * 1000);
    assert_false(call.done);
    io_dial_cancel(cluster->processes[0].io, &call.dial);
    assert_true(cluster_run_until(cluster, &call.done));
    assert_null(call.stream);
    cluster_free(cluster);
}

static void a_silent_name_server_does_not_matter_for_a_known_host(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_set(cluster->world, "kv2", "10.0.0.2");
    struct call call;
    (void)call_ms(cluster, &call, "kv2:7000");
    sim_name_server(cluster->world, 0, true);
    for (int i = 0; i < 3; i++) {
        assert_true(call_ms(cluster, &call, "kv2:7000") < 500);
        assert_non_null(call.stream);
    }
    cluster_free(cluster);
}

static void a_host_is_found_where_it_has_moved(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_set(cluster->world, "kv2", "10.0.0.3");
    struct call call;
    (void)call_ms(cluster, &call, "kv2:7000");
    assert_null(call.stream);
    sim_name_set(cluster->world, "kv2", "10.0.0.2");
    assert_true(call_ms(cluster, &call, "kv2:7000") < 50);
    assert_non_null(call.stream);
    cluster_free(cluster);
}

static void unknown_names_and_silent_name_servers_have_different_errors(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    struct call call;
    assert_true(call_ms(cluster, &call, "nobody:7000") < 50);
    assert_int_equal(call.result, IO_ERR_NAME_UNKNOWN);
    sim_name_server(cluster->world, 0, true);
    (void)call_ms(cluster, &call, "nobody:7000");
    assert_int_equal(call.result, IO_ERR_NAME_SILENT);
    cluster_free(cluster);
}

static void a_lookup_can_be_cancelled_at_once(void **state)
{
    (void)state;
    struct cluster *cluster = caller_and_server();
    sim_name_server(cluster->world, 0, true);
    struct call calls[3];
    for (int i = 0; i < 3; i++) {
        call_start(&calls[i], &cluster->processes[0], "kv2:7000");
    }
    cluster_run(cluster, 10 * 1000);
    assert_true(io_dial_is_resolving(&calls[0].dial));
    io_dial_cancel(cluster->processes[0].io, &calls[0].dial);
    io_dial_cancel(cluster->processes[0].io, &calls[0].dial);
    assert_false(calls[0].done);
    cluster_run(cluster, 10 * 1000);
    assert_true(calls[0].done);
    assert_int_equal(calls[0].result, -ECANCELED);
    assert_false(calls[1].done);
    /* The process ends while the other attempts are in progress. */
    process_crash(&cluster->processes[0], SIM_CRASH_KILL);
    assert_true(calls[1].done);
    assert_true(calls[2].done);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(a_name_leads_to_its_host),
        cmocka_unit_test(a_dead_first_address_costs_little_time),
        cmocka_unit_test(an_address_that_refuses_costs_no_time),
        cmocka_unit_test(the_last_address_may_be_silent_after_one_that_refused),
        cmocka_unit_test(a_silent_name_server_does_not_matter_for_a_known_host),
        cmocka_unit_test(a_host_is_found_where_it_has_moved),
        cmocka_unit_test(unknown_names_and_silent_name_servers_have_different_errors),
        cmocka_unit_test(a_lookup_can_be_cancelled_at_once),
    };
    return cmocka_run_group_tests_name("io_sim_dial", cases, NULL, NULL);
}
