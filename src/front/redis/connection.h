/*
 * Connections of Redis clients: their state, and what src/server calls.
 */
#ifndef FRONT_REDIS_CONNECTION_H
#define FRONT_REDIS_CONNECTION_H

#include "access/guesses.h"
#include "base/hash_table.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/prng.h"
#include "front/connections.h"
#include "front/redis/clients/monitor.h"
#include "front/redis/clients/pause.h"
#include "front/redis/clients/tracking.h"
#include "front/redis/pipeline_batch.h"
#include "front/redis/pubsub.h"
#include "front/redis/sentinel.h"
#include "front/redis/server/kept_parameters.h"
#include "front/redis/server_stats.h"
#include "peers/forward.h"
#include "redis/accounts.h"
#include "redis/acl_log.h"
#include "redis/command_stats.h"
#include "redis/slowlog.h"
#include "scripts/lua_interpreter.h"
#include "scripts/script_cache.h"
#include "wire/timeline.h"

struct kvapp_node;

/* See the diagram in connection.c. */
enum redis_state {
    REDIS_IDLE,
    REDIS_EXECUTING,                /* The store has the pipeline batch. */
    REDIS_WAITING_FOR_LEADER,       /* No leader can take the pipeline batch. */
    REDIS_WAITING_FOR_REPLICAS,     /* WAIT */
    REDIS_WAITING_FOR_SUBSCRIPTION, /* The other servers do not know of it yet. */
    REDIS_WAITING_TO_PUBLISH,       /* Earlier messages are on their way. */
    REDIS_WAITING_TO_LOG_IN,        /* There were wrong passwords from this address: login.c. */
    REDIS_WAITING_FOR_CHANGE,       /* This server has not applied the client's change of a user. */
    REDIS_WAITING_TO_REPLY,         /* The same, and later replies of the transaction show it. */
    REDIS_PAUSED,                   /* CLIENT PAUSE holds the next request back. */
    REDIS_SLEEPING,                 /* DEBUG SLEEP, or it holds the next request back. */
    REDIS_WAITING_FOR_ADMIN,        /* SAVE, FAILOVER: server/cmd_admin.c */
};

/* Which requests are executed at once. */
enum redis_mode {
    REDIS_MODE_NORMAL,
    REDIS_MODE_MULTI,      /* Requests are queued for EXEC. */
    REDIS_MODE_SUBSCRIBED, /* With RESP2, a client that has subscribed may send only a few. */
};

/* Which server may answer the reads of a batch. */
enum read_place {
    READ_ANYWHERE,  /* this one, or the leader if this one is far behind */
    READ_AT_LEADER, /* the leader, since this one was far behind at the last attempt */
    READ_HERE,      /* this one, since the reply is too large for the leader to send it */
};

struct redis_connection {
    struct client_connection *connection;
    struct hash_node by_id; /* in redis_server.ids */
    /* in redis_server.waiting or pubsub.waiting, in one of the waiting states */
    struct list waiting;
    struct list ready;   /* in redis_server.ready, while received bytes can be processed */
    struct list monitor; /* in redis_server.monitors, after MONITOR */
    enum redis_state state;
    struct resp_decoder decoder;
    struct buf received; /* bytes that are not decoded yet */
    size_t counted_size; /* what the connection adds to node->shared.waiting_bytes */

    bool waited_for_users; /* The batch was made when this server did not know the present users. */
    bool is_delay_over;    /* The next answer to AUTH has waited long enough: login_redis.c. */
    bool has_new_rules;    /* The rules of the user have changed since MULTI. */

    /* What the client has set, and what CLIENT LIST tells. */
    unsigned version; /* of the protocol */
    uint64_t id;
    uint64_t opened_ms;
    struct buf name;
    struct buf library;
    struct buf library_version;
    bool is_never_evicted;    /* CLIENT NO-EVICT */
    bool is_no_touch;         /* CLIENT NO-TOUCH */
    uint64_t behind_since_ms; /* for output_limit_is_broken */
    bool reply_off;
    unsigned reply_skip; /* requests without a reply, the current one included */
    uint32_t request_at; /* where the batch will have the newest request: struct pending_reply */
    const struct command_row *row; /* of the newest request, NULL: none or unknown */
    bool is_rejected;              /* The newest request was not executed. */
    bool is_queued;                /* It was queued for EXEC. */
    bool is_ending;                /* after QUIT or malformed bytes: takes no more requests */
    uint8_t database;              /* what SELECT has chosen */

