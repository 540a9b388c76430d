/* The client library with servers that stop, are slow, send invalid data or know of no leader. */
#include "client_world.h"

#include <stdio.h>
#include <string.h>

/* ---- leaders that die ---- */

static enum fate apply_first_put_and_die(struct world *world, struct server *server,
                                         const struct command *command)
{
    (void)server;
    if (is_put(command) && puts_seen(world) == 1) {
        world->leader = 2;
        return FATE_APPLY_BREAK;
    }
    return FATE_REPLY;
}

static void a_write_is_applied_once_when_its_leader_dies(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->fate = apply_first_put_and_die;
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(world->puts_applied, 1);
    assert_true(puts_seen(world) >= 2);
    for (unsigned i = 1; i < puts_seen(world); i++) {
        assert_int_equal(nth_put(world, i)->session, nth_put(world, 0)->session);
        assert_int_equal(nth_put(world, i)->sequence, nth_put(world, 0)->sequence);
    }
    assert_int_equal(kvapp_client_leader(world->client), 2);
    uint64_t revision = reply.revision;
    assert_int_equal(get(world, "k", &reply), 0);
    assert_int_equal(reply.revision, revision);
}

static void a_write_without_a_session_is_not_repeated(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->fate = apply_first_put_and_die;
    start_client(world, &(struct kvapp_client_options){.no_session = true});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(puts_seen(world), 1);
    assert_mentions(kvapp_client_error(world->client), world->servers[0].address);
    assert_int_equal(get(world, "k", &reply), 0); /* reads continue */
}

static enum fate lose_leadership_over_first_put(struct world *world, struct server *server,
                                                const struct command *command)
{
    (void)server;
    if (is_put(command) && puts_seen(world) == 1) {
        world->leader = 3;
        return FATE_APPLY_UNKNOWN;
    }
    return FATE_REPLY;
}

static void a_write_with_unknown_outcome_is_sent_again(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->fate = lose_leadership_over_first_put;
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(world->puts_applied, 1);
}

static void an_unknown_outcome_without_a_session_is_reported(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->fate = lose_leadership_over_first_put;
    start_client(world, &(struct kvapp_client_options){.no_session = true});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(puts_seen(world), 1);
    /* The text of the server, without control characters that could change a terminal. */
    assert_mentions(kvapp_client_error(world->client), "lost ? leadership");
}

static enum fate refuse_twice(struct world *world, struct server *server,
                              const struct command *command)
{
    (void)server;
    (void)command;
    return world->sighting_count == 1   ? FATE_BUSY
           : world->sighting_count == 2 ? FATE_NOT_LEADER
                                        : FATE_REPLY;
}

static void a_rejected_write_is_repeated_even_without_a_session(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->fate = refuse_twice;
    start_client(world, &(struct kvapp_client_options){.no_session = true, .backoff_ms = 10});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(world->puts_applied, 1);
}

static void a_server_that_restarts_is_found_again(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    stop_server(&world->servers[0]);
    turn_for_ms(world, 30);
    restart_server(&world->servers[0]);
    assert_int_equal(put(world, "k", "w", &reply), 0);
    assert_int_equal(world->puts_applied, 2);
}

/* ---- nobody leads ---- */

static enum fate elect_after_six(struct world *world, struct server *server,
                                 const struct command *command)
{
    (void)server;
    (void)command;
    if (world->sighting_count > 6) {
        world->leader = 2;
    }
    return FATE_REPLY;
}

static void requests_wait_for_an_election(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->leader = 0;
    start_client(world, &(struct kvapp_client_options){.backoff_ms = 20});
    world->fate = elect_after_six;
    struct kvapp_reply reply;
    uint64_t before = now_ms(world);
    assert_int_equal(get(world, "k", &reply), KV_ERR_NOT_FOUND);
    assert_int_equal(world->leader, 2);
    uint64_t took = now_ms(world) - before;
    assert_in_range(took, 6 * 20, 2000);
    assert_in_range(world->sighting_count, 7, 10);
}

static void requests_time_out_without_an_elected_leader(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->leader = 0;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 300, .backoff_ms = 20});
    struct kvapp_reply reply;
    uint64_t before = now_ms(world);
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_in_range(now_ms(world) - before, 280, 600);
    assert_mentions(kvapp_client_error(world->client), "replied: ask somebody else");
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_TIMEOUT); /* no server executed it */
    assert_in_range(world->sighting_count, 2, 30);
}

