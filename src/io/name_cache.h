/*
 * Caches the resolver's last result for each host name that an io connects to.
 *
 * A name has at most one request to the resolver in flight, however many connections wait for it.
 * The last result is kept, because the name server may be unreachable for hours while the servers
 * keep their addresses.
 */
#ifndef IO_NAME_CACHE_H
#define IO_NAME_CACHE_H

#include "base/list.h"
#include "io/io.h"

struct cached_name;

/* One wait for the addresses of a name, embedded in the struct of a connection attempt. */
struct lookup {
    /* Called once from io_run. `addresses` are borrowed; NULL if `result` is negative. */
    void (*on_done)(struct lookup *lookup, const struct io_addresses *addresses, int64_t result);
    struct list node; /* in cached_name.lookups */
    struct cached_name *name;
    struct io_timer timer; /* ends the wait for a new result */
    int64_t result;
};

void lookup_start(struct io *io, struct lookup *lookup, const char *host_port);
/* Stops the lookup. `on_done` is not called any more. */
void lookup_cancel(struct io *io, struct lookup *lookup);

/* Frees the cache. No lookup may be in progress. */
void name_cache_done(struct io *io);

#endif