    /* The pipeline batch that is collected or executed, and the command made of it. */
    struct pipeline_batch batch;
    struct slice command;     /* of the whole batch, or of its first request alone; in the batch */
    uint32_t command_count;   /* commands of the batch in it */
    bool is_command_batch;    /* It is a command batch, even if only of one command. */
    enum read_place may_read; /* which server may answer it, if it only reads */
    bool reads_at_leader;     /* It only reads, and was sent to the leader. */
    bool sends_first_alone;   /* The batch was refused as a whole: send its first request alone. */
    uint64_t deadline_ms;     /* of the current waiting state */
    uint64_t retry_ms;        /* when to look for a leader again */
    struct buf arguments;     /* struct slice: of a REPLY_LOCAL that is being executed */
    bool is_executing_local;  /* A queued request is executed within EXEC. */
    struct timeline timeline; /* of the batch, for KV.SLOWLOG */

    /* The store's reply to a transaction, with its data, in REDIS_WAITING_TO_REPLY. */
    struct reply held_reply;
    struct buf held_data;

    /* MULTI and WATCH: cmd_transactions.c. */
    enum redis_mode mode;
    bool is_aborted;         /* A queued request was wrong, so EXEC fails. */
    bool has_failed_watch;   /* WATCH or KV.FENCE failed, so the next EXEC fails. */
    uint8_t queued_database; /* that of the next queued request, which follows those in the queue */
    struct pipeline_batch queued;
    uint32_t queued_local_count; /* queued requests that the connection executes itself */
    struct buf watched;          /* records: revision u64, database u8, key (size u32, bytes) */
    uint32_t watched_count;

    /* WAIT, WAITAOF: cmd_wait.c. */
    uint64_t write_index; /* of the newest write that was answered */
    uint64_t wanted_replicas;
    uint64_t wanted_answer; /* the question whose answer must be there: struct replicas */
    bool waits_for_disks;   /* It is a WAITAOF. */
    bool sleeps;            /* DEBUG SLEEP: it gets OK at the end. */
    bool is_unblocked;      /* CLIENT UNBLOCK has ended it with an error. */

    /* ROLE: sentinel_role.c. */
    const struct command_row *row_before; /* of the newest request with another row than `row` */
    bool sees_sentinel;                   /* The client was told that this server is a sentinel. */

    struct pubsub_client *pubsub;     /* NULL: it has never subscribed, nor got other messages */
    struct tracking_client *tracking; /* NULL: CLIENT TRACKING is off */
};

/* Whether this server knows the present users: login.c. */
struct user_discovery {
    bool is_done;
    bool is_asking;
    struct caller caller;
    uint64_t since_ms;           /* when it first asked; 0: not yet */
    struct caller leader_caller; /* asks the leader for its users while this server is behind */
    uint64_t leader_ms;          /* when to ask the leader again */
    bool has_same_users;         /* The leader's users equalled those in the state here, */
    uint64_t same_digest;        /* which then had this users_digest. */
};

/* What the leader has told this server of the entries that its followers have. */
struct replicas {
    struct caller caller;
    bool is_asking;
    uint64_t ask_ms;         /* when to ask again */
    uint64_t question_count; /* all questions so far */
    uint64_t answered;       /* the newest one that was answered */
    uint64_t indexes[RAFT_MEMBERS_MAX];
    size_t count;
};

/* What all Redis connections of a server share: front->redis. */
struct redis_server {
    struct hash_table ids; /* struct redis_connection by id */
    struct list waiting;   /* struct redis_connection, waiting for a leader or for replicas */
    struct list ready;     /* struct redis_connection, with received bytes to process */
    struct redis_index index;
    struct buf text;           /* scratch space: a reply that is ready at once */
    uint64_t connection_count; /* all connections so far; the newest one's id */
    uint64_t request_count;
    struct command_stats_table command_stats;
    struct server_stats stats;
    struct slowlog slowlog;
    char slow_client[ADDRESS_SIZE_MAX]; /* whose slow requests are being answered */
    struct accounts accounts;
    struct user_discovery discovery;
    struct acl_log acl_log;
    struct guesses guesses;
    struct buf prepared;       /* of a request that was changed (acl_prepare): its rules, */
    struct buf prepared_words; /* and its arguments, struct slice */
    struct prng chance;        /* for commands that choose elements: SPOP, RANDOMKEY and others */
    struct script_cache script_cache; /* scripts that clients have sent */
    struct script_runner *scripts;    /* script_run.c; NULL: no script has run yet */
    struct lua_interpreter interpreter;
    struct lua_interpreter compiler; /* checks new scripts, also while one has paused */
    struct client_pause pause;
    struct monitors monitors;
    struct tracking tracking;
    struct kept_parameters kept;
    uint64_t limits_check_ms; /* when client_limits_step looks at the clients again */
    uint64_t asleep_until_ms; /* DEBUG SLEEP; 0: the server answers */
    struct pubsub pubsub;
    struct sentinel sentinel;
    struct replicas replicas;
};

