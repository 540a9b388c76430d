/*
 * A Redis client whose writes are logged in parts: values, transactions and script arguments. The
 * writes can be small, because the client lowers the part size of its connection. After each write,
 * the client reads its key to check that the write took effect completely and exactly once, or not
 * at all if it failed. Sometimes it disconnects in the middle of a value.
 */
#include "sim/clients/client_kinds.h"

#include "sim/checks/reference_log.h"
#include "sim/model/model_parts.h"
#include "sim/redis/replies.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PATIENCE_US = 8 * 1000 * 1000,
    PART_SIZE = 128,
    PARTS_MAX = 4,      /* of a value */
    REQUESTS_MAX = 60,  /* in a run */
    STORED_MAX = 4096,  /* bytes of the key's value, from which on it is replaced */
    QUEUED_REPLIES = 3, /* to MULTI and its two commands */
};

static const char prefix[] = "uploaded:";

enum upload_step { NEXT_ID, NEXT_WRITE, NEXT_TRANSACTION, NEXT_READ, NEXT_LEAVE };

struct upload_client {
    struct tcp_link link;
    enum upload_step step; /* whose reply comes next, or which is sent next */
    bool stalls; /* It stops in the middle of its first value, so that the parts expire. */
    size_t request_count;
    uint64_t key_number;
    char key[48];
    struct buf stored;  /* the key's value */
    struct buf written; /* what it is if the present write succeeds */
};

/* ---- requests ---- */

/* Appends a request with these words and a large value, and adds that value to `written`. */
static void put_write(struct upload_client *client, size_t count, const char *const *words,
                      struct buf *out)
{
    struct simulation *simulation = client->link.simulation;
    const size_t size = simulation_draw(simulation, PART_SIZE + 1, PARTS_MAX * PART_SIZE);
    uint8_t *value = buf_extend(&client->written, size);
    for (size_t i = 0; i < size; i++) {
        value[i] = (uint8_t)('a' + (client->request_count + i * i / 7) % 26);
    }
    struct buf all = {0};
    for (size_t i = 0; i < count; i++) {
        buf_put_sized(&all, slice_of_string(words[i]));
    }
    buf_put_sized(&all, slice_of(value, size));
    redis_request_encode(buf_slice(&all), out);
    buf_done(&all);
}

static void draw_write(struct upload_client *client, struct buf *out)
{
    const char *const set[] = {"SET", client->key};
    const char *const append[] = {"APPEND", client->key};
    const char *const script[] = {"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1",
                                  client->key};
    const uint64_t kind = client->stalls ? 9 : simulation_draw(client->link.simulation, 0, 9);
    buf_clear(&client->written);
    client->request_count++;
    if (kind < 3 && client->stored.size < STORED_MAX) {
        buf_append_slice(&client->written, buf_slice(&client->stored));
        put_write(client, 2, append, out);
    } else if (kind < 5) {
        put_write(client, 2, set, out);
    } else if (kind < 6) {
        put_write(client, 4, script, out);
    } else if (kind < 9) {
        buf_print(out, "MULTI\r\n");
        put_write(client, 2, set, out);
        put_write(client, 2, append, out);
        buf_print(out, "EXEC\r\n");
        client->step = NEXT_TRANSACTION;
    } else {
        put_write(client, 2, set, out);
        out->size -= PART_SIZE / 2;
        client->step = NEXT_LEAVE;
    }
}

static void next(struct tcp_link *link)
{
    struct upload_client *client = link->clients;
    struct simulation *simulation = client->link.simulation;
    if (simulation->workload->quiet || link->is_asking || client->request_count == REQUESTS_MAX) {
        return;
    }
    struct buf out = {0};
    if (client->step == NEXT_ID) {
        buf_print(&out, "CLIENT ID\r\n");
    } else if (client->step == NEXT_READ) {
        buf_print(&out, "GET %s\r\n", client->key);
    } else {
        draw_write(client, &out);
    }
    link->is_asking = true;
    tcp_link_send(&client->link, buf_slice(&out));
    if (client->step == NEXT_LEAVE && client->stalls) {
        client->stalls = false;
    } else {
        sim_world_schedule_in(simulation->world, &client->link.timeout,
                              client->step == NEXT_LEAVE ? PATIENCE_US / 8 : PATIENCE_US);
    }
    buf_done(&out);
}

static void go_to(struct upload_client *client, enum upload_step step)
{
    tcp_link_end_round(&client->link);
    client->step = step;
    if (client->link.simulation->workload->quiet) {
        return;
    }
    if (step == NEXT_READ || (step == NEXT_WRITE && client->request_count == 0)) {
        sim_world_schedule_in(client->link.simulation->world, &client->link.next, 0);
    } else {
        tcp_link_pause(&client->link);
    }
}

