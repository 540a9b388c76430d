/*
 * A client that publishes messages so large that servers forward them in several parts, and a
 * subscriber on any server. The messages are published from pipelines and from transactions.
 *
 * The subscriber must get each message whole and at most once. The messages of one connection must
 * arrive in order. To keep runs cheap, the servers use tiny parts.
 */
#include "sim/clients/client_kinds.h"

#include "base/number.h"
#include "redis/connection.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"

#include <inttypes.h>

enum {
    PATIENCE_US = 8 * 1000 * 1000,
    STAY_US_MAX = 30 * 1000 * 1000, /* how long the subscriber stays at one server */
    PART_SIZE = 256,
    PARTS_MAX = 12,    /* of a message; more than are in flight at a time */
    MESSAGES_MAX = 90, /* in a run */
    BURST = 3,         /* messages that are sent together */
    DIGITS = 4,        /* of the number with which a message begins */
};

struct sent_message {
    size_t size;
    uint64_t connection; /* of the publisher */
    bool is_remote;      /* The subscriber was connected to another server. */
};

struct large_messages {
    struct tcp_link publisher;
    struct tcp_link subscriber;
    size_t replies_left;
    uint64_t connection; /* counts the publisher's connections */
    struct sent_message sent[MESSAGES_MAX];
    size_t sent_count;
    bool is_received[MESSAGES_MAX]; /* by the current subscription */
};

static void put_text(size_t number, size_t size, struct buf *out)
{
    buf_print(out, "%0*zu", DIGITS, number);
    for (size_t i = DIGITS; i < size; i++) {
        buf_put_u8(out, (uint8_t)('a' + (number + i * i / 7) % 26));
    }
}

/* ---- the subscriber ---- */

static bool is_whole(const struct large_messages *clients, uint64_t number, struct slice text)
{
    struct buf expected = {0};
    put_text(number, clients->sent[number].size, &expected);
    const bool is_equal = slice_equal(text, buf_slice(&expected));
    buf_done(&expected);
    return is_equal;
}

static void take_message(struct large_messages *clients, struct slice text)
{
    struct simulation *simulation = clients->subscriber.simulation;
    uint64_t number = 0;
    if (text.size < DIGITS || !number_parse_digits(slice_of(text.data, DIGITS), &number) ||
        number >= clients->sent_count || !is_whole(clients, number, text)) {
        simulation_fail(simulation, "subscription", "no client published this message of %zu bytes",
                        text.size);
        return;
    }
    const struct sent_message *message = &clients->sent[number];
    for (size_t i = number; i < clients->sent_count; i++) {
        if (clients->is_received[i] && clients->sent[i].connection == message->connection) {
            simulation_fail(simulation, "subscription",
                            "large message %" PRIu64 " arrives after message %zu", number, i);
        }
    }
    clients->is_received[number] = true;
    if (message->is_remote && message->size > PART_SIZE) {
        simulation_reached(simulation, REACHED_LARGE_MESSAGE);
    }
}

static size_t subscriber_received(struct tcp_link *link, struct slice bytes)
{
    struct large_messages *clients = link->clients;
    struct redis_reply values[4];
    size_t used = 0;
    for (;;) {
        const struct slice rest = slice_after(bytes, used);
        size_t size = redis_replies_decode(rest, values, 1);
        if (size > 0 && values[0].kind == '*') {
            size = redis_replies_decode(rest, values, 4);
        }
        if (size == 0) {
            return used;
        }
        used += size;
        if (values[0].kind == '*' && redis_reply_starts_with(&values[1], "message")) {
            take_message(clients, values[3].text);
        }
    }
}

static void subscribe(struct tcp_link *link)
{
    struct large_messages *clients = link->clients;
    struct simulation *simulation = clients->subscriber.simulation;
    if (link->is_asking || simulation->workload->quiet || clients->sent_count == MESSAGES_MAX) {
        return;
    }
    tcp_link_ask_line(link, simulation_draw(simulation, 1, STAY_US_MAX), "SUBSCRIBE large");
}

/* The next subscription may be at another server, and receive some of the same messages. */
static void subscriber_lost(struct tcp_link *link)
{
    struct large_messages *clients = link->clients;
    memset(clients->is_received, 0, sizeof clients->is_received);
    tcp_link_end_round(link);
    tcp_link_pause(link);
}

/* ---- the publisher ---- */

static void put_publish(struct large_messages *clients, struct buf *out)
{
    struct simulation *simulation = clients->publisher.simulation;
    const size_t parts = simulation_chance(simulation, 30) ? 1 : PARTS_MAX;
    struct sent_message *message = &clients->sent[clients->sent_count];
    *message = (struct sent_message){
        .size = simulation_draw(simulation, DIGITS, parts * PART_SIZE),
        .connection = clients->connection,
        .is_remote = clients->publisher.state == LINK_OPEN &&
                     clients->publisher.server != clients->subscriber.server,
    };
    buf_print(out, "*3\r\n$7\r\nPUBLISH\r\n$5\r\nlarge\r\n$%zu\r\n", message->size);
    put_text(clients->sent_count++, message->size, out);
    buf_print(out, "\r\n");
}

static void use_tiny_parts(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && node->front != NULL && node->front->redis != NULL) {
            node->front->redis->pubsub.part_size = PART_SIZE;
        }
    }
}

static void publish(struct tcp_link *link)
{
    struct large_messages *clients = link->clients;
    struct simulation *simulation = clients->publisher.simulation;
    if (clients->replies_left > 0 || simulation->workload->quiet ||
        clients->sent_count == MESSAGES_MAX) {
        return;
    }
    use_tiny_parts(simulation->cluster);
    const bool is_transaction = simulation_chance(simulation, 30);
    struct buf out = {0};
    buf_print(&out, "%s", is_transaction ? "MULTI\r\n" : "");
    for (size_t i = 0; i < BURST; i++) {
        put_publish(clients, &out);
    }
    buf_print(&out, "%s", is_transaction ? "EXEC\r\n" : "");
    clients->replies_left = is_transaction ? BURST + 2 : BURST;
    tcp_link_ask(link, buf_slice(&out), PATIENCE_US);
    buf_done(&out);
}

static size_t publisher_received(struct tcp_link *link, struct slice bytes)
{
    struct large_messages *clients = link->clients;
    struct redis_reply reply;
    size_t used = 0;
    while (clients->replies_left > 0 && redis_reply_next_whole(bytes, &reply, &used) == 0) {
        clients->replies_left--;
    }
    if (used > 0 && clients->replies_left == 0) {
        tcp_link_end_round(link);
        tcp_link_pause(link);
    }
    return used;
}

static void publisher_lost(struct tcp_link *link)
{
    struct large_messages *clients = link->clients;
    clients->replies_left = 0;
    clients->connection++;
    tcp_link_end_round(link);
    tcp_link_pause(link);
}

/* ---- both ---- */

static void init(struct client_group *group)
{
    struct large_messages *clients = group->state;
    tcp_link_init(&clients->publisher, group, publish, publisher_received, publisher_lost);
    tcp_link_init(&clients->subscriber, group, subscribe, subscriber_received, subscriber_lost);
}

static void begin(void *state)
{
    struct large_messages *clients = state;
    tcp_link_start(&clients->subscriber);
    tcp_link_start(&clients->publisher);
}

const struct client_kind large_message_kind = {
    .size = sizeof(struct large_messages),
    .init = init,
    .begin = begin,
};
