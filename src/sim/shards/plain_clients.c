/*
 * Redis clients that know nothing about shards. Each connects to the client port of any server, and
 * uses the keys of all shards there, one round of requests at a time.
 */
#include "sim/shards/run.h"

#include "base/fixed_text.h"
#include "base/number.h"

#include <inttypes.h>

#define APPEND_SCRIPT "return(redis.call('APPEND',KEYS[1],ARGV[1]))"

enum {
    REQUESTS_MAX = 8,
    TIMEOUT_US = 6 * SECOND_US, /* A server gives up on a shard sooner. */
    OUTAGE_TIMEOUT_US = 2 * SECOND_US,
    RECONNECT_PERCENT = 3,
    DIGEST_SIZE = 40,
};

enum round { PIPELINE, MGET, TRANSACTION, WATCH, WATCHED_TRANSACTION, LOAD_SCRIPT, SCAN, KEYS };

/* An iteration over all keys. Other rounds come between its steps. */
struct scan {
    uint64_t began_step; /* 0: there is none */
    uint64_t cursor;
    unsigned shard_count; /* when it began */
    struct buf found;     /* for each key's number, a byte that says whether it was returned */
};

struct plain_client {
    struct tcp_link link;
    struct sharded *run;
    enum round round;
    uint64_t began_step;
    size_t reply_count;
    size_t request_count;
    struct key_request requests[REQUESTS_MAX];

    /* These end with the connection. */
    bool is_watching;
    int64_t watched_size;         /* of the value; -1: not known */
    char digest[DIGEST_SIZE + 1]; /* of APPEND_SCRIPT; "": not loaded */
    struct scan scan;
};

/* ---- for all clients of the client port ---- */

bool plain_link_prepare(struct tcp_link *link)
{
    struct sharded *run = sharded_of(link->simulation);
    if (link->state != LINK_OPEN) {
        unsigned shard = (unsigned)sharded_draw(run, 0, run->count - 1);
        shard = shard == run->down ? (shard + 1) % run->count : shard;
        text_copy(link->moved, sizeof link->moved,
                  slice_of_string(group_draw_data_member(run->current[shard])->client_address));
    } else if (sharded_chance(run, RECONNECT_PERCENT)) {
        tcp_link_close(link);
        return false;
    }
    return true;
}

void plain_link_ask(struct tcp_link *link, struct slice bytes)
{
    const bool is_outage = sharded_of(link->simulation)->down != NO_SHARD;
    tcp_link_ask(link, bytes, is_outage ? OUTAGE_TIMEOUT_US : TIMEOUT_US);
}

void plain_link_lost(struct tcp_link *link)
{
    tcp_link_end_round(link);
    sim_world_schedule_in(link->simulation->world, &link->next, link->pause_us_max / 2);
}

bool plain_link_is_refused(const struct tcp_link *link, uint64_t began_step,
                           const struct redis_reply *error)
{
    struct sharded *run = sharded_of(link->simulation);
    const char *property = NULL;
    if (redis_reply_starts_with(error, "MOVED")) {
        property = "redirection";
    } else if (shard_reply_is_unknown(error)) {
        property = began_step > run->failover_step ? "failover" : NULL;
    } else if (!shard_reply_is_refusal(error) || redis_reply_starts_with(error, "CROSSSLOT")) {
        property = "redis";
    }
    if (property != NULL) {
        simulation_fail(&run->simulation, property, "a plain client at %s has got %c%.*s",
                        link->moved, error->kind, SLICE_ARGS(error->text));
    }
    return !shard_reply_is_unknown(error);
}

/* ---- requests ---- */

static size_t writer_of(const struct plain_client *client)
{
    return CLUSTER_CLIENTS + LIBRARY_CLIENTS + client->link.number;
}

static unsigned draw_shard(struct plain_client *client)
{
    struct sharded *run = client->run;
    const unsigned shard = keys_draw_shard(run, writer_of(client));
    return shard == 0 && run->has_pins && sharded_chance(run, 50) ? PINNED_KEYS : shard;
}

static const struct key_request *add_request(struct plain_client *client, unsigned shard,
                                             bool is_second, bool is_write)
{
    struct key_request *request = &client->requests[client->request_count++];
    *request = keys_begin(client->run, writer_of(client), shard, is_second, is_write);
    if (is_write) {
        shard_faults_aim_at_leader(client->run, request->shard, &client->link);
    }
    return request;
}

