#include "sim/scenarios/login_clients.h"

#include "base/memory.h"
#include "sim/clients/redis_link.h"
#include "sim/clients/redis_replies.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    LOGIN_SEEDS = 7, /* One of so many seeds has these clients. */
    NETWORK = 21,
    USERS_MAX = 100,
    PATIENCE_US = 6 * 1000 * 1000,
    CHANGE_PAUSE_US_MAX = 4 * 1000 * 1000,
    VISIT_PAUSE_US_MAX = 200 * 1000,
};

struct visited_user {
    bool is_changed;              /* Both requests of the administrator were answered. */
    uint32_t has_new_at;          /* a bit for each server that has accepted the new password */
    uint64_t starts[SERVERS_MAX]; /* of each server, when it did so last */
};

enum visit_step { VISIT_NONE, VISIT_LOGIN, VISIT_READ };

struct login_clients {
    struct simulation *simulation;
    struct visited_user users[USERS_MAX];

    struct redis_link administrator;
    size_t user;     /* that the administrator works on. No request is ever repeated. */
    bool is_created; /* The user has the old password. */
    bool is_asking;

    struct redis_link visitor;
    enum visit_step step;
    size_t visited;
    bool uses_new;
    uint32_t had_new_at; /* has_new_at of the user when the login was sent */
    bool must_not_read;
};

static void send_text(struct redis_link *link, const char *text)
{
    redis_link_send(link, slice_of_string(text));
    sim_world_schedule_in(link->simulation->world, &link->timeout, PATIENCE_US);
}

static void plan(struct redis_link *link, uint64_t pause_us_max)
{
    struct simulation *simulation = link->simulation;
    sim_world_cancel(simulation->world, &link->timeout);
    if (!simulation->workload->quiet) {
        sim_world_schedule_in(simulation->world, &link->next,
                              simulation_draw(simulation, 1000, pause_us_max));
    }
}

/* ---- the administrator ---- */

static void administrator_next(struct sim_event *event)
{
    struct login_clients *clients = CONTAINER_OF(event, struct login_clients, administrator.next);
    struct redis_link *link = &clients->administrator;
    const struct server *leader = cluster_leader(clients->simulation->cluster);
    if (clients->simulation->workload->quiet || clients->user == USERS_MAX) {
        return;
    }
    if (leader == NULL || leader->node->level.used < LEVEL_RIGHTS || link->must_close) {
        plan(link, CHANGE_PAUSE_US_MAX);
        return;
    }
    char text[80];
    (void)snprintf(text, sizeof text, "ACL SETUSER visitor%zu %s\r\n", clients->user,
                   clients->is_created ? "resetpass >new" : "on >old ~* +get");
    clients->is_asking = true;
    send_text(link, text);
}

static void end_change(struct login_clients *clients, bool is_done)
{
    if (clients->is_asking) {
        clients->users[clients->user].is_changed = is_done && clients->is_created;
        clients->is_created = is_done && !clients->is_created;
        clients->user += !clients->is_created;
    }
    clients->is_asking = false;
    plan(&clients->administrator, CHANGE_PAUSE_US_MAX);
}

static size_t administrator_received(struct redis_link *link, struct slice bytes)
{
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size > 0) {
        if (reply.kind != '+') {
            redis_link_close(link);
        }
        end_change(CONTAINER_OF(link, struct login_clients, administrator), reply.kind == '+');
    }
    return size;
}

static void administrator_lost(struct redis_link *link)
{
    end_change(CONTAINER_OF(link, struct login_clients, administrator), false);
}

/* ---- the visitor ---- */

static void visitor_next(struct sim_event *event)
{
    struct login_clients *clients = CONTAINER_OF(event, struct login_clients, visitor.next);
    struct simulation *simulation = clients->simulation;
    /* The newest users are those that a restarted server is most likely to lack. */
    const size_t age = simulation_draw(simulation, 1, 4);
    if (simulation->workload->quiet) {
        return;
    }
    if (clients->step == VISIT_READ) {
        send_text(&clients->visitor, "GET visited\r\n");
        return;
    }
    if (age > clients->user || !clients->users[clients->user - age].is_changed ||
        clients->visitor.must_close) {
        plan(&clients->visitor, VISIT_PAUSE_US_MAX);
        return;
    }
    char text[80];
    clients->step = VISIT_LOGIN;
    clients->visited = clients->user - age;
    clients->uses_new = simulation_chance(simulation, 90); /* Wrong passwords slow logins down. */
    clients->had_new_at = clients->users[clients->visited].has_new_at;
    (void)snprintf(text, sizeof text, "AUTH visitor%zu %s\r\n", clients->visited,
                   clients->uses_new ? "new" : "old");
    send_text(&clients->visitor, text);
}

