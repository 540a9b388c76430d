/*
 * A simulated client process with one Redis connection, which it opens when it has something to
 * send. The link's owner decides what to send and checks the replies. Most owners work in rounds:
 * `on_next` calls redis_link_ask, and `on_received` or `on_lost` calls redis_link_rest.
 *
 *     DOWN ──boot──► IDLE ──send──► CONNECTING ──► OPEN ──lost, closed──► CLOSING ──► IDLE
 */
#ifndef SIM_CLIENTS_REDIS_LINK_H
#define SIM_CLIENTS_REDIS_LINK_H

#include "io/io.h"
#include "sim/run.h"

struct client_group;
struct redis_link;
struct server;
enum link_state { LINK_DOWN, LINK_IDLE, LINK_CONNECTING, LINK_OPEN, LINK_CLOSING };

typedef void redis_link_event_fn(struct redis_link *link);
/* Returns the number of bytes consumed. */
typedef size_t redis_link_received_fn(struct redis_link *link, struct slice bytes);

struct redis_link {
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
    struct buf out;               /* what waits to be sent */
    struct buf on_way;            /* what is being sent */
    uint64_t sent_size;           /* bytes that were sent on this connection */
    struct sim_event timeout;     /* closes the connection */
    struct sim_event next;        /* calls `on_next` */
    bool is_asking;               /* A round is under way. */
    uint64_t pause_us_max;        /* between rounds; 0: the same pause as other clients */
    redis_link_event_fn *on_next; /* sends a request, or restarts the process */
    redis_link_received_fn *on_received;
    redis_link_event_fn *on_lost;
};

/* Adds the process to the group and to the workload. */
void redis_link_init(struct redis_link *link, struct client_group *group,
                     redis_link_event_fn *on_next, redis_link_received_fn *on_received,
                     redis_link_event_fn *on_lost);
/* Makes a process on its own host, whose turns the caller runs. */
void redis_link_init_alone(struct redis_link *link, struct simulation *simulation,
                           const char *address, redis_link_event_fn *on_next,
                           redis_link_received_fn *on_received, redis_link_event_fn *on_lost);
/* The process must be down. */
void redis_link_done(struct redis_link *link);

void redis_link_boot(struct redis_link *link);
/* Kills the process and calls `on_lost`. */
void redis_link_die(struct redis_link *link);
/* Schedules `next` after a random pause. */
void redis_link_pause(struct redis_link *link);
/* Boots the process and pauses. */
void redis_link_start(struct redis_link *link);

/* Begins a round: sends the bytes, and closes the connection if the round has not ended within
 * `timeout_us`. */
void redis_link_ask(struct redis_link *link, struct slice bytes, uint64_t timeout_us);
/* Like redis_link_ask, for one inline request. Appends the line terminator. */
__attribute__((format(printf, 3, 4))) void
redis_link_ask_line(struct redis_link *link, uint64_t timeout_us, const char *format, ...);
void redis_link_end_round(struct redis_link *link);
/* Ends the round, and pauses unless the workload is quiet. */
void redis_link_rest(struct redis_link *link);

/* Whether the cluster has a leader that uses this feature level. */
bool redis_link_may_use(const struct redis_link *link, uint32_t level);

/* Sends the bytes in the next turn, over a new connection if there is none. */
void redis_link_send(struct redis_link *link, struct slice bytes);
/* Closes the connection in the next turn, and calls `on_lost`. */
void redis_link_close(struct redis_link *link);
void redis_link_turn(struct redis_link *link);

/* Called when the faults have ended, possibly more than once. Closes the connection if its server
 * has stopped or is not a member. With `may_be_half_open`, also closes a connection that was opened
 * during the faults. */
void redis_link_heal(struct redis_link *link, bool may_be_half_open);

#endif
