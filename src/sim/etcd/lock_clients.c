/*
 * Clients that test etcd authentication and locks, and replace those of clients.c in some runs. One
 * client, the stranger, enables authentication at some point and reads without a token both before
 * and afterwards. Two contenders compete for a lock, and log in when a server requires it. Backups
 * and new members then need a login, so a Redis client first creates an administrator.
 *
 *   - Once a server has rejected the stranger, it never serves the stranger again, even after a
 *     restart. None of the stranger's linearizable reads succeeds after AuthEnable is acknowledged.
 *   - At the revision of a Lock's response, its key is the oldest one of the lock.
 *   - The holder's key stays the oldest one until the holder unlocks or its lease ends.
 *   - After the last fault, each contender's Lock call gets a response.
 */
#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "etcd/state/calls.h"
#include "sim/cluster.h"
#include "sim/etcd/api.h"
#include "sim/etcd/grpc_link.h"
#include "sim/redis/replies.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CLIENTS = 3, /* The first one is the stranger. */
    PAUSE_US_MAX = 300 * 1000,
    PATIENCE_US = 8 * 1000 * 1000,
    TTL_MAX = 6,
    TOKEN_SIZE = 256,
};

enum { AUTH_NAME = 1, AUTH_ARGUMENT, AUTH_TOKEN = 2 };
enum { LOCK_NAME = 1, LOCK_LEASE, LOCKED_KEY = 2, UNLOCK_KEY = 1 };

static const char administrator[] = "operator";
static const char no_user[] = "etcdserver: user name is empty";

enum action {
    /* the stranger */
    ADD_ROOT,
    GRANT_ROLE,
    ENABLE,
    PEEK,
    /* a contender */
    LOG_IN,
    GRANT_LEASE,
    LOCK,
    CHECK_WON,   /* reads the lock at the revision of the response */
    CHECK_HELD,  /* reads it as it is now */
    CHECK_LEASE, /* Its key is gone, so its lease must be. */
    UNLOCK,
    COMPACT, /* at the end, since the history may fill a small machine */
    FINISHED,
};

static const char *const paths[] = {
    [ADD_ROOT] = "/etcdserverpb.Auth/UserAdd",
    [GRANT_ROLE] = "/etcdserverpb.Auth/UserGrantRole",
    [ENABLE] = "/etcdserverpb.Auth/AuthEnable",
    [PEEK] = "/etcdserverpb.KV/Range",
    [LOG_IN] = "/etcdserverpb.Auth/Authenticate",
    [GRANT_LEASE] = "/etcdserverpb.Lease/LeaseGrant",
    [LOCK] = "/v3lockpb.Lock/Lock",
    [CHECK_WON] = "/etcdserverpb.KV/Range",
    [CHECK_HELD] = "/etcdserverpb.KV/Range",
    [CHECK_LEASE] = "/etcdserverpb.Lease/LeaseTimeToLive",
    [UNLOCK] = "/v3lockpb.Lock/Unlock",
    [COMPACT] = "/etcdserverpb.KV/Compact",
};

struct lock_client {
    struct lock_clients *clients;
    struct grpc_link link;
    struct grpc_call call;
    enum action action; /* that is under way, or comes next */
    uint64_t began_us;
    bool has_response;
    struct buf response;

    bool is_serializable; /* of a PEEK */

    char token[TOKEN_SIZE];
    int64_t lease; /* Each Lock has a new one, so no late request touches the key of another. */
    struct buf key;
    int64_t won_revision;
    uint64_t won_starts; /* start_count when it got the lock */
};

struct lock_clients {
    struct simulation *simulation;
    struct lock_client all[CLIENTS];
    struct tcp_link creator;
    enum action setup;  /* the stranger's next change; PEEK: auth is enabled */
    uint32_t closed_at; /* a bit for each server that has refused the stranger */
    int64_t lease_count;
    int64_t revision; /* the newest one in any response */
};

/* ---- requests ---- */

