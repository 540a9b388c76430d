/*
 * Tests password changes in some runs. An administrator creates users with the password "old", and
 * then changes it to "new". A visitor logs in as these users on any server, with either password,
 * and then reads a key.
 *
 *   - Once a server has accepted a new password, it never rejects that password or accepts the old
 *     one, even after a restart.
 *   - A restarted server without a leader may accept an old password if it has missed the change.
 *     Such a connection must be closed before it can read the current state.
 */
#include "sim/clients/client_kinds.h"

#include "sim/cluster.h"
#include "sim/redis/replies.h"

enum {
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

    struct tcp_link administrator;
    size_t user;     /* that the administrator works on. No request is ever repeated. */
    bool is_created; /* The user has the old password. */

    struct tcp_link visitor;
    enum visit_step step;
    size_t visited;
    bool uses_new;
    uint32_t had_new_at; /* has_new_at of the user when the login was sent */
    bool must_not_read;
};

/* ---- the administrator ---- */

static void administrator_next(struct tcp_link *link)
{
    struct login_clients *clients = link->clients;
    if (clients->simulation->workload->quiet || clients->user == USERS_MAX) {
        return;
    }
    if (link->must_close) {
        tcp_link_rest(link);
        return;
    }
    tcp_link_ask_line(link, PATIENCE_US, "ACL SETUSER visitor%zu %s", clients->user,
                      clients->is_created ? "resetpass >new" : "on >old ~* +get");
}

static void end_change(struct login_clients *clients, bool is_done)
{
    if (clients->administrator.is_asking) {
        clients->users[clients->user].is_changed = is_done && clients->is_created;
        clients->is_created = is_done && !clients->is_created;
        clients->user += !clients->is_created;
    }
    tcp_link_rest(&clients->administrator);
}

static size_t administrator_received(struct tcp_link *link, struct slice bytes)
{
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size > 0) {
        if (reply.kind != '+') {
            tcp_link_close(link);
        }
        end_change(link->clients, reply.kind == '+');
    }
    return size;
}

static void administrator_lost(struct tcp_link *link)
{
    end_change(link->clients, false);
}

/* ---- the visitor ---- */

static void visitor_next(struct tcp_link *link)
{
    struct login_clients *clients = link->clients;
    struct simulation *simulation = clients->simulation;
    /* The newest users are those that a restarted server is most likely to lack. */
    const size_t age = simulation_draw(simulation, 1, 4);
    if (simulation->workload->quiet) {
        return;
    }
    if (clients->step == VISIT_READ) {
        tcp_link_ask_line(link, PATIENCE_US, "GET visited");
        return;
    }
    if (age > clients->user || !clients->users[clients->user - age].is_changed ||
        clients->visitor.must_close) {
        tcp_link_rest(&clients->visitor);
        return;
    }
    clients->step = VISIT_LOGIN;
    clients->visited = clients->user - age;
    clients->uses_new = simulation_chance(simulation, 90); /* Wrong passwords slow logins down. */
    clients->had_new_at = clients->users[clients->visited].has_new_at;
    tcp_link_ask_line(link, PATIENCE_US, "AUTH visitor%zu %s", clients->visited,
                      clients->uses_new ? "new" : "old");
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

static size_t visitor_received(struct tcp_link *link, struct slice bytes)
{
    struct login_clients *clients = link->clients;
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
        tcp_link_end_round(link);
    } else {
        tcp_link_close(link);
    }
    return size;
}

static void visitor_lost(struct tcp_link *link)
{
    struct login_clients *clients = link->clients;
    clients->step = VISIT_NONE;
    tcp_link_rest(link);
}

/* ---- both ---- */

static void init(struct client_group *group)
{
    struct login_clients *clients = group->state;
    clients->simulation = group->simulation;
    tcp_link_init(&clients->administrator, group, administrator_next, administrator_received,
                  administrator_lost);
    tcp_link_init(&clients->visitor, group, visitor_next, visitor_received, visitor_lost);
    clients->administrator.pause_us_max = CHANGE_PAUSE_US_MAX;
    clients->visitor.pause_us_max = VISIT_PAUSE_US_MAX;
}

const struct client_kind login_kind = {
    .size = sizeof(struct login_clients),
    .init = init,
};
