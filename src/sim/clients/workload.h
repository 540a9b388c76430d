/*
 * The clients of a run, and everything that they sent and received. This is the history that
 * linearizable_log.c and linearizable_history.c check.
 *
 * An actor is a simulated client process that uses the client library. It has its own host and
 * several requests in flight. There are few keys, so that clients often write the same ones. Each
 * value contains the number of the request that wrote it. Links whose requests are in the history
 * have actor numbers starting at ACTORS_MAX.
 */
#ifndef SIM_CLIENTS_WORKLOAD_H
#define SIM_CLIENTS_WORKLOAD_H

#include "client/client.h"
#include "sim/faults/clocks.h"
#include "sim/model/model.h"
#include "sim/run.h"

enum {
    ACTORS_MAX = 6,
    LINKS_MAX = 32, /* enough for all kinds of clients in one run */
    WINDOW_MAX = 8,
    PIPELINE_NOTES_MAX = 8, /* requests whose values one reply may contain */
    KEYS_MAX = 12,
    KEY_COUNTERS = KEYS_MAX + 1, /* the first key that Redis clients use as a counter */
    KEY_LOGS = KEY_COUNTERS + 2, /* the first key that Redis clients append to */
    KEYS_ALL = KEY_LOGS + 2,
    KEY_SIZE = 16,
    PIECE_SIZE = 8,
    VALUE_HEADER = 8, /* each value begins with the number of the request that wrote it */
};

enum outcome {
    OUTCOME_OPEN,    /* no reply yet */
    OUTCOME_OK,      /* the request was executed, and `status` is its result */
    OUTCOME_UNKNOWN, /* the request may have been applied, or may still be applied later */
    OUTCOME_NOT,     /* the request was not applied and never will be */
};

struct redis_pipeline;

/* A request of a client and its reply. Exists until the end of the run. */
struct operation_note {
    uint64_t number; /* counts from 1; identifies the value that the request writes */
    enum operation operation;
    enum kvapp_reads reads; /* for a read: the kind that the client asked for */
    size_t actor;
    size_t key; /* an index in the workload's keys */
    bool has_expected;
    uint64_t expected_revision;
    uint32_t limit;
    size_t range_end; /* a range contains the keys `key` ... range_end - 1 */
    size_t value_size;
    struct expiry expiry; /* the expiry that a put or an expire sets */
    uint32_t options;     /* bits of enum command_option, for a put */
    struct redis_pipeline *pipeline;
    bool redis; /* A Redis client has sent the request. Only then are the next three fields used. */
    uint64_t logged;     /* the index of the log entry that contains the request, or 0 */
    bool skipped;        /* the request is in the log, but its transaction was not executed */
    struct reply result; /* the result of applying the entry */

    struct stamp sent_at; /* the true time when the request was sent */
    uint64_t began_us;    /* the simulated time when the request was sent */
    uint64_t began;       /* the value of workload->order when the request was sent */
    uint64_t ended;       /* the value of workload->order when the reply came */
    uint64_t index_min;   /* the reply must not be older than this index */
    enum outcome outcome;
    int status;
    uint64_t revision;
    uint64_t count;
    bool more;
    uint64_t age_ms;   /* for a stale read: the age of the state, according to the server */
    uint64_t applied;  /* the index of the entry with which the request was applied, or 0 */
    struct slice data; /* the data in the reply */
};

struct actor;
struct tcp_link;
struct workload {
    struct simulation *simulation;
    size_t actor_count;
    struct actor *actors[ACTORS_MAX];
    struct tcp_link *links[LINKS_MAX]; /* the processes of all clients but the actors */
    size_t link_count;
    size_t history_link_count; /* The requests of the first links are in the history, too. */
    uint64_t link_timeout_us;  /* the longest timeout of those links */
    /* The name and password with which the operator and the archiver log in; NULL: no login. */
    const char *administrator;
    size_t mortal_count; /* workload_crash may kill the clients numbered below this */
    size_t key_count;
    char keys[KEYS_ALL][KEY_SIZE]; /* sorted; the first key_count are those of the actors */
    bool touched[KEYS_ALL]; /* an `expire` may have changed the key's revision but not its value */
    struct operation_note **notes; /* request number n is notes[n - 1] */
    uint64_t note_count;
    size_t note_capacity;
    uint64_t order;           /* counts all requests and replies */
    uint64_t mark;            /* the value of `order` when the cluster had a leader again */
    uint64_t known_committed; /* the highest index that a reply has proven to be committed */
    size_t value_size_max;
    uint32_t large_percent; /* the share of puts with values of up to value_size_max */
    uint64_t pause_us;      /* the average time between two requests of a client */
    bool quiet;             /* send no new requests */
    struct sim_event flooded;
};