static void put_text(struct buf *out, uint32_t field, const char *text)
{
    protobuf_put_bytes(out, field, slice_of_string(text));
}

static void put_lock_range(int64_t revision, struct buf *out)
{
    put_text(out, API_KEY, "lock/");
    put_text(out, API_RANGE_END, "lock0");
    api_put_number(out, RANGE_REVISION, revision);
}

static void put_request(struct lock_client *client, struct buf *out)
{
    struct simulation *simulation = client->clients->simulation;
    switch (client->action) {
    case ADD_ROOT:
    case GRANT_ROLE:
    case LOG_IN:
        put_text(out, AUTH_NAME, "root");
        put_text(out, AUTH_ARGUMENT, "root"); /* the password, or the role */
        break;
    case PEEK:
        client->is_serializable = simulation_chance(simulation, 80);
        put_lock_range(0, out);
        api_put_number(out, RANGE_SERIALIZABLE, client->is_serializable);
        break;
    case GRANT_LEASE:
        client->lease = ++client->clients->lease_count;
        protobuf_put_number(out, GRANT_TTL, simulation_draw(simulation, 2, TTL_MAX));
        api_put_number(out, GRANT_ID, client->lease);
        break;
    case LOCK:
        put_text(out, LOCK_NAME, "lock");
        api_put_number(out, LOCK_LEASE, client->lease);
        break;
    case CHECK_WON:
    case CHECK_HELD:
        put_lock_range(client->action == CHECK_WON ? client->won_revision : 0, out);
        break;
    case CHECK_LEASE:
        api_put_number(out, LEASE_ASKED, client->lease);
        break;
    case UNLOCK:
        protobuf_put_bytes(out, UNLOCK_KEY, buf_slice(&client->key));
        break;
    case COMPACT:
        api_put_number(out, COMPACT_TO, client->clients->revision);
        break;
    case ENABLE:
    case FINISHED:
        break;
    }
}

/* ---- the stranger, which has one call at a time ---- */

static void check_peek(struct lock_client *client)
{
    struct lock_clients *clients = client->clients;
    const struct server *server = client->link.link.server;
    if (server == NULL) {
        return; /* The run has ended before the first connection. */
    }
    const uint32_t bit = 1u << server->number;
    if (client->has_response &&
        ((clients->closed_at & bit) != 0 || (clients->setup == PEEK && !client->is_serializable))) {
        simulation_fail(clients->simulation, "restart",
                        "%s serves a Range without a token, although auth was enabled",
                        server->name);
    } else if (strcmp(client->call.message, no_user) == 0) {
        clients->closed_at |= bit;
        if (!server->heard_leader) {
            simulation_reached(clients->simulation, REACHED_ETCD_AUTH_ALONE);
        }
    }
}

static void end_stranger_call(struct lock_client *client)
{
    struct lock_clients *clients = client->clients;
    const char *error = client->call.message;
    if (client->action == PEEK) {
        check_peek(client);
    } else if (client->has_response || strstr(error, "already exists") != NULL ||
               strcmp(error, no_user) == 0) { /* An earlier attempt has succeeded. */
        clients->setup++;
    }
    const bool may_change =
        clients->setup != ENABLE || clients->creator.simulation->workload->administrator != NULL;
    client->action =
        simulation_chance(clients->simulation, 20) && may_change ? clients->setup : PEEK;
}

/* ---- the administrator ---- */

static void create_administrator(struct tcp_link *link)
{
    if (!link->simulation->workload->quiet) {
        tcp_link_ask_line(link, PATIENCE_US, "ACL SETUSER %s on >%s ~* &* +@all", administrator,
                          administrator);
    }
}

static size_t on_created(struct tcp_link *link, struct slice bytes)
{
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size > 0 && link->is_asking) {
        link->simulation->workload->administrator = reply.kind == '+' ? administrator : NULL;
        tcp_link_end_round(link);
        tcp_link_close(link);
    }
    return size;
}

