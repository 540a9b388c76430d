/*
 * The name server of a simulated world. It returns the names that a test has set, after a delay, or
 * stays silent.
 */
#include "sim/world/sim_world.h"

#include "base/memory.h"
#include "io/address.h"
#include "kvapp/err.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The time after which a resolver gives up a silent name server. */
enum { SILENCE_US = 20 * 1000 * 1000 };

struct sim_query {
    struct list node; /* in sim_io.queries */
    struct sim_io *io;
    struct io_query *query;
    struct sim_event event;
    struct io_ready ready;
    char host_port[ADDRESS_SIZE_MAX];
};

void sim_name_set(struct sim_world *world, const char *host, const char *addresses)
{
    struct sim_host_name *name = NULL;
    for (size_t i = 0; i < world->name_count && name == NULL; i++) {
        name = strcmp(world->names[i].host, host) == 0 ? &world->names[i] : NULL;
    }
    if (name == NULL) {
        CHECK(world->name_count < SIM_NAMES_MAX);
        name = &world->names[world->name_count++];
        (void)snprintf(name->host, sizeof name->host, "%s", host);
    }
    (void)snprintf(name->addresses, sizeof name->addresses, "%s", addresses);
}

void sim_name_server(struct sim_world *world, uint64_t delay_us, bool silent)
{
    world->name_delay_us = delay_us;
    world->names_silent = silent;
}

int sim_resolve(struct io *io, const char *host_port, struct io_addresses *ret_addresses)
{
    const struct sim_host *from = sim_io_of(io)->host;
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    const char *left = "";
    if (from == NULL || from->world->names_silent || !address_split(host_port, host, port)) {
        return KV_ERR_ADDRESS;
    }
    for (size_t i = 0; i < from->world->name_count; i++) {
        if (strcmp(from->world->names[i].host, host) == 0) {
            left = from->world->names[i].addresses;
        }
    }
    struct io_addresses addresses = {.count = 0};
    while (*left != '\0') {
        int size = (int)strcspn(left, " ");
        char text[ADDRESS_SIZE_MAX];
        (void)snprintf(text, sizeof text, "%.*s:%s", size, left, port);
        int err = io_address_parse(text, &addresses.at[addresses.count++]);
        CHECK(err == 0);
        left += size + (left[size] == ' ');
    }
    if (addresses.count == 0) {
        return KV_ERR_ADDRESS;
    }
    *ret_addresses = addresses;
    return 0;
}

static void on_ready(struct io_ready *ready)
{
    struct sim_query *own = CONTAINER_OF(ready, struct sim_query, ready);
    struct io *io = &own->io->io;
    struct io_query *query = own->query;
    struct io_addresses addresses;
    bool silent = own->io->host == NULL || own->io->host->world->names_silent;
    int err = sim_resolve(io, own->host_port, &addresses);
    sim_query_cancel(io, query);
    query->on_done(query, err == 0 ? &addresses : NULL,
                   err == 0 ? 0
                   : silent ? IO_ERR_NAME_SILENT
                            : IO_ERR_NAME_UNKNOWN);
}

static void on_answer(struct sim_event *event)
{
    struct sim_query *own = CONTAINER_OF(event, struct sim_query, event);
    sim_ready(own->io, &own->ready, on_ready);
}

int64_t sim_query_start(struct io *base, struct io_query *query, const char *host_port)
{
    struct sim_io *io = sim_io_of(base);
    if (io->host == NULL) {
        return -ENETDOWN;
    }
    struct sim_query *own = memory_new(1, sizeof *own);
    own->io = io;
    own->query = query;
    own->event.run = on_answer;
    list_init(&own->ready.node);
    (void)snprintf(own->host_port, sizeof own->host_port, "%s", host_port);
    list_init(&own->node);
    list_push(&io->queries, &own->node);
    query->backend = own;
    struct sim_world *world = io->host->world;
    sim_schedule(world, &own->event,
                 world->now_us + (world->names_silent ? SILENCE_US : world->name_delay_us));
    return 0;
}

void sim_query_cancel(struct io *base, struct io_query *query)
{
    struct sim_query *own = query->backend;
    const struct sim_host *host = sim_io_of(base)->host;
    query->backend = NULL;
    if (host != NULL) {
        sim_world_cancel(host->world, &own->event);
    }
    list_remove(&own->ready.node);
    list_remove(&own->node);
    free(own);
}

void sim_queries_cut_off(struct sim_io *io)
{
    for (struct list *node = io->queries.next; node != &io->queries; node = node->next) {
        struct sim_query *own = CONTAINER_OF(node, struct sim_query, node);
        sim_world_cancel(io->host->world, &own->event);
        if (list_empty(&own->ready.node)) {
            sim_ready(io, &own->ready, on_ready);
        }
    }
}