static const struct key_request *add_any(struct plain_client *client, uint32_t write_percent)
{
    const unsigned shard = draw_shard(client);
    const bool is_second = sharded_chance(client->run, 50);
    return add_request(client, shard, is_second, sharded_chance(client->run, write_percent));
}

static void put_request(struct plain_client *client, const struct key_request *request,
                        struct buf *out)
{
    if (!request->is_write) {
        buf_print(out, "GET %s\r\n", request->key);
    } else if (sharded_chance(client->run, 85)) {
        buf_print(out, "APPEND %s %s\r\n", request->key, request->token);
    } else if (client->digest[0] != '\0') {
        buf_print(out, "EVALSHA %s 1 %s %s\r\n", client->digest, request->key, request->token);
    } else {
        buf_print(out, "EVAL \"" APPEND_SCRIPT "\" 1 %s %s\r\n", request->key, request->token);
    }
}

static void put_transaction(struct plain_client *client, struct buf *out)
{
    buf_print(out, "MULTI\r\n");
    for (size_t i = 0; i < client->request_count; i++) {
        put_request(client, &client->requests[i], out);
    }
    buf_print(out, "EXEC\r\n");
    client->reply_count = client->request_count + 2;
}

static void begin_scan(struct plain_client *client)
{
    client->scan.began_step = client->began_step;
    client->scan.cursor = 0;
    client->scan.shard_count = client->run->count;
    buf_clear(&client->scan.found);
}

static void put_round(struct plain_client *client, struct buf *out)
{
    struct sharded *run = client->run;
    const unsigned shard = draw_shard(client);
    const size_t count = sharded_draw(run, 1, REQUESTS_MAX);
    client->request_count = 0;
    client->reply_count = 1;
    switch (client->round) {
    case PIPELINE:
        client->reply_count = count;
        for (size_t i = 0; i < count; i++) {
            put_request(client, add_any(client, 60), out);
        }
        break;
    case MGET:
        buf_print(out, "MGET");
        for (size_t i = 0; i < count; i++) {
            buf_print(out, " %s", add_any(client, 0)->key);
        }
        buf_print(out, "\r\n");
        break;
    case TRANSACTION:
        (void)add_request(client, shard, false, true);
        (void)(sharded_chance(run, 20) ? add_any(client, 100)
                                       : add_request(client, shard, true, true));
        put_transaction(client, out);
        break;
    case WATCH: /* The write is for the next round. */
        client->reply_count = 2;
        buf_print(out, "WATCH %s\r\n", add_request(client, shard, true, true)->key);
        put_request(client, add_request(client, shard, true, false), out);
        break;
    case WATCHED_TRANSACTION:
        client->request_count = 1;
        put_transaction(client, out);
        break;
    case LOAD_SCRIPT:
        buf_print(out, "SCRIPT LOAD \"" APPEND_SCRIPT "\"\r\n");
        break;
    case SCAN:
        if (client->scan.began_step == 0) {
            begin_scan(client);
        }
        buf_print(out, "SCAN %" PRIu64 " COUNT %zu\r\n", client->scan.cursor, 2 * count);
        break;
    case KEYS:
        begin_scan(client);
        buf_print(out, "KEYS *\r\n");
        break;
    }
}

static enum round draw_round(struct plain_client *client)
{
    static const enum round rounds[] = {PIPELINE, PIPELINE, PIPELINE,    PIPELINE,
                                        MGET,     WATCH,    TRANSACTION, SCAN,
                                        SCAN,     SCAN,     KEYS,        LOAD_SCRIPT};
    struct sharded *run = client->run;
    const enum round round = rounds[sharded_draw(run, 0, sizeof rounds / sizeof rounds[0] - 1)];
    return client->is_watching                             ? WATCHED_TRANSACTION
           : run->down != NO_SHARD                         ? PIPELINE
           : round == KEYS && client->scan.began_step != 0 ? SCAN
                                                           : round;
}

static void on_next(struct tcp_link *link)
{
    struct plain_client *client = CONTAINER_OF(link, struct plain_client, link);
    if (link->simulation->quiet || !plain_link_prepare(link)) {
        return;
    }
    struct buf out = {0};
    client->round = draw_round(client);
    client->began_step = link->simulation->step;
    put_round(client, &out);
    SIMULATION_TRACE(link->simulation, "clients", "client %zu sends round %d to %s",
                     writer_of(client), client->round, link->moved);
    plain_link_ask(link, buf_slice(&out));
    buf_done(&out);
}

