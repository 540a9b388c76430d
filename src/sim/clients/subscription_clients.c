#include "sim/clients/subscription_clients.h"

#include "base/memory.h"
#include "base/number.h"
#include "sim/clients/redis_link.h"
#include "sim/clients/redis_replies.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    RUNS_PERCENT = 20, /* percentage of the runs with these clients */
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
    struct subscription_clients *clients;
    size_t number; /* 0: the subscriber */
    struct redis_link link;
    size_t publishing; /* number of the connection, from 1; 0: a new one begins */
    bool has_request;  /* which waits for a reply */
};

struct subscription_clients {
    struct simulation *simulation;
    size_t count;
    struct subscription_client clients[SUBSCRIPTION_CLIENTS_MAX];
    struct publishing *publishings; /* connection number n is publishings[n - 1] */
    size_t publishing_count;
    size_t publishing_capacity;
    size_t received_last; /* messages since the end of the run began */
};

static bool is_ending(const struct subscription_clients *clients)
{
    return clients->simulation->workload->quiet;
}

static void plan(struct subscription_client *client)
{
    if (is_ending(client->clients)) {
        sim_world_schedule_in(client->clients->simulation->world, &client->link.next,
                              LAST_PAUSE_US);
    } else {
        redis_link_pause(&client->link);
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
        simulation_fail(clients->simulation, "subscription", "nobody published the message %.*s",
                        (int)text.size, (const char *)text.data);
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
        size_t size = 0;
        const int err =
            redis_reply_decode(slice_of(bytes.data + used, bytes.size - used), &parts[i], &size);
        if (err == KV_ERR_INCOMPLETE) {
            return 0;
        }
        if (err == 0 && i == 0 && redis_reply_starts_with(&parts[0], "CLUSTERDOWN")) {
            return size; /* The server has not caught up, and closes the connection. */
        }
        if (err != 0 || (i == 0 && (parts[0].kind != '*' || parts[0].number != PARTS))) {
            simulation_fail(clients->simulation, "subscription", "a subscriber gets %.*s",
                            (int)bytes.size, (const char *)bytes.data);
            return 0;
        }
        used += size;
    }
    if (!redis_reply_starts_with(&parts[1], "subscribe")) {
        take_message(clients, parts[PARTS].text);
    }
    return used;
}

static size_t subscriber_received(struct redis_link *link, struct slice bytes)
{
    struct subscription_client *client = CONTAINER_OF(link, struct subscription_client, link);
    size_t used = 0;
    size_t size = 1;
    while (size > 0 && used < bytes.size && !simulation_failed(link->simulation)) {
        size = take_push(client->clients, slice_of(bytes.data + used, bytes.size - used));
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

static size_t publisher_received(struct redis_link *link, struct slice bytes)
{
    struct subscription_client *client = CONTAINER_OF(link, struct subscription_client, link);
    struct redis_reply reply;
    size_t size = 0;
    const int err = redis_reply_decode(bytes, &reply, &size);
    if (err == KV_ERR_INCOMPLETE) {
        return 0;
    }
    if (err != 0 || !client->has_request || (reply.kind != ':' && reply.kind != '-')) {
        simulation_fail(link->simulation, "subscription", "PUBLISH returns %.*s", (int)bytes.size,
                        (const char *)bytes.data);
        return 0;
    }
    client->has_request = false;
    sim_world_cancel(link->simulation->world, &link->timeout);
    if (!is_ending(client->clients) && simulation_chance(link->simulation, 10)) {
        redis_link_close(link);
    }
    plan(client);
    return size;
}

static void publish(struct subscription_client *client)
{
    struct subscription_clients *clients = client->clients;
    if (client->publishing == 0) {
        clients->publishings =
            memory_make_room(clients->publishings, clients->publishing_count,
                             &clients->publishing_capacity, sizeof *clients->publishings);
        clients->publishings[clients->publishing_count++] = (struct publishing){0};
        client->publishing = clients->publishing_count;
    }
    struct publishing *publishing = &clients->publishings[client->publishing - 1];
    char text[64];
    publishing->sent++;
    publishing->sent_early += !is_ending(clients);
    (void)snprintf(text, sizeof text, "PUBLISH news %zu:%" PRIu64 "\r\n", client->publishing,
                   publishing->sent);
    client->has_request = true;
    redis_link_send(&client->link, slice_of_string(text));
    sim_world_schedule_in(clients->simulation->world, &client->link.timeout, PATIENCE_US);
}

/* ---- all clients ---- */

static void on_lost(struct redis_link *link)
{
    struct subscription_client *client = CONTAINER_OF(link, struct subscription_client, link);
    client->has_request = false;
    client->publishing = 0;
    sim_world_cancel(link->simulation->world, &link->timeout);
    if (client->number == 0) {
        forget_received(client->clients);
    }
    plan(client);
}

static void next(struct sim_event *event)
{
    struct subscription_client *client = CONTAINER_OF(event, struct subscription_client, link.next);
    struct simulation *simulation = client->clients->simulation;
    if (client->has_request) {
        return;
    }
    if (client->number == 0) {
        client->has_request = true;
        redis_link_send(&client->link, slice_of_string("SUBSCRIBE news\r\n"));
        if (!simulation->healed) { /* Its server may have died long ago. */
            sim_world_schedule_in(simulation->world, &client->link.timeout,
                                  simulation_draw(simulation, 1, STAY_US_MAX));
        }
    } else if (!is_ending(client->clients) || subscription_clients_open(client->clients) > 0) {
        publish(client);
    }
}

void subscription_clients_heal(struct subscription_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++) {
        sim_world_cancel(clients->simulation->world, &clients->clients[i].link.timeout);
        redis_link_heal(&clients->clients[i].link, true);
    }
}

/* Whether a server runs as the first release, which does not pass on messages. */
static bool has_old_server(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && node->level.understood < LEVEL_PUBSUB) {
            return true;
        }
    }
    return false;
}

size_t subscription_clients_open(const struct subscription_clients *clients)
{
    return clients->count > 0 && clients->received_last < LAST_MESSAGES &&
           !has_old_server(clients->simulation->cluster);
}

struct subscription_clients *subscription_clients_new(struct workload *workload)
{
    struct simulation *simulation = workload->simulation;
    struct subscription_clients *clients = memory_new(1, sizeof *clients);
    clients->simulation = simulation;
    clients->count = simulation_chance(simulation, RUNS_PERCENT) ? SUBSCRIPTION_CLIENTS_MAX : 0;
    for (size_t i = 0; i < clients->count; i++) {
        struct subscription_client *client = &clients->clients[i];
        redis_link_init(&client->link, workload, 5, i);
        client->clients = clients;
        client->number = i;
        client->link.on_received = i == 0 ? subscriber_received : publisher_received;
        client->link.on_lost = on_lost;
        client->link.next.run = next;
    }
    return clients;
}

void subscription_clients_begin(struct subscription_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++) {
        redis_link_boot(&clients->clients[i].link);
        plan(&clients->clients[i]);
    }
}

void subscription_clients_free(struct subscription_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++) {
        redis_link_done(&clients->clients[i].link);
    }
    free(clients->publishings);
    free(clients);
}
