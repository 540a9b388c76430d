/*
 * The connection of a replica.
 *
 *     CONFIGURING ─ PSYNC ─► JOINING ─┬─ +FULLRESYNC ─► COPYING ─► LOADING ─ ACK ─┬─► ONLINE
 *      (REPLCONF)                     └─ +CONTINUE ───────────────────────────────┘
 *
 * From PSYNC or SYNC on, its requests get no replies, and only the code in this directory writes to
 * the connection.
 */
#ifndef REDIS_REPLICAS_REPLICA_H
#define REDIS_REPLICAS_REPLICA_H

#include "redis/replicas/full_sync.h"
#include "redis/replicas/replication.h"
#include "redis/replicas/stream.h"

enum replica_state {
    REPLICA_CONFIGURING,
    REPLICA_JOINING,
    REPLICA_COPYING,
    REPLICA_LOADING, /* It finds the EOF mark only if no bytes follow, so the stream waits. */
    REPLICA_ONLINE,
    REPLICA_ENDED,
};

/* A replica that is JOINING: handshake.c. */
struct handshake {
    char id[SOURCE_ID_SIZE + 1]; /* of the stream that it has; empty: none */
    uint64_t offset;
    bool wants_takeover; /* It has sent FAILOVER, and the takeover is not confirmed yet. */
    bool may_be_logged;  /* An attempt to take over had an unknown outcome. */
    bool is_submitting;
    bool is_current; /* This server has applied all that was committed before the last request. */
    uint64_t retry_ms;
};

struct replica {
    struct list link; /* in replication.replicas, from JOINING until ENDED */
    struct client_connection *connection;
    enum replica_state state;
    bool is_psync; /* A client that has sent SYNC learns no offset, and need not acknowledge. */
    bool follows_splits; /* It is a standby site. */
    char host[ADDRESS_SIZE_MAX];
    unsigned port;
    struct copy_options options;
    struct handshake handshake;
    struct full_sync *copy; /* while COPYING */
    uint64_t generation;    /* of the stream */
    uint64_t offset;        /* of the next byte to send */
    uint64_t acked_offset;
    uint64_t acked_ms;
    uint64_t progress_ms;     /* when it was last known to read */
    uint64_t keepalive_ms;    /* when the next newline is due */
    uint64_t behind_since_ms; /* for output_limit_is_broken */
    bool is_warned_of_indexes;
};

enum { COPIES_MAX = 4 }; /* Each takes a part of every turn. Other replicas wait. */

/* Delays full syncs while replicas keep being dropped, since each one would start over. */
struct copy_backoff {
    uint64_t dropped_ms; /* when the last replica was dropped, */
    uint64_t full_syncs; /* and how many copies had begun by then */
    uint64_t delay_ms;   /* from then to the next copy */
};

enum { REFUSALS_MAX = 16, REPLICA_RECORD_SIZE = ADDRESS_SIZE_MAX + 24 };

/* A replica that cannot store the data: abilities.c. */
struct refusal {
    char record[REPLICA_RECORD_SIZE]; /* the name of its declaration */
    uint64_t time_ms;
    uint32_t lacking;
    uint32_t declared;
};

/* What the replicas of a server share: front->redis->replication. */
struct replication {
    struct replication_stream stream;
    struct list replicas;
    struct caller caller; /* for handshakes; the id of a request is that of its client */
    struct full_sync *old_copies[COPIES_MAX]; /* being freed, a part in each turn */
    size_t old_copy_count;
    size_t copy_count; /* including the old ones */
    struct copy_backoff backoff;
    struct refusal refusals[REFUSALS_MAX];
    uint64_t timeout_ms; /* repl-timeout */
    uint64_t timeout_read_ms;
    uint64_t full_syncs;
    uint64_t partial_syncs;
    uint64_t refused_partial_syncs;
    uint64_t dropped;
    const char *split_refusal; /* the last result of replica_split_problem, or NULL */
    uint64_t split_refusal_ms;
    uint64_t plain_replica_ms; /* the cluster time of the last replica that is no standby site */
};

#define REPLICA_OF(at) CONTAINER_OF(at, struct replica, link)

/* Returns the connection's struct, which is created if it has none. */
struct replica *replica_of(struct client_connection *connection);

void replica_send(struct replica *replica, struct slice bytes);

/* Closes the connection after its last bytes. */
void replica_end(struct replica *replica);

/* ---- handshake.c ---- */

void handshake_step(struct replica *replica);
void handshake_on_result(struct caller *caller, const struct request *request,
                         const struct result *result);

/* Call these when the replica's full sync has returned COPY_ACCEPTED or COPY_REFUSED. */
void handshake_accept_copy(struct replica *replica);
void handshake_refuse_copy(struct replica *replica);

/* ---- replica_split.c ---- */

/* Writes the number of this shard's slots into a new replication id. */
void replication_id_mark(const struct front *front, char id[SOURCE_ID_SIZE + 1]);
/* Whether the stream with this id had slots that this shard has lost since. */
bool replication_id_has_moved_slots(const struct front *front, const char *id);
/* Returns why a split forbids sending the stream to this replica, or NULL. Remembers the reason for
 * replication_split_refusal. */
const char *replica_split_problem(const struct replica *replica);
/* Call it in each turn, for replication_prevents_split. */
void replication_note_replica(const struct replica *replica);

/* ---- abilities.c ---- */

/* These take the values of REPLCONF CAPA and REPLCONF VERSION. */
void replica_announces(struct replica *replica, struct slice capability);
void replica_announces_version(struct replica *replica, struct slice version);

/* Overwrites `out` with the text of the replica's record, which may be empty. */
void replica_read_declaration(const struct replica *replica, struct buf *out);

/* Returns those of the needs that the replica is not known to meet. */
uint32_t replica_lacks(const struct replica *replica, uint32_t needs);

/* Remembers a refusal for the health check, and appends its cause and remedy. */
void replica_note_refusal(const struct replica *replica, uint32_t lacking, struct buf *sentence);
void replica_forget_refusal(const struct replica *replica);
bool replica_was_just_refused(const struct replica *replica);

/* Logs once for each connection that the replica gets no search indexes. */
void replica_warn_of_indexes(struct replica *replica);

/* ---- cmd_replication.c ---- */

/* Whether the user may get the data that this replica has asked for. */
bool replica_is_permitted(const struct replica *replica, const struct account *account);

#endif
