/* The leader's queue of waits (cluster/waits/wait_queue.h): what it offers to whom, and what it
 * does with messages that arrive late. */
#include "cluster/node.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/write_queue.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TERM = 5, SERVER = 2, OTHER_SERVER = 3, WAIT_ID = 77, NOT_LATE_MS = 1000 * 1000 };

/* A leader, and what it has sent to the server whose client waits. */
struct leader {
    struct kvapp_node *node;
    struct send_buffer out;
    struct send_buffer other_out; /* to the other server */
    struct buf command;
};

static struct send_buffer *send_buffer_of(struct peers *peers, uint64_t id)
{
    struct leader *leader = (struct leader *)peers;
    if (id == OTHER_SERVER) {
        return &leader->other_out;
    }
    assert_int_equal(id, SERVER);
    return &leader->out;
}

static bool find_no_peer(const struct peers *peers, uint64_t id, struct peer_view *ret_view)
{
    (void)peers;
    (void)id;
    *ret_view = (struct peer_view){0};
    return false;
}

static const struct node_callbacks callbacks = {.send_buffer = send_buffer_of,
                                                .find_peer = find_no_peer};

/* Makes a command with two arguments. */
static struct buf make_command(const char *name, const char *second, uint64_t wait)
{
    struct buf out = {0};
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string("queue"));
    buf_put_sized(&arguments, slice_of_string(second));
    const struct command command = {
        .operation = OPERATION_CALL,
        .number = command_row_named(slice_of_string(name))->number,
        .last = (int64_t)wait,
        .arguments = buf_slice(&arguments),
    };
    command_encode(&command, &out);
    buf_done(&arguments);
    return out;
}

static int set_up(void **state)
{
    char reason[200];
    struct leader *leader = calloc(1, sizeof *leader);
    struct kvapp_node *node = node_allocate();
    leader->node = node;
    assert_int_equal(io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &node->io), 0);
    node->shared = (struct shared){
        .io = node->io,
        .config = &node->config,
        .options = &node->options,
        .trace = &node->trace,
        .callbacks = &callbacks,
        .peers = (struct peers *)leader,
    };
    list_init(&node->callers);
    node->machine.kv = kv_new(&kv_options_default);
    send_buffer_init(&leader->out, node->io, 0, NULL);
    send_buffer_init(&leader->other_out, node->io, 0, NULL);
    wait_queue_init(&node->waits->queue, node);
    node->waits->queue.term = TERM;
    node->waits->queue.has_begun = true;
    leader->command = make_command("blpop", "0", WAIT_ID);
    node->config.timing.heartbeat_ms = NOT_LATE_MS;
    *state = leader;
    return 0;
}

static int tear_down(void **state)
{
    struct leader *leader = *state;
    wait_queue_done(&leader->node->waits->queue);
    send_buffer_done(&leader->out);
    send_buffer_done(&leader->other_out);
    buf_done(&leader->node->queue->writes.records);
    kv_free(leader->node->machine.kv);
    io_free(leader->node->io);
    buf_done(&leader->command);
    free(leader->node);
    free(leader);
    return 0;
}

/* Tells the leader of the wait, and returns how many waits it then knows. */
static size_t tell(struct leader *leader, uint64_t term)
{
    const struct wait_message message = {
        .id = WAIT_ID,
        .term = term,
        .takes_offers = true,
        .command = buf_slice(&leader->command),
    };
    wait_queue_add(leader->node, SERVER, &message);
    return leader->node->waits->queue.waits.count;
}

static void a_message_of_an_earlier_term_is_dropped(void **state)
{
    struct leader *leader = *state;
    assert_int_equal(tell(leader, TERM - 1), 0);
    assert_int_equal(tell(leader, TERM), 1);
}

/* ---- offers ---- */

/* Counts the answers that the leader gives without a log entry. */
static void count_answer(struct caller *caller, const struct request *request,
                         const struct result *result)
{
    (void)request;
    assert_true(reply_is_null(&result->reply));
    caller->write_index++;
}

/* A client of the server waits. */
static void add(struct leader *leader, uint64_t server, uint64_t id, uint64_t waited_ms)
{
    struct buf command = make_command("blpop", "0", id);
    const struct wait_message message = {.id = id,
                                         .term = TERM,
                                         .waited_ms = waited_ms,
                                         .takes_offers = true,
                                         .command = buf_slice(&command)};
    wait_queue_add(leader->node, server, &message);
    wait_queue_serve(leader->node);
    buf_done(&command);
}

/* Stores an element. Returns the entry whose element waiting clients may get, or 0. */
static uint64_t push(struct leader *leader)
{
    struct reply reply;
    struct buf command = make_command("rpush", "element", 0);
    const uint64_t index = kv_applied_index(leader->node->machine.kv) + 1;
    kv_apply(leader->node->machine.kv, index, 0, buf_slice(&command), &reply);
    const uint64_t cause = wait_queue_written(leader->node, index);
    wait_queue_serve(leader->node);
    buf_done(&command);
    return cause;
}

