/*
 * Redis Cluster clients. Each starts with a wrong map, corrects it by MOVED and CLUSTER SLOTS, and
 * sends one round of requests at a time. A round may also name the keys of other shards.
 */
#include "sim/shards/run.h"

#include "base/fixed_text.h"
#include "sim/redis/replies.h"

#include <stdio.h>

enum { PIPELINE_MAX = 4, TIMEOUT_US = 2 * SECOND_US, CHANGE_TIMEOUT_US = 12 * SECOND_US };

enum round { PIPELINE, TRANSACTION, SCRIPT, UNDECLARED_SCRIPT, MAP, CHANGE, PUBLISH };

struct cluster_client {
    struct tcp_link link;
    struct sharded *run;
    char addresses[SIMULATED_SHARDS_MAX][32]; /* where it expects each shard */
    unsigned shard;                           /* that it is working with */
    struct group *group;                      /* to which it is connected; NULL: to none */
    enum round round;
    size_t reply_count;
    size_t request_count;
    struct key_request requests[PIPELINE_MAX];
    size_t change;
};

static void fail(struct cluster_client *client, const char *property, const char *what,
                 const struct redis_reply *reply)
{
    simulation_fail(&client->run->simulation, property, "%s at %s: %c%.*s", what,
                    client->link.moved, reply->kind, SLICE_ARGS(reply->text));
}

/* ---- requests ---- */

static const struct key_request *add_request(struct cluster_client *client, unsigned shard,
                                             bool is_second, bool is_write)
{
    struct key_request *request = &client->requests[client->request_count++];
    *request = keys_begin(client->run, client->link.number, shard, is_second, is_write);
    return request;
}

static void put_plain(const struct key_request *request, struct buf *out)
{
    buf_print(out, "%s %s %s\r\n", request->is_write ? "APPEND" : "GET", request->key,
              request->is_write ? request->token : "");
}

static unsigned draw_key_shard(struct cluster_client *client, uint32_t stray_percent)
{
    struct sharded *run = client->run;
    return sharded_chance(run, stray_percent) ? (unsigned)sharded_draw(run, 0, run->count - 1)
                                              : client->shard;
}

static void put_key_round(struct cluster_client *client, struct buf *out)
{
    struct sharded *run = client->run;
    if (client->round == PIPELINE) {
        client->reply_count = sharded_draw(run, 1, PIPELINE_MAX);
        for (size_t i = 0; i < client->reply_count; i++) {
            const unsigned shard = draw_key_shard(client, 15);
            const bool is_second = sharded_chance(run, 50);
            put_plain(add_request(client, shard, is_second, sharded_chance(run, 60)), out);
        }
    } else if (client->round == TRANSACTION) {
        client->reply_count = 4;
        buf_print(out, "MULTI\r\n");
        put_plain(add_request(client, client->shard, false, true), out);
        put_plain(add_request(client, draw_key_shard(client, 25), true, true), out);
        buf_print(out, "EXEC\r\n");
    } else {
        const bool is_declared = client->round == SCRIPT;
        const struct key_request *request =
            add_request(client, draw_key_shard(client, is_declared ? 15 : 60), true, true);
        struct buf words = {0};
        redis_put_words(&words, "EVAL");
        buf_put_sized(
            &words, slice_of_string(is_declared ? "return redis.call('APPEND', KEYS[1], ARGV[1])"
                                                : "return redis.call('APPEND', ARGV[1], ARGV[2])"));
        redis_put_words(&words, "%d %s %s", is_declared, request->key, request->token);
        redis_request_encode(buf_slice(&words), out);
        buf_done(&words);
    }
}

static enum round draw_round(struct sharded *run)
{
    static const enum round rounds[] = {
        PIPELINE,          PIPELINE, PIPELINE, TRANSACTION, SCRIPT,
        UNDECLARED_SCRIPT, MAP,      CHANGE,   CHANGE,      PUBLISH};
    const bool is_probing = run->probe_step != UINT64_MAX;
    if (is_probing && (run->down != NO_SHARD || sharded_chance(run, 60))) {
        return PIPELINE;
    }
    if (is_probing) {
        return run->has_changed_users || sharded_chance(run, 50) ? PUBLISH : CHANGE;
    }
    return rounds[sharded_draw(run, 0, sizeof rounds / sizeof rounds[0] - 1)];
}

