/* Parts of the client library without servers: routes, the low-water mark, the order of requests,
 * and the effects of a client on its process. */
#include "client/requests.h"
#include "client/route.h"
#include "client/session.h"
#include "kvapp/client.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

/* ---- leader ---- */

static void members_that_fail_are_tried_in_turn_at_once(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 3, 3, 100);
    route_request_served(&route, 1);
    assert_int_equal(route.id, 1);
    assert_int_equal(route_connection_failed(&route, false).pause_ms, 0);
    assert_int_equal(route.target, 1);
    assert_int_equal(route.id, 0);
    assert_int_equal(route_connection_failed(&route, false).pause_ms, 0);
    assert_int_equal(route_connection_failed(&route, false).pause_ms, 0);
    assert_int_equal(route.target, 0);
    assert_int_equal(route_connection_failed(&route, false).pause_ms, 200);
}

static void requests_fail_after_enough_rounds_of_refusals(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 2, 3, 100);
    assert_int_equal(route_connection_failed(&route, true).pause_ms, 0);
    assert_int_equal(route_connection_failed(&route, true).pause_ms, 100);
    assert_int_equal(route_connection_failed(&route, true).pause_ms, 0);
    assert_int_equal(route_connection_failed(&route, true).pause_ms, 200);
    assert_false(route_connection_failed(&route, true).give_up);
    assert_true(route_connection_failed(&route, true).give_up);
    /* The count starts again. */
    assert_false(route_connection_failed(&route, true).give_up);
    assert_int_equal(route_connection_failed(&route, true).pause_ms, 100);
}

static void any_reply_resets_the_count_of_refusals(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 2, 1, 100);
    for (int i = 0; i < 20; i++) {
        assert_false(route_connection_failed(&route, true).give_up);
        assert_false(route_no_leader(&route).give_up);
        assert_false(route_redirected(&route, 0, 1).give_up);
    }
}

static void pauses_double_up_to_a_second_until_a_request_is_served(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 3, 3, 100);
    uint32_t last = 0;
    for (int i = 0; i < 60; i++) {
        uint32_t pause = route_no_leader(&route).pause_ms;
        assert_true(pause >= last);
        last = pause;
    }
    assert_int_equal(last, 1000);
    route_request_served(&route, 2);
    assert_int_equal(route_no_leader(&route).pause_ms, 100);
}

static void redirects_are_followed_at_once_until_they_go_in_circles(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 2, 3, 100);
    assert_int_equal(route_redirected(&route, 5, 9).pause_ms, 0);
    assert_int_equal(route.target, 5);
    assert_int_equal(route.id, 9);
    assert_int_equal(route_redirected(&route, 0, 1).pause_ms, 0);
    assert_true(route_redirected(&route, 5, 9).pause_ms > 0);
    /* After a learned server, the search continues with the list. */
    (void)route_connection_failed(&route, true);
    assert_int_equal(route.target, 1);
}

static void a_redirect_to_a_dead_server_does_not_hide_other_members(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 4, 3, 100);
    unsigned asked = 0;
    for (int i = 0; i < 8; i++) {
        asked |= 1u << route.target;
        if (route.target == 2) {
            (void)route_redirected(&route, 1, 9);
        } else {
            (void)route_connection_failed(&route, true);
        }
    }
    assert_int_equal(asked, 15);
}

static void a_busy_leader_stays_the_target(void **state)
{
    (void)state;
    struct route route;
    route_init(&route, 3, 3, 50);
    route_request_served(&route, 1);
    assert_int_equal(route_server_busy(&route).pause_ms, 50);
    assert_int_equal(route.target, 0);
    assert_int_equal(route.id, 1);
}

/* ---- session ---- */

static void the_low_water_mark_waits_for_the_oldest_write(void **state)
{
    (void)state;
    struct session session;
    struct session_write writes[3];
    session_init(&session);
    session_opening(&session);
    session_opened(&session, 77);
    assert_int_equal(session_acknowledged(&session), 0);
    for (unsigned i = 0; i < 3; i++) {
        session_write_init(&writes[i]);
        session_assign(&session, &writes[i]);
        assert_int_equal(writes[i].sequence, i + 1);
        assert_int_equal(writes[i].session, 77);
    }
    session_release(&writes[1]);
    assert_int_equal(session_acknowledged(&session), 0);
    session_release(&writes[0]);
    assert_int_equal(session_acknowledged(&session), 2);
    session_release(&writes[2]);
    assert_int_equal(session_acknowledged(&session), 3);
}

