#include "sim/clients/workload.h"

#include "base/assert.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/tcp_link.h"
#include "sim/cluster.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    RATE_MS_MIN = 40, /* average time between two requests of all clients together */
    RATE_MS_MAX = 85,
    DOWN_US_MAX = 2 * 1000 * 1000,
    CALM_TIMEOUT_MS = 10 * 1000,
    LARGE_PERCENT = 3,
    /* Large values slow a run down. If it has other kinds of clients, the native ones write them
     * only if seed % LARGE_PERIOD >= LARGE_FROM. No kind of client has this period. */
    LARGE_PERIOD = 17,
    LARGE_FROM = 13,
    EXPIRING_PERCENT = 20, /* the percentage of puts that set an expiry */
};

/* A request in flight, with the data that the client library borrows. */
struct slot {
    struct actor *actor;
    struct operation_note *note; /* NULL if the slot is free */
    struct buf value;
    struct command command;
};

struct actor {
    struct workload *workload;
    size_t number;
    struct client_process process;
    struct sim_event next; /* sends the next request, or restarts the client */
    size_t window;
    uint32_t timeout_ms;
    bool no_session;
    struct slot slots[WINDOW_MAX];
    uint64_t revisions[KEYS_MAX]; /* for each key, the newest revision that a reply to this client
                                     contained */
};

/* ---- requests ---- */

