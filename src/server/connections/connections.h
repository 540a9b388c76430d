/*
 * Client connections, whatever protocol they speak.
 *
 *     accept ─► receiving ⇄ paused (backpressure) ─► ended ─► closing ─► freed
 *
 * A connection has ended when the client has finished sending or has violated the protocol.
 * Requests that were already accepted still get their replies. The struct is freed when no request
 * refers to it.
 *
 * The first bytes of a connection choose its protocol. If they start a TLS handshake, the first
 * decrypted bytes choose it.
 */
#ifndef SERVER_CONNECTIONS_CONNECTIONS_H
#define SERVER_CONNECTIONS_CONNECTIONS_H

#include "cluster/memory/account.h"
#include "cluster/requests/request.h"
#include "io/io.h"
#include "io/send_buffer.h"
#include "server/connections/client_index.h"
#include "server/connections/read_ahead.h"
#include "server/connections/spare.h"
#include "server/connections/unfinished.h"

struct account;
struct client_connection;
struct front;
struct port;
struct unconfirmed_login;

struct command_counts {
    uint64_t reads;
    uint64_t writes;
};

/* How a protocol turns bytes into requests, and results into bytes. */
struct protocol {
    const char *name; /* for CLIENT LIST and /cluster */
    /* A protocol is recognized by its first byte, or by a longer preface. Prefaces differ in their
     * first byte. */
    bool (*begins_with)(uint8_t byte);
    const char *preface;
    bool has_probes;  /* It serves health probes on spare connections (spare.h). */
    bool reads_ahead; /* Its clients may send everything before they read (read_ahead.h). */
    bool has_gate;    /* It handles the clients of a server that has no users (gate.h). */
    const char *too_many_error; /* for a client beyond --clients-max; NULL: it gets no reply */
    /* Whether the connection is exempt from --tls require. NULL: none is. */
    bool (*takes_plaintext)(const struct client_connection *connection);
    /* Creates and frees connection->state. */
    void (*open)(struct client_connection *connection);
    void (*close)(struct client_connection *connection);
    /* Handles received bytes. If `bytes` is empty, resumes with the bytes that it buffered earlier.
     * If the bytes violate the protocol, it sends the last reply and calls connection_end. Returns
     * 0, or FRAME_READER_PAUSE when it cannot handle more now. */
    int (*take)(struct client_connection *connection, struct slice bytes);
    /* Tells a client why it is not served here, and ends the connection. */
    void (*refuse)(struct client_connection *connection, const char *sentence);
    /* As `refuse`, but with an error that makes the client try another server. `bytes` are the
     * first that it sent. NULL: the connection is closed without a reply. */
    void (*turn_away)(struct client_connection *connection, struct slice bytes,
                      const char *sentence);
    /* Sends the result of a request. */
    void (*reply)(struct client_connection *connection, const struct request *request,
                  const struct result *result);
    /* Appends what the protocol has held back, before the turn's replies are sent. May be NULL. */
    void (*flush)(struct client_connection *connection);
    /* A send has completed while connection->awaits_send was set. May be NULL. */
    void (*sent)(struct client_connection *connection);
    /* Called when the ACL rules of the connection's user may have changed; `has_new_rules` means
     * that they did. If the user was deleted, the connection has already ended. May be NULL. */
    void (*user_changed)(struct client_connection *connection, bool has_new_rules, bool is_gone);
    /* The client has finished sending, or is to send no more. May be NULL. */
    void (*ended)(struct client_connection *connection);
    /* The connection is being closed, though requests may still be open. May be NULL. */
    void (*lost)(struct client_connection *connection);
    /* Whether the protocol can handle more bytes now. NULL: always */
    bool (*takes_more)(const struct client_connection *connection);
    /* Whether every received request has been replied to. If NULL, connection->waiting == 0
     * decides. */
    bool (*is_done)(const struct client_connection *connection);
    /* Returns the number of bytes that are buffered for an incomplete request. */
    size_t (*partial_size)(const struct client_connection *connection);
    /* `memory` returns the bytes allocated for the connection's requests and replies, and `shrink`
     * frees the unused ones (client_buffers.h). Both may be NULL. */
    size_t (*memory)(const struct client_connection *connection);
    void (*shrink)(struct client_connection *connection);
    /* Appends the durations of all requests to the page /metrics: statistics_write_requests. The
     * HTTP port has none. */
    void (*write_metrics)(struct front *front, const char *metric, struct buf *out);
    /* Appends the protocol's own panels (console/dashboard/panels.c), once the keys are loaded. May
     * be NULL. */
    void (*put_panels)(struct front *front, struct buf *out);
    /* Appends the number of requests of each command, and how long they took, as entries of
     * wire/native_frames/activity.h. Returns how many entries there are. */
    uint32_t (*put_commands)(const struct front *front, struct buf *out);
    /* Adds the numbers of read and write commands since startup to `counts`. */
    void (*count_commands)(const struct front *front, struct command_counts *counts);
};

/* The one request for which the console's write route has handed a connection over
 * (console/command_route.h). Its protocol gets no further bytes from the client. */
struct console_request {
    bool is_active;
    bool is_etcd;
    bool has_etcd_user; /* client_user is one of etcd's users, and not an ACL user. */
    uint8_t database;
};

