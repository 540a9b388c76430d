#include "io/name_cache.h"

#include "base/memory.h"
#include "io/backend.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NAMES_MAX = 64,
    /* How long a lookup waits for a new result when there is an old one. A new result is better,
     * because the old address may belong to another server now, and a working resolver needs only
     * some milliseconds. */
    NEW_RESULT_US = 250 * 1000,
};

struct cached_name {
    struct list node; /* in io.names */
    struct io *io;
    struct list lookups; /* of lookup.node */
    bool is_resolving;   /* a request to the resolver is in flight */
    struct io_query query;
    struct io_addresses last; /* the resolver's last result; empty: none yet */
    char host_port[ADDRESS_SIZE_MAX];
};

static void finish(struct lookup *lookup, const struct io_addresses *addresses, int64_t result)
{
    lookup->on_done(lookup, addresses->count > 0 ? addresses : NULL,
                    addresses->count > 0 ? 0 : result);
}

static void on_result(struct io_query *query, const struct io_addresses *addresses, int64_t result)
{
    struct cached_name *name = CONTAINER_OF(query, struct cached_name, query);
    struct io *io = name->io;
    name->is_resolving = false;
    if (addresses != NULL) {
        name->last = *addresses;
    }
    /* The last `on_done` may cause the name to be removed, so work with copies. */
    const struct io_addresses last = name->last;
    struct list now;
    list_init(&now);
    list_move(&now, &name->lookups);
    LIST_DRAIN (struct lookup, lookup, &now, node) {
        io_timer_cancel(io, &lookup->timer);
        finish(lookup, &last, result);
    }
}

/* Ends a lookup without a new result, because none arrived in time or the resolver could not be
 * asked. */
static void on_timer(struct io_timer *timer)
{
    struct lookup *lookup = CONTAINER_OF(timer, struct lookup, timer);
    struct io_addresses last = {.count = 0};
    if (lookup->name != NULL) {
        last = lookup->name->last;
    }
    list_remove(&lookup->node);
    finish(lookup, &last, lookup->result);
}

static void forget(struct io *io, struct cached_name *name)
{
    CHECK(list_empty(&name->lookups));
    if (name->is_resolving) {
        io->calls->query_cancel(io, &name->query);
    }
    list_remove(&name->node);
    io->name_count--;
    free(name);
}

/* Removes the name that was unused for the longest time. Returns false if all names have
 * lookups. */
static bool make_room(struct io *io)
{
    LIST_EACH (struct cached_name, name, &io->names, node) {
        if (!name->is_resolving && list_empty(&name->lookups)) {
            forget(io, name);
            return true;
        }
    }
    return false;
}

/* Returns NULL if there are too many names with lookups. */
static struct cached_name *name_get(struct io *io, const char *host_port)
{
    LIST_EACH (struct cached_name, name, &io->names, node) {
        if (strcmp(name->host_port, host_port) == 0) {
            return name;
        }
    }
    if (io->name_count == NAMES_MAX && !make_room(io)) {
        return NULL;
    }
    struct cached_name *name = memory_new(1, sizeof *name);
    name->io = io;
    name->query.on_done = on_result;
    (void)snprintf(name->host_port, sizeof name->host_port, "%s", host_port);
    list_init(&name->lookups);
    list_init(&name->node);
    io->name_count++;
    return name;
}

void lookup_start(struct io *io, struct lookup *lookup, const char *host_port)
{
    list_init(&lookup->node);
    io_timer_init(&lookup->timer, on_timer);
    lookup->result = IO_ERR_NAME_SILENT;
    lookup->name = name_get(io, host_port);
    struct cached_name *name = lookup->name;
    if (name == NULL) {
        io_timer_set(io, &lookup->timer, io_now_us(io));
        return;
    }
    list_move_node(&io->names, &name->node);
    list_push(&name->lookups, &lookup->node);
    if (!name->is_resolving) {
        lookup->result = io->calls->query_start(io, &name->query, host_port);
        name->is_resolving = lookup->result == 0;
    }
    if (!name->is_resolving) {
        io_timer_set(io, &lookup->timer, io_now_us(io));
    } else if (name->last.count > 0) {
        io_timer_set(io, &lookup->timer, io_now_us(io) + NEW_RESULT_US);
    }
}

void lookup_cancel(struct io *io, struct lookup *lookup)
{
    io_timer_cancel(io, &lookup->timer);
    list_remove(&lookup->node);
}

void name_cache_done(struct io *io)
{
    while (!list_empty(&io->names)) {
        /* The analyzer does not see that a name leaves the list before it is freed. */
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc) */
        forget(io, CONTAINER_OF(io->names.next, struct cached_name, node));
    }
}
