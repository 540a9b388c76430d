/*
 * Connections of Redis clients: their state, and what src/server calls.
 */
#ifndef REDIS_CONNECTION_H
#define REDIS_CONNECTION_H

#include "base/limits.h"
#include "base/list.h"
#include "redis/administration/kept_parameters.h"
#include "redis/client_state/pause.h"
#include "redis/client_state/tracking.h"
#include "redis/client_state/watched_keys.h"
#include "redis/hooks.h"
#include "redis/pubsub/pubsub.h"
#include "redis/relaying.h"
#include "redis/scripting.h"
#include "redis/sentinel.h"
#include "redis/server_stats.h"
#include "redis/slowlog.h"
#include "redis/state/command_stats.h"
#include "server/connections/connections.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "wire/native_frames/timeline.h"

struct front;

/* What a connection waits for. It processes no requests in the meantime. */
struct redis_wait {
    /* Polled once per turn. When it returns true, the wait ends and `end` is called. */
    bool (*is_over)(struct client_connection *connection);
    void (*end)(struct client_connection *connection);
    /* Replaces `is_over` and `end` if the connection waits for a request that it has submitted to
     * the node. Receives the result. */
    void (*on_result)(struct client_connection *connection, const struct request *request,
                      const struct result *result);
    bool is_blocked;   /* CLIENT LIST and INFO report the client as blocked. */
    bool delays_stop;  /* A stopping server waits briefly for the connection. */
    bool is_uploading; /* It is busy with a large request: redis/large_requests/large.h. */
};

/* Determines which requests are executed immediately. */
enum redis_mode {
    REDIS_MODE_NORMAL,
    REDIS_MODE_MULTI, /* Requests are queued for EXEC. */
    /* With RESP2, a client that has subscribed may send only a few commands. */
    REDIS_MODE_SUBSCRIBED,
};

/* The attempts to have the store execute a batch: submit.c. */
struct sent_batch {
    struct batch_command command;
    struct retry retry;
    uint64_t users_digest; /* of the users by which the last attempt was checked */
    size_t alone_count;    /* requests to send one by one, after the whole batch was refused */
    uint64_t found_count;  /* blocking commands that have found elements in a row */
    const char *obstacle;  /* why it cannot be sent although there is a leader; or NULL */
    bool was_refused;      /* The last attempt has reached a server that was busy. */
    bool may_have_moved;   /* A split may have moved its keys since they were checked. */
};

/* MULTI and WATCH: cmd_transactions.c. */
struct redis_transaction {
    struct pipeline_batch queued;
    size_t messages_size; /* bytes of the queued PUBLISH and SPUBLISH requests */
    uint32_t guard_count; /* of the queued commands: see FORM_HALF_GUARDS */
    uint32_t admin_count; /* queued requests for which redis_is_administrative holds */
    uint8_t database;     /* for the next queued request, after any queued SELECT */
    struct watched_keys watched;
    size_t size_max;        /* of its commands: the highest limit on requests since MULTI */
    size_t granted;         /* the transaction_memory that it may use without another check */
    bool is_aborted;        /* A queued request was invalid, so EXEC fails. */
    bool has_failed_watch;  /* WATCH or KV.FENCE failed, so the next EXEC fails. */
    bool has_search;        /* A queued command has READS_INDEX. */
    bool has_new_rules;     /* The rules of the user have changed since MULTI. */
    bool has_slot;          /* With shards: a queued request has a key, */
    uint16_t slot;          /* and this is its hash slot. */
    bool spans_slots;       /* Its keys have several slots, which only loose keys may. */
    bool has_strict_key;    /* One is not loose. */
    uint64_t relayed_watch; /* see tunnel_watch_revision in shards/proxy; 0: none is relayed */
};

/* Returns the bytes of the queue, which has each request as text and as commands. */
static inline size_t transaction_memory(const struct redis_transaction *transaction)
{
    const struct pipeline_batch *queued = &transaction->queued;
    return queued->requests.size + queued->bytes.size + queued->commands.size;
}

/* WAIT, WAITAOF: cmd_wait.c. */
struct replicas_wait {
    uint64_t wanted;
    uint64_t wanted_answer; /* the number of the query whose reply it needs: struct replicas */
    uint64_t answer_ms;     /* the deadline for the leader's reply */
    bool is_for_disks;      /* It is a WAITAOF. */
    bool is_unblocked;      /* CLIENT UNBLOCK has ended it with an error. */
};