static void draw_note(struct actor *actor, struct operation_note *note, bool puts)
{
    struct workload *workload = actor->workload;
    struct simulation *simulation = workload->simulation;
    note->operation = puts ? OPERATION_PUT : workload_draw_operation(simulation);
    note->key = simulation_draw(simulation, 0, workload->key_count - 1);
    if (!operation_is_write(note->operation)) {
        note->reads = (enum kvapp_reads)simulation_draw(simulation, 0, KVAPP_READS_COUNT - 1);
    }
    switch (note->operation) {
    case OPERATION_PUT:
    case OPERATION_DELETE:
        if (simulation_chance(simulation, 25)) {
            note->has_expected = true;
            note->expected_revision = actor->revisions[note->key];
        }
        break;
    case OPERATION_LIST:
    case OPERATION_SCAN:
        note->limit = (uint32_t)simulation_draw(simulation, 0, 4);
        note->range_end = simulation_draw(simulation, note->key + 1, workload->key_count);
        break;
    case OPERATION_DELETE_RANGE:
        note->range_end = simulation_draw(simulation, note->key + 1, workload->key_count);
        break;
    default:
        break;
    }
    if (note->operation == OPERATION_PUT) {
        uint64_t size_max =
            simulation_chance(simulation, workload->large_percent) ? workload->value_size_max : 64;
        note->value_size = simulation_draw(simulation, VALUE_HEADER, size_max);
    }
    if (note->operation == OPERATION_EXPIRE ||
        (note->operation == OPERATION_PUT && simulation_chance(simulation, EXPIRING_PERCENT))) {
        note->expiry = workload_draw_expiry(simulation, note->operation);
    }
    if (note->operation == OPERATION_EXPIRE) {
        workload->touched[note->key] = true;
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply);

static void submit(struct slot *slot)
{
    const struct operation_note *note = slot->note;
    const struct workload *workload = slot->actor->workload;
    struct command *command = &slot->command;
    *command = (struct command){
        .operation = note->operation,
        .key = workload_key(workload, note->key),
        .has_expected = note->has_expected,
        .expected_revision = note->expected_revision,
        .limit = note->limit,
        .expiry = note->expiry,
    };
    if (note->range_end != 0) {
        command->end = workload_key(workload, note->range_end);
    }
    if (note->operation == OPERATION_PUT) {
        workload_fill(&slot->value, note->number, note->value_size);
        command->value = buf_slice(&slot->value);
    }
    (void)client_submit_read(slot->actor->process.client, command, note->reads, on_reply, slot);
    sim_host_wake(slot->actor->process.host);
}

/* Returns a slot with a new request, or NULL if all are in use. */
static struct slot *take_slot(struct actor *actor, size_t window)
{
    for (size_t i = 0; i < window; i++) {
        if (actor->slots[i].note == NULL) {
            actor->slots[i].note = workload_note(actor->workload, actor->number);
            return &actor->slots[i];
        }
    }
    return NULL;
}

/* Returns false if no slot is free. */
static bool send_request(struct actor *actor, size_t window, bool puts)
{
    struct slot *slot = take_slot(actor, window);
    if (slot != NULL) {
        draw_note(actor, slot->note, puts);
        submit(slot);
    }
    return slot != NULL;
}

/* ---- replies ---- */

static enum outcome outcome_of(const struct operation_note *note)
{
    switch (note->status) {
    case 0:
    case KV_ERR_NOT_FOUND:
    case KV_ERR_CONDITION:
        return OUTCOME_OK;
    case KV_ERR_OUTCOME_UNKNOWN:
    case KV_ERR_TIMEOUT:
        return operation_is_write(note->operation) ? OUTCOME_UNKNOWN : OUTCOME_NOT;
    default:
        return OUTCOME_NOT;
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct slot *slot = context;
    struct actor *actor = slot->actor;
    struct workload *workload = actor->workload;
    struct operation_note *note = slot->note;
    slot->note = NULL;
    note->status = reply->status;
    note->revision = reply->revision;
    note->count = reply->count;
    note->more = reply->more;
    note->age_ms = reply->age_ms;
    note->data = arena_copy(&workload->simulation->arena, slice_of(reply->data, reply->size));
    workload_end(workload, note, outcome_of(note), reply->status);
    bool unchanged = note->operation == OPERATION_EXPIRE && note->count == 0;
    if (note->outcome == OUTCOME_OK && note->range_end == 0 && note->reads != KVAPP_READS_STALE &&
        !unchanged) {
        bool gone = note->status == KV_ERR_NOT_FOUND || note->operation == OPERATION_DELETE;
        actor->revisions[note->key] = gone && note->status != KV_ERR_CONDITION ? 0 : note->revision;
    }
    linearizable_log_check_reply(workload->simulation, note);
}

void workload_applied(struct workload *workload, uint64_t index, const struct command *command,
                      const struct model_reply *reply)
{
    if (command->operation != OPERATION_PUT || reply->repeated ||
        reply->status == KV_ERR_SESSION_UNKNOWN) {
        return;
    }
    struct simulation *simulation = workload->simulation;
    uint64_t number = workload_writer(workload, command->value);
    if (number == 0) {
        simulation_fail(simulation, "integrity",
                        "entry %" PRIu64 " puts a value that no client sent", index);
        return;
    }
    struct operation_note *note = workload->notes[number - 1];
    if (note->applied != 0) {
        simulation_fail(simulation, "exactly-once",
                        "operation %" PRIu64 " is applied at %" PRIu64 " and again at %" PRIu64,
                        number, note->applied, index);
    } else if (note->outcome == OUTCOME_NOT) {
        simulation_fail(simulation, "exactly-once",
                        "operation %" PRIu64 " is applied at %" PRIu64
                        ", although its client was told that it failed: %s",
                        number, index, kvapp_err_name(note->status));
    }
    note->applied = index;
}

/* ---- clients ---- */

static void start(struct actor *actor)
{
    char members[QUORUMS_LIST_SIZE];
    const struct kvapp_client_options options = {
        .cluster = quorums_member_list(actor->workload->simulation->cluster, members),
        .timeout_ms = actor->timeout_ms,
        .no_session = actor->no_session,
        .nearest = (uint32_t)actor->number,
    };
    client_process_start(&actor->process, &options);
    memset(actor->revisions, 0, sizeof actor->revisions);
}

static void plan(struct actor *actor)
{
    struct simulation *simulation = actor->workload->simulation;
    uint64_t pause_us = simulation_draw(simulation, 0, 2 * actor->workload->pause_us);
    sim_world_schedule_in(simulation->world, &actor->next, pause_us);
}

static void next(struct sim_event *event)
{
    struct actor *actor = CONTAINER_OF(event, struct actor, next);
    if (actor->process.client == NULL) {
        start(actor);
    }
    if (!actor->workload->quiet) {
        (void)send_request(actor, actor->window, false);
        plan(actor);
    }
}

void workload_crash(struct workload *workload, size_t number)
{
    struct simulation *simulation = workload->simulation;
    struct sim_event *restart = NULL;
    if (number < workload->actor_count) {
        struct actor *actor = workload->actors[number];
        if (actor->process.client != NULL) {
            client_process_kill(&actor->process);
            restart = &actor->next;
        }
    } else {
        struct tcp_link *link = workload->links[number - workload->actor_count];
        if (link->state != LINK_DOWN) {
            tcp_link_die(link);
            restart = &link->next;
        }
    }
    if (restart != NULL) {
        sim_world_schedule_in(simulation->world, restart,
                              simulation_draw(simulation, 1, DOWN_US_MAX));
    }
}

static void flooded(struct sim_event *event)
{
    struct workload *workload = CONTAINER_OF(event, struct workload, flooded);
    for (size_t i = 0; i < workload->actor_count; i++) {
        if (simulation_chance(workload->simulation, 75)) {
            workload_crash(workload, i);
        }
    }
}

void workload_flood(struct workload *workload, uint64_t us)
{
    for (size_t i = 0; i < workload->actor_count; i++) {
        struct actor *actor = workload->actors[i];
        while (actor->process.client != NULL && send_request(actor, WINDOW_MAX, true)) {
        }
    }
    sim_world_schedule_in(workload->simulation->world, &workload->flooded, us);
}

void workload_turn(struct workload *workload, const struct sim_host *host)
{
    /* The hosts were made in this order: servers, actors, links. */
    size_t number = sim_host_number(host) - SERVERS_MAX;
    if (number >= workload->actor_count) {
        tcp_link_turn(workload->links[number - workload->actor_count]);
        return;
    }
    client_process_turn(&workload->actors[number]->process);
}

struct sim_host *workload_host(struct workload *workload, size_t actor)
{
    return workload->actors[actor]->process.host;
}

size_t workload_open(const struct workload *workload)
{
    size_t open = clients_open(workload->simulation);
    for (size_t i = 0; i < workload->actor_count; i++) {
        for (size_t n = 0; n < WINDOW_MAX; n++) {
            open += workload->actors[i]->slots[n].note != NULL;
        }
    }
    return open;
}

uint64_t workload_timeout_us(const struct workload *workload)
{
    uint64_t longest_us = workload->link_timeout_us;
    for (size_t i = 0; i < workload->actor_count; i++) {
        uint64_t timeout_us = (uint64_t)workload->actors[i]->timeout_ms * 1000;
        longest_us = timeout_us > longest_us ? timeout_us : longest_us;
    }
    return longest_us;
}

/* Whether the client knows the address of an intact member, which can tell it the leader. */
static bool knows_a_member(const struct actor *actor)
{
    const struct simulation *simulation = actor->workload->simulation;
    const struct raft_membership *members = simulation->reference_log->membership->membership;
    for (size_t i = 0; i < members->count; i++) {
        if (!server_is_sound(&simulation->cluster->servers[members->members[i].id - 1])) {
            continue;
        }
        char address[ADDRESS_SIZE_MAX];
        CHECK(address_add_port(members->members[i].address, actor->process.client->port_offset,
                               address) == 0);
        for (size_t n = 0; n < actor->process.client->endpoint_count; n++) {
            if (strcmp(actor->process.client->endpoints[n].connection.address, address) == 0) {
                return true;
            }
        }
    }
    return false;
}

void workload_heal(struct workload *workload)
{
    sim_world_cancel(workload->simulation->world, &workload->flooded);
    clients_heal(workload->simulation);
    for (size_t i = 0; i < workload->actor_count; i++) {
        struct actor *actor = workload->actors[i];
        if (actor->process.client != NULL && !knows_a_member(actor)) {
            /* The client needs a newer list of members, so restart it. */
            client_process_kill(&actor->process);
        }
        if (actor->process.client == NULL) {
            start(actor);
            plan(actor);
        }
    }
}

const struct operation_note *workload_send_request(struct workload *workload,
                                                   enum operation operation)
{
    struct actor *actor = workload->actors[0];
    CHECK(actor->process.client != NULL && actor->slots[0].note == NULL);
    struct slot *slot = take_slot(actor, 1);
    struct operation_note *note = slot->note;
    note->operation = operation;
    note->range_end = operation == OPERATION_DELETE_RANGE ? workload->key_count : 0;
    note->value_size = operation == OPERATION_PUT ? VALUE_HEADER : 0;
    submit(slot);
    return note;
}

bool workload_put(struct workload *workload, size_t value_size)
{
    struct slot *slot = take_slot(workload->actors[0], WINDOW_MAX);
    if (slot != NULL) {
        slot->note->operation = OPERATION_PUT;
        slot->note->key = slot->note->number % workload->key_count;
        slot->note->value_size = value_size;
        submit(slot);
    }
    return slot != NULL;
}

void workload_probe(struct workload *workload)
{
    for (size_t i = 0; i < workload->actor_count; i++) {
        (void)send_request(workload->actors[i], workload->actors[i]->window, false);
    }
    clients_probe(workload->simulation);
}

/* ---- the workload ---- */

static struct actor *make_actor(struct workload *workload, size_t number)
{
    struct simulation *simulation = workload->simulation;
    struct actor *actor = arena_new(&simulation->arena, 1, sizeof *actor);
    actor->workload = workload;
    actor->number = number;
    char address[24];
    (void)snprintf(address, sizeof address, "10.0.1.%zu", number + 1);
    actor->process.host = sim_host_new(simulation->world, address);
    actor->next.run = next;
    actor->window = simulation_draw(simulation, 1, WINDOW_MAX);
    actor->timeout_ms = (uint32_t)simulation_draw_wide(simulation, 300, 8000);
    actor->no_session = simulation_chance(simulation, 20);
    for (size_t i = 0; i < WINDOW_MAX; i++) {
        actor->slots[i].actor = actor;
    }
    return actor;
}

struct workload *workload_new(struct simulation *simulation)
{
    struct workload *workload = arena_new(&simulation->arena, 1, sizeof *workload);
    workload->simulation = simulation;
    workload->mortal_count = workload->actor_count = simulation_draw(simulation, 2, ACTORS_MAX);
    workload->key_count = simulation_draw(simulation, 4, KEYS_MAX);
    /* The model has no limit for replies, so the values of a whole pipeline must fit in one. */
    workload->value_size_max = simulation_draw_wide(
        simulation, 64, LIMIT(128 * 1024, REPLY_SIZE_MAX / (PIPELINE_NOTES_MAX + 2)));
    /* The Redis clients multiply this by the number of clients, when they are created. */
    workload->pause_us = simulation_draw(simulation, RATE_MS_MIN, RATE_MS_MAX) * 1000;
    workload->flooded.run = flooded;
    for (size_t i = 0; i <= workload->key_count; i++) {
        (void)snprintf(workload->keys[i], KEY_SIZE, "key-%02u", (unsigned)i);
    }
    for (size_t i = KEY_COUNTERS; i < KEYS_ALL; i++) {
        const char *kind = workload_is_counter(i) ? "number" : "text";
        (void)snprintf(workload->keys[i], KEY_SIZE, "%s", kind);
    }
    for (size_t i = 0; i < workload->actor_count; i++) {
        workload->actors[i] = make_actor(workload, i);
    }
    return workload;
}

void workload_begin(struct workload *workload)
{
    if (workload->simulation->options->calm) {
        /* One client sends what workload_put asks for, each write as one entry. */
        workload->quiet = true;
        workload->actors[0]->no_session = true;
        workload->actors[0]->timeout_ms = CALM_TIMEOUT_MS;
        start(workload->actors[0]);
        return;
    }
    const bool has_large_values = workload->link_count == 0 ||
                                  workload->simulation->options->seed % LARGE_PERIOD >= LARGE_FROM;
    workload->large_percent = has_large_values ? LARGE_PERCENT : 0;
    clients_begin(workload->simulation);
    for (size_t i = 0; i < workload->actor_count; i++) {
        start(workload->actors[i]);
        plan(workload->actors[i]);
    }
}

void workload_free(struct workload *workload)
{
    for (size_t i = 0; i < workload->actor_count; i++) {
        struct actor *actor = workload->actors[i];
        client_process_kill(&actor->process);
        for (size_t n = 0; n < WINDOW_MAX; n++) {
            buf_done(&actor->slots[n].value);
        }
    }
    free(workload->notes);
}