/* The server answers with the client's command. Returns whether it must not be logged now. */
static bool take(struct leader *leader, struct caller *caller, uint64_t id)
{
    struct buf command = make_command("blpop", "0", id);
    const struct request request = {.caller = caller, .id = id, .size = (uint32_t)command.size};
    request_accept(&request);
    const bool is_kept = wait_queue_answers(leader->node, &request, buf_slice(&command));
    wait_queue_serve(leader->node);
    buf_done(&command);
    return is_kept;
}

static void expect_offers(struct send_buffer *out, uint64_t first, uint64_t second)
{
    struct buf expected = {0};
    for (size_t i = 0; i < 2; i++) {
        const struct wait_offer offer = {.id = i == 0 ? first : second};
        if (offer.id != 0) {
            wait_offer_encode(&offer, &expected);
        }
    }
    assert_true(slice_equal(buf_slice(&out->ready), buf_slice(&expected)));
    buf_clear(&out->ready);
    buf_done(&expected);
}

static void each_element_is_offered_to_the_longest_wait(void **state)
{
    struct leader *leader = *state;
    add(leader, SERVER, 1, 10);
    add(leader, OTHER_SERVER, 2, 5000);
    add(leader, SERVER, 3, 20);
    assert_int_equal(push(leader), 1);
    expect_offers(&leader->out, 0, 0);
    expect_offers(&leader->other_out, 2, 0);
    (void)push(leader);
    expect_offers(&leader->out, 3, 0);
    (void)push(leader);
    expect_offers(&leader->out, 1, 0);
    (void)push(leader);
    expect_offers(&leader->out, 0, 0);
}

/* A server that does not answer may hang. If it answers later, its client may still get an element.
 */
static void an_element_goes_to_the_next_when_a_server_does_not_answer(void **state)
{
    struct leader *leader = *state;
    leader->node->config.timing.heartbeat_ms = 0; /* Every offer is late at once. */
    add(leader, SERVER, 1, 20);
    add(leader, OTHER_SERVER, 2, 10);
    (void)push(leader);
    expect_offers(&leader->out, 1, 0);
    assert_int_equal(wait_queue_oldest_cause(&leader->node->waits->queue), 1);
    wait_queue_serve(leader->node);
    expect_offers(&leader->out, 0, 0);
    expect_offers(&leader->other_out, 2, 0);
    assert_int_equal(leader->node->waits->queue.waits.count, 2);
}

static void an_offer_that_may_be_lost_is_made_again(void **state)
{
    struct leader *leader = *state;
    add(leader, SERVER, 1, 20);
    (void)push(leader);
    expect_offers(&leader->out, 1, 0);
    add(leader, SERVER, 1, 30); /* The server has connected again. */
    expect_offers(&leader->out, 1, 0);
    assert_int_equal(leader->node->waits->queue.waits.count, 1);
}

static void a_client_that_gives_up_leaves_its_element_to_the_next(void **state)
{
    struct leader *leader = *state;
    add(leader, SERVER, 1, 20);
    add(leader, OTHER_SERVER, 2, 10);
    (void)push(leader);
    wait_queue_give_up(leader->node, 1);
    wait_queue_give_up(leader->node, 1); /* The message may come twice. */
    wait_queue_serve(leader->node);
    expect_offers(&leader->other_out, 2, 0);
    /* The reply to the push still waits for this client. */
    assert_int_equal(wait_queue_oldest_cause(&leader->node->waits->queue), 1);
}

static size_t queued_writes(const struct leader *leader)
{
    struct request_queue queue = leader->node->queue->writes;
    struct request request;
    struct slice command;
    size_t count = 0;
    while (request_queue_peek(&queue, &request, &command)) {
        request_queue_take(&queue);
        count++;
    }
    return count;
}

/* Answers to offers may come in any order. */
static void the_longest_wait_gets_the_first_element(void **state)
{
    struct leader *leader = *state;
    struct caller caller;
    caller_init(&caller, leader->node, count_answer);
    add(leader, SERVER, 1, 20);
    add(leader, OTHER_SERVER, 2, 10);
    (void)push(leader);
    (void)push(leader);
    assert_true(take(leader, &caller, 2));
    assert_int_equal(queued_writes(leader), 0);
    assert_false(
        take(leader, &caller, 1)); /* This command is logged now, and the other one after it. */
    assert_int_equal(queued_writes(leader), 1);
    assert_int_equal(caller.write_index, 0);
    caller_done(&caller);
}

static void a_command_that_would_find_nothing_is_answered_without_an_entry(void **state)
{
    struct leader *leader = *state;
    struct caller caller;
    caller_init(&caller, leader->node, count_answer);
    assert_true(take(leader, &caller, 1));
    assert_int_equal(caller.write_index, 1);
    (void)push(leader);
    assert_false(take(leader, &caller, 1));
    assert_int_equal(caller.write_index, 1);
    caller_done(&caller);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_message_of_an_earlier_term_is_dropped, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_element_is_offered_to_the_longest_wait, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_element_goes_to_the_next_when_a_server_does_not_answer,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_offer_that_may_be_lost_is_made_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_client_that_gives_up_leaves_its_element_to_the_next,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_longest_wait_gets_the_first_element, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_command_that_would_find_nothing_is_answered_without_an_entry, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
