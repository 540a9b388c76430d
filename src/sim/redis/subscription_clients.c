/*
 * A client that subscribes to a channel on any server, and clients that publish to it on others.
 *
 * Each message identifies the connection that published it and has a sequence number, which starts
 * at 1 on each connection. The subscriber must receive each connection's messages in order and
 * without duplicates, and must miss none once the faults have ended. At the end of the run, the
 * publishers continue until some messages have arrived.
 */
#include "sim/clients/client_kinds.h"

#include "base/memory.h"
#include "base/number.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CLIENTS = 3,
    PATIENCE_US = 8 * 1000 * 1000,
    STAY_US_MAX = 30 * 1000 * 1000, /* how long the subscriber stays at one server */
    LAST_PAUSE_US = 100 * 1000,     /* between the messages at the end */
    LAST_MESSAGES = 4,              /* messages that must arrive at the end */
    PARTS = 3, /* of a message or confirmation: its kind, the channel, the text */
};

/* A connection on which messages were published. */
struct publishing {
    uint64_t sent;       /* messages */
    uint64_t sent_early; /* those before the end of the run */
    uint64_t received;   /* number of the newest that the present subscription got; 0: none */
};

struct subscription_client {
    struct tcp_link link;
    size_t publishing; /* number of the connection, from 1; 0: a new one begins */
};

struct subscription_clients {
    struct simulation *simulation;
    struct subscription_client clients[CLIENTS]; /* The first one is the subscriber. */
    struct publishing *publishings;              /* connection number n is publishings[n - 1] */
    size_t publishing_count;
    size_t publishing_capacity;
    size_t received_last; /* messages since the end of the run began */
};

static bool is_ending(const struct subscription_clients *clients)
{
    return clients->simulation->workload->quiet;
}

static void plan(struct tcp_link *link)
{
    tcp_link_rest(link);
    if (is_ending(link->clients)) {
        sim_world_schedule_in(link->simulation->world, &link->next, LAST_PAUSE_US);
    }
}

/* ---- the subscriber ---- */

/* Checks a message "connection:number". */
static void take_message(struct subscription_clients *clients, struct slice text)
{
    uint64_t connection = 0;
    uint64_t number = 0;
    size_t at = 0;
    while (at < text.size && text.data[at] != ':') {
        at++;
    }
    if (at == text.size || !number_parse_digits(slice_of(text.data, at), &connection) ||
        !number_parse_digits(slice_of(text.data + at + 1, text.size - at - 1), &number) ||
        connection == 0 || connection > clients->publishing_count ||
        number > clients->publishings[connection - 1].sent) {
        simulation_fail(clients->simulation, "subscription", "no client published the message %.*s",
                        SLICE_ARGS(text));
        return;
    }
    struct publishing *publishing = &clients->publishings[connection - 1];
    const uint64_t before = publishing->received;
    const bool must_follow = before > publishing->sent_early;
    if (number <= before || (must_follow && number != before + 1)) {
        simulation_fail(clients->simulation, "subscription",
                        "message %" PRIu64 " of connection %" PRIu64
                        " comes after message %" PRIu64,
                        number, connection, before);
    }
    publishing->received = number;
    clients->received_last += number > publishing->sent_early && is_ending(clients);
    simulation_reached(clients->simulation, REACHED_MESSAGE);
}

/* Takes a message or the confirmation. Returns its size, or 0 if it is not complete. */
static size_t take_push(struct subscription_clients *clients, struct slice bytes)
{
    struct redis_reply parts[1 + PARTS];
    size_t used = 0;
    for (size_t i = 0; i < 1 + PARTS; i++) {
        const int err = redis_reply_next(bytes, &parts[i], &used);
        if (err == KV_ERR_INCOMPLETE) {
            return 0;
        }
        if (err == 0 && i == 0 && redis_reply_starts_with(&parts[0], "CLUSTERDOWN")) {
            return used; /* The server has not caught up, and closes the connection. */
        }
        if (err != 0 || (i == 0 && (parts[0].kind != '*' || parts[0].number != PARTS))) {
            simulation_fail(clients->simulation, "subscription", "a subscriber gets %.*s",
                            SLICE_ARGS(bytes));
            return 0;
        }
    }
    if (!redis_reply_starts_with(&parts[1], "subscribe")) {
        take_message(clients, parts[PARTS].text);
    }
    return used;
}

