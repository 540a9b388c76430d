#include "sim/redis/pressure/pressure.h"

#include "base/amounts.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"
#include "sim/memory/ceiling.h"
#include "sim/redis/replies.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SEEDS = 200, /* One in so many is a pressure run. */
    PATIENCE_US = 60 * SECOND_US,
    STALL_US_MAX = 8 * SECOND_US,
    FILL_PAUSE_US = 100 * 1000,
    LARGE_REPLY_BYTES = LIMIT(64 * 1024, 1024),
    TRAFFIC_ROOMS = 2,
    SESSION_SIZE_MIN = 20,
    SESSION_SIZE_MAX = 2000,
    SESSION_COUNT_MAX = LIMIT(200 * 1000, 5000), /* More would take too long. */
    FAULTS = 1u << FAULT_KILL | 1u << FAULT_STOP | 1u << FAULT_PAUSE | 1u << FAULT_PARTITION |
             1u << FAULT_RESET | 1u << FAULT_SLOW | 1u << FAULT_TRANSFER | 1u << FAULT_ROLE,
};

void pressure_choose(struct simulation_options *options)
{
    const bool is_drawn = (options->faults & 1u << FAULT_MEMORY) != 0 && !options->beyond &&
                          options->seed % SEEDS == SEEDS - 3;
    options->has_pressure = options->has_pressure || is_drawn;
    options->faults &= options->has_pressure ? FAULTS : FAULTS_ALL;
}

static void run_load(void *state, uint64_t until_us)
{
    const struct pressure *pressure = state;
    struct simulation *simulation = pressure->load.simulation;
    while (pressure->traffic_left > 0 && sim_world_now(simulation->world) < until_us &&
           !simulation_failed(simulation)) {
        simulation_advance_by(simulation, SECOND_US / 2);
    }
}

/* ---- rounds ---- */

static struct pressure_client *client_of(struct tcp_link *link)
{
    return CONTAINER_OF(link, struct pressure_client, link);
}

void pressure_send(struct pressure *pressure, struct pressure_client *client)
{
    struct load *load = &pressure->load;
    client->replies_left = load->request_count;
    client->values_left = client->bytes_left = client->received = 0;
    client->error[0] = '\0';
    tcp_link_ask(&client->link, buf_slice(&load->out), PATIENCE_US);
    buf_clear(&load->out);
    load->request_count = 0;
}

/* Half of the sizes are near what is free, because that is where a wrong estimate matters. */
static size_t draw_size(const struct pressure *pressure, const struct load_kind *kind)
{
    struct simulation *simulation = pressure->load.simulation;
    const uint64_t least_size = pressure->room / 512;
    const uint64_t free = larger(ceiling_least_free(simulation->ceiling), 8 * least_size);
    const uint64_t most = kind->is_sent ? free / 3 : free + free / 4;
    return simulation_chance(simulation, 50) ? simulation_draw(simulation, most / 3, most)
                                             : simulation_draw_wide(simulation, least_size, most);
}

static bool has_indexes(const struct simulation *simulation)
{
    return simulation->options->seed % 3 == 2;
}

static void put_random(struct pressure *pressure, const struct pressure_client *client)
{
    struct load *load = &pressure->load;
    struct simulation *simulation = load->simulation;
    const bool is_transaction = simulation_chance(simulation, 40);
    if (is_transaction) {
        load_line(load, "MULTI");
    }
    for (uint64_t left = simulation_draw_wide(simulation, 1, 4); left > 0;) {
        const size_t row = simulation_draw(simulation, 0, load_kind_count - 1);
        if ((pressure->kinds & 1u << row) != 0) {
            const size_t size = draw_size(pressure, &load_kinds[row]);
            SIMULATION_TRACE(simulation, sim_host_address(client->link.host), "sends %s%s: %zu",
                             load_kinds[row].name, is_transaction ? " in a transaction" : "", size);
            load_kinds[row].put(load, size);
            pressure->traffic_left = minus(pressure->traffic_left, size / 8);
            left--;
        }
    }
    if (has_indexes(simulation) && simulation_chance(simulation, 60)) {
        const size_t size =
            simulation_draw_wide(simulation, pressure->room / 64, pressure->room / 8);
        SIMULATION_TRACE(simulation, sim_host_address(client->link.host),
                         "sends indexed documents: %zu", size);
        load_indexed(load, size);
    }
    if (is_transaction) {
        load_line(load, "EXEC");
    }
    pressure->traffic_left = minus(pressure->traffic_left, load->out.size);
}

