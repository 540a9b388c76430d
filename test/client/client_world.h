/*
 * Scripted servers for tests of the client library. They run on the client's event loop, speak the
 * native protocol and share one state machine, as if they always agreed on the log. A test decides
 * who leads and how each server behaves, and can handle requests itself.
 *
 * Each case runs once with each backend of the io.
 */
#ifndef TEST_CLIENT_WORLD_H
#define TEST_CLIENT_WORLD_H

#include "base/list.h"
#include "base/prng.h"
#include "io/io.h"
#include "kvapp/client.h"
#include "store/kv/kv.h"
#include "wire/native_frames/admin.h"
#include "wire/native_frames/backup.h"
#include "wire/native_frames/native.h"
#include "wire/native_frames/timeline.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SERVERS_MAX = 3, STALE_AGE_MS = 40 };

struct world;
struct server;

/* A connection that a server accepted. */
struct visit {
    struct list link;
    struct server *server;
    struct io_stream *stream;
    struct io_receive receive;
    struct io_send send;
    struct io_close close;
    bool sending;
    bool closing;
    bool has_backup; /* a backup was started on this connection */
    struct buf in;
    struct buf out;   /* for the next send */
    struct buf going; /* in flight */
};

/* What a server does with a request. */
enum fate {
    FATE_REPLY,        /* apply it and reply; a follower redirects */
    FATE_IGNORE,       /* nothing */
    FATE_APPLY_SILENT, /* apply it without a reply */
    FATE_APPLY_BREAK,  /* apply it, then close the connection */
    FATE_BREAK,        /* close the connection */
    FATE_NO_LEADER,    /* redirect without a leader */
    FATE_BUSY,
    FATE_NOT_LEADER,
    FATE_REFUSE,        /* reply with `write_refusal` without applying it */
    FATE_UNKNOWN,       /* reply OUTCOME_UNKNOWN without applying it */
    FATE_APPLY_UNKNOWN, /* reply OUTCOME_UNKNOWN after applying it */
    FATE_GARBAGE,       /* send an invalid frame */
};

struct server {
    struct world *world;
    uint64_t id;
    char address[ADDRESS_SIZE_MAX]; /* of its client port */
    uint16_t port;
    struct io_accept accept;
    struct io_listener *listener; /* NULL: down */
    struct list visits;

    bool stopped;      /* accepts connections, but reads nothing, as after SIGSTOP */
    bool piecemeal;    /* sends one byte at a time */
    uint64_t delay_us; /* before each reply */

    const char *refusal; /* the server serves nobody and says why; NULL: it serves */

    unsigned accepted;
    unsigned logins;
    unsigned requests;
    unsigned status_requests;
    unsigned admin_requests;
    unsigned receives; /* how many parts of the stream have arrived */
};

/* A command that a server has received, for tests of session and sequence numbers. */
struct sighting {
    uint64_t server;
    struct command command; /* without its slices */
};

/* The backup that the leader returns. */
struct world_backup {
    struct slice file;
    uint64_t index;
    unsigned not_yet;  /* how many reads are told that the file is not ready */
    unsigned break_at; /* instead of sending this block, close the connection and change the leader;
                          0: none */
    unsigned nonsense_at; /* send data of another file in this block; 0: none */
    int refusal;          /* the error of the start; 0: none */
    unsigned begins;
    unsigned pieces;
    unsigned ends;
};

struct world {
    bool portable_io;
    struct kvapp_client *host; /* owns the loop */
    struct kvapp_client *client;
    struct io *io;
    struct server servers[SERVERS_MAX];
    size_t server_count;
    uint64_t leader; /* the id; 0: none */
    struct kv *kv;
    uint64_t log_index;
    /* Decides about each request. NULL: every request is served. */
    enum fate (*fate)(struct world *world, struct server *server, const struct command *command);
    /* The same for requests of operators: FATE_REPLY, FATE_BUSY, FATE_BREAK or FATE_UNKNOWN. */
    enum fate (*admin_fate)(struct world *world, struct server *server,
                            const struct admin_request *request);
    int login_status;   /* of the answer to a login */
    int write_refusal;  /* for FATE_REFUSE */
    int status_refusal; /* of status requests; 0: they are answered */
    char logged_in[64]; /* "user:password" of the last login */
    struct world_backup backup;
    unsigned puts_applied; /* writes that changed the state */
    struct sighting sightings[256];
    size_t sighting_count;
    struct prng prng;
    struct list late; /* replies that wait for their server's delay */
};

/* Runs every case with both kernel backends and appends the name of the backend to the name of the
 * case. */
int run_client_cases(const char *suite, const struct CMUnitTest *cases, size_t count);

/* Starts servers with a port for each. Server 1 leads. */
void start_servers(struct world *world, size_t count);
/* Stops listening and closes every connection. */
void stop_server(struct server *server);
/* Listens again on the same address. */
void restart_server(struct server *server);
void move_server(struct server *server); /* to another port */

/* Makes a client that knows all servers. Zeros in `options` mean the defaults of kvapp/client.h. */
struct kvapp_client *make_client(struct world *world, const struct kvapp_client_options *options);
/* Makes world->client, which the world frees. */
void start_client(struct world *world, const struct kvapp_client_options *options);

/* Call kvapp_put and kvapp_get with strings, on world->client. */
int put(struct world *world, const char *key, const char *value, struct kvapp_reply *ret_reply);
int get(struct world *world, const char *key, struct kvapp_reply *ret_reply);

/* A request of world->client and its result. The key is "key-<number>". */
struct tracked {
    struct kvapp_request request;
    char key[16];
    int status;
    unsigned done;
    uint64_t revision;
};
void track(struct world *world, struct tracked *tracked, enum kvapp_request_kind kind,
           unsigned number);

/* The puts that the servers received: their number, and each one. */
bool is_put(const struct command *command);
unsigned puts_seen(const struct world *world);
const struct command *nth_put(const struct world *world, unsigned n);

/* Returns io_now_us in milliseconds. */
uint64_t now_ms(struct world *world);
/* Runs the loop for this time. */
void turn_for_ms(struct world *world, uint32_t ms);

void assert_mentions(const char *text, const char *part);

#endif