struct redis_connection {
    struct client_connection *connection;
    struct list ready; /* in redis_server.ready, while received bytes can be processed */
    struct resp_decoder decoder;
    struct buf received;    /* bytes that are not decoded yet, from `decoded_size` on */
    size_t decoded_size;    /* 0 unless a batch is executed: see drop_decoded */
    bool is_ending;         /* after QUIT or malformed bytes: takes no more requests */
    bool is_script_large;   /* The request that is waiting for memory runs a script. */
    bool lacks_room;        /* The request or transaction has given up waiting for memory. */
    uint32_t expanded_size; /* for which the next RESTORE has waited; see large_room_retries */

    const struct redis_wait *wait; /* NULL: it takes requests */
    struct list waiting;           /* in redis_server.waiting, if the wait has `is_over` */
    uint64_t waiting_since_ms;
    uint64_t deadline_ms; /* of the wait, if it has one */
    size_t gather_size;   /* undecoded bytes when it began to wait for more: redis_gather */

    /* The newest request, and its bytes while it is being processed. The batch then copies both. */
    struct redis_request request;
    struct slice request_text;
    const struct command_row *row_before; /* of the most recent different command */
    struct pipeline_batch batch;
    struct sent_batch sent;
    struct timeline timeline; /* of the batch */
    uint64_t active_us;       /* when the batch began, or when its replies were written */
    uint64_t write_revision;  /* of the newest write that was answered */
    bool is_executing_local;  /* A queued request is executed within EXEC. */
    int64_t local_number;     /* `form.number` of that request */
    uint64_t sleep_us;        /* of such a DEBUG SLEEP, which counts for the batch's duration */

    /* Settings of the client, and fields of CLIENT LIST. */
    unsigned version; /* of the protocol */
    enum redis_mode mode;
    uint8_t database; /* what SELECT has chosen */
    struct buf name;
    struct buf library;
    struct buf library_version;
    bool is_never_evicted; /* CLIENT NO-EVICT */
    bool is_no_touch;      /* CLIENT NO-TOUCH */
    bool reply_off;
    unsigned reply_skip; /* requests without a reply, the current one included */

    /* The per-connection state of the hook sets. */
    struct redis_transaction transaction;
    struct replicas_wait replicas;
    struct large_reply *large_reply;     /* NULL: no reply waits for a large string */
    struct reply_stream *reply_stream;   /* NULL: no reply is being streamed */
    struct request_job *job;             /* NULL: the next request needs no job: request_job.h */
    struct redis_uploads *uploads;       /* NULL: it has no large request */
    struct large_publish *large_publish; /* NULL: it has never published a large message */
    size_t part_size;    /* The simulator sets it to force uploads of small requests; else 0. */
    struct list monitor; /* in redis_server.monitors, after MONITOR */
    struct pubsub_client *pubsub;     /* NULL: it has never subscribed, nor got other messages */
    struct tracking_client *tracking; /* NULL: CLIENT TRACKING is off */
    struct replica *replica;          /* NULL: it has sent no REPLCONF, PSYNC or SYNC */
    struct relay *relay;              /* NULL: it has sent nothing to another shard */
    struct guest *guest;              /* NULL: its client is connected to this server */
    uint64_t behind_since_ms;         /* for output_limit_is_broken */
    uint64_t request_count;           /* in total, for CLIENT LIST */
    bool sees_sentinel;          /* ROLE has told the client that this is a sentinel: sentinel.c. */
    bool may_span_slots;         /* KV.SPANSLOTS: shards/redis_cluster/routing.c */
    uint16_t slot_problems;      /* of the newest request: shards/redis_cluster/slot_report.h */
    struct key_group *slot_keys; /* of its transaction, for the same purpose; or NULL */
    bool has_awaited_shard;      /* It has waited in vain for this shard to serve. */
    bool is_delay_over; /* The delay before the next AUTH reply has passed: login_redis.c. */
};

/* The last stored index of each follower, as the leader has reported it to this server. */
struct replicas {
    struct caller caller;
    bool is_asking;
    uint64_t ask_ms;         /* when to ask again */
    uint64_t question_count; /* the number of queries sent so far */
    uint64_t answered;       /* the number of the newest query with a reply */
    uint64_t indexes[MEMBERS_MAX];
    size_t count;
};

enum { CONFIG_CHANGES_MAX = 64 }; /* parameters in one CONFIG SET */

/* The store write that a CONFIG SET of cluster-wide parameters becomes:
 * redis/administration/config_of_cluster.c. */
struct config_write {
    struct slice words[3 + 2 * CONFIG_CHANGES_MAX]; /* the arguments of the write */
    char password[1 + PASSWORD_HASH_SIZE + 1];
};

/* Administrative commands such as COMMAND DOCS or CLIENT LIST cannot pause, and their time grows
 * with the size of their replies. Once a turn has produced this many bytes of such replies, the
 * remaining commands wait for the next turn. */
enum { LOCAL_BYTES_PER_TURN = LIMIT(256 * 1024, 1024) };

