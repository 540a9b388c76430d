/*
 * Clients that share queues and collections. The first client only pushes elements and writes. The
 * others also send blocking requests to any server, with a timeout of at least a millisecond or
 * with none. Each client has one request in flight at a time. At the end of the run, the first
 * client pushes elements until no client is blocked.
 */
#include "sim/clients/client_kinds.h"

#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/types/collection_requests.h"

enum {
    RUNS_PERCENT = 40, /* percentage of the runs with these clients */
    CLIENTS = 3,
    PATIENCE_US = 8 * 1000 * 1000, /* how long a client waits for a reply that is due */
    FOREVER_US = 20 * 1000 * 1000, /* when it gives up a wait without a timeout, sometimes */
    TROUBLE_US_MAX = 4000, /* from a push until the last fault, while a wait is served with it */
    RESTART_US = 1000 * 1000,
    HANGS_US = 1200 * 1000,     /* how long a server hangs until it is killed */
    LAST_PAUSE_US = 200 * 1000, /* between the pushes that end the last waits */
    /* Without these, a connection breaks only if a process ends. */
    FAULTS_OF_CONNECTIONS = 1 << FAULT_PARTITION | 1 << FAULT_CUT_OFF | 1 << FAULT_LINK |
                            1 << FAULT_RESET | 1 << FAULT_ACCEPT | 1 << FAULT_MEMBERSHIP,
};

struct collection_client {
    struct tcp_link link;
    struct collection_request *request; /* the one without an outcome, or NULL */
};

struct collection_clients {
    struct simulation *simulation;
    struct collection_requests requests;
    struct model_collections model;
    struct sim_event trouble; /* the last fault, once at the end of the run */
    bool has_trouble;
    struct sim_event kill; /* of a server that hangs */
    struct server *hung;
    size_t count;
    struct collection_client clients[CLIENTS];
};

/* Returns another client that waits, or NULL. */
static const struct collection_client *find_waiting(const struct collection_clients *clients)
{
    for (size_t i = 1; i < clients->count; i++) {
        if (clients->clients[i].request != NULL) {
            return &clients->clients[i];
        }
    }
    return NULL;
}

static void plan_next(struct collection_client *client)
{
    struct simulation *simulation = client->link.simulation;
    if (!simulation->workload->quiet) {
        tcp_link_pause(&client->link);
    } else if (client->link.number == 0) {
        sim_world_schedule_in(simulation->world, &client->link.next, LAST_PAUSE_US);
    }
}

static void end_request(struct collection_client *client)
{
    struct simulation *simulation = client->link.simulation;
    const bool is_ok = client->request->outcome == OUTCOME_OK;
    client->request = NULL;
    sim_world_cancel(simulation->world, &client->link.timeout);
    if (client->link.state == LINK_OPEN && !client->link.must_close &&
        simulation_chance(simulation, is_ok ? 10 : 70)) {
        tcp_link_close(&client->link);
    }
    plan_next(client);
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct collection_client *client = CONTAINER_OF(link, struct collection_client, link);
    struct collection_clients *clients = client->link.clients;
    if (client->request == NULL) {
        simulation_fail(clients->simulation, "redis", "a client gets a reply without a request");
        return bytes.size;
    }
    const size_t used = collection_request_check(&clients->requests, client->request, bytes);
    if (client->request->outcome != OUTCOME_OPEN) {
        end_request(client);
    }
    return used;
}

static void on_lost(struct tcp_link *link)
{
    struct collection_client *client = CONTAINER_OF(link, struct collection_client, link);
    struct collection_clients *clients = link->clients;
    if (client->request != NULL) {
        collection_request_lose(&clients->requests, client->request, link->sent_size > 0);
        end_request(client);
    }
}

/* ---- requests ---- */

static enum request_kind draw_kind(struct collection_client *client)
{
    const uint64_t drawn = simulation_draw(client->link.simulation, 0, 99);
    if (client->link.number == 0) {
        return drawn < 35 ? REQUEST_PUSH : REQUEST_TRANSACTION;
    }
    return drawn < 75 ? REQUEST_WAIT : REQUEST_TRANSACTION;
}

