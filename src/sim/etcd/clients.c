/*
 * Clients of the etcd API, used in some runs. Each has one connection to any server, with several
 * calls in flight and one watch stream. A client switches servers after an error, when a call takes
 * too long, and occasionally at random.
 */
#include "sim/clients/client_kinds.h"

#include "etcd/state/calls.h"
#include "sim/cluster.h"
#include "sim/etcd/watcher.h"

#include <inttypes.h>

enum {
    CLIENTS = 2,
    CALLS_MAX = 3,
    PAUSE_US_MAX = 400 * 1000,
    PATIENCE_US = 3 * 1000 * 1000,
    MOVE_PERCENT = 3,
};

/* What a client does when the workload is quiet, in this order. */
enum farewell { AWAIT_LEASES, READ_ALL, AWAIT_EVENTS, COMPACT_ALL, FINISHED };

struct etcd_client;

/* The newest revision at which each server has answered a read. */
struct shown_revisions {
    int64_t at[SERVERS_MAX];
};

struct unary_call {
    struct grpc_call call;
    struct etcd_client *client;
    struct etcd_note *note;
    uint64_t began_us;
    bool has_response;
    bool is_farewell;
    struct shown_revisions shown; /* when the call began */
};

struct etcd_client {
    struct etcd_history *history;
    struct grpc_link link;
    struct unary_call calls[CALLS_MAX];
    struct watcher watcher;
    enum farewell farewell;
};

struct etcd_clients {
    struct etcd_history history;
    struct shown_revisions shown;
    struct etcd_client clients[CLIENTS];
};

/* ---- calls ---- */

static struct shown_revisions *shown_of(struct etcd_client *client)
{
    return &CONTAINER_OF(client->history, struct etcd_clients, history)->shown;
}

/* Even serializable reads never go back at one server, whether it restarts or not. */
static void check_not_older(const struct unary_call *unary, int64_t revision)
{
    const struct server *server = unary->client->link.link.server;
    int64_t *shown = &shown_of(unary->client)->at[server->number];
    if (revision < unary->shown.at[server->number]) {
        simulation_fail(unary->client->history->simulation, "restart",
                        "%s serves a read at revision %" PRId64 ", after one at %" PRId64,
                        server->name, revision, unary->shown.at[server->number]);
    }
    *shown = revision > *shown ? revision : *shown;
}

static void on_response(struct grpc_call *call, struct slice response)
{
    struct unary_call *unary = CONTAINER_OF(call, struct unary_call, call);
    unary->has_response = true;
    etcd_history_check_response(unary->client->history, unary->note, response);
    if (!unary->note->request.has_writes) {
        check_not_older(unary, api_revision(response));
    }
}

static void on_end(struct grpc_call *call)
{
    struct unary_call *unary = CONTAINER_OF(call, struct unary_call, call);
    struct etcd_client *client = unary->client;
    if (!unary->has_response) {
        etcd_history_check_error(client->history, unary->note, call->status, call->message);
    }
    if (unary->is_farewell && call->status != GRPC_UNAVAILABLE) {
        client->farewell++;
    }
}

/* Returns NULL if all calls are open. */
static struct unary_call *free_call(struct etcd_client *client)
{
    for (size_t i = 0; i < CALLS_MAX; i++) {
        if (!client->calls[i].call.is_open) {
            return &client->calls[i];
        }
    }
    return NULL;
}

static void start_call(struct etcd_client *client, struct etcd_request request, bool is_farewell)
{
    struct unary_call *unary = free_call(client);
    *unary = (struct unary_call){.call = {.on_message = on_response, .on_end = on_end},
                                 .client = client,
                                 .note = etcd_history_add(client->history, request),
                                 .began_us = sim_world_now(client->history->simulation->world),
                                 .is_farewell = is_farewell,
                                 .shown = *shown_of(client)};
    unary->call.needs_leader = unary->note->number % 2 == 0;
    grpc_call_start(&client->link, &unary->call, api_path(request.call));
    grpc_call_send(&client->link, &unary->call, buf_slice(&unary->note->request.bytes), true);
}

/* Returns when the oldest open call began, or UINT64_MAX. */
static uint64_t oldest_call_us(const struct etcd_client *client)
{
    uint64_t oldest_us = UINT64_MAX;
    for (size_t i = 0; i < CALLS_MAX; i++) {
        const struct unary_call *unary = &client->calls[i];
        if (unary->call.is_open && unary->began_us < oldest_us) {
            oldest_us = unary->began_us;
        }
    }
    return oldest_us;
}

