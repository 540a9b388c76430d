#include "sim/clients/rights_clients.h"

#include "base/memory.h"
#include "sim/clients/redis_link.h"
#include "sim/clients/redis_replies.h"
#include "sim/cluster.h"
#include "state/commands/call.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    RUNS_PERCENT = 15, /* percentage of the runs with these clients */
    PATIENCE_US = 8 * 1000 * 1000,
    USERS_MAX = 200,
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

enum { LAST_STEP = sizeof steps / sizeof steps[0] - 1 };

struct rights_client {
    struct rights_clients *clients;
    struct redis_link link;
};

struct rights_clients {
    struct simulation *simulation;
    size_t count;
    struct rights_client clients[2];
    uint64_t user;
    size_t step;
    bool is_asking;
};

static struct rights_clients *clients_of(struct redis_link *link)
{
    return CONTAINER_OF(link, struct rights_client, link)->clients;
}

static struct redis_link *present_link(struct rights_clients *clients)
{
    return &clients->clients[steps[clients->step].client].link;
}

/* Plans the next step. The guest's write follows the reply to the administrator at once. */
static void go_to(struct rights_clients *clients, size_t step)
{
    struct simulation *simulation = clients->simulation;
    sim_world_cancel(simulation->world, &present_link(clients)->timeout);
    sim_world_cancel(simulation->world, &present_link(clients)->next);
    clients->user += step == 0;
    clients->step = step;
    clients->is_asking = false;
    if (step == LAST_STEP) {
        sim_world_schedule_in(simulation->world, &present_link(clients)->next, 0);
    } else if (!simulation->workload->quiet && clients->user < USERS_MAX) {
        redis_link_pause(present_link(clients));
    }
}

static void next(struct sim_event *event)
{
    struct redis_link *link = CONTAINER_OF(event, struct redis_link, next);
    struct rights_clients *clients = clients_of(link);
    const struct server *leader = cluster_leader(link->simulation->cluster);
    if (link->simulation->workload->quiet) {
        return;
    }
    if (clients->step == 0 && (leader == NULL || leader->node->level.used < LEVEL_RIGHTS)) {
        redis_link_pause(link);
        return;
    }
    struct buf text = {0};
    const char *const *texts = steps[clients->step].texts;
    buf_print(&text, "%s%" PRIu64 "%s\r\n", texts[0], clients->user, texts[1]);
    clients->is_asking = true;
    redis_link_send(link, buf_slice(&text));
    sim_world_schedule_in(link->simulation->world, &link->timeout, PATIENCE_US);
    buf_done(&text);
}

static size_t on_received(struct redis_link *link, struct slice bytes)
{
    struct rights_clients *clients = clients_of(link);
    struct redis_reply reply;
    const size_t size = redis_replies_decode(bytes, &reply, 1);
    if (size == 0 || !clients->is_asking || link != present_link(clients)) {
        return size;
    }
    const struct kvapp_node *node = link->server == NULL ? NULL : link->server->node;
    if (clients->step == LAST_STEP && reply.kind != '-') {
        simulation_fail(link->simulation, "rights",
                        "guest %" PRIu64 " has written after its right was taken", clients->user);
    } else if (clients->step == LAST_STEP && redis_reply_starts_with(&reply, "NOPERM") &&
               node != NULL && node->core.role != RAFT_LEADER) {
        simulation_reached(link->simulation, REACHED_RIGHTS);
    }
    go_to(clients, reply.kind == '+' && clients->step < LAST_STEP ? clients->step + 1 : 0);
    return size;
}

/* A new connection of the guest is not that of its user. */
static void on_lost(struct redis_link *link)
{
    struct rights_clients *clients = clients_of(link);
    if (link != present_link(clients) && clients->is_asking) {
        /* The reply to its request must not count for the next user. */
        buf_clear(&present_link(clients)->out);
        redis_link_close(present_link(clients));
    }
    go_to(clients, 0);
}

bool rights_clients_wrote(const struct command *command)
{
    return slice_equal(command->key, slice_of_string(key)) ||
           command_has(command, ROW_CHANGES_USERS);
}

struct rights_clients *rights_clients_new(struct workload *workload)
{
    struct rights_clients *clients = memory_new(1, sizeof *clients);
    clients->simulation = workload->simulation;
    clients->count = simulation_chance(workload->simulation, RUNS_PERCENT) ? 2 : 0;
    for (size_t i = 0; i < clients->count; i++) {
        struct rights_client *client = &clients->clients[i];
        redis_link_init(&client->link, workload, 7, i);
        client->clients = clients;
        client->link.on_received = on_received;
        client->link.on_lost = on_lost;
        client->link.next.run = next;
    }
    return clients;
}

void rights_clients_begin(struct rights_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++) {
        redis_link_boot(&clients->clients[i].link);
    }
    if (clients->count > 0) {
        go_to(clients, 0);
    }
}

void rights_clients_free(struct rights_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++) {
        clients->is_asking = false;
        redis_link_done(&clients->clients[i].link);
    }
    free(clients);
}