static void send_round(struct cluster_client *client)
{
    struct sharded *run = client->run;
    struct buf out = {0};
    struct buf words = {0};
    client->round = draw_round(run);
    client->request_count = 0;
    client->reply_count = 1;
    client->change = client->round == CHANGE ? users_begin(run, true, &words) : 0;
    if (client->round == PUBLISH) {
        subscribers_put_publish(run, client->group->shard, &words);
    }
    if (words.size > 0) {
        redis_request_encode(buf_slice(&words), &out);
    } else if (client->round >= MAP) {
        client->round = MAP;
        buf_print(&out, "CLUSTER SLOTS\r\n");
    } else {
        put_key_round(client, &out);
    }
    tcp_link_ask(&client->link, buf_slice(&out),
                 client->round == CHANGE && !run->simulation.healed ? CHANGE_TIMEOUT_US
                                                                    : TIMEOUT_US);
    buf_done(&words);
    buf_done(&out);
}

/* Gives a shard the address of any server, like a client that starts from its list. Drawing the
 * shard that a probe keeps down, again and again, would take longer than the probe waits. */
static void forget_address(struct cluster_client *client, unsigned shard)
{
    struct sharded *run = client->run;
    struct group *group = &run->groups[sharded_draw(run, 0, run->group_count - 1)];
    if (group->shard == run->down) {
        group = run->current[(run->down + 1) % run->count];
    }
    text_copy(client->addresses[shard], sizeof client->addresses[shard],
              slice_of_string(group_draw_data_member(group)->direct_address));
}

static void on_next(struct tcp_link *link)
{
    struct cluster_client *client = CONTAINER_OF(link, struct cluster_client, link);
    struct sharded *run = client->run;
    if (run->simulation.quiet) {
        return;
    }
    if (sharded_chance(run, 20) || client->shard == run->down ||
        (run->written[link->number] & 1u << client->shard) != 0) {
        client->shard = keys_draw_shard(run, link->number);
    }
    const char *address = client->addresses[client->shard];
    if (link->state == LINK_OPEN && strcmp(address, link->moved) != 0) {
        client->group = NULL;
        tcp_link_close(link); /* on_lost continues. */
        return;
    }
    text_copy(link->moved, sizeof link->moved, slice_of_string(address));
    client->group = group_at(run, slice_of_string(address));
    send_round(client);
}

static void on_lost(struct tcp_link *link)
{
    struct cluster_client *client = CONTAINER_OF(link, struct cluster_client, link);
    if (link->is_asking) {
        forget_address(client, client->shard);
    }
    tcp_link_end_round(link);
    sim_world_schedule_in(link->simulation->world, &link->next,
                          client->group == NULL ? 1000 : link->pause_us_max / 2);
}

/* ---- replies ---- */

bool shard_reply_is_refusal(const struct redis_reply *reply)
{
    static const char *const words[] = {"MOVED",    "CROSSSLOT", "EXECABORT",
                                        "TRYAGAIN", "LOADING",   "CLUSTERDOWN"};
    bool is_found = false;
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        is_found |= reply->kind == '-' && redis_reply_starts_with(reply, words[i]);
    }
    return is_found;
}

bool shard_reply_is_unknown(const struct redis_reply *reply)
{
    return reply->kind == '-' && redis_reply_starts_with(reply, "UNKNOWN");
}

/* Takes an address that a server has given for a slot. Returns false unless it is the owner's, or
 * that of an earlier owner, which will redirect the client. */
/* A cluster with one shard names client ports. These clients stay at the direct port, where they
 * are redirected after a split. */
static bool learn_address(struct cluster_client *client, unsigned slot, struct slice address)
{
    struct sharded *run = client->run;
    const struct shard_node *server = data_member_at(run, address);
    if (server == NULL || !splits_has_owned(run, server->group->shard, slot)) {
        return false;
    }
    text_copy(client->addresses[run->owners[slot]], sizeof client->addresses[0],
              slice_of_string(server->direct_address));
    return true;
}

