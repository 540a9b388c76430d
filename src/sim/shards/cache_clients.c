/*
 * Plain clients with a client-side cache, the second one with BCAST. A client never reads a cached
 * key again, so a value whose invalidation is lost stays stale as long as the connection lasts.
 */
#include "sim/shards/run.h"

enum { CACHE_CLIENTS = 2, ENTRIES_MAX = 32 };

enum round { SETUP, READ, PING };

struct cache_entry {
    struct key_request read;
    size_t size; /* of the value */
};

struct cache_client {
    struct tcp_link link;
    bool is_tracking;
    enum round round;
    size_t reply_count; /* that the round still lacks */
    uint64_t began_step;
    struct key_request read;
    size_t entry_count;
    struct cache_entry entries[ENTRIES_MAX];
};

static struct cache_entry *find_entry(struct cache_client *client, struct slice key)
{
    for (size_t i = 0; i < client->entry_count; i++) {
        if (slice_equal_string(key, client->entries[i].read.key)) {
            return &client->entries[i];
        }
    }
    return NULL;
}

const char *cache_clients_problem(struct sharded *run)
{
    for (size_t i = 0; i < CACHE_CLIENTS; i++) {
        const struct cache_client *client = &run->cache_clients[i];
        for (size_t n = 0; n < client->entry_count; n++) {
            const struct cache_entry *entry = &client->entries[n];
            if (keys_is_checked(run, &entry->read) &&
                entry->size < keys_replied_size(run, &entry->read)) {
                return "a client-side cache still has a stale value";
            }
        }
    }
    return NULL;
}

/* ---- requests ---- */

static void on_next(struct tcp_link *link)
{
    struct cache_client *client = CONTAINER_OF(link, struct cache_client, link);
    struct sharded *run = sharded_of(link->simulation);
    /* A new connection would empty the cache, and hide a stale value. */
    if (run->simulation.quiet || (link->state != LINK_OPEN && !plain_link_prepare(link))) {
        return;
    }
    struct buf out = {0};
    client->began_step = run->simulation.step;
    client->reply_count = client->is_tracking ? 1 : 2;
    if (!client->is_tracking) {
        client->round = SETUP;
        buf_print(&out, "HELLO 3\r\nCLIENT TRACKING ON %s\r\n", link->number == 0 ? "" : "BCAST");
    } else {
        const unsigned shard = (unsigned)sharded_draw(run, 0, run->count - 1);
        client->read = keys_begin(run, WRITERS, shard, sharded_chance(run, 50), false);
        client->round = find_entry(client, slice_of_string(client->read.key)) == NULL ? READ : PING;
        buf_print(&out, "%s %s\r\n", client->round == READ ? "GET" : "PING", client->read.key);
    }
    plain_link_ask(link, buf_slice(&out));
    buf_done(&out);
}

static void on_lost(struct tcp_link *link)
{
    struct cache_client *client = CONTAINER_OF(link, struct cache_client, link);
    client->is_tracking = false;
    client->entry_count = 0;
    plain_link_lost(link);
}

/* ---- replies ---- */

/* Takes the elements of an invalidation. Returns false if they are incomplete. */
static bool take_push(struct cache_client *client, struct slice bytes, size_t *used)
{
    struct redis_reply keys;
    size_t end = *used;
    if (redis_reply_next(bytes, &keys, &end) != 0) {
        return false;
    }
    size_t at = end;
    if (redis_reply_next_whole(bytes, &keys, &end) != 0) {
        return false;
    }
    client->entry_count = redis_reply_take(bytes, &at).null ? 0 : client->entry_count;
    while (at < end) {
        struct cache_entry *entry = find_entry(client, redis_reply_take(bytes, &at).text);
        if (entry != NULL) {
            *entry = client->entries[--client->entry_count];
            simulation_reached(client->link.simulation, REACHED_SHARD_INVALIDATED);
        }
    }
    *used = end;
    return true;
}

static void take_reply(struct cache_client *client, const struct redis_reply *reply)
{
    struct tcp_link *link = &client->link;
    if (reply->kind == '-') {
        (void)plain_link_is_refused(link, client->began_step, reply);
    } else if (client->round == READ) {
        keys_read(sharded_of(link->simulation), &client->read, reply->text);
        if (client->entry_count < ENTRIES_MAX) {
            client->entries[client->entry_count++] =
                (struct cache_entry){.read = client->read, .size = reply->text.size};
        }
    }
    if (client->round == SETUP && reply->kind == '-') {
        tcp_link_close(link);
    } else if (--client->reply_count == 0) {
        client->is_tracking = true;
        tcp_link_end_round(link);
        tcp_link_pause(link);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct cache_client *client = CONTAINER_OF(link, struct cache_client, link);
    size_t used = 0;
    while (!link->must_close) {
        struct redis_reply reply;
        size_t end = used;
        if (redis_reply_next_whole(bytes, &reply, &end) != 0 ||
            (reply.kind == '>' && !take_push(client, bytes, &end))) {
            break;
        }
        SIMULATION_TRACE(link->simulation, "clients", "cache client %zu at %s gets %c, %zu bytes",
                         link->number, link->moved, reply.kind, end - used);
        if (reply.kind != '>') {
            take_reply(client, &reply);
        }
        used = end;
    }
    return used;
}

void cache_clients_new(struct sharded *run)
{
    run->cache_clients =
        arena_new(&run->simulation.arena, CACHE_CLIENTS, sizeof *run->cache_clients);
    for (size_t i = 0; i < CACHE_CLIENTS; i++) {
        sharded_add_link(run, &run->cache_clients[i].link, 10, i, on_next, on_received, on_lost);
    }
}
