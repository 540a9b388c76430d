/*
 * Connects to a host name: looks up the name, then tries its addresses.
 *
 *     lookup ──► first address ──► after 250 ms or an error ──► the next one, in parallel ...
 *                      └───────────────► the first connection wins, the others are cancelled
 *
 * The record of a connection attempt frees itself. `on_done` is called once nothing is in flight.
 */
#include "io/backend.h"

#include "base/memory.h"
#include "io/address.h"
#include "io/name_cache.h"

#include <errno.h>
#include <stdlib.h>

enum { NEXT_ADDRESS_US = 250 * 1000 };

struct attempt {
    struct dialing *dialing;
    struct io_connect connect;
};

struct dialing {
    struct io *io;
    struct io_dial *dial;
    bool is_resolving;
    bool is_over; /* connected or cancelled, so no further address is tried */
    struct lookup lookup;
    struct io_timer timer; /* for the next address, or to complete a cancelled attempt */
    struct io_addresses addresses;
    struct attempt attempts[IO_ADDRESSES_MAX];
    size_t started;
    size_t in_flight;
    struct io_stream *stream;
    int64_t result; /* the error of the first, preferred address */
};

static void finish(struct dialing *own)
{
    struct io_dial *dial = own->dial;
    struct io_stream *stream = own->stream;
    int64_t result = stream != NULL ? 0 : own->result;
    io_timer_cancel(own->io, &own->timer);
    free(own);
    dial->backend = NULL;
    dial->on_done(dial, stream, result);
}

static void try_next(struct dialing *own)
{
    struct attempt *attempt = &own->attempts[own->started];
    const struct io_address *address = &own->addresses.at[own->started];
    own->started++;
    own->in_flight++;
    io_timer_cancel(own->io, &own->timer); /* an attempt that failed may have left it set */
    if (own->started < own->addresses.count) {
        io_timer_set(own->io, &own->timer, io_now_us(own->io) + NEXT_ADDRESS_US);
    }
    io_connect_start(own->io, &attempt->connect, address);
}

static void end(struct dialing *own)
{
    own->is_over = true;
    io_timer_cancel(own->io, &own->timer);
    for (size_t i = 0; i < own->started; i++) {
        io_connect_cancel(own->io, &own->attempts[i].connect);
    }
}

static void on_connected(struct io_connect *connect, struct io_stream *stream, int64_t result)
{
    struct dialing *own = CONTAINER_OF(connect, struct attempt, connect)->dialing;
    own->in_flight--;
    if (stream == NULL) {
        own->result = own->result == 0 ? result : own->result;
    } else if (own->stream == NULL) {
        own->stream = stream;
        end(own);
    } else {
        io_stream_close(own->io, stream, NULL);
    }
    if (!own->is_over && own->started < own->addresses.count) {
        try_next(own);
    }
    if (own->in_flight == 0) {
        finish(own);
    }
}

static void on_timer(struct io_timer *timer)
{
    struct dialing *own = CONTAINER_OF(timer, struct dialing, timer);
    if (own->is_over) {
        finish(own);
    } else {
        try_next(own);
    }
}

static void on_addresses(struct lookup *lookup, const struct io_addresses *addresses,
                         int64_t result)
{
    struct dialing *own = CONTAINER_OF(lookup, struct dialing, lookup);
    own->is_resolving = false;
    if (addresses == NULL) {
        own->result = result;
        finish(own);
        return;
    }
    own->addresses = *addresses;
    try_next(own);
}

void io_dial_start(struct io *io, struct io_dial *dial, const char *host_port)
{
    CHECK(dial->on_done != NULL);
    struct dialing *own = memory_new(1, sizeof *own);
    own->io = io;
    own->dial = dial;
    dial->backend = own;
    io_timer_init(&own->timer, on_timer);
    for (size_t i = 0; i < IO_ADDRESSES_MAX; i++) {
        own->attempts[i] = (struct attempt){.dialing = own, .connect.on_done = on_connected};
    }
    if (address_known(host_port, &own->addresses)) {
        try_next(own);
        return;
    }
    own->is_resolving = true;
    own->lookup.on_done = on_addresses;
    lookup_start(io, &own->lookup, host_port);
}

void io_dial_cancel(struct io *io, struct io_dial *dial)
{
    struct dialing *own = dial->backend;
    if (own == NULL || own->is_over) {
        return;
    }
    own->result = -ECANCELED;
    if (own->is_resolving) {
        own->is_resolving = false;
        lookup_cancel(io, &own->lookup);
    }
    end(own);
    if (own->in_flight == 0) {
        io_timer_set(io, &own->timer, io_now_us(io));
    }
}

bool io_dial_is_resolving(const struct io_dial *dial)
{
    const struct dialing *own = dial->backend;
    return own != NULL && own->is_resolving;
}