/* A member of the owner never redirects, so redirections cannot loop. */
static void take_redirection(struct cluster_client *client, const struct key_request *request,
                             const struct redis_reply *reply)
{
    char start[32];
    const size_t size = (size_t)snprintf(start, sizeof start, "MOVED %u ", request->slot);
    if (reply->kind != '-' || !redis_reply_starts_with(reply, "MOVED")) {
        return;
    }
    simulation_reached(&client->run->simulation, REACHED_SHARD_MOVED);
    if (client->group->shard == client->run->owners[request->slot] ||
        group_at(client->run, slice_after(reply->text, size)) == client->group ||
        !slice_has_prefix(reply->text, slice_of_string(start)) ||
        !learn_address(client, request->slot, slice_after(reply->text, size))) {
        fail(client, "redirection", "a wrong redirection", reply);
    }
}

static void take_key_reply(struct cluster_client *client, const struct key_request *request,
                           const struct redis_reply *reply)
{
    struct sharded *run = client->run;
    /* A split may have moved the key while the request was under way. */
    const unsigned shard = client->group->shard;
    const bool is_owner = shard >= request->shard && splits_has_owned(run, shard, request->slot);
    const bool may_be_foreign = !is_owner || shard != run->owners[request->slot];
    take_redirection(client, request, reply);
    if (shard_reply_is_refusal(reply)) {
        keys_refused(run, request, reply->text);
    } else if (reply->kind == '-' && (may_be_foreign || client->group == run->replaced) &&
               (slice_contains(reply->text, "non local key") ||
                slice_contains(reply->text, "another shard"))) {
        simulation_reached(&run->simulation, REACHED_SHARD_FOREIGN);
        keys_refused(run, request, reply->text);
    } else if (shard_reply_is_unknown(reply)) {
        return;
    } else if (reply->kind != (request->is_write ? ':' : '$')) {
        fail(client, "redis", "an unexpected reply", reply);
    } else if (!is_owner) {
        fail(client, "ownership", "a foreign key was served", reply);
    } else if (request->is_write) {
        keys_appended(run, request, (uint64_t)reply->number);
    } else {
        keys_read(run, request, reply->text);
    }
}

static void take_transaction(struct cluster_client *client, struct slice bytes)
{
    const bool is_spanning = client->requests[0].slot != client->requests[1].slot;
    struct redis_reply replies[4];
    size_t used = 0;
    for (size_t i = 0; i < 4; i++) {
        replies[i] = redis_reply_take(bytes, &used);
    }
    for (size_t i = 0; i < 2; i++) {
        const struct key_request *request = &client->requests[i];
        if (replies[0].kind != '+' && replies[1 + i].kind == ':') {
            fail(client, "redis", "a write was executed outside its transaction", &replies[0]);
        } else if (replies[1 + i].kind == '-') {
            take_key_reply(client, request, &replies[1 + i]);
        } else {
            const struct redis_reply reply =
                replies[3].kind == '*' ? redis_reply_take(bytes, &used) : replies[3];
            /* EXEC's redirection names only one of two slots. */
            if (is_spanning && shard_reply_is_refusal(&reply)) {
                keys_refused(client->run, request, reply.text);
            } else {
                take_key_reply(client, request, &reply);
            }
        }
    }
    /* A follower that has not applied the first split yet accepts two slots of its shard. */
    if (replies[3].kind == '*' && is_spanning && !client->group->lacks_option) {
        fail(client, "redis", "a transaction has used two slots", &replies[3]);
    }
}