static void on_lost(struct tcp_link *link)
{
    struct plain_client *client = CONTAINER_OF(link, struct plain_client, link);
    client->is_watching = false;
    client->digest[0] = '\0';
    client->scan.began_step = 0;
    plain_link_lost(link);
}

/* ---- replies ---- */

static bool is_refused(const struct plain_client *client, const struct redis_reply *error)
{
    return plain_link_is_refused(&client->link, client->began_step, error);
}

/* Returns the size of the value after the request, or -1 if the reply does not show it. */
static int64_t take_key_reply(struct plain_client *client, const struct key_request *request,
                              const struct redis_reply *reply)
{
    if (reply->kind != (request->is_write ? ':' : '$')) {
        if (is_refused(client, reply)) {
            keys_refused(client->run, request, reply->text);
        }
        return -1;
    }
    if (group_at(client->run, slice_of_string(client->link.moved))->shard != request->shard) {
        simulation_reached(&client->run->simulation, REACHED_SHARD_FORWARDED);
    }
    if (request->is_write) {
        keys_appended(client->run, request, (uint64_t)reply->number);
        return reply->number;
    }
    keys_read(client->run, request, reply->text);
    return (int64_t)reply->text.size;
}

/* Takes one reply for each request. Those for the same key must have run in their order. */
static void take_key_replies(struct plain_client *client, struct slice bytes)
{
    int64_t sizes[REQUESTS_MAX];
    size_t used = 0;
    for (size_t i = 0; i < client->request_count; i++) {
        const struct key_request *request = &client->requests[i];
        const struct redis_reply reply = redis_reply_take(bytes, &used);
        sizes[i] = take_key_reply(client, request, &reply);
        for (size_t earlier = 0; earlier < i && sizes[i] >= 0; earlier++) {
            if (strcmp(client->requests[earlier].key, request->key) == 0 &&
                sizes[earlier] > sizes[i] - APPENDED_SIZE * request->is_write &&
                keys_is_checked(client->run, request)) {
                simulation_fail(&client->run->simulation, "linearizability",
                                "operation %zu has overtaken operation %zu of its pipeline",
                                request->number, client->requests[earlier].number);
            }
        }
    }
}

static void refuse_all(struct plain_client *client, struct slice error)
{
    for (size_t i = 0; i < client->request_count; i++) {
        keys_refused(client->run, &client->requests[i], error);
    }
}

/* Takes an array with one reply for each request, or one error for all. */
static void take_array(struct plain_client *client, struct slice bytes)
{
    size_t used = 0;
    const struct redis_reply array = redis_reply_take(bytes, &used);
    if (array.kind == '*' && array.number == (int64_t)client->request_count) {
        take_key_replies(client, slice_after(bytes, used));
    } else if (is_refused(client, &array)) {
        refuse_all(client, array.text);
    }
}

static void take_transaction(struct plain_client *client, struct slice bytes)
{
    struct sharded *run = client->run;
    const struct key_request *first = &client->requests[0];
    const bool is_spanning = first->slot != client->requests[client->request_count - 1].slot;
    const bool is_pinned = !is_spanning && first->slot == SLOT_OF_FIRST_SHARD;
    /* A lagging server does not know the pins yet. */
    const bool may_cross = is_spanning || (is_pinned && client->began_step <= run->failover_step);
    size_t used = 0;
    for (size_t i = 0; i <= client->request_count; i++) {
        const struct redis_reply queued = redis_reply_take(bytes, &used);
        if (queued.kind != '+' && !(may_cross && redis_reply_starts_with(&queued, "CROSSSLOT"))) {
            (void)is_refused(client, &queued);
        }
    }
    const struct slice rest = slice_after(bytes, used);
    const struct redis_reply exec = redis_reply_take(bytes, &used);
    const bool has_run = exec.kind == '*' && !exec.null;
    if (exec.null && client->is_watching) {
        refuse_all(client, slice_of_string("the watched key has changed"));
    } else if (may_cross && redis_reply_starts_with(&exec, "CROSSSLOT")) {
        refuse_all(client, exec.text);
    } else {
        take_array(client, rest);
    }
    if (has_run && is_pinned) {
        simulation_reached(&run->simulation, REACHED_SHARD_PINNED);
    }
    /* A follower that has not applied the first split yet accepts two slots. */
    if (has_run && is_spanning &&
        !group_at(run, slice_of_string(client->link.moved))->lacks_option) {
        simulation_fail(&run->simulation, "redis", "a transaction has used two slots");
    }
    if (has_run && client->is_watching && client->watched_size >= 0 &&
        keys_is_checked(run, first)) {
        const struct redis_reply size = redis_reply_take(bytes, &used);
        if (size.kind == ':' && size.number != client->watched_size + APPENDED_SIZE) {
            simulation_fail(&run->simulation, "linearizability",
                            "operation %zu has run although the watched key %s had changed",
                            first->number, first->key);
        }
    }
    client->is_watching = false;
}

