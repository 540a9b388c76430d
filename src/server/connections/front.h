/*
 * The client side of a server: its connections, and what they share.
 */
#ifndef SERVER_CONNECTIONS_FRONT_H
#define SERVER_CONNECTIONS_FRONT_H

#include "base/prng.h"
#include "base/trace.h"
#include "cluster/config.h"
#include "cluster/interface/observe.h"
#include "cluster/interface/submit.h"
#include "cluster/interface/view.h"
#include "cluster/latency_monitor.h"
#include "cluster/memory/account.h"
#include "cluster/tls.h"
#include "server/connections/audit.h"
#include "server/connections/client_buffers.h"
#include "server/connections/connections.h"
#include "server/route.h"

struct io_process;

/* What the clients of this server have done since the process started. */
struct front_counts {
    uint64_t accepted; /* connections */
    uint64_t rejected; /* connections that were closed immediately, because there were too many */
    uint64_t received_bytes;
    uint64_t sent_bytes;
};

/* A port and its connections. */
struct port {
    struct front *front;
    /* This is the HTTP port: it is served in every state of the server, however busy that is. A new
     * connection replaces the oldest one if there are too many. */
    bool is_http;
    struct list connections;
    size_t count;
    size_t count_max;     /* --clients-max, or fewer: */
    size_t count_limit;   /* CLIENTS_MAX, or less if the open file limit is lower */
    struct spares spares; /* among the connections, and in `count` */
    size_t guest_count;   /* the same */
    struct list dirty;
    struct list stuck;
    struct list clogged;    /* paused connections that cannot resume before their send completes */
    uint64_t read_ahead_us; /* when read_ahead_step checks them again */
    size_t read_ahead_size; /* bytes of the chunks of all connections */
    struct unfinished unfinished;
    struct front_counts counts;
    struct io_listeners listeners;
    struct io_listeners browser_listeners; /* of the HTTP port, if browsers refuse its number */
    struct io_accept accept;
    const struct protocol *protocols[PROTOCOLS_MAX]; /* in the order in which they are asked; the
                                                        last one is followed by NULL */
    const struct protocol *grpc;   /* the last of `protocols`, but its preface is tried first */
    const struct protocol *ticket; /* has a preface too: console/browse/ticket.h. May be NULL. */
    const struct protocol *tunnel; /* the same: console/tunnel.c */
    /* The etcd port is a second listener for the client port. On it, a connection that does not
     * begin with the gRPC preface uses the `gateway` protocol. */
    struct io_listeners etcd_listeners;
    struct io_accept etcd_accept;
    const struct protocol *gateway;
    /* The direct port is a third one, at the same addresses as `listeners`. */
    struct io_addresses addresses;
    struct io_listeners direct_listeners;
    struct io_accept direct_accept;
};

struct front {
    /* The replicated group. Fronts use it only through the headers of cluster/interface. */
    struct kvapp_node *node;

    /* The process, which src/server lends to the fronts. */
    struct io *io;
    struct scheduler *scheduler;
    const struct node_config *config;
    const struct kvapp_node_options *options;
    const struct trace *trace;
    const struct node_tls *tls;
    struct memory_account *memory;
    struct loans *loans;
    struct latency_monitor *latency;
    struct peers *peers;                   /* for cluster/peers/messages.h */
    struct reports *reports;               /* of the other members, for /cluster */
    struct reports *histories;             /* the same for /history */
    struct reports *witness_metrics;       /* the same for /metrics */
    void (*stop)(struct kvapp_node *node); /* kvapp_node_stop, for SHUTDOWN */
    /* io_process, or NULL in the simulator, where the process is not this server */
    void (*process)(struct io_process *ret_process);
    uint64_t process_start_ms; /* io_process_start_ms */
    uint64_t (*busy_us)(void); /* io_busy_us, or NULL like `process` */