/* Gives up a request without a reply. After the faults have ended, each must get one. */
static void set_timeout(struct collection_client *client)
{
    struct simulation *simulation = client->link.simulation;
    const struct collection_request *request = client->request;
    uint64_t timeout_us = request->timeout_ms * 1000 + PATIENCE_US;
    if (request->kind == REQUEST_WAIT && request->timeout_ms == 0) {
        if (simulation_chance(simulation, 70)) {
            return;
        }
        timeout_us = simulation_draw(simulation, 1, FOREVER_US);
    }
    if (!simulation->healed) {
        sim_world_schedule_in(simulation->world, &client->link.timeout, timeout_us);
    }
}

/* Returns the server of a client that waits, or NULL. */
static struct server *find_server(const struct collection_clients *clients)
{
    const struct collection_client *waiting = find_waiting(clients);
    return waiting == NULL || waiting->link.state != LINK_OPEN ? NULL : waiting->link.server;
}

/* Returns a running follower at which a client waits, or NULL. */
static struct server *find_follower(const struct collection_clients *clients)
{
    const struct server *leader = cluster_leader(clients->simulation->cluster);
    for (size_t i = 1; i < clients->count; i++) {
        const struct collection_client *client = &clients->clients[i];
        if (client->request != NULL && client->link.state == LINK_OPEN &&
            client->link.server != NULL && client->link.server != leader &&
            client->link.server->node != NULL) {
            return client->link.server;
        }
    }
    return NULL;
}

/* The next leader must serve the clients that wait, each one once. */
static void kill_leader(struct collection_clients *clients)
{
    struct server *leader = cluster_leader(clients->simulation->cluster);
    if (leader != NULL) {
        SIMULATION_TRACE(clients->simulation, leader->name, "is killed while clients wait");
        cluster_crash(leader, SIM_CRASH_KILL, RESTART_US);
    }
}

/* Before the server stops, it delivers the elements that it has taken for its clients. */
static void stop_server(struct collection_clients *clients, struct server *server)
{
    SIMULATION_TRACE(clients->simulation, server->name, "is stopped while its clients wait");
    simulation_reached(clients->simulation, REACHED_WAIT_STOPPED);
    for (size_t i = 1; i < clients->count; i++) {
        const struct collection_client *client = &clients->clients[i];
        if (client->request != NULL && client->link.state == LINK_OPEN &&
            client->link.server == server) {
            client->request->is_owed = true;
        }
    }
    sim_server_stop(server);
}

static void kill_hung(struct sim_event *event)
{
    struct collection_clients *clients = CONTAINER_OF(event, struct collection_clients, kill);
    cluster_crash(clients->hung, SIM_CRASH_KILL, RESTART_US);
}

/* Nothing is taken for the clients of a server that hangs. */
static void pause_server(struct collection_clients *clients, struct server *server)
{
    struct sim_world *world = clients->simulation->world;
    const uint64_t now_us = sim_world_now(world);
    SIMULATION_TRACE(clients->simulation, server->name, "hangs while its clients wait");
    simulation_reached(clients->simulation, REACHED_WAIT_HUNG);
    for (size_t i = 1; i < clients->count; i++) {
        const struct collection_client *client = &clients->clients[i];
        if (client->request != NULL && client->link.server == server) {
            client->request->silent_us = sim_world_wall_us(world);
            client->request->silent_host = server->host;
        }
    }
    clients->hung = server;
    sim_host_pause(server->host, UINT64_MAX);
    sim_world_schedule(world, &clients->kill, now_us + HANGS_US);
}

static void make_trouble(struct sim_event *event)
{
    struct collection_clients *clients = CONTAINER_OF(event, struct collection_clients, trouble);
    struct simulation *simulation = clients->simulation;
    struct server *server = find_server(clients);
    struct server *follower = find_follower(clients);
    const uint64_t drawn = simulation_draw(simulation, 0, 99);
    /* With broken disks, the others may be no majority without a server that stops. */
    const bool is_needed = quorums_broken_disks(simulation->cluster) != 0;
    if (follower != NULL && drawn >= 50) {
        pause_server(clients, follower);
    } else if (server == NULL || server->node == NULL || is_needed || drawn < 25) {
        kill_leader(clients);
    } else {
        stop_server(clients, server);
    }
}