struct client_connection {
    struct caller caller;
    uint64_t id; /* as in CLIENT LIST */
    uint64_t opened_ms;
    struct client_index_entry entry;
    struct list link;  /* in port->connections */
    struct list dirty; /* in port->dirty while bytes wait to be sent */
    struct list stuck; /* in port->stuck or port->clogged during backpressure */
    struct front *front;
    struct port *port;               /* that serves the connection */
    const struct protocol *protocol; /* NULL until the first byte has arrived, except for HTTP */
    void *state;                     /* what `protocol` stores for this connection */
    struct io_stream *stream;        /* NULL once closed */
    struct io_receive receive;
    struct io_close close;
    struct send_buffer out;
    struct read_ahead ahead;
    uint32_t waiting; /* requests without a reply; they keep the struct alive */
    bool paused;      /* The protocol gets no more bytes now. */
    bool awaits_send; /* Turns skip the connection until its send completes. */
    bool ended;       /* End of input, or a protocol error: close after the last reply. */
    bool closing;
    bool has_begun; /* The first bytes have arrived, and were decrypted if the client uses TLS. */
    bool is_at_etcd_port;
    bool is_at_direct_port;
    bool is_direct; /* It addresses only this shard, as at the direct port: see route_forwards. */
    bool wants_all_shards; /* Forward its requests even if the cluster has no direct port. */
    bool is_guest;         /* Its client is connected to another server: shards/proxy/README.md. */
    bool is_remote;        /* The client's address is not a loopback address. */
    bool is_tunnel; /* It has come to the HTTP port through the client port: console/tunnel.c. */
    struct console_request console;
    bool renews_leases;   /* It has sent an etcd keepalive, so a busy node does not pause it. */
    struct spare *spare;  /* NULL: the connection is within the limits */
    uint8_t preface_size; /* how many bytes of a preface have arrived, while there is no protocol */
    uint8_t first_byte;   /* which tells the prefaces apart */
    size_t unfinished;    /* bytes of a request that has not arrived completely (unfinished.h) */
    size_t call_memory;   /* bytes held by its etcd calls: etcd_call_count_memory */
    size_t socket_memory; /* what the container is charged for its socket: client_buffers.h */
    uint64_t active_us;   /* when it last received bytes, or was resumed */

    /* The user: src/server/logins/login.c. */
    const struct account *limits; /* NULL: the user may do everything, so nothing is checked */
    struct account *account;
    struct list account_link; /* in account->connections, or in accounts.outdated */
    const char *user;         /* its name; NULL: not known yet */
    bool has_logged_in;       /* with a password or certificate that was checked */
    bool must_log_in;         /* The client may only log in, and its buffers are kept small. */
    uint64_t login_due_ms;    /* except for Redis: earliest time of the login reply; 0: none */
    struct unconfirmed_login *unconfirmed; /* a login that is checked again; or NULL */
    uint64_t user_changed_us; /* when this server last applied a change of the user; 0: never */

    uint64_t received_bytes; /* in total, for CLIENT LIST */
    uint64_t sent_bytes;
};

enum {
    CLIENTS_MAX = 1000 * 1000,        /* the highest value of --clients-max */
    CLIENT_WAITING_MAX = 1024,        /* requests of one client without a reply */
    CLIENT_OUT_MAX = 4 * 1024 * 1024, /* bytes of replies that a client has not read yet */
    STRANGER_OUT_MAX = 16 * 1024,     /* the same for a client that has to log in */
    PRESSED_OUT_MAX = 16 * 1024,      /* and for all clients while memory is short */
    PROTOCOLS_MAX = 4,
};

/* Creates a connection for a client that another server has admitted and logged in. Returns NULL if
 * there is no memory for it. */
struct client_connection *connection_admit_guest(struct front *front, struct io_stream *stream,
                                                 const struct protocol *protocol);

/* ---- for protocols ---- */

/* Returns the buffer for a reply, or NULL if the client is gone. Call connection_reply_end after
 * appending the reply. */
struct buf *connection_reply_begin(struct client_connection *connection);
void connection_reply_end(struct client_connection *connection);
/* Counts a request of this connection until it is finished. */
void connection_accept(struct client_connection *connection, const struct request *request);
/* Ends a request that was not handed to the node, once its reply is written. */
void connection_finish(struct client_connection *connection, const struct request *request);
/* Whether the client reads its replies too slowly to get more of them. */
bool connection_is_clogged(const struct client_connection *connection);
/* Whether the client has to wait before the server handles more of its requests. */
bool connection_is_full(const struct client_connection *connection);
/* Schedules the connection for the end of the turn, which sends its replies and closes it if it has
 * ended. */
void connection_mark_dirty(struct client_connection *connection);
/* Stops reading from the connection, and closes it after the last reply. */
void connection_end(struct client_connection *connection);
/* Closes the connection immediately, and discards unsent replies. */
void connection_abort(struct client_connection *connection);

static inline bool connection_is_open(const struct client_connection *connection)
{
    return connection->stream != NULL && !connection->closing;
}

struct client_address {
    char text[ADDRESS_SIZE_MAX];
};

/* Returns the address of the client, which is empty once the stream is closed. */
struct client_address connection_peer(const struct client_connection *connection);

#endif