static size_t subscriber_received(struct tcp_link *link, struct slice bytes)
{
    size_t used = 0;
    size_t size = 1;
    while (size > 0 && used < bytes.size && !simulation_failed(link->simulation)) {
        size = take_push(link->clients, slice_after(bytes, used));
        used += size;
    }
    return used;
}

/* The next subscription is at another server, and may receive some of the same messages again. */
static void forget_received(struct subscription_clients *clients)
{
    for (size_t i = 0; i < clients->publishing_count; i++) {
        clients->publishings[i].received = 0;
    }
}

/* ---- publishers ---- */

static size_t publisher_received(struct tcp_link *link, struct slice bytes)
{
    struct redis_reply reply;
    size_t size = 0;
    const int err = redis_reply_decode(bytes, &reply, &size);
    if (err == KV_ERR_INCOMPLETE) {
        return 0;
    }
    if (err != 0 || !link->is_asking || (reply.kind != ':' && reply.kind != '-')) {
        simulation_fail(link->simulation, "subscription", "PUBLISH returns %.*s",
                        SLICE_ARGS(bytes));
        return 0;
    }
    if (!is_ending(link->clients) && simulation_chance(link->simulation, 10)) {
        tcp_link_close(link);
    }
    plan(link);
    return size;
}

static void publish(struct subscription_client *client)
{
    struct subscription_clients *clients = client->link.clients;
    if (client->publishing == 0) {
        clients->publishings =
            memory_make_room(clients->publishings, clients->publishing_count,
                             &clients->publishing_capacity, sizeof *clients->publishings);
        clients->publishings[clients->publishing_count++] = (struct publishing){0};
        client->publishing = clients->publishing_count;
    }
    struct publishing *publishing = &clients->publishings[client->publishing - 1];
    publishing->sent++;
    publishing->sent_early += !is_ending(clients);
    tcp_link_ask_line(&client->link, PATIENCE_US, "PUBLISH news %zu:%" PRIu64, client->publishing,
                      publishing->sent);
}

/* ---- all clients ---- */

static void on_lost(struct tcp_link *link)
{
    struct subscription_client *client = CONTAINER_OF(link, struct subscription_client, link);
    client->publishing = 0;
    if (link->number == 0) {
        forget_received(link->clients);
    }
    plan(link);
}

/* Returns 1 as long as messages must still arrive. */
static size_t count_open(const void *state)
{
    const struct subscription_clients *clients = state;
    return clients->received_last < LAST_MESSAGES;
}

static void next(struct tcp_link *link)
{
    struct subscription_client *client = CONTAINER_OF(link, struct subscription_client, link);
    struct simulation *simulation = link->simulation;
    if (link->is_asking) {
        return;
    }
    if (link->number == 0) {
        link->is_asking = true;
        tcp_link_send(&client->link, slice_of_string("SUBSCRIBE news\r\n"));
        if (!simulation->healed) { /* Its server may have died long ago. */
            sim_world_schedule_in(simulation->world, &client->link.timeout,
                                  simulation_draw(simulation, 1, STAY_US_MAX));
        }
    } else if (!is_ending(link->clients) || count_open(link->clients) > 0) {
        publish(client);
    }
}

static void heal(void *state)
{
    struct subscription_clients *clients = state;
    for (size_t i = 0; i < CLIENTS; i++) {
        sim_world_cancel(clients->simulation->world, &clients->clients[i].link.timeout);
        tcp_link_heal(&clients->clients[i].link, true);
    }
}

static void init(struct client_group *group)
{
    struct subscription_clients *clients = group->state;
    clients->simulation = group->simulation;
    for (size_t i = 0; i < CLIENTS; i++) {
        tcp_link_init(&clients->clients[i].link, group, next,
                      i == 0 ? subscriber_received : publisher_received, on_lost);
    }
}

static void done(void *state)
{
    struct subscription_clients *clients = state;
    free(clients->publishings);
}

const struct client_kind subscription_kind = {
    .size = sizeof(struct subscription_clients),
    .init = init,
    .done = done,
    .heal = heal,
    .open = count_open,
};
