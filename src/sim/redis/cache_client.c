/*
 * A client that configures the cluster as a cache, occasionally changes the eviction policy, and
 * writes several times more data than the machines can hold. Each read must agree with the model,
 * which also applies evictions.
 *
 * The client uses separate databases, and eviction is limited to those (eviction.first_database),
 * because the checks of other clients assume that their keys are not evicted.
 */
#include "sim/clients/client_kinds.h"

#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PATIENCE_US = 12 * SECOND_US,
    KEYS = 24,        /* in each of two databases */
    LASTING_KEYS = 2, /* The first ones are small, and have no expiry. */
    VALUE_PARTS = 8,  /* A value takes at most this part of the room. */
    REQUESTS_MAX = 150,
    LAST_REQUESTS = 30,
    POLICY_PERCENT = 5,
    REPLIES = 3, /* to SELECT, SET or CONFIG SET, and GET */
};

static const char *const policies[] = {
    "allkeys-lru",  "allkeys-lfu",     "allkeys-random", "volatile-lru",
    "volatile-lfu", "volatile-random", "volatile-ttl",
};

struct cache_client {
    struct tcp_link link;
    uint64_t room; /* the bytes of state that a machine can hold */
    bool has_policy;
    bool is_checking; /* The faults are over, and nobody else writes. */
    uint64_t requests_left;
    /* of the requests that wait for their replies */
    uint8_t database;
    char read[KEY_SIZE];
    uint64_t committed; /* the highest committed index when they were sent */
};

/* ---- requests ---- */

static void put_set(struct cache_client *client, struct buf *out)
{
    struct simulation *simulation = client->link.simulation;
    const uint64_t size_max = LIMIT(client->room / VALUE_PARTS, VALUE_SIZE_MAX / 2);
    const uint64_t number = simulation_draw(simulation, 0, KEYS - 1);
    const bool lasts = number < LASTING_KEYS;
    struct buf value = {0};
    const uint64_t seconds = simulation_draw(simulation, 100000, 200000);
    workload_fill(&value, simulation->step,
                  lasts ? VALUE_HEADER : simulation_draw(simulation, VALUE_HEADER, size_max));
    struct buf words = {0};
    redis_put_words(&words, "SET cached%u", (unsigned)number);
    buf_put_sized(&words, buf_slice(&value));
    if (!lasts) {
        redis_put_words(&words, "EX %u", (unsigned)seconds);
    }
    redis_request_encode(buf_slice(&words), out);
    buf_done(&words);
    buf_done(&value);
}

static void next(struct tcp_link *link)
{
    struct cache_client *client = link->clients;
    struct simulation *simulation = link->simulation;
    if (client->requests_left == 0 || client->link.is_asking ||
        (simulation->workload->quiet && !client->is_checking)) {
        return;
    }
    if (link->state == LINK_DOWN) {
        tcp_link_boot(link);
    }
    struct buf text = {0};
    client->requests_left--;
    client->database = (uint8_t)(CACHE_FIRST_DATABASE + simulation_draw(simulation, 0, 1));
    client->committed = simulation->reference_log->committed_count;
    (void)snprintf(client->read, sizeof client->read, "cached%u",
                   (unsigned)simulation_draw(simulation, 0, KEYS - 1));
    buf_print(&text, "SELECT %u\r\n", client->database);
    if (!client->has_policy || simulation_chance(simulation, POLICY_PERCENT)) {
        const size_t count = sizeof policies / sizeof policies[0];
        buf_print(&text, "CONFIG SET maxmemory-policy %s\r\n",
                  policies[simulation_draw(simulation, 0, count - 1)]);
    } else {
        put_set(client, &text);
    }
    buf_print(&text, "GET %s\r\n", client->read);
    tcp_link_ask(link, buf_slice(&text), PATIENCE_US);
    buf_done(&text);
}

/* ---- replies ---- */

static void end_requests(struct tcp_link *link)
{
    struct cache_client *client = link->clients;
    tcp_link_end_round(link);
    sim_world_cancel(link->simulation->world, &link->next);
    if (client->is_checking) {
        sim_world_schedule_in(link->simulation->world, &link->next, 0);
    } else {
        tcp_link_pause(link);
    }
}