static void on_creator_lost(struct tcp_link *link)
{
    if (link->simulation->workload->administrator == NULL) {
        tcp_link_rest(link);
    }
}

/* ---- contenders ---- */

enum place { PLACE_NONE, PLACE_FIRST, PLACE_LATER };

/* Returns where the client's key is among those of the response, by their creation. */
static enum place place_of(const struct lock_client *client)
{
    int64_t oldest = INT64_MAX;
    int64_t own = 0;
    struct reader reader = reader_of(buf_slice(&client->response));
    for (struct slice pair; api_next(&reader, RANGE_PAIRS, &pair);) {
        const int64_t created = api_number(pair, KV_CREATE);
        oldest = created < oldest ? created : oldest;
        own = slice_equal(protobuf_bytes(pair, KV_KEY), buf_slice(&client->key)) ? created : own;
    }
    return own == 0 ? PLACE_NONE : own == oldest ? PLACE_FIRST : PLACE_LATER;
}

static enum action check_lock(struct lock_client *client)
{
    struct simulation *simulation = client->clients->simulation;
    const enum place place = place_of(client);
    if (place == PLACE_LATER || (place == PLACE_NONE && client->action == CHECK_WON)) {
        simulation_fail(simulation, "lock",
                        "lease %" PRId64 " got the lock at revision %" PRId64 ", but its key is %s",
                        client->lease, client->won_revision,
                        place == PLACE_NONE ? "missing at that revision" : "not the oldest one");
    }
    if (place == PLACE_NONE) {
        return CHECK_LEASE;
    }
    if (client->action == CHECK_HELD &&
        cluster_start_count(simulation->cluster) != client->won_starts) {
        simulation_reached(simulation, REACHED_ETCD_LOCK_KEPT);
    }
    return simulation_chance(simulation, 75) && !simulation->workload->quiet ? CHECK_HELD : UNLOCK;
}

/* Returns what follows a successful call. */
static enum action after_response(struct lock_client *client)
{
    struct simulation *simulation = client->clients->simulation;
    const struct slice response = buf_slice(&client->response);
    const struct slice token = protobuf_bytes(response, AUTH_TOKEN);
    const enum action again = simulation->workload->quiet ? COMPACT : GRANT_LEASE;
    switch (client->action) {
    case LOG_IN:
        CHECK(token.size > 0 && token.size < TOKEN_SIZE);
        (void)snprintf(client->token, TOKEN_SIZE, "%.*s", (int)token.size, token.data);
        return GRANT_LEASE;
    case GRANT_LEASE:
        return LOCK;
    case LOCK:
        buf_set(&client->key, protobuf_bytes(response, LOCKED_KEY));
        client->won_revision = api_revision(response);
        client->won_starts = cluster_start_count(simulation->cluster);
        if (client->token[0] != '\0') {
            simulation_reached(simulation, REACHED_ETCD_LOCK);
        }
        return CHECK_WON;
    case CHECK_WON:
    case CHECK_HELD:
        return check_lock(client);
    case CHECK_LEASE:
        if (api_number(response, LEASE_TTL) != -1) {
            simulation_fail(simulation, "lock", "lease %" PRId64 " is alive, but has lost its lock",
                            client->lease);
        }
        return again;
    case COMPACT:
        return FINISHED;
    default:
        return again;
    }
}

static enum action after_error(struct lock_client *client)
{
    struct simulation *simulation = client->clients->simulation;
    const char *error = client->call.message;
    if (client->action == CHECK_WON && strstr(error, "future revision") != NULL) {
        simulation_fail(simulation, "lock", "revision %" PRId64 " of a Lock's response is lost",
                        client->won_revision);
    }
    if (client->call.status == GRPC_UNAVAILABLE) {
        return client->action == LOCK ? GRANT_LEASE : client->action;
    }
    if (strcmp(error, no_user) == 0 || strstr(error, "invalid auth token") != NULL) {
        return LOG_IN;
    }
    if (!simulation->workload->quiet) {
        return GRANT_LEASE;
    }
    return client->action == COMPACT || client->action == LOG_IN ? FINISHED : COMPACT;
}