/* Every other key is so long that the transaction is more than a part, and needs a JOIN. */
static void take_new_key(struct upload_client *client)
{
    client->key_number++;
    (void)snprintf(client->key, sizeof client->key, "%s%0*" PRIu64, prefix,
                   client->key_number % 2 == 0 ? 1 : (int)(sizeof client->key - sizeof prefix),
                   client->key_number);
    buf_clear(&client->stored);
}

static void on_lost(struct tcp_link *link)
{
    struct upload_client *client = link->clients;
    if (link->is_asking && (client->step == NEXT_WRITE || client->step == NEXT_TRANSACTION)) {
        take_new_key(client); /* The outcome is unknown. */
    }
    go_to(client, NEXT_ID);
}

/* ---- replies ---- */

static void take_read(struct upload_client *client, const struct redis_reply *reply)
{
    struct simulation *simulation = client->link.simulation;
    const struct slice value = reply->null ? slice_of(NULL, 0) : reply->text;
    if (reply->kind != '-' && !slice_equal(value, buf_slice(&client->stored))) {
        simulation_fail(simulation, "exactly-once",
                        "%s has %zu bytes instead of the %zu that were uploaded", client->key,
                        value.size, client->stored.size);
    }
    if (simulation_chance(simulation, 20)) {
        take_new_key(client);
    }
    go_to(client, NEXT_WRITE);
}

static void take_outcome(struct upload_client *client, const struct redis_reply *reply)
{
    if (reply->kind != '-') {
        buf_set(&client->stored, buf_slice(&client->written));
    } else if (redis_reply_starts_with(reply, "UNKNOWN")) {
        take_new_key(client);
    }
    go_to(client, NEXT_READ);
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct upload_client *client = link->clients;
    struct redis_reply replies[QUEUED_REPLIES + 3];
    const size_t last = client->step == NEXT_TRANSACTION ? QUEUED_REPLIES : 0;
    size_t size = redis_replies_decode(bytes, replies, last + 1);
    if (size > 0 && replies[last].kind == '*') {
        size = redis_replies_decode(bytes, replies, last + 3);
    }
    if (size == 0 || !link->is_asking) {
        return size;
    }
    if (client->step == NEXT_ID) {
        go_to(client, redis_use_parts(link, &replies[0], PART_SIZE) ? NEXT_READ : NEXT_ID);
    } else if (client->step == NEXT_READ) {
        take_read(client, &replies[0]);
    } else if (client->step == NEXT_LEAVE) {
        simulation_fail(link->simulation, "integrity", "an incomplete request got a reply");
    } else {
        take_outcome(client, &replies[last]);
    }
    return size;
}

/* ---- entries ---- */

static bool scripted(const struct command *command)
{
    return operation_is_batch(command->operation) &&
           slice_has_prefix(command_first(command).key, slice_of_string(prefix));
}

static bool applied(void *state, const struct client_entry *entry)
{
    const struct upload_client *client = state;
    const struct command *command = entry->command;
    const struct model_reply *reply = entry->reply;
    struct simulation *simulation = client->link.simulation;
    const bool is_drop =
        operation_has(command->operation, CHANGES_UPLOAD) && command->value.size == 0;
    if (reply->status == 0 && (command->options & OPTION_UPLOADED) != 0) {
        simulation_reached(simulation, REACHED_UPLOADED);
    } else if (reply->status == 0 && operation_has(command->operation, RUNS_UPLOAD)) {
        simulation_reached(simulation, REACHED_JOINED_PARTS);
    } else if (is_drop && reply->count > 0 && client->step == NEXT_ID) {
        simulation_reached(simulation, REACHED_PARTS_DROPPED);
    }
    if (model_uploads_of(simulation->reference_log->model)->expired_count > 0) {
        simulation_reached(simulation, REACHED_PARTS_EXPIRED);
    }
    return operation_has(command->operation, CHANGES_UPLOAD | RUNS_UPLOAD) ||
           slice_has_prefix(command_first(command).key, slice_of_string(prefix));
}

/* ---- the client ---- */

static void init(struct client_group *group)
{
    struct upload_client *client = group->state;
    tcp_link_init(&client->link, group, next, on_received, on_lost);
    client->stalls = simulation_chance(group->simulation, 25);
    take_new_key(client);
}

static void done(void *state)
{
    struct upload_client *client = state;
    buf_done(&client->stored);
    buf_done(&client->written);
}

const struct client_kind upload_kind = {
    .size = sizeof(struct upload_client),
    .traits = CLIENTS_NEED_MODEL,
    .init = init,
    .done = done,
    .applied = applied,
    .scripted = scripted,
};