static void check_login(struct login_clients *clients, const struct redis_reply *reply)
{
    struct simulation *simulation = clients->simulation;
    const struct server *server = clients->visitor.server;
    const uint32_t bit = 1u << server->number;
    const bool is_accepted = reply->kind == '+';
    const bool is_wrong = redis_reply_starts_with(reply, "WRONGPASS");
    /* The process that has replied has never had a leader. */
    const bool is_alone = server->starts == clients->visitor.server_start && !server->heard_leader;
    if ((clients->had_new_at & bit) != 0 && (clients->uses_new ? is_wrong : is_accepted)) {
        simulation_fail(simulation, "restart",
                        "%s had accepted the new password of visitor %zu, and now %s", server->name,
                        clients->visited, is_wrong ? "refuses it" : "accepts the old one");
    }
    struct visited_user *user = &clients->users[clients->visited];
    if ((clients->had_new_at & bit) != 0 && (is_accepted || is_wrong) &&
        server->starts != user->starts[server->number]) {
        simulation_reached(simulation, REACHED_LOGIN_KEPT);
    }
    if (is_accepted && clients->uses_new) {
        user->has_new_at |= bit;
        user->starts[server->number] = server->starts;
    }
    clients->must_not_read = is_accepted && !clients->uses_new && is_alone;
}

static size_t visitor_received(struct redis_link *link, struct slice bytes)
{
    struct login_clients *clients = CONTAINER_OF(link, struct login_clients, visitor);
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size == 0) {
        return 0;
    }
    if (clients->step == VISIT_LOGIN) {
        check_login(clients, &reply);
    } else if (reply.kind != '-') {
        simulation_fail(link->simulation, "restart",
                        "visitor %zu reads at %s with a password that had been changed",
                        clients->visited, link->server->name);
    }
    if (clients->must_not_read && !link->simulation->workload->quiet &&
        (clients->step == VISIT_LOGIN || redis_reply_starts_with(&reply, "CLUSTERDOWN"))) {
        clients->step = VISIT_READ;
        sim_world_schedule_in(link->simulation->world, &link->next, VISIT_PAUSE_US_MAX);
        sim_world_cancel(link->simulation->world, &link->timeout);
    } else {
        redis_link_close(link);
    }
    return size;
}

static void visitor_lost(struct redis_link *link)
{
    CONTAINER_OF(link, struct login_clients, visitor)->step = VISIT_NONE;
    plan(link, VISIT_PAUSE_US_MAX);
}

/* ---- both ---- */

struct login_clients *login_clients_new(struct workload *workload)
{
    const struct simulation_options *options = workload->simulation->options;
    if (options->seed % LOGIN_SEEDS != LOGIN_SEEDS - 1 || options->calm) {
        return NULL;
    }
    struct login_clients *clients = memory_new(1, sizeof *clients);
    clients->simulation = workload->simulation;
    redis_link_init(&clients->administrator, workload, NETWORK, 0);
    redis_link_init(&clients->visitor, workload, NETWORK, 1);
    clients->administrator.on_received = administrator_received;
    clients->administrator.on_lost = administrator_lost;
    clients->administrator.next.run = administrator_next;
    clients->visitor.on_received = visitor_received;
    clients->visitor.on_lost = visitor_lost;
    clients->visitor.next.run = visitor_next;
    return clients;
}

void login_clients_begin(struct login_clients *clients)
{
    if (clients != NULL) {
        redis_link_boot(&clients->administrator);
        redis_link_boot(&clients->visitor);
        plan(&clients->administrator, CHANGE_PAUSE_US_MAX);
        plan(&clients->visitor, VISIT_PAUSE_US_MAX);
    }
}

void login_clients_free(struct login_clients *clients)
{
    if (clients != NULL) {
        redis_link_done(&clients->administrator);
        redis_link_done(&clients->visitor);
        free(clients);
    }
}