static void a_session_numbers_no_more_writes_than_servers_store_replies(void **state)
{
    (void)state;
    static struct session_write writes[SESSION_WINDOW_MAX];
    struct session session;
    session_init(&session);
    session_opening(&session);
    session_opened(&session, 1);
    for (size_t i = 0; i < SESSION_WINDOW_MAX; i++) {
        assert_true(session_has_room(&session));
        session_write_init(&writes[i]);
        session_assign(&session, &writes[i]);
    }
    assert_false(session_has_room(&session));
    session_release(&writes[1]); /* the oldest write still holds the low-water mark */
    assert_false(session_has_room(&session));
    session_release(&writes[0]);
    assert_true(session_has_room(&session));
}

static void writes_of_a_lost_session_do_not_hold_the_low_water_mark_back(void **state)
{
    (void)state;
    struct session session;
    struct session_write old;
    struct session_write new;
    session_init(&session);
    session_opening(&session);
    session_opened(&session, 1);
    session_write_init(&old);
    session_assign(&session, &old);
    session_lost(&session, 5); /* another session */
    assert_int_equal(session.state, SESSION_OPEN);
    session_lost(&session, 1);
    assert_int_equal(session.state, SESSION_NONE);
    assert_int_equal(old.sequence, 1);
    session_opening(&session);
    session_opened(&session, 2);
    session_write_init(&new);
    session_assign(&session, &new);
    session_release(&new);
    assert_int_equal(session_acknowledged(&session), 1);
    session_release(&old);
    assert_int_equal(old.sequence, 0);
}

/* ---- pending ---- */

static struct pending_request *take(struct requests *pool)
{
    struct command command = {.operation = OPERATION_GET};
    return requests_add(pool, &command, KVAPP_READS_DEFAULT, NULL, NULL);
}

static void requests_return_to_their_place_in_the_queue(void **state)
{
    (void)state;
    enum { COUNT = 200 };
    struct requests requests;
    requests_init(&requests);
    struct pending_request *all[COUNT];
    struct list sent;
    list_init(&sent);
    for (size_t i = 0; i < COUNT; i++) {
        all[i] = take(&requests);
    }
    for (size_t i = 0; i < COUNT - 1; i++) {
        assert_ptr_equal(requests_next(&requests, ROUTE_LEADER), all[i]);
        requests_mark_sent(&requests, all[i], NULL, &sent);
    }
    /* 7 and 199 have no common divisor, so this visits every request once, out of order. */
    for (size_t i = 0; i < COUNT - 1; i++) {
        requests_requeue(&requests, all[i * 7 % (COUNT - 1)]);
    }
    assert_true(list_empty(&sent));
    for (size_t i = 0; i < COUNT; i++) {
        assert_ptr_equal(requests_next(&requests, ROUTE_LEADER), all[i]);
        assert_ptr_equal(requests_oldest(&requests), all[i]);
        requests_remove(&requests, all[i]);
    }
    assert_null(requests_next(&requests, ROUTE_LEADER));
    requests_done(&requests);
}

static void reads_for_any_server_do_not_wait_for_the_leader(void **state)
{
    (void)state;
    struct requests requests;
    requests_init(&requests);
    struct command command = {.operation = OPERATION_GET};
    struct pending_request *pending[KVAPP_READS_COUNT];
    for (int reads = 0; reads < KVAPP_READS_COUNT; reads++) {
        pending[reads] = requests_add(&requests, &command, (enum kvapp_reads)reads, NULL, NULL);
    }
    assert_ptr_equal(requests_next(&requests, ROUTE_LEADER), pending[KVAPP_READS_DEFAULT]);
    assert_ptr_equal(requests_next(&requests, ROUTE_ANY), pending[KVAPP_READS_LINEARIZABLE]);
    requests_remove(&requests, pending[KVAPP_READS_LINEARIZABLE]);
    assert_ptr_equal(requests_next(&requests, ROUTE_ANY), pending[KVAPP_READS_STALE]);
    struct list sent;
    list_init(&sent);
    requests_mark_sent(&requests, pending[KVAPP_READS_STALE], NULL, &sent);
    assert_null(requests_next(&requests, ROUTE_ANY));
    requests_requeue(&requests, pending[KVAPP_READS_STALE]);
    assert_ptr_equal(requests_next(&requests, ROUTE_ANY), pending[KVAPP_READS_STALE]);
    requests_remove(&requests, pending[KVAPP_READS_STALE]);
    requests_remove(&requests, pending[KVAPP_READS_DEFAULT]);
    requests_remove(&requests, pending[KVAPP_READS_LEADER]);
    requests_remove(&requests, pending[KVAPP_READS_LEASE]);
    requests_done(&requests);
}

