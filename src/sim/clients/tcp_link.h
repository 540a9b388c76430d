/*
 * A simulated client process with one connection to a client port, which it opens when it has
 * something to send. The link's owner speaks Redis's protocol or gRPC. It decides what to send and
 * checks the replies. Most owners work in rounds: `on_next` calls tcp_link_ask, and `on_received`
 * or `on_lost` calls tcp_link_rest.
 *
 *     DOWN ──boot──► IDLE ──send──► CONNECTING ──► OPEN ──lost, closed──► CLOSING ──► IDLE
 */
#ifndef SIM_CLIENTS_TCP_LINK_H
#define SIM_CLIENTS_TCP_LINK_H

#include "io/io.h"
#include "sim/run.h"

struct tcp_link;
struct server;
enum link_state { LINK_DOWN, LINK_IDLE, LINK_CONNECTING, LINK_OPEN, LINK_CLOSING };

typedef void tcp_link_event_fn(struct tcp_link *link);
/* Returns the number of bytes consumed. */
typedef size_t tcp_link_received_fn(struct tcp_link *link, struct slice bytes);

struct tcp_link {
    struct simulation *simulation;
    void *clients; /* the state of its group */
    size_t number; /* in its group */
    struct sim_host *host;
    struct io *io;
    enum link_state state;
    struct io_stream *stream;
    struct io_connect connect;
    struct io_receive receive;
    struct io_send send;
    struct io_close close;
    bool is_sending;
    bool must_close;       /* in the next turn */
    char moved[64];        /* address for the next connection, from a MOVED error; "": any server */
    bool is_directed;      /* The owner always sets `moved`, so the run needs no struct cluster. */
    struct server *server; /* to which the link is or was connected; NULL: not known */
    uint64_t server_start; /* server->starts when the link connected */
    uint64_t chosen_us;    /* when the link chose that server */
    bool is_from_faults;   /* The connection was made before the faults ended. */
    struct buf in;
    struct buf out;             /* what waits to be sent */
    struct buf on_way;          /* what is being sent */
    uint64_t sent_size;         /* bytes that were sent on this connection */
    struct sim_event timeout;   /* closes the connection */
    struct sim_event next;      /* calls `on_next` */
    bool is_asking;             /* A round is under way. */
    uint64_t pause_us_max;      /* between rounds; 0: the same pause as other clients */
    tcp_link_event_fn *on_next; /* sends a request, or restarts the process */
    tcp_link_received_fn *on_received;
    tcp_link_event_fn *on_lost;
};

/* Adds the process to the group and to the workload. */
void tcp_link_init(struct tcp_link *link, struct client_group *group, tcp_link_event_fn *on_next,
                   tcp_link_received_fn *on_received, tcp_link_event_fn *on_lost);
/* Makes a process on its own host, whose turns the caller runs. */
void tcp_link_init_alone(struct tcp_link *link, struct simulation *simulation, const char *address,
                         tcp_link_event_fn *on_next, tcp_link_received_fn *on_received,
                         tcp_link_event_fn *on_lost);
/* The process must be down. */
void tcp_link_done(struct tcp_link *link);

void tcp_link_boot(struct tcp_link *link);
/* Kills the process and calls `on_lost`. */
void tcp_link_die(struct tcp_link *link);
/* Schedules `next` after a random pause. */
void tcp_link_pause(struct tcp_link *link);
/* Boots the process and pauses. */
void tcp_link_start(struct tcp_link *link);

/* Begins a round: sends the bytes, and closes the connection if the round has not ended within
 * `timeout_us`. */
void tcp_link_ask(struct tcp_link *link, struct slice bytes, uint64_t timeout_us);
/* Like tcp_link_ask, for one inline request. Appends the line terminator. */
__attribute__((format(printf, 3, 4))) void
tcp_link_ask_line(struct tcp_link *link, uint64_t timeout_us, const char *format, ...);
void tcp_link_end_round(struct tcp_link *link);
/* Ends the round, and pauses unless the workload is quiet. */
void tcp_link_rest(struct tcp_link *link);

/* Whether the cluster has a leader that uses this feature level. */
bool tcp_link_may_use(const struct tcp_link *link, uint32_t level);

/* Sends the bytes in the next turn, over a new connection if there is none. */
void tcp_link_send(struct tcp_link *link, struct slice bytes);
/* Closes the connection in the next turn, and calls `on_lost`. */
void tcp_link_close(struct tcp_link *link);
void tcp_link_turn(struct tcp_link *link);

/* Called when the faults have ended, possibly more than once. Closes the connection if its server
 * has stopped or is not a member. With `may_be_half_open`, also closes a connection that was opened
 * during the faults. */
void tcp_link_heal(struct tcp_link *link, bool may_be_half_open);

#endif