/* What all Redis connections of a server share: front->redis. */
struct redis_server {
    struct list waiting;   /* struct redis_connection, the longest wait first */
    uint64_t check_all_ms; /* when to check the long waits again */
    uint64_t gather_ms;    /* the first deadline of redis_gather; 0: there is none */
    struct list ready;     /* struct redis_connection, with received bytes to process */
    struct list clogged;   /* the same, but their clients must first read replies */
    const struct redis_hooks *hook_sets[HOOK_SETS_MAX + 1]; /* see hooks_list */
    struct redis_scripting *scripting;                      /* NULL: the server has no scripts */
    const struct redis_relaying *relaying;                  /* NULL: it cannot have shards */
    struct buf text;    /* scratch space: a reply that needs nothing from the store */
    size_t local_bytes; /* written to `text` in this turn */
    uint64_t request_count;
    struct command_stats_table command_stats;
    struct server_stats stats;
    /* The values that INFO last computed. They are used while a long command makes the keys
     * unreadable. */
    uint64_t average_ttl_ms[DATABASES];
    struct slowlog slowlog;
    struct slowlog served_slowlog;  /* blocking commands that are not in `slowlog` yet */
    struct buf prepared;            /* of a request that was changed (acl_prepare): its rules, */
    struct buf prepared_words;      /* and its arguments, struct slice */
    struct resp_request substitute; /* see redis_substitute */
    struct job_runner *job_runner;
    struct client_pause pause;
    struct monitors *monitors;
    struct large_replies *large_replies;
    struct list reply_streams; /* redis/large_requests/reply_stream.h */
    size_t frozen_reply_count; /* replies of both kinds, which keep frozen trees */
    struct tracking tracking;
    struct absent_keys absent_keys;
    struct kept_parameters kept;
    struct config_write config_write;
    uint64_t limits_check_ms;   /* when client_limits.c looks at the clients again */
    uint64_t asleep_until_ms;   /* DEBUG SLEEP; 0: the server is not sleeping */
    uint64_t index_warnings_ms; /* limits the rate of the warnings in search/cmd_search.c */
    uint64_t slot_losses;       /* that shards/redis_cluster/moved.c has told the clients of */
    struct pubsub pubsub;
    struct sentinel sentinel;
    struct contacts *contacts;
    const struct client_connection *info_client; /* whose INFO is being written, or NULL */
    struct replicas replicas;
    struct replication *replication;
    struct caller uploads_caller; /* drops uploads: redis/large_requests/upload.c */
    struct buf dropped_uploads;   /* their ids */
};

extern const struct protocol redis_protocol;

static inline const struct redis_index *redis_index_of(const struct front *front)
{
    return front->users->index;
}

/* The database of the request that is being translated. */
static inline uint8_t redis_database(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_MULTI ? redis->transaction.database : redis->database;
}

static inline struct redis_connection *redis_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- for src/server ---- */

/* Adds Redis's protocol to the node's front. */
void redis_server_init(struct kvapp_node *node);
void redis_server_done(struct kvapp_node *node);

/* Appends to the page /metrics (command_metrics.c). See write_metrics in
 * server/connections/connections.h. */
void redis_write_metrics(struct front *front, const char *metric, struct buf *out);
/* See put_panels, put_commands and count_commands there. */
void redis_put_panels(struct front *front, struct buf *out);
uint32_t redis_put_commands(const struct front *front, struct buf *out);
void redis_count_commands(const struct front *front, struct command_counts *counts);

/* Does what is due, once a turn: ends waits, and continues with received bytes. */
void redis_resume(struct kvapp_node *node);

/* Returns when a connection needs a turn; UINT64_MAX: never. */
uint64_t redis_next_us(struct kvapp_node *node);

/* Call it on shutdown. Replies to the connections that are waiting. */
void redis_stop(struct kvapp_node *node);

/* Whether no client waits for a leader. A stopping node waits briefly for such clients. */
bool redis_is_drained(const struct kvapp_node *node);

/* ---- connection.c, for the other files of Redis connections ---- */

/* Returns the connection of a client that has not left, or NULL. */
struct redis_connection *redis_find_client(const struct front *front, uint64_t id);

/* Whether the client waits in a command such as BLPOP, XREAD or WAIT, or for the end of CLIENT
 * PAUSE. */
bool redis_is_blocked(const struct client_connection *connection);
/* Returns the number of blocked clients. It does not visit idle clients, since many libraries send
 * INFO when they connect. */
size_t redis_blocked_count(const struct front *front);

/* Makes the connection wait. A command that calls this replies later, with redis_answer_late. */
void redis_wait(struct client_connection *connection, const struct redis_wait *wait,
                uint64_t deadline_ms);

