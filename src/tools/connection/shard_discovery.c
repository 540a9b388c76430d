/*
 * Sends a status request to every listed server, and KV.SHARDS to those that reply, in that order.
 * It uses the client's own connections, so the command that follows does not log in again.
 */
#include "tools/connection/shard_discovery.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "client/client.h"

#include <stdlib.h>

enum { WAIT_MS_MAX = 1000, TIMEOUT_PARTS = 4, TURN_MS = 50 };

/* The servers of one list. */
struct listed_shard {
    struct kvapp_client *client;
    struct status_call call;
    struct kvapp_member members[MEMBERS_MAX];
    bool was_asked[MEMBERS_MAX];
};

struct search {
    struct kvapp_client *root;
    struct listed_shard lists[SHARDS_MAX];
    size_t count;
    struct shard_discovery result;
};

uint32_t shard_discovery_wait_ms(const struct kvapp_client *client)
{
    return (uint32_t)least(client->timeout_us / 1000 / TIMEOUT_PARTS, WAIT_MS_MAX);
}

static uint64_t deadline_us(const struct kvapp_client *client)
{
    return io_clock_us(client->loop->io) + (uint64_t)shard_discovery_wait_ms(client) * 1000;
}

/* ---- asking one server ---- */

struct question {
    const struct kvapp_client *client;
    uint64_t until_us;
};

/* The client notes a problem before it retries, as it would while the server loads its data. */
static bool is_hopeless(void *context)
{
    const struct question *question = context;
    return question->client->last_problem[0] != '\0' ||
           io_clock_us(question->client->loop->io) >= question->until_us;
}

/* Sends KV.SHARDS once, and leaves the client's choice of servers as it was. */
static int ask_endpoint(struct kvapp_client *client, size_t endpoint,
                        struct shard_report *ret_report)
{
    struct question question = {client, deadline_us(client)};
    const size_t target = client->routes[ROUTE_ANY].target;
    bool (*const interrupted)(void *context) = client->interrupted;
    void *const context = client->interrupted_context;
    const kvapp_step_fn on_step = client->on_step;
    client->on_step = NULL;
    client->routes[ROUTE_ANY].target = endpoint;
    client->resume_at_us[ROUTE_ANY] = 0;
    endpoint_forget_problem(&client->endpoints[endpoint]);
    kvapp_client_interrupt_when(client, is_hopeless, &question);
    const int status = client_shard_report(client, false, ret_report);
    kvapp_client_interrupt_when(client, interrupted, context);
    client->on_step = on_step;
    client->routes[ROUTE_ANY].target = target;
    client->resume_at_us[ROUTE_ANY] = 0;
    return status;
}

/* A cluster at an older feature level refuses the command too. */
static enum shard_presence presence_after_refusal(const struct kvapp_client *client)
{
    return strstr(kvapp_client_error(client), "shard ") != NULL ? SHARDS_UNASSEMBLED : SHARDS_NONE;
}

static void ask_member(struct search *search, struct listed_shard *list, size_t index)
{
    struct shard_discovery *result = &search->result;
    const struct kvapp_member *member = &list->members[index];
    struct shard_report report = {0};
    const int status = ask_endpoint(list->client, index, &report);
    const bool is_unanswered = status == KV_ERR_STOPPED && list->client->last_problem[0] == '\0';
    if (is_unanswered) { /* A server that holds a request also holds those that follow it. */
        endpoint_reconnect(&list->client->endpoints[index], "a request was abandoned");
    }
    if (report.directory != NULL) {
        client_learn_shards(search->root, report.directory, report.number);
        *result = (struct shard_discovery){.presence = SHARDS_PRESENT,
                                           .has_leader = member->leader != 0,
                                           .responder = report.number};
    } else if (result->presence == SHARDS_PRESENT) {
        return;
    } else if (status == KV_ERR_REFUSED) {
        result->presence = presence_after_refusal(list->client);
    } else if (status == 0) {
        client_forget_only_shard(search->root);
        result->presence = SHARDS_NONE;
    } else {
        result->has_timed_out |= is_unanswered;
    }
    endpoint_forget_problem(&list->client->endpoints[index]);
}

/* ---- asking all ---- */

static void begin_list(struct search *search, struct kvapp_client *client)
{
    struct listed_shard *list = &search->lists[search->count++];
    list->client = client;
    list->call.members = list->members;
    for (size_t i = 0; i < client->members.count; i++) {
        list->call.waiting[i] = true;
        client->endpoints[i].status_wanted = true;
    }
    client->status_call = &list->call;
    loop_mark(client->loop, &client->user);
}

