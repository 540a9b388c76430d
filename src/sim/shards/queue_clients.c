/*
 * Plain clients that push numbered elements to a list, and take them with BLPOP. No element may
 * arrive twice, and each pop without a definite reply excuses one that never arrives. The clients
 * often move on to a list in another slot, so that these excuses do not add up.
 */
#include "sim/shards/run.h"

#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>

enum { QUEUE_CLIENTS = 3, ELEMENTS_PER_QUEUE = 12, PUSH_PERCENT = 45, BLOCK_MS_MAX = 900 };

struct push {
    uint64_t sent_step;
    uint64_t pushed_step; /* of the acknowledgment; 0: there was none */
    bool is_refused;
    bool has_arrived;
};

struct queue {
    char name[KEY_NAME_SIZE];
    uint64_t losses;       /* of the run, when the queue was made */
    bool is_checked;       /* No shard was being renewed then. */
    bool is_drained;       /* It was empty after its last push had begun. */
    size_t open_pop_count; /* those that are under way, or whose outcome is unknown */
    size_t count;
    struct push elements[ELEMENTS_PER_QUEUE];
};

struct queue_client {
    struct tcp_link link;
    struct queue *queue;
    struct push *pushed; /* NULL: the request is a pop */
    uint64_t began_step;
};

struct queue_clients {
    struct queue_client at[QUEUE_CLIENTS];
    struct queue *queue;
    unsigned queue_count;
};

/* ---- requests ---- */

static struct queue *present_queue(struct sharded *run)
{
    struct queue_clients *all = run->queue_clients;
    if (all->queue == NULL || all->queue->is_drained || all->queue->losses != run->losses) {
        all->queue = arena_new(&run->simulation.arena, 1, sizeof *all->queue);
        all->queue->losses = run->losses;
        all->queue->is_checked = run->renewed == NO_SHARD;
        (void)snprintf(all->queue->name, sizeof all->queue->name, "{%u}queue", all->queue_count++);
    }
    return all->queue;
}

static void on_next(struct tcp_link *link)
{
    struct queue_client *client = CONTAINER_OF(link, struct queue_client, link);
    struct sharded *run = sharded_of(link->simulation);
    if (run->simulation.quiet || !plain_link_prepare(link)) {
        return;
    }
    struct queue *queue = client->queue = present_queue(run);
    struct buf out = {0};
    client->began_step = run->simulation.step;
    client->pushed = NULL;
    if (queue->count < ELEMENTS_PER_QUEUE && sharded_chance(run, PUSH_PERCENT)) {
        buf_print(&out, "RPUSH %s %zu\r\n", queue->name, queue->count);
        client->pushed = &queue->elements[queue->count++];
        client->pushed->sent_step = run->simulation.step;
    } else {
        buf_print(&out, "BLPOP %s 0.%03" PRIu64 "\r\n", queue->name,
                  sharded_draw(run, 1, BLOCK_MS_MAX));
        queue->open_pop_count++;
    }
    SIMULATION_TRACE(&run->simulation, "clients", "queue client %zu sends to %s: %.*s",
                     link->number, link->moved, (int)out.size - 2, (const char *)out.data);
    shard_faults_aim_at_leader(run, run->owners[keys_slot(slice_of_string(queue->name))], link);
    plain_link_ask(link, buf_slice(&out));
    buf_done(&out);
}

/* ---- replies ---- */

/* A pop has shown that the list has no element which was acknowledged before `step`. */
static void check_gone(struct sharded *run, const struct queue *queue, uint64_t step)
{
    size_t missing_count = 0;
    for (const struct push *at = queue->elements; at < queue->elements + queue->count; at++) {
        missing_count += at->pushed_step != 0 && at->pushed_step < step && !at->has_arrived;
    }
    if (missing_count > queue->open_pop_count) {
        simulation_fail(&run->simulation, "queue",
                        "%s has lost %zu elements, but only %zu pops lack their reply", queue->name,
                        missing_count, queue->open_pop_count);
    }
}

static void take_element(struct sharded *run, struct queue *queue, struct slice bytes)
{
    struct redis_reply values[3]; /* the array, the key and the element */
    uint64_t number = 0;
    CHECK(redis_replies_decode(bytes, values, 3) > 0 &&
          number_parse_digits(values[2].text, &number) && number < queue->count);
    struct push *element = &queue->elements[number];
    if (element->has_arrived || element->is_refused) {
        simulation_fail(&run->simulation, "exactly-once", "element %" PRIu64 " of %s arrives %s",
                        number, queue->name,
                        element->has_arrived ? "twice" : "although it was refused");
    }
    element->has_arrived = true;
    check_gone(run, queue, element->sent_step);
    simulation_reached(&run->simulation, REACHED_SHARD_POP);
}

static void take_push(struct queue_client *client, const struct redis_reply *reply)
{
    struct simulation *simulation = client->link.simulation;
    if (reply->kind == ':') {
        client->pushed->pushed_step = simulation->step;
        return;
    }
    client->pushed->is_refused = plain_link_is_refused(&client->link, client->began_step, reply);
    if (client->pushed->is_refused && client->pushed->has_arrived) {
        simulation_fail(simulation, "exactly-once", "a refused element of %s has arrived",
                        client->queue->name);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct queue_client *client = CONTAINER_OF(link, struct queue_client, link);
    struct sharded *run = sharded_of(link->simulation);
    struct queue *queue = client->queue;
    struct redis_reply reply;
    size_t size = 0;
    if (redis_reply_next_whole(bytes, &reply, &size) != 0) {
        return 0;
    }
    SIMULATION_TRACE(&run->simulation, "clients", "queue client %zu gets %c%" PRId64 " %.*s",
                     link->number, reply.kind, reply.number, SLICE_ARGS(reply.text));
    tcp_link_end_round(link);
    tcp_link_pause(link);
    queue->is_drained |= reply.null && queue->count == ELEMENTS_PER_QUEUE;
    if (!queue->is_checked || queue->losses != run->losses) {
        return size;
    }
    if (client->pushed != NULL) {
        take_push(client, &reply);
    } else if (reply.kind != '*') {
        queue->open_pop_count -= plain_link_is_refused(link, client->began_step, &reply);
    } else if (reply.null) {
        queue->open_pop_count--;
        check_gone(run, queue, client->began_step);
    } else {
        queue->open_pop_count--;
        take_element(run, queue, bytes);
    }
    return size;
}

void queue_clients_new(struct sharded *run)
{
    run->queue_clients = arena_new(&run->simulation.arena, 1, sizeof *run->queue_clients);
    for (size_t i = 0; i < QUEUE_CLIENTS; i++) {
        sharded_add_link(run, &run->queue_clients->at[i].link, 9, i, on_next, on_received,
                         plain_link_lost);
    }
}