static void take_watch(struct plain_client *client, struct slice bytes)
{
    struct redis_reply replies[2];
    (void)redis_replies_decode(bytes, replies, 2);
    client->is_watching = true;
    client->watched_size = take_key_reply(client, &client->requests[1], &replies[1]);
    if (replies[0].kind != '+') {
        (void)is_refused(client, &replies[0]);
        client->watched_size = -1;
    }
}

static void take_names(struct plain_client *client, struct slice bytes)
{
    struct scan *scan = &client->scan;
    size_t used = 0;
    struct redis_reply array = redis_reply_take(bytes, &used);
    if (array.kind != '*') {
        (void)is_refused(client, &array);
        return;
    }
    if (client->round == SCAN) {
        CHECK(number_parse_digits(redis_reply_take(bytes, &used).text, &scan->cursor));
        array = redis_reply_take(bytes, &used);
    }
    for (int64_t i = 0; i < array.number; i++) {
        const struct slice name = redis_reply_take(bytes, &used).text;
        if (keys_mark_found(name, &scan->found) && client->round == KEYS) {
            simulation_fail(&client->run->simulation, "scan", "KEYS has returned %.*s twice",
                            SLICE_ARGS(name));
        }
    }
    if (scan->cursor == 0) {
        keys_check_found(client->run, buf_slice(&scan->found), scan->began_step);
        simulation_reached(&client->run->simulation, scan->shard_count == client->run->count
                                                         ? REACHED_SHARD_SCAN
                                                         : REACHED_SPLIT_SCAN);
        scan->began_step = 0;
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct plain_client *client = CONTAINER_OF(link, struct plain_client, link);
    struct redis_reply last = {0};
    size_t used = 0;
    for (size_t i = 0; i < client->reply_count; i++) {
        if (redis_reply_next_whole(bytes, &last, &used) != 0) {
            return 0;
        }
    }
    if (!link->is_asking || used < bytes.size) {
        simulation_fail(link->simulation, "redis", "%s has sent too many replies", link->moved);
        return bytes.size;
    }
    switch (client->round) {
    case PIPELINE:
        take_key_replies(client, bytes);
        break;
    case MGET:
        take_array(client, bytes);
        break;
    case TRANSACTION:
    case WATCHED_TRANSACTION:
        take_transaction(client, bytes);
        break;
    case WATCH:
        take_watch(client, bytes);
        break;
    case LOAD_SCRIPT:
        if (last.kind == '$') {
            text_copy(client->digest, sizeof client->digest, last.text);
        } else {
            (void)is_refused(client, &last);
        }
        break;
    case SCAN:
    case KEYS:
        take_names(client, bytes);
        break;
    }
    tcp_link_end_round(link);
    tcp_link_pause(link);
    return used;
}

void plain_clients_new(struct sharded *run)
{
    run->plain_clients =
        arena_new(&run->simulation.arena, PLAIN_CLIENTS, sizeof *run->plain_clients);
    for (size_t i = 0; i < PLAIN_CLIENTS; i++) {
        run->plain_clients[i].run = run;
        sharded_add_link(run, &run->plain_clients[i].link, 8, i, on_next, on_received, on_lost);
    }
}

void plain_clients_free(struct sharded *run)
{
    for (size_t i = 0; i < PLAIN_CLIENTS; i++) {
        buf_done(&run->plain_clients[i].scan.found);
    }
}
