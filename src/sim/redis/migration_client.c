/*
 * A client that follows a source as `kvapp migrate` does. It pipelines transactions that begin with
 * KV.FOLLOW AT, and after a fault repeats all that were not acknowledged.
 *
 *   - Each transaction is applied exactly once and in order, and no acknowledged one is lost.
 *   - Other writes are refused, and no key expires.
 *   - After the last fault, the migration continues.
 *
 * Since the cluster refuses their writes, the modelled clients stay quiet in such a run.
 */
#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "base/number.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/redis/replies.h"
#include "store/kv/kv.h"
#include "store/values/links.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PIPELINE_MAX = 8,
    TRANSACTION_REPLIES = 6,
    RESTART_PERCENT = 3, /* of the rounds take the link over, as a restarted program does */
    GIVE_UP_PERCENT = 5, /* of the rounds may lose their replies */
    PATIENCE_US = 4 * 1000 * 1000,
    PAUSE_US_MAX = 100 * 1000,
    RECOVERY_US = 60 * 1000 * 1000,
};

/* A position is the number of transactions before it. */
struct migration_client {
    struct tcp_link link;
    uint64_t epoch;    /* 0: the next request is START */
    uint64_t position; /* the highest one that a reply has confirmed */
    /* the current round */
    uint64_t first_position;
    size_t reply_count;
    size_t replies_left;
    bool has_failed;
};

/* ---- checks ---- */

static const struct map *reference_of(const struct migration_client *client)
{
    return kv_map(client->link.simulation->reference_log->reference);
}

static uint64_t committed_position(const struct migration_client *client)
{
    struct source_link link;
    return link_find(reference_of(client), "link", &link) ? strtoull(link.position, NULL, 10) : 0;
}

/* Also finds a key that has expired. */
static uint64_t stored_number(const struct migration_client *client, const char *key)
{
    struct item room;
    const struct item *item = map_find_stored(reference_of(client), 0, slice_of_string(key), &room);
    uint64_t number = 0;
    CHECK(item == NULL || number_parse_digits(item->value, &number));
    return number;
}

/* Checks the reference state. The model must ignore all entries. */
static bool intercept(void *state, const struct client_entry *)
{
    const struct migration_client *client = state;
    const uint64_t position = committed_position(client);
    const uint64_t count = stored_number(client, "count");
    const uint64_t last = stored_number(client, "last");
    if (count != position || last != position) {
        simulation_fail(client->link.simulation, "exactly-once",
                        "the link is at %" PRIu64 ", but the counter has %" PRIu64
                        " and the last transaction was %" PRIu64,
                        position, count, last);
    }
    return true;
}

static void confirm(struct migration_client *client, uint64_t position)
{
    if (position < client->position || position > committed_position(client)) {
        simulation_fail(client->link.simulation, "linearizability",
                        "a reply has the link at %" PRIu64 " after %" PRIu64 ", and the log at "
                        "%" PRIu64,
                        position, client->position, committed_position(client));
    }
    client->position = position;
}

/* ---- requests ---- */

/* The counter expires immediately, and would start from zero if it were removed. */
static void put_transaction(const struct migration_client *client, uint64_t position,
                            struct buf *out)
{
    buf_print(out, "MULTI\r\nKV.FOLLOW AT link %" PRIu64 " \"", client->epoch);
    if (position > 0) {
        buf_print(out, "%" PRIu64, position);
    }
    buf_print(out,
              "\" %" PRIu64 "\r\nINCR count\r\nPEXPIRE count 1\r\nSET last %" PRIu64 "\r\nEXEC\r\n",
              position + 1, position + 1);
}

