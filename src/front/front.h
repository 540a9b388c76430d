/*
 * The client side of a server: its connections, and what they share.
 */
#ifndef FRONT_FRONT_H
#define FRONT_FRONT_H

#include "front/audit.h"
#include "front/client_buffers.h"
#include "front/connections.h"
#include "front/native/backup.h"
#include "front/native/native_stats.h"

struct activity;
struct etcd_front;
struct etcd_logins;
struct io_process;
struct redis_server;

/* What the clients of this server have done since the process started. */
struct front_counts {
    uint64_t accepted; /* connections */
    uint64_t rejected; /* connections that were closed at once, because there were too many */
    uint64_t received_bytes;
    uint64_t sent_bytes;
};

struct frame;

/* The answer to a frame that the user of the connection may not send. */
struct login_refusal {
    uint64_t request_id;
    int status; /* KV_ERR_LOGIN or KV_ERR_FORBIDDEN */
    char sentence[256];
};

/* The users of native clients and of the HTTP port: src/front/redis/login_native.c. */
struct native_logins {
    void (*open)(struct client_connection *connection);
    void (*close)(struct client_connection *connection);
    /*
     * Makes a connection that of a user. Returns false if the answer has to wait until
     * connection->login_due_ms. Otherwise *ret_name is the user's name, or NULL if the name or the
     * password is wrong. Without a name in `user`, the client only asks which user it has.
     */
    bool (*log_in)(struct client_connection *connection, struct slice user, struct slice password,
                   const char **ret_name);
    /* Whether the rules in an ACL SETUSER name commands that there are. If not, writes the error.
     */
    bool (*accepts_rules)(struct client_connection *connection, const struct command *command,
                          char *ret_error, size_t error_size);
    /* Whether a connection with limits may send the frame: 0, the status of the refusal, or
     * FRAME_READER_RETRY if that is not known before connection->login_due_ms. */
    int (*check)(struct client_connection *connection, const struct frame *frame,
                 struct login_refusal *ret_refusal);
    /* Whether the user has changed since the request was checked. */
    bool (*has_old_rights)(struct client_connection *connection, const struct request *request);
    /* Whether a client of the HTTP port may see what INFO tells, and with `keys` also the names of
     * all keys; `user` is empty if it sent no login. Returns 0, KV_ERR_LOGIN, KV_ERR_FORBIDDEN,
     * KV_ERR_NO_LEADER if the server has not caught up, or FRAME_READER_RETRY as above. */
    int (*may_watch)(struct client_connection *connection, struct slice user, struct slice password,
                     bool keys);
};

/* A port for clients, and its connections. */
struct front {
    struct kvapp_node *node;
    /* The HTTP port has connections of its own, so that monitoring works when no client can
     * connect. Of the clients' port: the HTTP port, or NULL if there is none. */
    struct front *http;
    /* This is the HTTP port: it is served in every state of the server, however busy that is. A new
     * connection replaces the oldest one if there are too many. */
    bool is_http;
    struct list connections;
    size_t count;
    size_t count_max;     /* --clients-max, or fewer: */
    size_t count_limit;   /* CLIENTS_MAX, or fewer where the process may not open as many files */
    struct spares spares; /* among the connections, and in `count` */
    struct list dirty;
    struct list stuck;
    struct unfinished unfinished;
    struct client_buffers buffers;
    struct front_counts counts;
    struct native_stats native_stats;
    struct audit audit;
    struct activity *activity; /* NULL: nobody looks at what clients do */
    /* io_process, or NULL in the simulator, where the process is not this server */
    void (*process)(struct io_process *ret_process);
    uint64_t process_start_ms; /* io_process_start_ms */
    /* Of the clients' port: where browsers find the HTTP port; "" if there is none. */
    char http_address[ADDRESS_SIZE_MAX + 16];
    struct io_listeners listeners;
    struct io_listeners browser_listeners; /* of the HTTP port, if browsers refuse its number */
    struct io_accept accept;
    const struct protocol *protocols[PROTOCOLS_MAX]; /* in the order in which they are asked; the
                                                        last one is followed by NULL */
    /* only of the clients' port */
    struct backup backups[BACKUPS_MAX];
    const struct native_logins *logins;
    const struct etcd_logins *etcd_logins;
    struct redis_server *redis; /* what src/redis stores for all its connections */
    struct etcd_front *etcd;
    const struct protocol *grpc; /* the last of `protocols`, but its preface is tried first */
    /* The etcd port is a second entrance to the clients' port. A connection that does not begin
     * with the preface of gRPC speaks `gateway` there. */
    struct io_listeners etcd_listeners;
    struct io_accept etcd_accept;
    const struct protocol *gateway;
};

/* Returns the number of connections without the spare ones. */
static inline size_t front_client_count(const struct front *front)
{
    return front->count - front->spares.count;
}

struct front *front_new(struct kvapp_node *node);
/* A connection that begins with no preface gets the first protocol that accepts its first byte. */
void front_add_protocol(struct front *front, const struct protocol *protocol);
/* Call it when every connection is closed. NULL is fine. */
void front_free(struct front *front);

int front_listen(struct kvapp_node *node, const struct io_addresses *addresses);
int front_listen_for_etcd(struct kvapp_node *node, const struct io_addresses *addresses);
/* Connections that were accepted while the server started are read from now on. */
void front_start(struct kvapp_node *node);
/* Sends what the turn has produced. */
void front_flush(struct kvapp_node *node);
/* Reads again from connections that waited for room. */
void front_resume(struct kvapp_node *node);
/* Closes the HTTP port, if there is one, and starts to close its connections. */
void front_close_http(struct kvapp_node *node);
/* Starts to close every connection, and the HTTP port. */
void front_stop(struct kvapp_node *node);
bool front_is_closed(const struct kvapp_node *node);
/* Whether every reply has been sent. */
bool front_is_drained(const struct kvapp_node *node);
/* The earliest time at which a delayed reply may be sent, or activity_step has something to do. */
uint64_t front_next_us(const struct kvapp_node *node);

#endif
