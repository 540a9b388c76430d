/* The client library with a user: the login on each connection, and servers that refuse it. */
#include "client_world.h"

#include <string.h>

static const struct kvapp_client_options alice = {
    .user = "alice", .password = "secret", .backoff_ms = 10};

static unsigned logins(const struct world *world)
{
    unsigned count = 0;
    for (size_t i = 0; i < world->server_count; i++) {
        count += world->servers[i].logins;
    }
    return count;
}

static void each_connection_logs_in_before_its_first_request(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->leader = 2;
    start_client(world, &alice);
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(get(world, "k", &reply), 0);
    assert_string_equal(world->logged_in, "alice:secret");
    assert_int_equal(world->servers[0].logins, 1);
    assert_int_equal(world->servers[1].logins, 1); /* after the redirect */
    assert_int_equal(world->servers[2].logins, 0);
}

static void a_password_alone_is_that_of_the_default_user(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){.password = "secret"});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_string_equal(world->logged_in, "default:secret");
}

static void a_client_without_a_user_does_not_log_in(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(logins(world), 0);
}

static void a_wrong_password_is_sent_once_and_fails_everything(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->login_status = KV_ERR_LOGIN;
    start_client(world, &alice);
    struct tracked requests[3];
    track(world, &requests[0], KVAPP_PUT, 0);
    track(world, &requests[1], KVAPP_GET, 1);
    track(world, &requests[2], KVAPP_PUT, 2);
    turn_for_ms(world, 100);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(requests[i].done, 1);
        assert_int_equal(requests[i].status, KV_ERR_LOGIN);
    }
    assert_int_equal(logins(world), 1);
    assert_int_equal(world->sighting_count, 0);
    assert_mentions(kvapp_client_error(world->client), "refuses the login as alice");
    world->login_status = 0;
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0); /* The client can be used again. */
}

static void a_server_that_never_answers_the_login_is_left(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->servers[0].stopped = true;
    world->leader = 2;
    start_client(world, &alice);
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(kvapp_client_leader(world->client), 2);
}

static void a_status_that_the_user_may_not_see_is_not_waited_for(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->status_refusal = KV_ERR_LOGIN;
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_member members[9];
    size_t count;
    const uint64_t start_ms = now_ms(world);
    assert_int_equal(kvapp_status(world->client, 3000, members, &count), 0);
    assert_true(now_ms(world) - start_ms < 2000);
    assert_false(members[0].reachable);
    assert_mentions(kvapp_client_error(world->client), kvapp_err_sentence(KV_ERR_LOGIN));
}

/* ---- servers that refuse a connection, for example because they require TLS ---- */

static void a_server_that_refuses_clients_is_left_for_another_one(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->servers[0].refusal = "not like this";
    world->leader = 2;
    start_client(world, &(struct kvapp_client_options){.no_session = true, .backoff_ms = 10});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(world->puts_applied, 1);
}

static void a_write_that_all_servers_refuse_was_not_applied(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->servers[0].refusal = world->servers[1].refusal = "not like this";
    start_client(world, &(struct kvapp_client_options){.no_session = true, .backoff_ms = 10});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_CONNECTION);
    assert_mentions(kvapp_client_error(world->client), "not like this");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_connection_logs_in_before_its_first_request),
        cmocka_unit_test(a_password_alone_is_that_of_the_default_user),
        cmocka_unit_test(a_client_without_a_user_does_not_log_in),
        cmocka_unit_test(a_wrong_password_is_sent_once_and_fails_everything),
        cmocka_unit_test(a_server_that_never_answers_the_login_is_left),
        cmocka_unit_test(a_status_that_the_user_may_not_see_is_not_waited_for),
        cmocka_unit_test(a_server_that_refuses_clients_is_left_for_another_one),
        cmocka_unit_test(a_write_that_all_servers_refuse_was_not_applied),
    };
    return run_client_cases("client_login", tests, sizeof tests / sizeof tests[0]);
}