static void next(struct tcp_link *link)
{
    struct migration_client *client = link->clients;
    struct simulation *simulation = client->link.simulation;
    struct buf out = {0};
    if (client->epoch == 0 || simulation_chance(simulation, RESTART_PERCENT)) {
        buf_print(&out, "KV.FOLLOW START link REDIS source\r\n");
        client->reply_count = 1;
    } else {
        const size_t count = simulation_draw(simulation, 1, PIPELINE_MAX);
        buf_print(&out, "INCR count\r\n"); /* precedes AT, so it must be refused */
        for (size_t i = 0; i < count; i++) {
            put_transaction(client, client->position + i, &out);
        }
        client->reply_count = count * TRANSACTION_REPLIES + 1;
    }
    client->first_position = client->position;
    client->replies_left = client->reply_count;
    client->has_failed = false;
    const bool gives_up = !simulation->healed && simulation_chance(simulation, GIVE_UP_PERCENT);
    tcp_link_ask(link, buf_slice(&out),
                 gives_up ? simulation_draw_wide(simulation, 100, 10000) : PATIENCE_US);
    buf_done(&out);
}

static void end_round(struct tcp_link *link)
{
    struct migration_client *client = link->clients;
    client->replies_left = 0;
    tcp_link_end_round(link);
    tcp_link_pause(link);
}

/* ---- replies ---- */

/* `bytes` is the reply to the EXEC that moves the link to `position`. */
static void take_exec(struct migration_client *client, struct slice bytes, uint64_t position)
{
    static const char elsewhere[] = "POSITION the link is at '";
    struct redis_reply replies[2] = {0};
    (void)redis_replies_decode(bytes, replies, bytes.data[0] == '*' ? 2 : 1);
    const struct redis_reply *at = &replies[bytes.data[0] == '*'];
    if (at->kind == '+') {
        confirm(client, position);
    } else if (slice_has_prefix(at->text, slice_of_string(elsewhere))) {
        const uint64_t found = strtoull((const char *)at->text.data + strlen(elsewhere), NULL, 10);
        confirm(client, found);
        if (found >= position) {
            simulation_reached(client->link.simulation, REACHED_FOLLOWED_ONCE);
        }
    } else if (redis_reply_starts_with(at, "FENCED")) {
        client->epoch = 0; /* A START has taken effect although its reply was lost. */
    } else {
        client->has_failed = true;
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct migration_client *client = link->clients;
    struct redis_reply reply;
    size_t used = 0;
    while (client->replies_left > 0) {
        const struct slice rest = slice_after(bytes, used);
        if (redis_reply_next_whole(bytes, &reply, &used) != 0) {
            return used;
        }
        const size_t number = client->reply_count - client->replies_left--;
        if (client->reply_count == 1) {
            client->epoch = reply.kind == ':' ? (uint64_t)reply.number : 0;
            client->has_failed = client->epoch == 0;
        } else if (number > 0 && number % TRANSACTION_REPLIES == 0) {
            take_exec(client, rest, client->first_position + number / TRANSACTION_REPLIES);
        }
    }
    if (client->has_failed) {
        tcp_link_close(link); /* Another server may do better. */
    } else {
        end_round(link);
    }
    return used;
}

/* ---- the client ---- */

static void recover(void *state)
{
    const struct migration_client *client = state;
    struct simulation *simulation = client->link.simulation;
    const uint64_t wanted = committed_position(client) + 1;
    const uint64_t until_us = sim_world_now(simulation->world) + RECOVERY_US;
    while (client->position < wanted && !simulation_failed(simulation) &&
           sim_world_now(simulation->world) < until_us) {
        simulation_advance_by(simulation, PAUSE_US_MAX);
    }
    if (client->position < wanted) {
        simulation_fail(simulation, "liveness", "the migration is stuck after the last fault");
    }
}

static bool may_run(const struct simulation *simulation)
{
    return !memory_faults_are_drawn(simulation->memory) &&
           !crash_faults_are_drawn(simulation->crashes);
}

static void init(struct client_group *group)
{
    struct migration_client *client = group->state;
    group->simulation->workload->quiet = true;
    tcp_link_init(&client->link, group, next, on_received, end_round);
    client->link.pause_us_max = PAUSE_US_MAX;
}

const struct client_kind migration_kind = {
    .size = sizeof(struct migration_client),
    .traits = CLIENTS_EXCLUSIVE,
    .init = init,
    .may_run = may_run,
    .intercept = intercept,
    .recover = recover,
};