extern const struct protocol redis_protocol;

/* The database of the request that is being translated. */
static inline uint8_t redis_database(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_MULTI ? redis->queued_database : redis->database;
}

static inline struct redis_connection *redis_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- for src/server ---- */

/* Adds Redis's protocol to the node's front. */
void redis_server_init(struct kvapp_node *node);
void redis_server_done(struct kvapp_node *node);

/* Appends to the page /metrics (command_metrics.c). See write_metrics in front/connections.h. */
void redis_write_metrics(struct kvapp_node *node, struct buf *out);
/* See put_commands there. */
uint32_t redis_put_commands(const struct kvapp_node *node, struct buf *out);

/* Continues with connections that have received bytes to process. */
void redis_resume(struct kvapp_node *node);

/* Checks all connections that wait for a leader or for replicas. */
void redis_retry(struct kvapp_node *node);

/* The node stops: answers the connections that wait. */
void redis_stop(struct kvapp_node *node);

/* Whether no client waits for a leader. Otherwise a node that stops gives them a moment. */
bool redis_is_drained(const struct kvapp_node *node);

/* Runs queued scripts on the leader (script_run.c). See run_scripts in node/callbacks.h. */
uint64_t script_run_batch(struct kvapp_node *node, uint64_t first, uint64_t time_ms, uint64_t room);
/* Takes a SCRIPT KILL or FUNCTION KILL. See kill_script there. */
bool script_run_kill(const struct request *request, struct slice command);
/* Appends what FUNCTION STATS tells about the running function, or null. */
void script_run_describe(const struct kvapp_node *node, const struct resp_writer *writer);
/* Stops a script that has paused. It stays in the queue. */
void script_run_cancel(struct kvapp_node *node);
void script_run_done(struct kvapp_node *node);

/* ---- cmd_wait.c ---- */

void replicas_init(struct kvapp_node *node);
void replicas_done(struct kvapp_node *node);

/* ---- connection.c, for the other files of Redis connections ---- */

/* Waits until a leader can take the command. */
void redis_wait_for_leader(struct client_connection *connection);

/* Returns the connection of a client that has not left, or NULL. */
struct redis_connection *redis_find_client(const struct kvapp_node *node, uint64_t id);

/* Whether the client waits in a command such as BLPOP, XREAD or WAIT, or for the end of CLIENT
 * PAUSE. */
bool redis_is_blocked(const struct client_connection *connection);

/* Ends the wait of a client that may not make its request any more, since its rights have changed.
 */
void redis_check_wait(struct client_connection *connection);

/* Whether the command that was sent to the store may write. */
bool redis_sent_write(const struct redis_connection *redis);

/* Whether a read that ended with this status has to be sent again, to the leader or to this server.
 */
bool redis_reads_elsewhere(struct redis_connection *redis, int status);

/* Whether the command holds several requests, which could also be sent one by one. */
bool redis_sent_several(const struct redis_connection *redis);

/* Processes the received bytes in this turn or a later one. */
void redis_mark_ready(struct client_connection *connection);

/* Updates what the connection adds to node->shared.waiting_bytes, which limits the memory of
 * requests. */
void redis_update_size(struct redis_connection *redis);

/* ---- connection_requests.c ---- */

/* Fills the batch with requests from the beginning of `bytes`. Returns how many bytes it used. */
size_t redis_fill_batch(struct client_connection *connection, struct slice bytes);

/* ---- replies.c ---- */

/* Sends the replies to the pipeline batch, from the store's result. */
void redis_reply(struct client_connection *connection, const struct request *request,
                 const struct result *result);

/* Sends the replies that were held back, if it is time. */
void redis_reply_held(struct client_connection *connection);

/* Whether the reply to the newest request comes later, from redis_answer_late. */
static inline bool redis_answers_late(const struct redis_connection *redis)
{
    return redis->state == REDIS_WAITING_FOR_REPLICAS || redis->state == REDIS_SLEEPING ||
           redis->state == REDIS_WAITING_FOR_ADMIN;
}

/* Sends the reply for which the client has waited, and goes on with its next requests. The reply is
 * in redis_server.text. */
void redis_answer_late(struct client_connection *connection);

/* Sends the replies to a pipeline batch that needs nothing from the store. With a status other than
 * 0, requests that need the store get it as an error. */
void redis_reply_without_store(struct client_connection *connection, int status);

#endif
