/*
 * A simulated process that speaks Redis's protocol over one connection, which it makes when it has
 * something to send. Its user decides what to send, and checks the replies.
 *
 *     DOWN ──boot──► IDLE ──send──► CONNECTING ──► OPEN ──lost, closed──► CLOSING ──► IDLE
 */
#ifndef SIM_CLIENTS_REDIS_LINK_H
#define SIM_CLIENTS_REDIS_LINK_H

#include "io/io.h"
#include "sim/run.h"

struct redis_reply;
struct server;
enum link_state { LINK_DOWN, LINK_IDLE, LINK_CONNECTING, LINK_OPEN, LINK_CLOSING };

struct redis_link {
    struct simulation *simulation;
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
    struct server *server; /* to which the link is or was connected; NULL: not known */
    uint64_t server_start; /* server->starts when the link connected */
    bool is_from_faults;   /* The connection was made before the faults ended. */
    struct buf in;
    struct buf out;           /* what waits to be sent */
    struct buf on_way;        /* what is being sent */
    uint64_t sent_size;       /* bytes that were sent on this connection */
    struct sim_event timeout; /* closes the connection */
    /* The user of the link sets these. `on_received` returns how many of the bytes it has used. */
    size_t (*on_received)(struct redis_link *link, struct slice bytes);
    void (*on_lost)(struct redis_link *link);
    struct sim_event next; /* sends a request, or restarts the process */
};

/* Adds the process to those of the workload, at the address 10.0.`network`.(`number` + 1). */
void redis_link_init(struct redis_link *link, struct workload *workload, unsigned network,
                     size_t number);
void redis_link_done(struct redis_link *link);

void redis_link_boot(struct redis_link *link);
/* The process dies; `on_lost` is called. */
void redis_link_die(struct redis_link *link);
/* Schedules `next` after a pause as between the requests of other clients. */
void redis_link_pause(struct redis_link *link);

/* Sends the bytes in the next turn, over a new connection if there is none. */
void redis_link_send(struct redis_link *link, struct slice bytes);
/* Closes the connection in the next turn, and calls `on_lost`. */
void redis_link_close(struct redis_link *link);
void redis_link_turn(struct redis_link *link);

/* Makes the server upload this connection's requests in parts of `part_size` bytes. `id` is the
 * reply to CLIENT ID. Returns false if the server no longer has the connection. */
bool redis_link_use_parts(struct redis_link *link, const struct redis_reply *id, size_t part_size);

/* The faults have ended. Closes the connection if its server has ended or is no member, and with
 * `may_be_half_open` if it was made before. May be called again. */
void redis_link_heal(struct redis_link *link, bool may_be_half_open);

#endif