/* ---- all clients ---- */

static void on_response(struct grpc_call *call, struct slice response)
{
    struct lock_client *client = CONTAINER_OF(call, struct lock_client, call);
    client->has_response = true;
    if (api_revision(response) > client->clients->revision) {
        client->clients->revision = api_revision(response);
    }
    buf_append_slice(&client->response, response);
}

static void on_end(struct grpc_call *call)
{
    struct lock_client *client = CONTAINER_OF(call, struct lock_client, call);
    SIMULATION_TRACE(client->clients->simulation, "etcd",
                     "%s with lease %" PRId64 " ends with status %d %s", paths[client->action],
                     client->lease, call->status, call->message);
    if (client == client->clients->all) {
        end_stranger_call(client);
    } else {
        client->action = client->has_response ? after_response(client) : after_error(client);
    }
}

static void start_call(struct lock_client *client)
{
    struct buf request = {0};
    CHECK(client->action < FINISHED);
    const char *path = paths[client->action];
    put_request(client, &request);
    client->began_us = sim_world_now(client->clients->simulation->world);
    client->has_response = false;
    buf_clear(&client->response);
    client->call.token = client->token[0] == '\0' ? NULL : client->token;
    grpc_call_start(&client->link, &client->call, path);
    grpc_call_send(&client->link, &client->call, buf_slice(&request), true);
    buf_done(&request);
}

static void next(struct tcp_link *link)
{
    struct lock_client *client = CONTAINER_OF(link, struct lock_client, link.link);
    struct simulation *simulation = link->simulation;
    const bool is_stranger = client == client->clients->all;
    const bool is_quiet = simulation->workload->quiet;
    if (client->action == FINISHED || (is_stranger && is_quiet)) {
        return;
    }
    sim_world_schedule_in(simulation->world, &link->next,
                          simulation_draw(simulation, 0, PAUSE_US_MAX));
    if (simulation->healed) {
        tcp_link_heal(link, true);
    }
    if (client->call.is_open ? sim_world_now(simulation->world) > client->began_us + PATIENCE_US
                             : !is_quiet && simulation_chance(simulation, is_stranger ? 40 : 5)) {
        tcp_link_close(link);
    }
    if (!link->must_close && !client->call.is_open) {
        start_call(client);
    }
}

/* Claims what these clients, or the leader for their leases, have logged. */
static bool intercept(void *, const struct client_entry *entry)
{
    return entry->command != NULL && command_is_internal(entry->command);
}

/* Each contender must have its last turn. */
static const char *find_missing(const void *state)
{
    const struct lock_clients *clients = state;
    for (size_t i = 1; i < CLIENTS; i++) {
        if (clients->all[i].action != FINISHED) {
            return "a Lock gets no response";
        }
    }
    return NULL;
}

static void init(struct client_group *group)
{
    struct lock_clients *clients = group->state;
    /* The other clients make room, so that the run is not much longer. */
    group->simulation->workload->pause_us *= 2;
    clients->simulation = group->simulation;
    for (size_t i = 0; i < CLIENTS; i++) {
        struct lock_client *client = &clients->all[i];
        client->clients = clients;
        client->action = i == 0 ? PEEK : GRANT_LEASE;
        client->call = (struct grpc_call){.on_message = on_response, .on_end = on_end};
        grpc_link_init(&client->link, group, next);
    }
    tcp_link_init(&clients->creator, group, create_administrator, on_created, on_creator_lost);
}

static void done(void *state)
{
    struct lock_clients *clients = state;
    for (size_t i = 0; i < CLIENTS; i++) {
        buf_done(&clients->all[i].response);
        buf_done(&clients->all[i].key);
    }
}

const struct client_kind lock_kind = {
    .size = sizeof(struct lock_clients),
    .init = init,
    .done = done,
    .intercept = intercept,
    .missing = find_missing,
};
