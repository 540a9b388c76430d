#include "server/connections/client_buffers.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    CHECK_US = 10 * 1000,
    SOCKET_CHECK_US = 5, /* added to CHECK_US for each socket that is measured */
    PRESSED_US_MAX = 10 * 1000 * 1000,
    TLS_SEND_SIZE = 128 * 1024, /* bytes that TLS keeps encrypted beside the send buffer */
};

/* ---- measuring ---- */

size_t client_buffers_of(const struct client_connection *connection)
{
    const struct protocol *protocol = connection->protocol;
    const bool uses_tls = connection->stream != NULL && io_tls_is_on(connection->stream);
    return send_buffer_memory(&connection->out) + connection->caller.held.capacity +
           connection->caller.missed_keys.capacity + connection->call_memory +
           connection->socket_memory + connection->ahead.size +
           (uses_tls ? least(send_buffer_size(&connection->out), TLS_SEND_SIZE) : 0) +
           (protocol != NULL && protocol->memory != NULL ? protocol->memory(connection) : 0);
}

struct client_totals client_buffers_measure(const struct front *front)
{
    struct client_totals totals = {0};
    const struct list *all = &front->clients->connections;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct client_connection *connection =
            CONTAINER_OF(at, struct client_connection, link);
        totals.buffers += client_buffers_of(connection);
        if (connection->stream != NULL) {
            totals.connections +=
                io_tls_is_on(connection->stream) ? TLS_CONNECTION_COST : CONNECTION_COST;
        }
    }
    if (front->memory->system.charges_sockets) {
        totals.sockets_max = front->clients->count * 2 * front->clients->accept.buffer_size;
    }
    return totals;
}

/* Takes a system call for each connection, so it only runs while the sockets hold a noticeable part
 * of the free memory. */
static void measure_sockets(struct front *front, bool do_matter)
{
    struct list *all = &front->clients->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        const bool is_open = connection_is_open(connection);
        connection->socket_memory =
            do_matter && is_open ? io_stream_memory(front->io, connection->stream) : 0;
    }
    front->buffers.counts_sockets = do_matter;
}

bool client_buffers_are_too_large(const struct client_connection *connection)
{
    return connection->front->memory->pressure != PRESSURE_NONE && !connection->port->is_http &&
           client_buffers_of(connection) > SMALL_CLIENT_SIZE;
}

/* ---- reclaiming ---- */

struct candidate {
    struct client_connection *connection;
    size_t size;
    uint64_t rank; /* its size times how long it has been inactive; the highest goes first */
    size_t place;  /* in the list of connections, to break ties */
};

static int compare_candidates(const void *one, const void *other)
{
    const struct candidate *a = one;
    const struct candidate *b = other;
    if (a->rank != b->rank) {
        return a->rank > b->rank ? -1 : 1;
    }
    return a->place < b->place ? -1 : 1;
}

/* Returns how long the client has not read its replies, or without any, has done nothing. Time in
 * which it waits for the server does not count. */
static uint64_t inactive_us(const struct client_connection *connection, uint64_t now_us)
{
    const uint64_t sent_ago_us = now_us - connection->out.send_began_us;
    if (send_buffer_size(&connection->out) > 0) {
        return connection->out.is_sending ? sent_ago_us : 0;
    }
    const bool waits_for_server =
        connection->caller.wait == 0 && (connection->paused || connection->waiting > 0);
    return waits_for_server ? 0 : least(sent_ago_us, now_us - connection->active_us);
}

static void shrink(struct client_connection *connection)
{
    send_buffer_shrink(&connection->out);
    if (connection->protocol != NULL && connection->protocol->shrink != NULL) {
        connection->protocol->shrink(connection);
    }
}

void client_buffers_evict(struct client_connection *connection)
{
    struct front *front = connection->front;
    char own[SIZE_TEXT];
    char all[SIZE_TEXT];
    TRACE(front->trace, TRACE_WARN,
          "disconnecting client %s, which holds %s of requests and unread replies: memory is low, "
          "and all clients use %s; fix that client or add memory",
          connection_peer(connection).text,
          number_describe_size(client_buffers_of(connection), own),
          number_describe_size(front->memory->clients.buffers, all));
    front->buffers.evicted++;
    io_stream_discard_on_close(front->io, connection->stream);
    connection_abort(connection);
}

/* Returns how many bytes disconnecting clients should free. */
static uint64_t excess(const struct memory_account *memory, bool is_critical)
{
    if (memory->spare >= 0) {
        return memory->clients.buffers / 2; /* for the reads that wait */
    }
    /* Active clients only lose their connections until memory is merely short. */
    const uint64_t missing = (uint64_t)-memory->spare;
    return is_critical ? missing / 2 : missing;
}

/* While memory is critical, no client is read. That is enough if an OOM kill is not imminent, and a
 * snapshot or a compaction is about to release what is missing. Clients also wait for the end of a
 * large script or transaction, which may take all memory down to the critical line. */
static bool can_wait(const struct memory_account *memory)
{
    return memory->free >= memory->kept / 2 &&
           (memory_soon_free(memory) >= (uint64_t)-memory->spare || memory->has_large_fork);
}

static void reclaim(struct front *front, uint64_t now_us)
{
    struct memory_account *memory = front->memory;
    const bool is_critical = memory->pressure == PRESSURE_CRITICAL && !can_wait(memory);
    const bool is_lasting =
        memory->pressure != PRESSURE_NONE && now_us >= memory->pressed_us + PRESSED_US_MAX;
    const size_t spared = is_critical || is_lasting ? 0 : SMALL_CLIENT_SIZE;
    struct candidate *candidates = memory_new(front->clients->count, sizeof *candidates);
    size_t count = 0;
    uint64_t freed = 0;
    for (struct list *at = front->clients->connections.next; at != &front->clients->connections;
         at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        const size_t before = client_buffers_of(connection);
        shrink(connection);
        const size_t size = client_buffers_of(connection);
        freed += before - size;
        if (!connection_is_open(connection)) {
            freed += connection->closing ? size : 0;
            continue;
        }
        const uint64_t idle_us = inactive_us(connection, now_us);
        if (size > spared && (is_critical || idle_us >= CLIENT_STALLED_US)) {
            const uint64_t rank = size * ((idle_us + CHECK_US) / CHECK_US);
            candidates[count] = (struct candidate){connection, size, rank, count};
            count++;
        }
    }
    qsort(candidates, count, sizeof *candidates, compare_candidates);
    for (size_t i = 0; i < count && freed < excess(memory, is_critical); i++) {
        client_buffers_evict(candidates[i].connection);
        shrink(candidates[i].connection);
        freed += candidates[i].size;
    }
    free(candidates);
    if (freed > 0) {
        memory->read_us = 0;
    }
}

void client_buffers_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    const bool sockets_matter = front->memory->system.sockets > front->memory->free / 8;
    const bool measures = sockets_matter || front->buffers.counts_sockets;
    if ((!measures && !memory_is_needed(front->node)) ||
        io_now_us(front->io) < front->buffers.check_us) {
        return;
    }
    front->buffers.check_us = io_now_us(front->io) + CHECK_US;
    if (measures) {
        measure_sockets(front, sockets_matter);
        front->buffers.check_us += SOCKET_CHECK_US * front->clients->count;
    }
    memory_read(front->memory);
    if (memory_is_needed(front->node)) {
        reclaim(front, io_now_us(front->io));
    }
}

uint64_t client_buffers_next_us(struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return memory_is_needed(front->node) ? front->buffers.check_us : UINT64_MAX;
}