static void end_list(struct listed_shard *list)
{
    list->client->status_call = NULL;
    for (size_t i = 0; i < list->client->members.count; i++) {
        list->client->endpoints[i].status_wanted = false;
    }
}

/* With several lists, the search continues until it has a shard that can serve requests. */
static bool is_settled(const struct search *search)
{
    return search->count == 1 ? search->result.presence != SHARDS_UNKNOWN
                              : search->result.has_leader;
}

/* Asks the data members that have replied. Returns whether another one may still give a result. */
static bool take_replies(struct search *search)
{
    bool is_waiting = false;
    for (struct listed_shard *list = search->lists; list < search->lists + search->count; list++) {
        for (size_t i = 0; i < list->client->members.count && !is_settled(search); i++) {
            const bool is_new = list->members[i].reachable && !list->was_asked[i];
            list->was_asked[i] |= is_new;
            is_waiting |= list->call.waiting[i];
            if (is_new && !list->members[i].witness) {
                ask_member(search, list, i);
            }
        }
    }
    return is_waiting && !is_settled(search);
}

struct shard_discovery shard_discover(struct kvapp_client *client)
{
    struct search *search = memory_new(1, sizeof *search);
    const char *lists = client->shards == NULL ? NULL : client->shards->lists;
    char error[sizeof client->error];
    memcpy(error, client->error, sizeof error);
    search->root = client;
    for (uint32_t i = 0; lists != NULL && i < address_list_count_shards(lists); i++) {
        struct kvapp_client *of_shard = NULL;
        if (kvapp_shard_client(client, i, &of_shard) == 0) {
            begin_list(search, of_shard);
        }
    }
    if (lists == NULL) {
        begin_list(search, client);
    }
    const uint64_t until_us = deadline_us(client);
    for (uint32_t wait_ms = 0; loop_turn(client->loop, wait_ms) == 0 && take_replies(search);) {
        if (io_clock_us(client->loop->io) >= until_us) {
            search->result.has_timed_out = true;
            break;
        }
        wait_ms = TURN_MS;
    }
    for (size_t i = 0; i < search->count; i++) {
        end_list(&search->lists[i]);
    }
    memcpy(client->error, error, sizeof error);
    const struct shard_discovery result = search->result;
    free(search);
    return result;
}

/* The next request tries each server once more, without a pause. New retries could reach a server
 * that has started meanwhile, and that nobody has asked whether it is a shard. */
static void use_up_retries(struct kvapp_client *client)
{
    for (size_t i = 0; i < ROUTES; i++) {
        struct route *route = &client->routes[i];
        route->refused_by = 0;
        route->moves_without_pause = 0;
        route->failed_rounds = route->retries - 1;
        client->resume_at_us[i] = 0;
    }
}

struct shard_discovery shard_discover_patiently(struct kvapp_client *client)
{
    struct shard_discovery result = {.presence = SHARDS_UNKNOWN};
    struct shard_report report = {0};
    char error[sizeof client->error];
    memcpy(error, client->error, sizeof error);
    const int status = client_shard_report(client, false, &report);
    if (report.directory != NULL) {
        client_learn_shards(client, report.directory, report.number);
        result = (struct shard_discovery){.presence = SHARDS_PRESENT, .responder = report.number};
    } else if (status == KV_ERR_REFUSED) {
        result.presence = presence_after_refusal(client);
    } else if (status == 0) {
        result.presence = SHARDS_NONE;
    } else if (status == KV_ERR_CONNECTION) {
        use_up_retries(client);
    }
    memcpy(client->error, error, sizeof error);
    return result;
}

/* ---- what the client knows ---- */

const struct shard_directory *shard_known_directory(const struct kvapp_client *client)
{
    const struct client_shards *shards = client->shards;
    return shards == NULL || shards->directory->count == 0 ? NULL : shards->directory;
}

bool shard_directory_is_confirmed(const struct kvapp_client *client)
{
    return client->shards != NULL && client->shards->is_confirmed;
}

int shard_of_doubtful_write(const struct kvapp_client *client, uint64_t session)
{
    const struct client_shards *shards = client->shards;
    for (unsigned i = 0; shards != NULL && i <= SHARDS_MAX; i++) {
        const struct kvapp_client *one = i == SHARDS_MAX ? client : shards->clients[i];
        if (one != NULL && one->session.has_unknown_outcome &&
            (session == 0 || one->session.id == session)) {
            return (int)(one == client ? shards->home : i);
        }
    }
    return -1;
}