static enum fate point_at_each_other(struct world *world, struct server *server,
                                     const struct command *command)
{
    (void)command;
    world->leader = server->id == 1 ? 2 : 1;
    return FATE_REPLY;
}

static void circular_redirects_are_followed_with_pauses(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->fate = point_at_each_other;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 400, .backoff_ms = 20});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_mentions(kvapp_client_error(world->client), "redirects to the leader at 127.0.0.1");
    assert_in_range(world->sighting_count, 4, 60);
}

/* ---- nobody is there ---- */

static void a_timeout_says_why_the_named_leader_is_out_of_reach(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    stop_server(&world->servers[0]);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 400});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_mentions(kvapp_client_error(world->client), world->servers[0].address);
    assert_mentions(kvapp_client_error(world->client), "which this client cannot reach");
    assert_mentions(kvapp_client_error(world->client), "efused");
}

static enum fate redirect_once_and_vanish(struct world *world, struct server *server,
                                          const struct command *command)
{
    (void)command;
    if (server->listener == NULL) {
        return FATE_BREAK;
    }
    io_listener_close(world->io, server->listener);
    server->listener = NULL;
    return FATE_REPLY;
}

static void a_timeout_does_not_blame_the_network_once_all_servers_are_gone(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    stop_server(&world->servers[0]);
    world->fate = redirect_once_and_vanish;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 400, .retries = 1000});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_int_equal(world->sighting_count, 2);
    assert_null(strstr(kvapp_client_error(world->client), "which this client cannot reach"));
}

static void requests_fail_quickly_if_all_servers_are_down(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    for (size_t i = 0; i < 3; i++) {
        stop_server(&world->servers[i]);
    }
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    uint64_t before = now_ms(world);
    assert_int_equal(get(world, "k", &reply), KV_ERR_CONNECTION);
    assert_in_range(now_ms(world) - before, 250, 1000); /* two pauses between three rounds */
    for (size_t i = 0; i < 3; i++) {
        assert_mentions(kvapp_client_error(world->client), world->servers[i].address);
    }
    assert_mentions(kvapp_client_error(world->client), "efused");
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_CONNECTION);
    restart_server(&world->servers[1]);
    world->leader = 2;
    assert_int_equal(put(world, "k", "v", &reply), 0);
}

static enum fate apply_and_vanish(struct world *world, struct server *server,
                                  const struct command *command)
{
    if (!is_put(command)) {
        return FATE_REPLY;
    }
    io_listener_close(world->io, server->listener);
    server->listener = NULL;
    return FATE_APPLY_BREAK;
}

static void a_sent_write_has_an_unknown_outcome_if_all_servers_go_down(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    world->fate = apply_and_vanish;
    start_client(world, &(struct kvapp_client_options){.backoff_ms = 10});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_OUTCOME_UNKNOWN);
    assert_mentions(kvapp_client_error(world->client), world->servers[0].address);
    assert_int_equal(world->puts_applied, 1);
}

/* When a machine or container is down, its name often does not exist either. */
static void a_member_with_an_unknown_host_name_counts_as_down(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    /* A label of a host name has at most 63 bytes, so the resolver does not ask a name server. */
    char name[65] = "";
    memset(name, 'a', 64);
    char cluster[256];
    (void)snprintf(cluster, sizeof cluster, "%s:1,127.0.0.1:%u", name,
                   world->servers[0].port - 1000U);
    struct kvapp_client_options options = {.cluster = cluster, .share_loop_with = world->host};
    assert_int_equal(kvapp_client_new(&options, &world->client), 0);
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    stop_server(&world->servers[0]);
    assert_int_equal(get(world, "k", &reply), KV_ERR_CONNECTION);
    assert_mentions(kvapp_client_error(world->client), "(its host name does not resolve)");
}

/* ---- silence ---- */

static void the_client_leaves_a_stopped_leader_for_a_new_one(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 2000});
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    struct server *first = &world->servers[0];
    for (struct list *link = first->visits.next; link != &first->visits; link = link->next) {
        io_receive_pause(world->io, CONTAINER_OF(link, struct visit, link)->stream);
    }
    first->stopped = true;
    world->leader = 3;
    uint64_t before = now_ms(world);
    assert_int_equal(put(world, "k", "w", &reply), 0);
    assert_in_range(now_ms(world) - before, 100,
                    600); /* a sixteenth of the timeout, and some more */
    assert_int_equal(kvapp_client_leader(world->client), 3);
    assert_int_equal(world->puts_applied, 2);
    before = now_ms(world);
    assert_int_equal(put(world, "k", "x", &reply), 0);
    assert_in_range(now_ms(world) - before, 0, 300);
}

