/* Reads that any server may answer: which server gets them, and what the reply contains. */
#include "client_world.h"

#include <string.h>

static void write_and_forget(struct world *world)
{
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "value", &reply), 0);
    for (size_t i = 0; i < world->server_count; i++) {
        world->servers[i].requests = 0;
    }
}

static void get_the_value(struct world *world, struct kvapp_reply *ret_reply)
{
    assert_int_equal(get(world, "k", ret_reply), 0);
    assert_int_equal(ret_reply->size, 5);
    assert_memory_equal(ret_reply->data, "value", 5);
}

static void reads_for_any_server_go_to_the_nearest_one(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    start_client(world,
                 &(struct kvapp_client_options){.reads = KVAPP_READS_LINEARIZABLE, .nearest = 5});
    write_and_forget(world);
    struct kvapp_reply reply;
    for (unsigned i = 0; i < 10; i++) {
        get_the_value(world, &reply);
    }
    assert_int_equal(world->servers[0].requests, 0);
    assert_int_equal(world->servers[1].requests, 0);
    assert_int_equal(world->servers[2].requests, 10);
    assert_int_equal(reply.age_ms, 0);
    assert_int_equal(reply.applied_index, 0);
    /* Writes still go to the leader. */
    assert_int_equal(put(world, "k", "other", &reply), 0);
    assert_int_equal(world->servers[0].requests, 1);
}

static void reads_for_the_leader_go_to_the_leader(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->leader = 2;
    start_client(world, &(struct kvapp_client_options){.reads = KVAPP_READS_LEASE, .nearest = 2});
    write_and_forget(world);
    struct kvapp_reply reply;
    get_the_value(world, &reply);
    assert_int_equal(world->servers[1].requests, 1);
}

static void a_stale_read_reports_its_age(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    start_client(world, &(struct kvapp_client_options){.reads = KVAPP_READS_STALE, .nearest = 1});
    write_and_forget(world);
    struct kvapp_reply reply;
    get_the_value(world, &reply);
    assert_int_equal(reply.age_ms, STALE_AGE_MS);
    assert_int_equal(reply.applied_index, world->log_index);
    assert_int_equal(world->servers[1].requests, 1);
}

static void reads_move_on_if_the_nearest_server_is_down(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    start_client(world, &(struct kvapp_client_options){.reads = KVAPP_READS_STALE, .nearest = 1});
    write_and_forget(world);
    struct kvapp_reply reply;
    get_the_value(world, &reply);
    stop_server(&world->servers[1]);
    get_the_value(world, &reply);
    get_the_value(world, &reply);
    assert_int_equal(world->servers[1].requests, 1);
    assert_int_equal(world->servers[2].requests, 2);
}

static void reads_move_on_if_the_nearest_server_is_silent(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->servers[1].stopped = true;
    start_client(world, &(struct kvapp_client_options){
                            .reads = KVAPP_READS_LINEARIZABLE, .nearest = 1, .timeout_ms = 2000});
    write_and_forget(world);
    struct kvapp_reply reply;
    get_the_value(world, &reply);
    assert_int_equal(world->servers[2].requests, 1);
}

static void reads_fail_if_all_servers_are_down(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    start_client(world,
                 &(struct kvapp_client_options){.reads = KVAPP_READS_STALE, .backoff_ms = 10});
    stop_server(&world->servers[0]);
    stop_server(&world->servers[1]);
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_CONNECTION);
}

static void a_get_can_state_its_consistency(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    start_client(world, &(struct kvapp_client_options){.nearest = 1});
    write_and_forget(world);
    struct tracked here;
    struct tracked there;
    track(world, &there, KVAPP_GET, 1);
    memset(&here, 0, sizeof here);
    track(world, &here, KVAPP_GET, 2);
    turn_for_ms(world, 100);
    assert_int_equal(here.done + there.done, 2);
    assert_int_equal(world->servers[1].requests, 0);
    here.request.reads = KVAPP_READS_STALE;
    kvapp_submit(world->client, &here.request);
    turn_for_ms(world, 100);
    assert_int_equal(here.done, 2);
    assert_int_equal(world->servers[1].requests, 1);
}

static void an_invalid_consistency_is_rejected(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){0});
    struct tracked wrong;
    track(world, &wrong, KVAPP_GET, 1);
    while (wrong.done == 0) {
        assert_int_equal(kvapp_client_run(world->client, 100), 0);
    }
    wrong.done = 0;
    wrong.request.reads = KVAPP_READS_COUNT;
    kvapp_submit(world->client, &wrong.request);
    assert_int_equal(wrong.done, 0);
    assert_int_equal(kvapp_client_run(world->client, 100), 0);
    assert_int_equal(wrong.done, 1);
    assert_int_equal(wrong.status, KV_ERR_INVALID);
    assert_int_equal(world->sighting_count, 1);
}

static void a_request_of_an_invalid_kind_is_rejected(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){0});
    struct tracked wrong;
    track(world, &wrong, (enum kvapp_request_kind)99, 1);
    assert_int_equal(kvapp_client_run(world->client, 100), 0);
    assert_int_equal(wrong.done, 1);
    assert_int_equal(wrong.status, KV_ERR_COMMAND_UNKNOWN);
    assert_int_equal(world->sighting_count, 0);
}

static void a_missing_key_is_not_explained_by_an_earlier_error(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    for (unsigned i = 0; i < 2; i++) {
        const struct kvapp_client_options options = {.reads = i == 0 ? KVAPP_READS_DEFAULT
                                                                     : KVAPP_READS_STALE};
        struct kvapp_client *client = make_client(world, &options);
        struct kvapp_reply reply;
        assert_int_equal(kvapp_put_if(client, "k", 1, "v", 1, 7, &reply), KV_ERR_CONDITION);
        assert_mentions(kvapp_client_error(client), kvapp_err_sentence(KV_ERR_CONDITION));
        assert_int_equal(kvapp_get(client, "k", 1, &reply), KV_ERR_NOT_FOUND);
        assert_mentions(kvapp_client_error(client), kvapp_err_sentence(KV_ERR_NOT_FOUND));
        kvapp_client_free(client);
    }
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(reads_for_any_server_go_to_the_nearest_one),
        cmocka_unit_test(reads_for_the_leader_go_to_the_leader),
        cmocka_unit_test(a_stale_read_reports_its_age),
        cmocka_unit_test(reads_move_on_if_the_nearest_server_is_down),
        cmocka_unit_test(reads_move_on_if_the_nearest_server_is_silent),
        cmocka_unit_test(reads_fail_if_all_servers_are_down),
        cmocka_unit_test(a_get_can_state_its_consistency),
        cmocka_unit_test(an_invalid_consistency_is_rejected),
        cmocka_unit_test(a_request_of_an_invalid_kind_is_rejected),
        cmocka_unit_test(a_missing_key_is_not_explained_by_an_earlier_error),
    };
    return run_client_cases("client_reads", cases, sizeof cases / sizeof cases[0]);
}