static bool is_filling(const struct pressure *pressure)
{
    return !pressure->has_policy || pressure->unfilled > 0;
}

static void put_fill(struct pressure *pressure)
{
    struct load *load = &pressure->load;
    const uint64_t size = least(pressure->unfilled, pressure->room / 16);
    if (!pressure->has_policy) {
        load_line(load, "CONFIG SET maxmemory-policy %s",
                  pressure->is_cache ? "allkeys-lru" : "noeviction");
        load_push(load, simulation_draw(load->simulation, 0, pressure->room / 8));
        load_add(load, simulation_draw(load->simulation, 0, pressure->room / 8));
    } else {
        const uint64_t count = least(size / 2 / load->session_size, SESSION_COUNT_MAX / 12);
        load_sessions(load, count);
        load_sets(load, size - count * load->session_size);
        pressure->unfilled -= size;
    }
}

static void next(struct tcp_link *link)
{
    struct pressure *pressure = link->clients;
    struct pressure_client *client = client_of(link);
    struct simulation *simulation = link->simulation;
    if (simulation->healed || pressure->traffic_left == 0) {
        return;
    }
    if (is_filling(pressure) && (link->number > 0 || !tcp_link_may_use(link, LEVEL_NEWEST))) {
        tcp_link_pause(link);
        return;
    }
    if (is_filling(pressure)) {
        put_fill(pressure);
    } else {
        put_random(pressure, client);
    }
    client->stall_us =
        simulation_chance(simulation, 30) ? simulation_draw(simulation, 1, STALL_US_MAX) : 0;
    pressure_send(pressure, client);
}

static void end_round(struct pressure_client *client)
{
    struct tcp_link *link = &client->link;
    sim_world_cancel(link->simulation->world, &client->read_again);
    client->replies_left = 0;
    tcp_link_end_round(link);
    if (is_filling(link->clients)) {
        sim_world_schedule_in(link->simulation->world, &link->next, FILL_PAUSE_US);
    } else {
        tcp_link_pause(link);
    }
}

/* ---- replies ---- */

static void on_lost(struct tcp_link *link)
{
    struct pressure_client *client = client_of(link);
    if (client->replies_left > 0) {
        (void)snprintf(client->error, sizeof client->error, "a closed connection");
        end_round(client);
    }
}

static void read_again(struct sim_event *event)
{
    struct tcp_link *link = &CONTAINER_OF(event, struct pressure_client, read_again)->link;
    if (link->state == LINK_OPEN) {
        io_receive_start(link->io, link->stream, &link->receive);
        sim_host_wake(link->host);
    }
}

/* Takes the first line of a value. */
static void take_line(struct pressure_client *client, struct slice line)
{
    const long long number = strtoll((const char *)line.data + 1, NULL, 10);
    client->values_left = larger(client->values_left, 1) - 1;
    if (line.data[0] == '*' && number > 0) {
        client->values_left += (uint64_t)number;
    } else if (line.data[0] == '$' && number >= 0) {
        client->bytes_left = (uint64_t)number + strlen("\r\n");
    } else if (line.data[0] == '-' && client->error[0] == '\0') {
        (void)snprintf(client->error, sizeof client->error, "%.*s", (int)line.size - 3,
                       (const char *)line.data + 1);
        SIMULATION_TRACE(client->link.simulation, sim_host_address(client->link.host), "%s",
                         client->error);
    }
}