static void a_slow_leader_keeps_its_requests(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->servers[0].delay_us = 400 * 1000;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 800});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_NOT_FOUND);
    assert_int_equal(world->sighting_count, 1);
    assert_int_equal(world->servers[0].accepted, 1);
    assert_true(world->servers[1].status_requests >=
                1); /* the client asked for their status, and they do not lead */
}

static void a_stopped_first_member_does_not_delay_a_client(void **state)
{
    struct world *world = *state;
    start_servers(world, 3);
    world->servers[0].stopped = true;
    world->leader = 2;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 1000});
    struct kvapp_reply reply;
    uint64_t before = now_ms(world);
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_in_range(now_ms(world) - before, 50, 400);
}

static enum fate ignore_all(struct world *world, struct server *server,
                            const struct command *command)
{
    (void)world;
    (void)server;
    (void)command;
    return FATE_IGNORE;
}

static enum fate ignore_puts(struct world *world, struct server *server,
                             const struct command *command)
{
    (void)world;
    (void)server;
    return is_put(command) ? FATE_IGNORE : FATE_REPLY;
}

static void a_timeout_explains_that_earlier_requests_had_no_reply(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->leader = 2;
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 300});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_NOT_FOUND); /* redirected */
    world->fate = ignore_all;
    static struct tracked requests[5000]; /* more than the limit in flight */
    for (unsigned i = 0; i < 5000; i++) {
        track(world, &requests[i], KVAPP_GET, i);
    }
    while (requests[4999].done == 0) {
        assert_int_equal(kvapp_client_run(world->client, 100), 0);
    }
    assert_int_equal(requests[4999].status, KV_ERR_TIMEOUT);
    assert_mentions(kvapp_client_error(world->client), world->servers[1].address);
    assert_mentions(kvapp_client_error(world->client), "was busy with earlier requests");
}

static void
a_silent_server_causes_a_timeout_for_reads_and_an_unknown_outcome_for_writes(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 200});
    struct kvapp_reply reply;
    world->fate = ignore_all;
    uint64_t before = now_ms(world);
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_in_range(now_ms(world) - before, 190, 400);
    assert_mentions(kvapp_client_error(world->client), "is connected but does not reply");
    assert_mentions(kvapp_client_error(world->client), world->servers[0].address);
    world->fate = ignore_puts;
    before = now_ms(world);
    assert_int_equal(put(world, "k", "v", &reply), KV_ERR_OUTCOME_UNKNOWN);
    assert_in_range(now_ms(world) - before, 190, 400);
    /* The write that timed out is below the low-water mark, because the client does not need its
     * reply any more. */
    world->fate = NULL;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_int_equal(nth_put(world, 1)->sequence, 2);
    assert_int_equal(nth_put(world, 1)->acknowledged, 1);
}

static void a_late_reply_is_ignored(void **state)
{
    struct world *world = *state;
    static struct tracked gets[2];
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 800});
    /* The first reply arrives in time. It shows shortly before the second timeout that the server
     * is not silent, so the connection stays open until the second reply. */
    world->servers[0].delay_us = 700 * 1000;
    track(world, &gets[0], KVAPP_GET, 0);
    turn_for_ms(world, 30);
    world->servers[0].delay_us = 1000 * 1000;
    track(world, &gets[1], KVAPP_GET, 1);
    turn_for_ms(world, 900);
    assert_int_equal(gets[0].status, KV_ERR_NOT_FOUND);
    assert_int_equal(gets[1].status, KV_ERR_TIMEOUT);
    world->servers[0].delay_us = 0;
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "new", &reply), 0);
    turn_for_ms(world, 200);
    assert_int_equal(gets[1].done, 1);
    assert_int_equal(get(world, "k", &reply), 0);
    assert_memory_equal(reply.data, "new", 3);
    assert_int_equal(world->servers[0].accepted, 1);
}