    struct port *clients;
    /* The HTTP port has connections of its own, so that monitoring works when no client can
     * connect. NULL: there is none. */
    struct port *http;
    char http_address[ADDRESS_SIZE_MAX + 16]; /* where browsers find it; "" if there is none */

    struct client_index client_index;
    struct client_buffers buffers;
    struct audit audit;
    struct prng chance;           /* for the random choices of commands; seeded when Raft starts */
    struct activity *activity;    /* NULL while the activity report is not being polled */
    struct buf counters_at_reset; /* saved by CONFIG RESETSTAT: statistics.c */
    struct users *users;
    char browse_ticket[33]; /* lets a local client open the console; "": there is none */

    struct shards *shards; /* never NULL: it points to `no_shards` without that feature */
    struct shards no_shards;
    const struct http_site *site; /* what the console adds to the HTTP port, or NULL */

    /* The state of each feature, which only that feature reads. */
    struct native_front *native;
    struct redis_server *redis;
    struct etcd_front *etcd;
    struct slot_check *slot_check;
    struct console_state *console;
};

static inline uint64_t front_now_ms(const struct front *front)
{
    return io_now_us(front->io) / 1000;
}

/* Returns the read mode for clients that cannot choose one: lease reads with --reads lease, and
 * otherwise linearizable reads. */
static inline enum kvapp_reads front_reads(const struct front *front)
{
    return front->options->reads == KVAPP_READS_LEASE ? KVAPP_READS_LEASE
                                                      : KVAPP_READS_LINEARIZABLE;
}

/* Returns the number of connections without the spare ones and the guests. */
static inline size_t port_client_count(const struct port *port)
{
    return port->count - port->spares.count - port->guest_count;
}

/* Returns zeros in the simulator, where the process is not this server. */
struct io_process front_process(const struct front *front);

/* What the process uses memory for. */
struct memory_use {
    uint64_t used;     /* bytes that it cannot reuse */
    uint64_t dataset;  /* bytes of the keys and values among them */
    uint64_t resident; /* bytes that it has from the system */
    uint64_t peak;     /* the peak of `resident` */
    uint64_t machine;  /* bytes of the machine's memory, 0: unknown */
};

void memory_use(const struct front *front, struct memory_use *ret_use);

/* Returns the numbers of read and write commands since startup, over all protocols. */
struct command_counts front_count_commands(const struct front *front);

struct port *port_new(struct front *front);
/* A connection that begins with no preface gets the first protocol that accepts its first byte. */
void port_add_protocol(struct port *port, const struct protocol *protocol);
/* Closes the connection whose last request is the oldest. Returns false if all are being closed. */
bool port_make_room(struct port *port);

/* Copies `process`, in which the caller has set the node and the fields that src/server lends. Call
 * front_free when every connection is closed. */
struct front *front_new(const struct front *process);
void front_free(struct front *front);

int front_listen(struct kvapp_node *node, const struct io_addresses *addresses);
int front_listen_for_etcd(struct kvapp_node *node, const struct io_addresses *addresses);
/* Closes the direct port, and opens it with this number unless that is 0. Its connections stay.
 * Returns 0 or a negative errno. */
int front_listen_directly(struct front *front, uint16_t number);
/* Starts reading from the connections that were accepted during startup. */
void front_start(struct front *front);
/* Sends what the turn has produced. */
void front_flush(struct front *front);
/* Closes the HTTP port, if there is one, and starts to close its connections. */
void front_close_http(struct front *front);
/* Closes all ports, and starts to close every connection. */
void front_close(struct front *front);
bool front_is_closed(const struct front *front);

/* ---- for the table of the turn ---- */

/* Resumes the connections that backpressure has paused. */
void front_resume(struct kvapp_node *node);
/* Whether every reply has been sent. */
bool front_is_drained(const struct kvapp_node *node);
/* The earliest time at which a delayed reply may be sent. */
uint64_t front_next_us(struct kvapp_node *node);

#endif
