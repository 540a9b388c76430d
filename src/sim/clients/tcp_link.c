#include "sim/clients/tcp_link.h"

#include "base/assert.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    DRAIN_TURNS = 100,
    PAUSE_US_MIN = 1000,       /* for links with a pause_us_max */
    CLIENT_PORT_OFFSET = 1000, /* from a server's port for other servers to that for clients */
};

static void lose(struct tcp_link *link)
{
    SIMULATION_TRACE(link->simulation, sim_host_address(link->host), "has lost its connection");
    buf_clear(&link->in);
    buf_clear(&link->out);
    link->on_lost(link);
    link->sent_size = 0;
}

static void on_closed(struct io_close *close)
{
    struct tcp_link *link = CONTAINER_OF(close, struct tcp_link, close);
    link->state = LINK_IDLE;
    link->stream = NULL;
}

static void close_now(struct tcp_link *link)
{
    link->must_close = false;
    if (link->state == LINK_OPEN) {
        link->state = LINK_CLOSING;
        link->close.on_done = on_closed;
        io_stream_close(link->io, link->stream, &link->close);
    } else if (link->state == LINK_CONNECTING) {
        link->state = LINK_CLOSING;
        io_connect_cancel(link->io, &link->connect);
    }
}

/* Whether the bytes begin with the error with which a witness or an empty server refuses a client.
 * Any other reply of such a server must pass the owner's checks. */
static bool is_refusal(struct slice bytes, const char *reason)
{
    return bytes.data[0] == '-' && slice_contains(bytes, reason);
}

static void on_bytes(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct tcp_link *link = CONTAINER_OF(receive, struct tcp_link, receive);
    if (link->state != LINK_OPEN || link->must_close) {
        return;
    }
    if (result < 0 || bytes.size == 0) {
        close_now(link);
        lose(link);
        return;
    }
    buf_append_slice(&link->in, bytes);
    const bool is_of_witness = is_refusal(buf_slice(&link->in), "witness");
    if (is_of_witness) {
        simulation_reached(link->simulation, REACHED_WITNESS_REFUSED);
    }
    if (is_of_witness || is_refusal(buf_slice(&link->in), "has an empty data directory")) {
        link->moved[0] = '\0';
        close_now(link);
        lose(link);
        return;
    }
    buf_consume(&link->in, link->on_received(link, buf_slice(&link->in)));
}

static void on_sent(struct io_send *send, int64_t result)
{
    struct tcp_link *link = CONTAINER_OF(send, struct tcp_link, send);
    link->is_sending = false;
    if (link->state == LINK_OPEN && result < 0) {
        close_now(link);
        lose(link);
    }
}

static void on_connected(struct io_connect *connect, struct io_stream *stream, int64_t)
{
    struct tcp_link *link = CONTAINER_OF(connect, struct tcp_link, connect);
    link->stream = stream;
    if (link->state == LINK_CLOSING && stream != NULL) {
        link->close.on_done = on_closed;
        io_stream_close(link->io, stream, &link->close);
    } else if (stream == NULL) {
        const bool was_asked = link->state == LINK_CLOSING;
        link->state = LINK_IDLE;
        if (!was_asked) {
            lose(link);
        }
    } else {
        link->state = LINK_OPEN;
        link->sent_size = 0;
        link->receive.on_done = on_bytes;
        io_receive_start(link->io, stream, &link->receive);
    }
}

/* Chooses any server to connect to. After the faults have ended, chooses an intact data member, or
 * the leader if followers do not forward writes. */
static struct server *draw_server(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    size_t drawn = simulation_draw(simulation, 0, cluster->count - 1);
    if (!simulation->healed) {
        return &cluster->servers[drawn];
    }
    struct server *leader = cluster_leader(cluster);
    if (cluster->redis_writes != KVAPP_REDIS_FORWARD && leader != NULL) {
        return leader;
    }
    const struct raft_membership *members = simulation->reference_log->membership->membership;
    for (size_t i = 0; i < members->count; i++) {
        struct server *server =
            &cluster->servers[members->members[(drawn + i) % members->count].id - 1];
        if (server_is_sound(server) && !server->starts_as_witness) {
            return server;
        }
    }
    return &cluster->servers[drawn];
}

static void begin_connect(struct tcp_link *link)
{
    char text[ADDRESS_SIZE_MAX];
    struct io_address address;
    if (link->is_directed || (link->moved[0] != '\0' && !link->simulation->healed)) {
        (void)snprintf(text, sizeof text, "%s", link->moved);
        link->server = NULL;
    } else {
        link->server = draw_server(link->simulation);
        link->server_start = link->server->starts;
        link->chosen_us = sim_world_now(link->simulation->world);
        CHECK(address_add_port(link->server->address, CLIENT_PORT_OFFSET, text) == 0);
    }
    link->is_from_faults = !link->simulation->healed;
    CHECK(io_address_parse(text, &address) == 0);
    link->state = LINK_CONNECTING;
    link->connect.on_done = on_connected;
    io_connect_start(link->io, &link->connect, &address);
}

static void begin_send(struct tcp_link *link)
{
    buf_set(&link->on_way, buf_slice(&link->out));
    buf_clear(&link->out);
    link->is_sending = true;
    link->sent_size += link->on_way.size;
    link->send.on_done = on_sent;
    link->send.parts[0] =
        (struct iovec){.iov_base = link->on_way.data, .iov_len = link->on_way.size};
    link->send.part_count = 1;
    io_send_start(link->io, link->stream, &link->send);
}

