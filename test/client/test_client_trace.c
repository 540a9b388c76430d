/* The client library, when it asks servers what they do for each request. */
#include "client_world.h"

#include <stdio.h>
#include <string.h>

/* What kvapp_client_trace has told: "text after_us; ...". */
struct told {
    char text[512];
};

static void on_step(void *context, const struct kvapp_step *step)
{
    struct told *told = context;
    const size_t used = strlen(told->text);
    (void)snprintf(told->text + used, sizeof told->text - used, "%s %u; ", step->text,
                   (unsigned)step->after_us);
}

static void start_traced_client(struct world *world, struct told *told)
{
    start_client(world, &(struct kvapp_client_options){.backoff_ms = 10});
    kvapp_client_trace(world->client, on_step, told);
}

static void a_server_tells_the_steps_of_each_request(void **state)
{
    struct world *world = *state;
    struct told told = {""};
    struct kvapp_reply reply;
    start_servers(world, 1);
    world->version = "0.3.0";
    start_traced_client(world, &told);
    assert_int_equal(put(world, "k", "v", &reply), 0); /* without the steps of its session */
    assert_string_equal(told.text, "received by server 1 0; answered 25; ");
    told.text[0] = '\0';
    assert_int_equal(get(world, "k", &reply), 0);
    assert_string_equal(told.text, "received by server 1 0; answered 25; ");
    assert_int_equal(world->servers[0].status_requests, 1); /* for the version */

    told.text[0] = '\0';
    kvapp_client_trace(world->client, NULL, NULL);
    assert_int_equal(get(world, "k", &reply), 0);
    assert_string_equal(told.text, "");
}

static void each_server_is_asked_for_its_version_first(void **state)
{
    struct world *world = *state;
    struct told told = {""};
    struct kvapp_reply reply;
    start_servers(world, 2);
    world->leader = 2;
    world->version = "1.0";
    start_traced_client(world, &told);
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(world->servers[0].status_requests, 1);
    assert_int_equal(world->servers[1].status_requests, 1); /* after the redirect */
}

static void a_server_that_is_too_old_gets_no_request(void **state)
{
    struct world *world = *state;
    struct told told = {""};
    struct kvapp_reply reply;
    start_servers(world, 1);
    world->version = "0.2.0";
    start_traced_client(world, &told);
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_VERSION);
    assert_mentions(kvapp_client_error(world->client), "runs kvapp 0.2.0");
    assert_int_equal(world->servers[0].requests, 0);
    assert_int_equal(get(world, "k", &reply), KV_ERR_VERSION); /* not a timeout */
}

static void a_server_that_does_not_tell_its_version_gets_no_request(void **state)
{
    struct world *world = *state;
    struct told told = {""};
    struct kvapp_reply reply;
    start_servers(world, 1);
    world->status_refusal = KV_ERR_LOGIN;
    start_traced_client(world, &told);
    assert_int_equal(get(world, "k", &reply), KV_ERR_LOGIN);
    assert_int_equal(world->servers[0].requests, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_tells_the_steps_of_each_request),
        cmocka_unit_test(each_server_is_asked_for_its_version_first),
        cmocka_unit_test(a_server_that_is_too_old_gets_no_request),
        cmocka_unit_test(a_server_that_does_not_tell_its_version_gets_no_request),
    };
    return run_client_cases("client_trace", tests, sizeof tests / sizeof tests[0]);
}