struct workload *workload_new(struct simulation *simulation);
void workload_free(struct workload *workload);
void workload_begin(struct workload *workload);

/* Runs one turn of a client's host. */
void workload_turn(struct workload *workload, const struct sim_host *host);

/* Kills a client, which restarts later. Actors are numbered first, then links. */
void workload_crash(struct workload *workload, size_t number);
/* Makes all clients send as many writes as possible. After `us`, most clients are killed, so that
 * they do not retry their writes. */
void workload_flood(struct workload *workload, uint64_t us);
/* Starts all clients that are down, and restarts those that know none of the current members. */
void workload_heal(struct workload *workload);
struct sim_host *workload_host(struct workload *workload, size_t actor);

/* Returns how many requests still wait for a reply. */
size_t workload_open(const struct workload *workload);
/* Returns the longest request timeout of all clients. */
uint64_t workload_timeout_us(const struct workload *workload);
/* Sends a request from the first client, which must have no open request. It uses the first key, or
 * all keys for a delete-range. */
const struct operation_note *workload_send_request(struct workload *workload,
                                                   enum operation operation);
/* Sends a put from the first client, with a new value of `value_size` bytes (at least
 * VALUE_HEADER). Successive calls cycle through the keys. Returns false if that client has no room
 * for another request. */
bool workload_put(struct workload *workload, size_t value_size);
/* Makes every running client send a request. */
void workload_probe(struct workload *workload);

/* Called after the model has applied a command that no kind of client_kinds.h claims. */
void workload_applied(struct workload *workload, uint64_t index, const struct command *command,
                      const struct model_reply *reply);

/* Returns the name of a key. Key number key_count sorts after all others. */
struct slice workload_key(const struct workload *workload, size_t key);
/* Returns the database of a key. The keys that only Redis clients use come in pairs with the same
 * name, and the second key of each pair is in database 1. */
static inline uint8_t workload_database(size_t key)
{
    return key >= KEY_COUNTERS && (key - KEY_COUNTERS) % 2 == 1 ? 1 : 0;
}
/* Returns the number of the request that wrote this value, or 0 if no request did. */
uint64_t workload_writer(const struct workload *workload, struct slice value);

static inline bool workload_is_counter(size_t key)
{
    return key >= KEY_COUNTERS && key < KEY_LOGS;
}
static inline bool workload_is_log(size_t key)
{
    return key >= KEY_LOGS;
}
/* Returns the number in a counter's value or in an appended piece, or 0. */
uint64_t workload_number(struct slice value);
uint64_t workload_piece(struct slice piece);
void workload_put_piece(struct buf *value, uint64_t number);
/* Fills a value for request `number`. */
void workload_fill(struct buf *value, uint64_t number, size_t size);
/* Return a random operation, and a random expiry for a put or an expire. */
enum operation workload_draw_operation(struct simulation *simulation);
struct expiry workload_draw_expiry(struct simulation *simulation, enum operation operation);
/* Creates a request for this actor. */
struct operation_note *workload_note(struct workload *workload, size_t actor);
/* Sets the outcome of a request. */
void workload_end(struct workload *workload, struct operation_note *note, enum outcome outcome,
                  int status);

/* linearizable_log.c: checks a reply against the commit order. */
void linearizable_log_check_reply(struct simulation *simulation, struct operation_note *note);
/* linearizable_log.c: notes that a reply has proven this index to be committed. */
void linearizable_log_note_committed(struct simulation *simulation, uint64_t index);
/* linearizable_history.c: at the end of the run, checks each key's client-observed history. */
void linearizable_history_check(struct simulation *simulation);

#endif