/* Postpones the current request: the earlier requests get their replies, the connection waits, and
 * then the request is processed again. Returns REDIS_NEXT_BATCH. */
enum redis_taken redis_delay(struct client_connection *connection, const struct redis_wait *wait,
                             uint64_t deadline_ms);

/* For struct redis_wait: whether the deadline is reached, or the client has left. */
bool redis_wait_is_due(struct client_connection *connection);

/* For struct redis_wait: retries a delayed request, unless its client has disconnected. */
void redis_end_delay(struct client_connection *connection);

/* Sends the reply for which the client has waited, and continues with its next requests. The reply
 * is in redis_server.text. */
void redis_answer_late(struct client_connection *connection);

/* Processes the received bytes in this turn or a later one. */
void redis_mark_ready(struct client_connection *connection);

/* Updates the size that is charged to the connection for backpressure: caller_count. */
void redis_update_size(struct redis_connection *redis);

/* ---- connection_requests.c ---- */

/* Whether the connection executes the command itself, and it inspects or configures the server, as
 * INFO and CONFIG do. Its time and its reply can be far larger than its request. */
bool redis_is_administrative(const struct command_row *row);

/* Fills the batch with requests from the beginning of `bytes`. Returns how many bytes it used. */
size_t redis_fill_batch(struct client_connection *connection, struct slice bytes);

/* Returns what the translation of the newest request needs, except for its uploads. */
struct translation_context redis_translation_context(struct client_connection *connection);

/* Appends the commands of the newest request to a batch and its notes to the writer, and fills in
 * its record. Returns false if the writer has an error instead. */
bool redis_translate_into(struct client_connection *connection, struct pipeline_batch *batch,
                          const struct resp_request *request, const struct resp_writer *writer);

/* Whether the newest request fits in the batch. `commands_size` is the size of the batch's commands
 * including that request. */
bool redis_batch_has_room(const struct redis_connection *redis, size_t commands_size);

/* ---- submit.c ---- */

/* The batch has taken all complete requests and has room for more. If it is long, the connection
 * waits briefly for the rest of the pipeline. `partial_size`: bytes of the next request so far. */
void redis_gather(struct client_connection *connection, size_t partial_size);

/* Ends the wait of a blocked client whose keys have moved, so that its command is sent anew. */
void redis_redirect_blocked(struct client_connection *connection);

/* Sends the batch to the store, or replies directly if it does not need the store. */
void redis_submit(struct client_connection *connection);

/* Waits until a leader can take the batch. */
void redis_wait_for_leader(struct client_connection *connection);

/* Whether the command that was sent to the store may write. */
bool redis_sent_write(const struct redis_connection *redis);

/* ---- replies.c ---- */

/* Whether the status comes from the state machine, rather than from a server that failed to submit
 * the request. */
bool redis_is_from_store(int status);

/* Sends the replies to the pipeline batch, from the store's result. `request` may be NULL if the
 * result is an error. */
void redis_reply(struct client_connection *connection, const struct request *request,
                 const struct result *result);

/* Sends the replies to a pipeline batch that needs nothing from the store. With a status other than
 * 0, requests that need the store get it as an error. */
void redis_reply_without_store(struct client_connection *connection, int status);

/* Sends the replies to the requests before `end`, none of which needs anything from the store. */
void redis_reply_ready(struct client_connection *connection, size_t end);

/* ---- redis/client_state/large_replies.c ---- */

/* The replies that are being written to the connection have these gaps (struct reply_gap). Holds
 * back all bytes from the first one on, and fills the gaps in later turns. */
void large_replies_add(struct client_connection *connection, struct slice gaps);

/* Follower: whether the batch, with the request that is being added, returns a large string. Call
 * it for each request of a batch that the leader would run like a script. */
bool large_replies_expected(const struct redis_connection *redis);

/* Returns the bytes that stay in memory for this client's large reply, such as deleted values. */
size_t large_replies_memory(const struct client_connection *connection);

/* Truncates `gaps` to `kept_size` bytes and releases the loans of the removed gaps. */
void large_replies_drop(struct front *front, struct buf *gaps, size_t kept_size);

static inline struct pubsub *pubsub_of(const struct front *front)
{
    return &front->redis->pubsub;
}

/* Returns the protocol version of the connection's messages. The server of a guest's client must be
 * able to tell them from replies. */
static inline unsigned pubsub_version(const struct redis_connection *redis)
{
    return redis->guest != NULL ? 3 : redis->version;
}

/* See is_mirrored in redis/relaying.h. */
static inline bool redis_is_mirrored(struct client_connection *connection)
{
    return redis_of(connection)->relay == NULL ||
           connection->front->redis->relaying->is_mirrored(connection);
}

static inline struct tracking *tracking_of(const struct front *front)
{
    return &front->redis->tracking;
}

#endif