/* ---- what a client does ---- */

static void send_requests(struct etcd_client *client)
{
    struct simulation *simulation = client->history->simulation;
    for (bool sends = true; sends && free_call(client) != NULL;
         sends = simulation_chance(simulation, 30)) {
        struct etcd_request request = {0};
        etcd_request_draw(simulation, &client->history->model, &request);
        start_call(client, request, false);
    }
}

static bool has_leases(const struct etcd_model *model)
{
    return etcd_model_overdue_lease(model, UINT64_MAX) != 0;
}

static void say_farewell(struct etcd_client *client)
{
    const struct etcd_model *model = &client->history->model;
    struct etcd_request request = {0};
    if (oldest_call_us(client) != UINT64_MAX) {
        return;
    }
    if ((client->farewell == AWAIT_LEASES && !has_leases(model)) ||
        (client->farewell == AWAIT_EVENTS && watcher_is_up_to_date(&client->watcher))) {
        client->farewell++;
    }
    if (client->farewell == READ_ALL) {
        request.call = API_RANGE;
        protobuf_put_bytes(&request.bytes, API_KEY, api_key(0));
        protobuf_put_bytes(&request.bytes, API_RANGE_END, api_key(API_KEYS));
        start_call(client, request, true);
    } else if (client->farewell == COMPACT_ALL) {
        request.call = API_COMPACT;
        request.has_writes = true;
        api_put_number(&request.bytes, COMPACT_TO, etcd_model_now(model)->revision);
        start_call(client, request, true);
    }
}

static void next(struct tcp_link *link)
{
    struct etcd_client *client = CONTAINER_OF(link, struct etcd_client, link.link);
    struct simulation *simulation = link->simulation;
    const bool is_quiet = simulation->workload->quiet;
    const uint64_t oldest_us = oldest_call_us(client);
    if (client->farewell == FINISHED) {
        return;
    }
    sim_world_schedule_in(simulation->world, &link->next,
                          simulation_draw(simulation, 0, PAUSE_US_MAX));
    if (simulation->healed) {
        tcp_link_heal(link, true);
    }
    if ((oldest_us != UINT64_MAX && sim_world_now(simulation->world) > oldest_us + PATIENCE_US) ||
        (!is_quiet && simulation_chance(simulation, MOVE_PERCENT))) {
        tcp_link_close(link);
    }
    if (link->must_close) {
        return;
    }
    watcher_step(&client->watcher, !is_quiet);
    if (is_quiet) {
        say_farewell(client);
    } else {
        send_requests(client);
    }
}

/* ---- all clients ---- */

static bool intercept(void *state, const struct client_entry *entry)
{
    struct etcd_clients *clients = state;
    if (entry->command == NULL || !command_is_internal(entry->command)) {
        return false;
    }
    etcd_history_apply(&clients->history, entry->record, entry->command);
    return true;
}

/* When the workload is quiet, the clients wait until all leases have ended, read all keys, let
 * their watches catch up, and compact. */
static const char *find_missing(const void *state)
{
    const struct etcd_clients *clients = state;
    static const char *const missing[] = {
        [AWAIT_LEASES] = "an etcd lease does not expire",
        [READ_ALL] = "a Range gets no response",
        [AWAIT_EVENTS] = "an etcd watch does not get its events",
        [COMPACT_ALL] = "a Compact gets no response",
    };
    for (size_t i = 0; i < CLIENTS; i++) {
        if (clients->clients[i].farewell != FINISHED) {
            return missing[clients->clients[i].farewell];
        }
    }
    return NULL;
}

static void init(struct client_group *group)
{
    struct etcd_clients *clients = group->state;
    /* The other clients make room, so that the run is not much longer. */
    group->simulation->workload->pause_us *= 2;
    etcd_history_init(&clients->history, group->simulation);
    for (size_t i = 0; i < CLIENTS; i++) {
        struct etcd_client *client = &clients->clients[i];
        client->history = &clients->history;
        grpc_link_init(&client->link, group, next);
        watcher_init(&client->watcher, &clients->history, &client->link);
    }
}

static void done(void *state)
{
    struct etcd_clients *clients = state;
    for (size_t i = 0; i < CLIENTS; i++) {
        watcher_done(&clients->clients[i].watcher);
    }
    etcd_history_done(&clients->history);
}

const struct client_kind etcd_kind = {
    .size = sizeof(struct etcd_clients),
    .init = init,
    .done = done,
    .intercept = intercept,
    .missing = find_missing,
};