/* Returns the slot after the range, or 0 if the range is wrong. */
static int64_t take_range(struct cluster_client *client, struct slice bytes, size_t *used,
                          int64_t expected)
{
    struct redis_reply range;
    struct redis_reply values[6]; /* the range, its slots, and its master with host and port */
    const size_t begin = *used;
    CHECK(redis_reply_next_whole(bytes, &range, used) == 0);
    if (redis_replies_decode(slice_of(bytes.data + begin, *used - begin), values, 6) == 0 ||
        values[1].number != expected || values[2].number < expected || values[2].number >= SLOTS) {
        return 0;
    }
    char address[64];
    (void)snprintf(address, sizeof address, "%.*s:%d", (int)values[4].text.size,
                   (const char *)values[4].text.data, (int)values[5].number);
    const struct group *group = group_at(client->run, slice_of_string(address));
    bool has_one_owner = group != NULL;
    for (int64_t slot = expected; has_one_owner && slot <= values[2].number; slot++) {
        has_one_owner = client->run->owners[slot] == group->shard ||
                        splits_has_owned(client->run, group->shard, (unsigned)slot);
    }
    return has_one_owner && learn_address(client, (unsigned)expected, slice_of_string(address))
               ? values[2].number + 1
               : 0;
}

static void take_map(struct cluster_client *client, struct slice bytes)
{
    size_t used = 0;
    const struct redis_reply ranges = redis_reply_take(bytes, &used);
    int64_t end = 0;
    for (int64_t i = 0; ranges.kind == '*' && i < ranges.number && (i == 0 || end > 0); i++) {
        end = take_range(client, bytes, &used, end);
    }
    /* Without shards, a server that knows no leader lists no slots. */
    if (end != SLOTS && !shard_reply_is_refusal(&ranges) &&
        !(client->group->lacks_option && ranges.number == 0)) {
        fail(client, "redirection", "CLUSTER SLOTS does not give each slot to its owner", &ranges);
    }
}

static void take_other_reply(struct cluster_client *client, const struct redis_reply *reply)
{
    struct sharded *run = client->run;
    if (reply->kind == '-' && !shard_reply_is_refusal(reply) && !shard_reply_is_unknown(reply) &&
        client->group != run->replaced) {
        fail(client, "redis", "an unexpected reply", reply);
    } else if (client->round == PUBLISH) {
        return;
    } else if (shard_reply_is_unknown(reply)) {
        simulation_reached(&run->simulation, REACHED_SHARD_USERS_UNKNOWN);
    } else if (reply->kind == '-') {
        users_refused(run, client->change);
    } else {
        users_acknowledged(run, client->change);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct cluster_client *client = CONTAINER_OF(link, struct cluster_client, link);
    struct redis_reply replies[PIPELINE_MAX] = {0};
    size_t used = 0;
    for (size_t i = 0; i < client->reply_count; i++) {
        if (redis_reply_next_whole(bytes, &replies[i], &used) != 0) {
            return 0;
        }
    }
    if (client->round == TRANSACTION) {
        take_transaction(client, bytes);
    } else if (client->round == MAP) {
        take_map(client, bytes);
    } else if (client->round > MAP) {
        take_other_reply(client, &replies[0]);
    } else {
        for (size_t i = 0; i < client->request_count; i++) {
            take_key_reply(client, &client->requests[i], &replies[i]);
        }
    }
    if (replies[0].kind == '-' && redis_reply_starts_with(&replies[0], "CLUSTERDOWN")) {
        forget_address(client, client->shard);
    }
    tcp_link_end_round(link);
    tcp_link_pause(link);
    return used;
}

void cluster_clients_new(struct sharded *run)
{
    run->cluster_clients =
        arena_new(&run->simulation.arena, CLUSTER_CLIENTS, sizeof *run->cluster_clients);
    for (size_t i = 0; i < CLUSTER_CLIENTS; i++) {
        struct cluster_client *client = &run->cluster_clients[i];
        client->run = run;
        for (unsigned shard = 0; shard < run->count; shard++) {
            forget_address(client, shard);
        }
        sharded_add_link(run, &client->link, 1, i, on_next, on_received, on_lost);
    }
}

void cluster_clients_split(struct sharded *run, unsigned parent)
{
    for (size_t i = 0; i < CLUSTER_CLIENTS; i++) {
        struct cluster_client *client = &run->cluster_clients[i];
        memcpy(client->addresses[run->count - 1], client->addresses[parent],
               sizeof client->addresses[0]);
    }
}
