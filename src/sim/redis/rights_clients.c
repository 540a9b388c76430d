/*
 * Tests permissions with an administrator and a guest, each connected to any server. The
 * administrator creates a user, the guest logs in as that user, and the administrator revokes the
 * user's write permission. Once the revocation is acknowledged, the guest's next write must be
 * rejected. After any error, both start over with a new user.
 *
 * The leader delays that acknowledgement by up to a second, until the followers have the change. So
 * the guest's server has outdated users only if it lags further behind while it still follows the
 * leader. Random faults hardly ever cause that, so these clients sometimes congest its link.
 */
#include "sim/clients/client_kinds.h"

#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"

#include <inttypes.h>

enum {
    PATIENCE_US = 8 * 1000 * 1000,
    USERS_MAX = 200,
    LAG_US = 1500 * 1000,
    LAG_USERS = 2, /* The guest's server lags for one in so many users. */
    ADMINISTRATOR = 0,
    GUEST = 1,
};

static const char key[] = "guarded";

/* Each request has the number of the user between its two texts. */
static const struct {
    size_t client;
    const char *texts[2];
} steps[] = {
    {ADMINISTRATOR, {"ACL SETUSER guest", " on nopass ~* +@all"}},
    {GUEST, {"AUTH guest", " any"}},
    {ADMINISTRATOR, {"ACL SETUSER guest", " -incrby"}},
    {GUEST, {"INCRBY guarded ", ""}},
};

enum { LAST_STEP = sizeof steps / sizeof steps[0] - 1, REVOKE_STEP = LAST_STEP - 1 };

struct rights_clients {
    struct simulation *simulation;
    struct tcp_link links[2];
    uint64_t user;
    size_t step;
};

static struct tcp_link *present_link(struct rights_clients *clients)
{
    return &clients->links[steps[clients->step].client];
}

/* Returns whether the guest's server will be LAG_US behind the leader after that time. */
static bool begin_lag(struct rights_clients *clients)
{
    struct simulation *simulation = clients->simulation;
    const struct server *leader = cluster_leader(simulation->cluster);
    const struct server *follower = clients->links[GUEST].server;
    if (clients->user % LAG_USERS != 0 || leader == NULL || leader == follower ||
        !faults_may_inject(simulation, FAULT_LINK)) {
        return false;
    }
    network_faults_congest(faults_network(simulation->faults), leader->host, follower->host,
                           LAG_US);
    return true;
}

/* Plans the next step. The steps for one user follow each other immediately. */
static void go_to(struct rights_clients *clients, size_t step)
{
    struct simulation *simulation = clients->simulation;
    tcp_link_end_round(present_link(clients));
    sim_world_cancel(simulation->world, &present_link(clients)->next);
    clients->user += step == 0;
    clients->step = step;
    if (step > 0) {
        const bool lags = step == REVOKE_STEP && begin_lag(clients);
        sim_world_schedule_in(simulation->world, &present_link(clients)->next, lags ? LAG_US : 0);
    } else if (!simulation->workload->quiet && clients->user < USERS_MAX) {
        tcp_link_pause(present_link(clients));
    }
}

static void next(struct tcp_link *link)
{
    struct rights_clients *clients = link->clients;
    if (link->simulation->workload->quiet) {
        return;
    }
    const char *const *texts = steps[clients->step].texts;
    tcp_link_ask_line(link, PATIENCE_US, "%s%" PRIu64 "%s", texts[0], clients->user, texts[1]);
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct rights_clients *clients = link->clients;
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size == 0 || !link->is_asking) {
        return size;
    }
    const struct kvapp_node *node = link->server == NULL ? NULL : link->server->node;
    if (clients->step == LAST_STEP && reply.kind != '-') {
        simulation_fail(link->simulation, "rights",
                        "guest %" PRIu64 " wrote after its permission was revoked", clients->user);
    } else if (clients->step == LAST_STEP && redis_reply_starts_with(&reply, "NOPERM") &&
               node != NULL && node->core.role != RAFT_LEADER) {
        simulation_reached(link->simulation, REACHED_RIGHTS);
    }
    if (reply.kind == '-') {
        tcp_link_close(link); /* The next user may get another server. */
    }
    go_to(clients, reply.kind == '+' && clients->step < LAST_STEP ? clients->step + 1 : 0);
    return size;
}

/* A new connection of the guest is not that of its user. */
static void on_lost(struct tcp_link *link)
{
    struct rights_clients *clients = link->clients;
    if (link != present_link(clients) && present_link(clients)->is_asking) {
        /* The reply to its request must not count for the next user. */
        buf_clear(&present_link(clients)->out);
        tcp_link_close(present_link(clients));
    }
    go_to(clients, 0);
}

/* Also claims the entries of the login clients. */
static bool wrote(const struct command *command)
{
    return command_has(command, ROW_CHANGES_USERS);
}

/* The reply to the guest may be lost, so the log must not contain its write either. */
static bool intercept(void *state, const struct client_entry *entry)
{
    const struct rights_clients *clients = state;
    if (entry->command != NULL &&
        slice_equal(command_first(entry->command).key, slice_of_string(key))) {
        simulation_fail(clients->simulation, "rights",
                        "entry %" PRIu64 " has a guest's write after its permission was revoked",
                        entry->record->index);
    }
    return false;
}

static void init(struct client_group *group)
{
    struct rights_clients *clients = group->state;
    clients->simulation = group->simulation;
    tcp_link_init(&clients->links[ADMINISTRATOR], group, next, on_received, on_lost);
    tcp_link_init(&clients->links[GUEST], group, next, on_received, on_lost);
}

static void begin(void *state)
{
    struct rights_clients *clients = state;
    tcp_link_boot(&clients->links[ADMINISTRATOR]);
    tcp_link_boot(&clients->links[GUEST]);
    go_to(clients, 0);
}

const struct client_kind rights_kind = {
    .size = sizeof(struct rights_clients),
    .init = init,
    .begin = begin,
    .intercept = intercept,
    .wrote = wrote,
};