/* Counts the replies without keeping them. Returns the bytes that it has used. */
static size_t skip_replies(struct pressure_client *client, struct slice bytes)
{
    struct reader rest = reader_of(bytes);
    while (rest.left > 0 && client->replies_left > 0) {
        if (client->bytes_left > 0) {
            client->bytes_left -= reader_bytes(&rest, least(client->bytes_left, rest.left)).size;
        } else {
            const uint8_t *end = memchr(rest.at, '\n', rest.left);
            if (end == NULL) {
                break;
            }
            take_line(client, reader_bytes(&rest, (size_t)(end - rest.at) + 1));
        }
        client->replies_left -= client->values_left == 0 && client->bytes_left == 0;
    }
    return bytes.size - rest.left;
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct pressure *pressure = link->clients;
    struct pressure_client *client = client_of(link);
    const size_t used = skip_replies(client, bytes);
    client->received += used;
    pressure->traffic_left = minus(pressure->traffic_left, used / 4);
    if (client->replies_left == 0) {
        if (used < bytes.size) {
            simulation_fail(link->simulation, "redis", "a client got more replies than requests");
        }
        pressure->has_policy = pressure->has_policy || client->error[0] == '\0';
        end_round(client);
    } else if (client->stall_us != 0 && client->received >= LARGE_REPLY_BYTES) {
        io_receive_pause(link->io, link->stream);
        sim_world_schedule_in(link->simulation->world, &client->read_again, client->stall_us);
        client->stall_us = 0;
    }
    return used;
}

/* ---- the clients ---- */

/* The model cannot predict which requests are refused. The servers' digests are still checked. */
static bool intercept(void *, const struct client_entry *)
{
    return true;
}

static bool is_scripted(const struct command *)
{
    return true;
}

static void init(struct client_group *group)
{
    struct pressure *pressure = group->state;
    struct simulation *simulation = group->simulation;
    struct load *load = &pressure->load;
    simulation->workload->quiet = true;
    pressure->room = ceiling_room(simulation->ceiling);
    pressure->is_cache = simulation_chance(simulation, 40);
    pressure->unfilled = pressure->room * simulation_draw(simulation, 0, 80) / 100;
    pressure->traffic_left = TRAFFIC_ROOMS * pressure->room;
    pressure->kinds = 1;
    for (size_t row = 1; row < load_kind_count; row++) {
        pressure->kinds |= simulation_chance(simulation, 50) ? 1u << row : 0;
    }
    load->simulation = simulation;
    load->value_size = simulation_draw_wide(simulation, LIMIT(8192, 2048), VALUE_SIZE_MAX);
    load->session_size = simulation_draw_wide(simulation, SESSION_SIZE_MIN, SESSION_SIZE_MAX);
    load->has_session_hash = simulation_chance(simulation, 30);
    load->element_size = simulation_draw_wide(simulation, LIMIT(2048, 512), VALUE_SIZE_MAX / 4);
    load->key_count =
        pressure->room * simulation_draw(simulation, 30, 150) / 100 / load->value_size;
    const uint64_t link_pause_us = simulation_draw_wide(simulation, SECOND_US / 20, 2 * SECOND_US);
    for (size_t i = 0; i < PRESSURE_CLIENTS; i++) {
        struct pressure_client *client = &pressure->clients[i];
        tcp_link_init(&client->link, group, next, on_received, on_lost);
        client->link.pause_us_max = link_pause_us;
        client->read_again.run = read_again;
    }
}

static void done(void *state)
{
    struct pressure *pressure = state;
    buf_done(&pressure->load.out);
}

const struct client_kind pressure_kind = {
    .size = sizeof(struct pressure),
    .traits = CLIENTS_EXCLUSIVE,
    .init = init,
    .run = run_load,
    .done = done,
    .intercept = intercept,
    .scripted = is_scripted,
    .recover = pressure_probe,
};
