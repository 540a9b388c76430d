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
    start_traced_client(world, &told);
    assert_int_equal(put(world, "k", "v", &reply), 0); /* without the steps of its session */
    assert_string_equal(told.text, "received by server 1 0; answered 25; ");
    told.text[0] = '\0';
    assert_int_equal(get(world, "k", &reply), 0);
    assert_string_equal(told.text, "received by server 1 0; answered 25; ");

    told.text[0] = '\0';
    kvapp_client_trace(world->client, NULL, NULL);
    assert_int_equal(get(world, "k", &reply), 0);
    assert_string_equal(told.text, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_tells_the_steps_of_each_request),
    };
    return run_client_cases("client_trace", tests, sizeof tests / sizeof tests[0]);
}