void tcp_link_turn(struct tcp_link *link)
{
    (void)io_run(link->io, 0);
    if (link->must_close) {
        const bool is_used = link->sent_size > 0;
        close_now(link);
        if (is_used) { /* What was not sent goes over the next connection. */
            lose(link);
        }
    }
    if (link->out.size == 0 || link->is_sending) {
        return;
    }
    if (link->state == LINK_IDLE) {
        begin_connect(link);
    } else if (link->state == LINK_OPEN) {
        begin_send(link);
    }
}

void tcp_link_send(struct tcp_link *link, struct slice bytes)
{
    buf_append_slice(&link->out, bytes);
    sim_host_wake(link->host);
}

void tcp_link_close(struct tcp_link *link)
{
    if (link->state != LINK_DOWN) {
        link->must_close = true;
        sim_host_wake(link->host);
    }
}

/* Whether the process still runs to which the link is connected, as that of a data member. */
static bool has_server(const struct tcp_link *link)
{
    const struct server *server = link->server;
    return server->node != NULL && server->starts == link->server_start &&
           server_is_sound(server) && !server->is_witness && server_is_member(server);
}

void tcp_link_heal(struct tcp_link *link, bool may_be_half_open)
{
    const bool is_used = link->state == LINK_CONNECTING || link->state == LINK_OPEN;
    if (is_used && (!has_server(link) || (link->is_from_faults && may_be_half_open))) {
        tcp_link_close(link);
    }
}

static void on_timeout(struct sim_event *event)
{
    struct tcp_link *link = CONTAINER_OF(event, struct tcp_link, timeout);
    tcp_link_close(link);
    lose(link);
}

static void on_pause_end(struct sim_event *event)
{
    struct tcp_link *link = CONTAINER_OF(event, struct tcp_link, next);
    link->on_next(link);
}

void tcp_link_pause(struct tcp_link *link)
{
    struct simulation *simulation = link->simulation;
    const uint64_t pause_us =
        link->pause_us_max != 0
            ? simulation_draw(simulation, PAUSE_US_MIN, link->pause_us_max)
            : simulation_draw(simulation, 0, 4 * simulation->workload->pause_us);
    sim_world_schedule_in(simulation->world, &link->next, pause_us);
}

void tcp_link_ask(struct tcp_link *link, struct slice bytes, uint64_t timeout_us)
{
    link->is_asking = true;
    tcp_link_send(link, bytes);
    sim_world_schedule_in(link->simulation->world, &link->timeout, timeout_us);
}

void tcp_link_ask_line(struct tcp_link *link, uint64_t timeout_us, const char *format, ...)
{
    char line[128];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    CHECK(size > 0 && (size_t)size < sizeof line);
    buf_append(&link->out, line, (size_t)size);
    tcp_link_ask(link, slice_of_string("\r\n"), timeout_us);
}

void tcp_link_end_round(struct tcp_link *link)
{
    link->is_asking = false;
    sim_world_cancel(link->simulation->world, &link->timeout);
}

void tcp_link_rest(struct tcp_link *link)
{
    tcp_link_end_round(link);
    if (!link->simulation->workload->quiet) {
        tcp_link_pause(link);
    }
}

bool tcp_link_may_use(const struct tcp_link *link, uint32_t level)
{
    const struct server *leader = cluster_leader(link->simulation->cluster);
    return leader != NULL && leader->node->level.used >= level;
}

void tcp_link_start(struct tcp_link *link)
{
    tcp_link_boot(link);
    tcp_link_pause(link);
}

void tcp_link_boot(struct tcp_link *link)
{
    sim_host_boot(link->host, &link->io);
    link->state = LINK_IDLE;
}

void tcp_link_die(struct tcp_link *link)
{
    if (link->state == LINK_DOWN) {
        return;
    }
    sim_host_crash(link->host, SIM_CRASH_KILL);
    close_now(link);
    sim_io_drain(link->io, DRAIN_TURNS);
    io_free(link->io);
    link->io = NULL;
    link->is_sending = false;
    link->state = LINK_DOWN;
    lose(link);
}

void tcp_link_init(struct tcp_link *link, struct client_group *group, tcp_link_event_fn *on_next,
                   tcp_link_received_fn *on_received, tcp_link_event_fn *on_lost)
{
    struct workload *workload = group->simulation->workload;
    CHECK(workload->link_count < LINKS_MAX);
    workload->links[workload->link_count++] = link;
    char address[32];
    (void)snprintf(address, sizeof address, "10.0.%u.%zu", group->row->network,
                   group->link_count + 1);
    tcp_link_init_alone(link, group->simulation, address, on_next, on_received, on_lost);
    link->clients = group->state;
    link->number = group->link_count++;
}

void tcp_link_init_alone(struct tcp_link *link, struct simulation *simulation, const char *address,
                         tcp_link_event_fn *on_next, tcp_link_received_fn *on_received,
                         tcp_link_event_fn *on_lost)
{
    *link = (struct tcp_link){
        .simulation = simulation,
        .host = sim_host_new(simulation->world, address),
        .timeout.run = on_timeout,
        .next.run = on_pause_end,
        .on_next = on_next,
        .on_received = on_received,
        .on_lost = on_lost,
    };
}

void tcp_link_done(struct tcp_link *link)
{
    CHECK(link->state == LINK_DOWN);
    buf_done(&link->in);
    buf_done(&link->out);
    buf_done(&link->on_way);
}
