/*
 * The Redis clients of a run. Each is a process on its own host and connects to any server. A
 * client sends one pipeline at a time. After an error, a lost connection, or sometimes for no
 * reason, it connects to another server.
 */
#include "sim/clients/client_kinds.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "sim/checks/liveness.h"
#include "sim/checks/reference_log.h"
#include "sim/redis/pipeline.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    REDIS_CLIENTS_MAX = 2,
    PAUSE_US_MAX = 400 * 1000, /* the longest pause between WATCH and the following requests */
};

struct redis_client {
    struct tcp_link link;
    struct redis_pipeline *pipeline; /* the pipeline that waits for replies, or NULL */
    struct sim_event resume;         /* sends the requests after WATCH */
    uint64_t timeout_us;
    uint64_t sent_us; /* when the client last sent requests */
};

struct redis_clients {
    struct simulation *simulation;
    size_t count;
    struct redis_client clients[REDIS_CLIENTS_MAX];
    struct redis_pipeline **pipelines; /* all pipelines of the run */
    size_t pipeline_count;
    size_t pipeline_capacity;
    struct redis_scripts scripts;
};

/* ---- the end of a pipeline ---- */

static void end_pipeline(struct redis_client *client)
{
    struct tcp_link *link = &client->link;
    struct simulation *simulation = link->simulation;
    const struct redis_pipeline *pipeline = client->pipeline;

    /* A client that pauses after WATCH is not waiting for its server. */
    if (link->server != NULL && link->server->starts == link->server_start &&
        !heap_holds(&client->resume.node)) {
        const uint64_t asked_us = larger(client->sent_us, link->chosen_us);
        service_check_requests(simulation->service, link->server, asked_us, pipeline->error);
    }
    sim_world_cancel(simulation->world, &client->resume);
    const bool moves = simulation_chance(simulation, pipeline->trouble ? 70 : 10);
    (void)snprintf(link->moved, sizeof link->moved, "%s", pipeline->moved);
    if (link->state == LINK_OPEN && (moves || link->moved[0] != '\0')) {
        link->must_close = true;
    }
    client->pipeline = NULL;
    tcp_link_rest(link);
}

static void on_lost(struct tcp_link *link)
{
    struct redis_client *client = CONTAINER_OF(link, struct redis_client, link);
    if (client->pipeline != NULL) {
        client->pipeline->trouble = true;
        redis_pipeline_lose_connection(client->pipeline, link->sent_size);
        end_pipeline(client);
    }
}

/* ---- the connection ---- */

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct redis_client *client = CONTAINER_OF(link, struct redis_client, link);
    struct simulation *simulation = link->simulation;
    const struct redis_pipeline *pipeline = client->pipeline;
    const struct server *server = link->server;
    size_t used = 0;
    if (pipeline == NULL || !redis_pipeline_check_replies(client->pipeline, bytes, &used)) {
        simulation_fail(simulation, "redis",
                        "redis client %zu gets a reply that does not match its requests: %.*s",
                        client->link.number + 1, (int)(bytes.size - used),
                        (const char *)bytes.data + used);
        return used;
    }
    if (server != NULL && server->node != NULL && kvapp_node_role(server->node) != RAFT_LEADER &&
        pipeline->newest != 0) {
        simulation_reached(simulation, REACHED_FORWARDED);
    }
    if (redis_pipeline_is_done(pipeline)) {
        end_pipeline(client);
    } else if (link->sent_size < pipeline->request.size && pipeline->answered > 0) {
        sim_world_schedule_in(simulation->world, &client->resume,
                              simulation_draw(simulation, 1, PAUSE_US_MAX));
    }
    return used;
}

/* ---- requests, start and end ---- */