static void plan_trouble(struct collection_clients *clients)
{
    struct simulation *simulation = clients->simulation;
    if (!clients->has_trouble && simulation_chance(simulation, 90)) {
        sim_world_schedule_in(simulation->world, &clients->trouble,
                              simulation_draw_wide(simulation, 100, TROUBLE_US_MAX));
    }
    clients->has_trouble = true;
}

static void send_request(struct collection_client *client)
{
    struct collection_clients *clients = client->link.clients;
    struct simulation *simulation = clients->simulation;
    enum request_kind kind = draw_kind(client);
    size_t queue = simulation_draw(simulation, 0, QUEUES - 1);
    if (simulation->workload->quiet) {
        const struct collection_client *waiting = find_waiting(clients);
        if (waiting == NULL) {
            return;
        }
        kind = REQUEST_PUSH;
        queue = waiting->request->queue;
        plan_trouble(clients);
    }
    client->request = collection_request_new(&clients->requests, client->link.number, kind, queue);
    client->link.sent_size = 0;
    tcp_link_send(&client->link, buf_slice(&client->request->bytes));
    set_timeout(client);
}

static void next(struct tcp_link *link)
{
    struct collection_client *client = CONTAINER_OF(link, struct collection_client, link);
    if (client->link.state == LINK_DOWN) {
        tcp_link_boot(&client->link);
    }
    if (client->request == NULL &&
        (client->link.number == 0 || !client->link.simulation->workload->quiet)) {
        send_request(client);
    }
}

/* ---- all clients ---- */

static void heal(void *state)
{
    struct collection_clients *clients = state;
    struct simulation *simulation = clients->simulation;
    const bool may_be_broken = (faults_drawn(simulation->faults) & FAULTS_OF_CONNECTIONS) != 0;
    for (size_t i = 0; i < clients->count; i++) {
        struct collection_client *client = &clients->clients[i];
        sim_world_cancel(simulation->world, &client->link.timeout);
        if (client->link.state == LINK_DOWN) {
            tcp_link_boot(&client->link);
            plan_next(client);
        } else {
            tcp_link_heal(&client->link, may_be_broken);
        }
    }
}

static size_t count_open(const void *state)
{
    const struct collection_clients *clients = state;
    size_t open = 0;
    for (size_t i = 0; i < clients->count; i++) {
        open += clients->clients[i].request != NULL;
    }
    return open;
}

static bool model_call(void *state, uint64_t time_ms, const struct command *command,
                       struct slice *ret_value)
{
    struct collection_clients *clients = state;
    clients->model.time_ms = time_ms;
    const bool is_known = model_collections_call(&clients->model, command, ret_value);
    clients->simulation->result->reached[REACHED_FIELD_EXPIRED] = clients->model.expired_fields;
    return is_known;
}

static bool applied(void *state, const struct client_entry *entry)
{
    struct collection_clients *clients = state;
    return collection_requests_applied(&clients->requests, entry->record->index, entry->command,
                                       entry->reply);
}

/* Every run has the group, even without clients, because `applied` reports unknown calls. */
static void init(struct client_group *group)
{
    struct simulation *simulation = group->simulation;
    struct collection_clients *clients = group->state;
    clients->simulation = simulation;
    clients->requests.simulation = simulation;
    clients->trouble.run = make_trouble;
    clients->kill.run = kill_hung;
    clients->count = simulation_chance(simulation, RUNS_PERCENT) ? CLIENTS : 0;
    for (size_t i = 0; i < clients->count; i++) {
        tcp_link_init(&clients->clients[i].link, group, next, on_received, on_lost);
    }
}

static void done(void *state)
{
    struct collection_clients *clients = state;
    collection_requests_done(&clients->requests);
    model_collections_done(&clients->model);
}

const struct client_kind collection_kind = {
    .size = sizeof(struct collection_clients),
    .traits = CLIENTS_KILL_LEADER,
    .init = init,
    .done = done,
    .model_call = model_call,
    .applied = applied,
    .heal = heal,
    .open = count_open,
};