static void a_reply_only_matches_the_last_send_of_its_request(void **state)
{
    (void)state;
    struct requests requests;
    requests_init(&requests);
    struct list sent;
    list_init(&sent);
    struct pending_request *pending = take(&requests);
    requests_mark_sent(&requests, pending, NULL, &sent);
    uint64_t first = pending->request_id;
    assert_ptr_equal(requests_find(&requests, first), pending);
    requests_requeue(&requests, pending);
    assert_null(requests_find(&requests, first));
    requests_mark_sent(&requests, pending, NULL, &sent);
    assert_int_not_equal(pending->request_id, first);
    assert_null(requests_find(&requests, first));
    assert_ptr_equal(requests_find(&requests, pending->request_id), pending);
    requests_remove(&requests, pending);
    assert_null(requests_find(&requests, 0));
    requests_done(&requests);
}

/* ---- the process ---- */

static void on_broken_pipe(int number)
{
    (void)number;
}

static void a_broken_pipe_does_not_end_the_process_and_a_handler_for_it_stays(void **state)
{
    (void)state;
    static void (*const before[])(int) = {SIG_DFL, on_broken_pipe};
    static void (*const after[])(int) = {SIG_IGN, on_broken_pipe};
    for (size_t i = 0; i < 4; i++) {
        const struct kvapp_client_options options = {.cluster = "127.0.0.1:1",
                                                     .portable_io = i >= 2};
        struct kvapp_client *client = NULL;
        assert_true(signal(SIGPIPE, before[i % 2]) != SIG_ERR);
        assert_int_equal(kvapp_client_new(&options, &client), 0);
        kvapp_client_free(client);
        assert_true(signal(SIGPIPE, SIG_DFL) == after[i % 2]);
    }
}

/* Otherwise a connection could get its number and receive what the program prints. */
static void a_closed_standard_stream_is_occupied(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        const struct kvapp_client_options options = {.cluster = "127.0.0.1:1",
                                                     .portable_io = i == 1};
        struct kvapp_client *client = NULL;
        assert_int_equal(close(STDIN_FILENO), 0);
        assert_int_equal(kvapp_client_new(&options, &client), 0);
        kvapp_client_free(client);
        assert_int_not_equal(fcntl(STDIN_FILENO, F_GETFD), -1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_that_fail_are_tried_in_turn_at_once),
        cmocka_unit_test(requests_fail_after_enough_rounds_of_refusals),
        cmocka_unit_test(any_reply_resets_the_count_of_refusals),
        cmocka_unit_test(pauses_double_up_to_a_second_until_a_request_is_served),
        cmocka_unit_test(redirects_are_followed_at_once_until_they_go_in_circles),
        cmocka_unit_test(a_redirect_to_a_dead_server_does_not_hide_other_members),
        cmocka_unit_test(a_busy_leader_stays_the_target),
        cmocka_unit_test(the_low_water_mark_waits_for_the_oldest_write),
        cmocka_unit_test(a_session_numbers_no_more_writes_than_servers_store_replies),
        cmocka_unit_test(writes_of_a_lost_session_do_not_hold_the_low_water_mark_back),
        cmocka_unit_test(requests_return_to_their_place_in_the_queue),
        cmocka_unit_test(reads_for_any_server_do_not_wait_for_the_leader),
        cmocka_unit_test(a_reply_only_matches_the_last_send_of_its_request),
        cmocka_unit_test(a_broken_pipe_does_not_end_the_process_and_a_handler_for_it_stays),
        cmocka_unit_test(a_closed_standard_stream_is_occupied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