static void send_next(struct redis_client *client)
{
    struct redis_clients *clients = client->link.clients;
    struct simulation *simulation = clients->simulation;
    if (client->link.state == LINK_DOWN || client->pipeline != NULL) {
        return;
    }
    clients->pipelines = memory_make_room(clients->pipelines, clients->pipeline_count,
                                          &clients->pipeline_capacity, sizeof *clients->pipelines);
    client->pipeline =
        redis_pipeline_new(simulation, &clients->scripts, ACTORS_MAX + client->link.number);
    clients->pipelines[clients->pipeline_count++] = client->pipeline;
    sim_world_schedule_in(simulation->world, &client->link.timeout, client->timeout_us);
    client->link.sent_size = 0;
    client->sent_us = sim_world_now(simulation->world);
    tcp_link_send(&client->link,
                  slice_of(client->pipeline->request.data, client->pipeline->first_size));
}

static void next(struct tcp_link *link)
{
    struct redis_client *client = CONTAINER_OF(link, struct redis_client, link);
    if (client->link.state == LINK_DOWN) {
        tcp_link_boot(&client->link);
    }
    if (!client->link.simulation->workload->quiet) {
        send_next(client);
    }
}

static void on_resume(struct sim_event *event)
{
    struct redis_client *client = CONTAINER_OF(event, struct redis_client, resume);
    const struct buf *request = &client->pipeline->request;
    const size_t sent = client->pipeline->first_size;
    client->sent_us = sim_world_now(client->link.simulation->world);
    tcp_link_send(&client->link, slice_of(request->data + sent, request->size - sent));
}

static void heal(void *state)
{
    struct redis_clients *clients = state;
    for (size_t i = 0; i < clients->count; i++) {
        struct tcp_link *link = &clients->clients[i].link;
        if (link->state == LINK_DOWN) {
            tcp_link_start(link);
        } else {
            tcp_link_close(link);
        }
    }
}

static void probe(void *state)
{
    struct redis_clients *clients = state;
    for (size_t i = 0; i < clients->count; i++) {
        send_next(&clients->clients[i]);
    }
}

static size_t count_open(const void *state)
{
    const struct redis_clients *clients = state;
    size_t open = 0;
    for (size_t i = 0; i < clients->count; i++) {
        open += clients->clients[i].pipeline != NULL;
    }
    return open;
}

/* ---- the clients ---- */

static bool applied(void *state, const struct client_entry *entry)
{
    struct redis_clients *clients = state;
    struct workload *workload = clients->simulation->workload;
    const uint64_t index = entry->record->index;
    return redis_scripts_applied(&clients->scripts, workload, index, entry->command) ||
           redis_pipeline_applied(workload, index, entry->command, entry->reply);
}

static void init(struct client_group *group)
{
    struct redis_clients *clients = group->state;
    struct simulation *simulation = group->simulation;
    struct workload *workload = simulation->workload;
    clients->simulation = simulation;
    clients->count = simulation_draw(simulation, 1, REDIS_CLIENTS_MAX);
    /* The actors and these clients share the workload's rate. */
    workload->pause_us *= workload->actor_count + clients->count;
    workload->history_link_count = clients->count;
    for (size_t i = 0; i < clients->count; i++) {
        struct redis_client *client = &clients->clients[i];
        tcp_link_init(&client->link, group, next, on_received, on_lost);
        client->resume.run = on_resume;
        client->timeout_us = 1000 * simulation_draw_wide(simulation, 300, 8000);
        workload->link_timeout_us = larger(workload->link_timeout_us, client->timeout_us);
    }
}

static void done(void *state)
{
    struct redis_clients *clients = state;
    for (size_t i = 0; i < clients->pipeline_count; i++) {
        redis_pipeline_free(clients->pipelines[i]);
    }
    free(clients->pipelines);
    buf_done(&clients->scripts.answered);
}

const struct client_kind redis_kind = {
    .size = sizeof(struct redis_clients),
    .init = init,
    .done = done,
    .applied = applied,
    .scripted = redis_scripts_wrote,
    .heal = heal,
    .probe = probe,
    .open = count_open,
};