static void a_connection_is_replaced_after_two_silent_timeouts(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 200});
    world->fate = ignore_all;
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    assert_int_equal(get(world, "k", &reply), KV_ERR_TIMEOUT);
    world->fate = NULL;
    assert_int_equal(get(world, "k", &reply), KV_ERR_NOT_FOUND);
    assert_int_equal(world->servers[0].accepted, 2);
}

static bool wants_to_stop(void *context)
{
    return *(const bool *)context;
}

static void a_client_works_after_an_interrupted_call(void **state)
{
    struct world *world = *state;
    bool stops = false;
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){.timeout_ms = 60 * 1000});
    kvapp_client_interrupt_when(world->client, wants_to_stop, &stops);
    struct kvapp_reply reply;
    assert_int_equal(put(world, "k", "v", &reply), 0);
    world->fate = ignore_all;
    stops = true;
    assert_int_equal(get(world, "k", &reply), KV_ERR_STOPPED);
    assert_int_equal(put(world, "k", "w", &reply), KV_ERR_OUTCOME_UNKNOWN);
    assert_true(reply.session != 0);
    world->fate = NULL;
    stops = false;
    assert_int_equal(get(world, "k", &reply), 0);
}

/* ---- nonsense ---- */

static enum fate garbage_from_the_first(struct world *world, struct server *server,
                                        const struct command *command)
{
    (void)world;
    (void)command;
    return server->id == 1 ? FATE_GARBAGE : FATE_REPLY;
}

static void a_server_that_sends_invalid_frames_is_left(void **state)
{
    struct world *world = *state;
    start_servers(world, 2);
    world->leader = 2;
    world->fate = garbage_from_the_first;
    start_client(world, &(struct kvapp_client_options){0});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_NOT_FOUND);
    assert_int_equal(world->servers[0].accepted, 1);
}

static void invalid_frames_are_reported_if_no_server_works(void **state)
{
    struct world *world = *state;
    start_servers(world, 1);
    world->fate = garbage_from_the_first;
    start_client(world, &(struct kvapp_client_options){.backoff_ms = 10});
    struct kvapp_reply reply;
    assert_int_equal(get(world, "k", &reply), KV_ERR_CONNECTION);
    assert_mentions(kvapp_client_error(world->client), "sent an invalid reply");
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(a_write_is_applied_once_when_its_leader_dies),
        cmocka_unit_test(a_write_without_a_session_is_not_repeated),
        cmocka_unit_test(a_write_with_unknown_outcome_is_sent_again),
        cmocka_unit_test(an_unknown_outcome_without_a_session_is_reported),
        cmocka_unit_test(a_rejected_write_is_repeated_even_without_a_session),
        cmocka_unit_test(a_server_that_restarts_is_found_again),
        cmocka_unit_test(requests_wait_for_an_election),
        cmocka_unit_test(requests_time_out_without_an_elected_leader),
        cmocka_unit_test(circular_redirects_are_followed_with_pauses),
        cmocka_unit_test(a_timeout_says_why_the_named_leader_is_out_of_reach),
        cmocka_unit_test(a_timeout_does_not_blame_the_network_once_all_servers_are_gone),
        cmocka_unit_test(requests_fail_quickly_if_all_servers_are_down),
        cmocka_unit_test(a_sent_write_has_an_unknown_outcome_if_all_servers_go_down),
        cmocka_unit_test(a_member_with_an_unknown_host_name_counts_as_down),
        cmocka_unit_test(the_client_leaves_a_stopped_leader_for_a_new_one),
        cmocka_unit_test(a_slow_leader_keeps_its_requests),
        cmocka_unit_test(a_stopped_first_member_does_not_delay_a_client),
        cmocka_unit_test(a_timeout_explains_that_earlier_requests_had_no_reply),
        cmocka_unit_test(
            a_silent_server_causes_a_timeout_for_reads_and_an_unknown_outcome_for_writes),
        cmocka_unit_test(a_late_reply_is_ignored),
        cmocka_unit_test(a_connection_is_replaced_after_two_silent_timeouts),
        cmocka_unit_test(a_client_works_after_an_interrupted_call),
        cmocka_unit_test(a_server_that_sends_invalid_frames_is_left),
        cmocka_unit_test(invalid_frames_are_reported_if_no_server_works),
    };
    return run_client_cases("client_failures", cases, sizeof cases / sizeof cases[0]);
}