/* Whether the key has had this value, or none, at some time since the read was sent. */
static bool is_right(const struct cache_client *client, const struct redis_reply *value)
{
    const struct model *model = client->link.simulation->reference_log->model;
    for (uint64_t index = client->committed, until = 0; until != UINT64_MAX; index = until + 1) {
        const struct version *version =
            model_at(model, client->database, slice_of_string(client->read), index, &until);
        const bool exists = version != NULL && version->present;
        if (exists ? !value->null && slice_equal(version->value, value->text) : value->null) {
            return true;
        }
    }
    return false;
}

static uint64_t count_evictable(const struct cache_client *client)
{
    const struct kv *kv = client->link.simulation->reference_log->reference;
    return kv_database_counts(kv, CACHE_FIRST_DATABASE).expiring +
           kv_database_counts(kv, CACHE_FIRST_DATABASE + 1).expiring;
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct cache_client *client = link->clients;
    struct redis_reply replies[REPLIES];
    const size_t size = redis_replies_decode(bytes, replies, REPLIES);
    if (size == 0) {
        return 0;
    }
    const bool is_written = replies[1].kind == '+';
    if (is_written && replies[2].kind == '$' && !is_right(client, &replies[2])) {
        simulation_fail(link->simulation, "cache", "GET %s returns %s", client->read,
                        replies[2].null ? "nothing, but the key was not evicted" : "a wrong value");
    }
    if (client->is_checking && redis_reply_starts_with(&replies[1], "OOM") &&
        count_evictable(client) > 0) {
        simulation_fail(link->simulation, "cache",
                        "a write is refused, although %" PRIu64 " keys could be evicted",
                        count_evictable(client));
    }
    client->has_policy = client->has_policy || is_written;
    link->must_close = link->must_close || !is_written || simulation_chance(link->simulation, 10);
    end_requests(link);
    return size;
}

/* ---- the log ---- */

/* Also claims evictions. */
static bool applied(void *state, const struct client_entry *entry)
{
    const struct cache_client *client = state;
    const struct command command = command_first(entry->command);
    if (!command_is_call(command.operation) || command.number != EVICT_NUMBER) {
        struct reader arguments = reader_of(command.arguments);
        return command.database >= CACHE_FIRST_DATABASE ||
               slice_is_word(reader_sized(&arguments), "maxmemory-policy");
    }
    struct simulation *simulation = client->link.simulation;
    if (kv_last_counts(simulation->reference_log->reference)->evicted > 0) {
        simulation_reached(simulation, REACHED_EVICTED);
    }
    return true;
}

/* ---- start and end ---- */

static void check_trees(struct simulation *simulation)
{
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct server *server = &simulation->cluster->servers[i];
        const struct kvapp_node *node = server->node;
        if (node != NULL && node->shared.state == NODE_SERVING &&
            node->memory.beside_state > node->memory.held) {
            simulation_fail(simulation, "cache",
                            "%s counts %" PRIu64 " bytes of trees that are no longer referenced",
                            server->name, node->memory.beside_state);
        }
    }
}

/* Checks that no write is rejected while there are keys to evict, and that the servers account for
 * the memory of their trees. */
static void check_memory(void *state)
{
    struct cache_client *client = state;
    struct simulation *simulation = client->link.simulation;
    if (!client->has_policy) {
        return;
    }
    client->is_checking = true;
    client->requests_left = LAST_REQUESTS;
    if (!client->link.is_asking) {
        end_requests(&client->link);
    }
    while (!simulation_failed(simulation) &&
           (client->requests_left > 0 || client->link.is_asking)) {
        simulation_advance_by(simulation, SECOND_US / 10);
    }
    check_trees(simulation);
}

static bool may_run(const struct simulation *simulation)
{
    return memory_faults_cache_room(simulation->memory) != 0;
}

static void init(struct client_group *group)
{
    struct cache_client *client = group->state;
    client->room = memory_faults_cache_room(group->simulation->memory);
    client->requests_left = REQUESTS_MAX;
    tcp_link_init(&client->link, group, next, on_received, end_requests);
}

/* The process boots before its first request. */
static void begin(void *state)
{
    struct cache_client *client = state;
    tcp_link_pause(&client->link);
}

const struct client_kind cache_kind = {
    .size = sizeof(struct cache_client),
    .init = init,
    .may_run = may_run,
    .begin = begin,
    .applied = applied,
    .check_memory = check_memory,
};
