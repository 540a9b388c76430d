/*
 * The client library. It keeps its connections open, finds the leader, follows leader
 * changes, and retries safely.
 *
 * A client is not thread-safe: the thread that makes the first call after kvapp_client_new must
 * make all others, including kvapp_client_free. A process can have many clients in different
 * threads. After a fork, the child process must not use the clients of its parent.
 *
 * There are two ways to send a request. Calls such as kvapp_get and kvapp_put wait for the reply.
 * kvapp_submit returns immediately, and kvapp_client_run calls the request's `done` later, so that
 * any number of requests can be in flight.
 *
 * Callbacks (`done`, and those of a kvapp_backup) may only call kvapp_submit, kvapp_client_error
 * and kvapp_client_leader, on any client of the same loop. Any other call aborts the process. With
 * io_uring, so does freeing a client in another thread.
 *
 * Writes are applied exactly once. The client opens a session with its first write and numbers its
 * writes, so a write that is sent again after a broken connection or a failover is applied
 * once. A write fails with KV_ERR_OUTCOME_UNKNOWN only if it may have been applied, and either no
 * reply arrived in time or the session has expired (after an hour without use, or after
 * 10,000 newer sessions). Use kvapp_outcome to resolve it. After any other error but
 * KV_ERR_RESULT_GONE (see kvapp_call), the write was not applied and never will be.
 *
 *     struct kvapp_client *client;
 *     struct kvapp_client_options options = {.cluster = "127.0.0.1:8080,127.0.0.1:8081"};
 *     if (kvapp_client_new(&options, &client) == 0) {
 *         struct kvapp_reply reply;
 *         kvapp_put(client, "key", 3, "value", 5, &reply);
 *         kvapp_client_free(client);
 *     }
 *
 * Effects on the process: the client ignores SIGPIPE from then on, unless the application handles
 * it. If a standard stream is closed, the client opens /dev/null in its place, so that no
 * connection reuses its descriptor. Host names are resolved when a connection is made, by a thread
 * that blocks all signals. While the system's resolver waits for an unresponsive name server, that
 * thread can outlive the client.
 */
#ifndef KVAPP_CLIENT_H
#define KVAPP_CLIENT_H

#include "kvapp/err.h"
#include "kvapp/reads.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct kvapp_client;

/* A field that is zero or NULL has the default shown in brackets. */
struct kvapp_client_options {
    /* The members' addresses: "host:port,..." or "1=host:port,...". Required. For a sharded
     * cluster, list each shard, separated by slashes. One shard is enough while it is running. */
    const char *cluster;
    /* The timeout for one request, including its retries [5000]. For a write that waits for a new
     * session, it starts when the session is open. */
    uint32_t timeout_ms;
    /* Requests fail after this many rounds in which no server could be reached [3]. Redirects and
     * elections do not count; the timeout limits them. */
    uint32_t retries;
    /* The delay before a retry [100]. It doubles each time, up to 1 s. */
    uint32_t backoff_ms;
    /* The consistency of reads; see kvapp/reads.h [as each server is configured]. Linearizable and
     * stale reads go to any member that can be reached, all others to the leader. */
    enum kvapp_reads reads;
    /* The position in `cluster` of the member that gets linearizable and stale reads first [0]. If
     * it fails, the next members are tried in order. The position wraps around. */
    uint32_t nearest;
    /* The client port is the port in `cluster` plus this [1000]. */
    uint32_t client_port_offset;
    /* Use libuv even if io_uring works. */
    bool portable_io;
    /* Do not open a session. A write that was sent is then never retried. */
    bool no_session;
    /* Use the event loop of another client, which must be freed last. kvapp_client_run on
     * either then runs both. If no TLS or login options are set, those of that client are used. */
    struct kvapp_client *share_loop_with;

    /* Connect with TLS. The certificate of each server must be valid for its host name or IP
     * address in `cluster`. Implied by `tls_ca` or `tls_cert`. */
    bool tls;
    const char *tls_ca;   /* PEM file with the CAs to trust [the system's] */
    const char *tls_cert; /* PEM file with the client's certificate [none] */
    const char *tls_key;  /* PEM file with its private key [`tls_cert`] */
    /* Log in on each connection. Without TLS, the password is sent in clear text. */
    const char *user;     /* [with a password: default] */
    const char *password; /* [none] */
    /* A buffer for the error message of kvapp_client_new [none]. */
    char *reason;
    size_t reason_size;

    /* Send all requests to this shard, whose members `cluster` must list. Without this, requests
     * for keys go to the shards that own them, and others that would cover only one shard, such as
     * kvapp_list, fail with KV_ERR_WRONG_SHARD. */
    bool has_shard;
    uint32_t shard;
};

/*
 * Creates a client, which connects on first use. Returns 0 or
 *
 *     KV_ERR_INVALID   invalid `cluster` or `reads`
 *     KV_ERR_ADDRESS   a port above 65535, or none of the host names resolves
 *     KV_ERR_IO        a TLS file cannot be used, or the event loop cannot be created, usually
 *                      because the process has too many open files
 *
 * Waits until the first host name is resolved, for at most `timeout_ms`. If the name server takes
 * longer, or with `share_loop_with`, the names are resolved by the first requests.
 */
KVAPP_PUBLIC int kvapp_client_new(const struct kvapp_client_options *options,
                                  struct kvapp_client **ret_client);

/* Closes the session and all connections, waiting only briefly. Pending requests fail with
 * KV_ERR_STOPPED, and writes that may have been applied with KV_ERR_OUTCOME_UNKNOWN. Requests
 * submitted by their `done` callbacks fail, too; if every `done` submits another request, this call
 * never returns. `client` may be NULL. */
KVAPP_PUBLIC void kvapp_client_free(struct kvapp_client *client);

/* Returns details of the last error, such as the address and the system error. Never returns
 * NULL. */
KVAPP_PUBLIC const char *kvapp_client_error(const struct kvapp_client *client);

/*
 * Lets the application interrupt a blocking call, for example after Ctrl-C. While a call waits, it
 * calls `interrupted` ten times a second. If that returns true, all requests of the client fail as
 * in kvapp_client_free, and the call returns. The client remains usable. NULL: calls cannot be
 * interrupted.
 */
KVAPP_PUBLIC void kvapp_client_interrupt_when(struct kvapp_client *client,
                                              bool (*interrupted)(void *context), void *context);

/* The result of a request. The data are borrowed until the next call with this client returns, or
 * until `done` returns. They can therefore be passed to that call, for example to put a value under
 * another key. */
struct kvapp_reply {
    int status; /* 0, KV_ERR_NOT_FOUND, KV_ERR_CONDITION or another error */
    /* The modify revision of the key; for a write, the write's revision. For a list or a missing
     * key: the revision of the state that was read. */
    uint64_t revision;
    uint64_t count;   /* for a list or a deletion: the number of keys; otherwise see the call */
    bool more;        /* for a list: there are more keys after this page */
    const void *data; /* the value, or the keys of a list: see kvapp_reply_next */
    size_t size;
    uint64_t session; /* with KV_ERR_OUTCOME_UNKNOWN: for kvapp_outcome; 0: the outcome cannot be
                         determined */
    uint64_t sequence;

    /* Only for a stale read: the maximum age of the data (UINT64_MAX: unknown), and the log
     * index of the state that was read. */
    uint64_t age_ms;
    uint64_t applied_index;
};

/* Reads the next key of a list, or the next item of a scan. Start with *cursor = 0. Returns false
 * at the end. In a list, the values are empty and the revisions 0. */
struct kvapp_item {
    const void *key;
    size_t key_size;
    const void *value;
    size_t value_size;
    uint64_t revision;
};
KVAPP_PUBLIC bool kvapp_reply_next(const struct kvapp_reply *reply, bool is_scan, size_t *cursor,
                                   struct kvapp_item *ret_item);

/* ---- blocking calls; each returns reply->status ---- */

/* Reads a string of any size. A string that is too large for one reply is read in chunks of the
 * same revision. If it changes during each of three attempts, the status is KV_ERR_REPLY_TOO_LARGE.
 */
KVAPP_PUBLIC int kvapp_get(struct kvapp_client *client, const void *key, size_t key_size,
                           struct kvapp_reply *ret_reply);
/* The blocking calls that put or append accept values of up to 512 MiB, and send those above 1 MiB
 * in chunks. Batches and submitted requests accept up to 1 MiB. */
KVAPP_PUBLIC int kvapp_put(struct kvapp_client *client, const void *key, size_t key_size,
                           const void *value, size_t value_size, struct kvapp_reply *ret_reply);
/* Puts the value if the key's modify revision is `expected`, or if that is 0 and the key does not
 * exist. */
KVAPP_PUBLIC int kvapp_put_if(struct kvapp_client *client, const void *key, size_t key_size,
                              const void *value, size_t value_size, uint64_t expected,
                              struct kvapp_reply *ret_reply);
KVAPP_PUBLIC int kvapp_delete(struct kvapp_client *client, const void *key, size_t key_size,
                              struct kvapp_reply *ret_reply);
KVAPP_PUBLIC int kvapp_delete_if(struct kvapp_client *client, const void *key, size_t key_size,
                                 uint64_t expected, struct kvapp_reply *ret_reply);

/* The condition of a write. */
enum kvapp_only_if {
    KVAPP_ALWAYS = 0,
    KVAPP_IF_ABSENT,
    KVAPP_IF_PRESENT,
    KVAPP_IF_REVISION, /* the key has this modify revision; 0: the key does not exist */
};

/* How a key is written. All zero: as in kvapp_put. */
struct kvapp_how {
    uint64_t ttl_ms; /* the key expires after this time; 0: never */
    bool keep_ttl;   /* instead: the key keeps its expiry */
    enum kvapp_only_if only_if;
    uint64_t revision; /* only with KVAPP_IF_REVISION */
};
/*
 * Puts a value with the options in `how`. KV_ERR_CONDITION: the condition did not hold; the reply
 * has the key's revision, 0 if it does not exist. The revision of a put that creates a key with a
 * TTL can serve as a fencing token: see docs/LOCKS.md.
 */
KVAPP_PUBLIC int kvapp_put_with(struct kvapp_client *client, const void *key, size_t key_size,
                                const void *value, size_t value_size, const struct kvapp_how *how,
                                struct kvapp_reply *ret_reply);

/*
 * Adds `delta` to the value, which must be a decimal 64-bit integer. A missing key counts as 0. The
 * expiry is kept. The new number is (int64_t)reply.count. KV_ERR_NOT_INTEGER: the value is not such
 * a number. KV_ERR_OVERFLOW: the sum does not fit in 64 bits.
 */
KVAPP_PUBLIC int kvapp_add(struct kvapp_client *client, const void *key, size_t key_size,
                           int64_t delta, struct kvapp_reply *ret_reply);

/* Appends to the value, or creates the key. The expiry is kept. The reply's count is the new size.
 * KV_ERR_VALUE_TOO_LARGE: the new value would be too large. */
KVAPP_PUBLIC int kvapp_append(struct kvapp_client *client, const void *key, size_t key_size,
                              const void *value, size_t value_size, struct kvapp_reply *ret_reply);

/* Makes the key expire after this time; 0: never. If that changes the expiry, the key gets a new
 * revision and the reply's count is 1. KV_ERR_NOT_FOUND: the key does not exist. */
KVAPP_PUBLIC int kvapp_expire(struct kvapp_client *client, const void *key, size_t key_size,
                              uint64_t ttl_ms, struct kvapp_reply *ret_reply);

/* The metadata of a key. */
struct kvapp_stat {
    uint64_t created;  /* the revision that created the key */
    uint64_t revision; /* the revision of its last write */
    uint64_t version;  /* the number of writes to it */
    uint64_t size;     /* of its value */
    uint64_t ttl_ms;   /* the time until it expires; UINT64_MAX: never */
};
/* Reads the metadata. KV_ERR_NOT_FOUND: the key does not exist. */
KVAPP_PUBLIC int kvapp_stat(struct kvapp_client *client, const void *key, size_t key_size,
                            struct kvapp_reply *ret_reply, struct kvapp_stat *ret_stat);

/* ---- batches: writes that are applied together, or not at all if a guard fails ---- */

enum kvapp_command_kind {
    KVAPP_COMMAND_GUARD, /* a condition for the whole batch: how.only_if, how.revision */
    KVAPP_COMMAND_PUT,   /* value, how */
    KVAPP_COMMAND_DELETE,
    KVAPP_COMMAND_ADD,    /* delta */
    KVAPP_COMMAND_APPEND, /* value */
    KVAPP_COMMAND_EXPIRE, /* how.ttl_ms */
};

/* The fields that a kind does not use must be zero. */
struct kvapp_command {
    enum kvapp_command_kind kind;
    const void *key;
    size_t key_size;
    const void *value;
    size_t value_size;
    int64_t delta;
    struct kvapp_how how;
};

struct kvapp_batch {
    const struct kvapp_command *commands; /* each one sees the effects of those before it */
    size_t count; /* 1 to 16,384, not only guards; at most 1.25 MiB in all */
};

/*
 * Checks all guards, regardless of their position, then executes the other commands. Returns 0
 * if they were executed. Returns KV_ERR_CONDITION if a guard failed and nothing was executed; the
 * reply has the current revision of the guard's key, 0 if it does not exist.
 *
 * Other commands can fail without stopping the rest: an add to a value that is not a number, a
 * deletion of a missing key, a put whose own condition does not hold. The reply's count is the
 * number of commands that succeeded, including the guards. If all did, it is batch->count.
 */
KVAPP_PUBLIC int kvapp_batch(struct kvapp_client *client, const struct kvapp_batch *batch,
                             struct kvapp_reply *ret_reply);

/* The keys >= start and < end that begin with prefix. Empty parts do not restrict the range. */
struct kvapp_range {
    const void *start;
    size_t start_size;
    const void *end;
    size_t end_size;
    const void *prefix;
    size_t prefix_size;
    uint32_t limit; /* keys in one page; 0: the server's maximum */
    bool values;    /* return values and revisions, too (a scan) */
};
/* Returns one page. If there are more keys, the next page starts at the last key with a zero byte
 * appended. A scan returns only strings, and one above 1 MiB has a page to itself. */
KVAPP_PUBLIC int kvapp_list(struct kvapp_client *client, const struct kvapp_range *range,
                            struct kvapp_reply *ret_reply);
/* Deletes all keys of a range. A large range takes several writes, each with its own timeout, and
 * is not atomic. The reply's count is the number of deleted keys, even if a write failed and some
 * keys remain. KV_ERR_INVALID: the range is not restricted. To delete all keys, start at a zero
 * byte. */
KVAPP_PUBLIC int kvapp_delete_range(struct kvapp_client *client, const struct kvapp_range *range,
                                    struct kvapp_reply *ret_reply);

/* ---- hashes, lists, sets, sorted sets and streams ---- */

/* The name or an argument of a command. It may contain any bytes. */
struct kvapp_word {
    const void *bytes;
    size_t size;
};
/* A word from a string literal. */
#define KVAPP_WORD(literal) {(literal), sizeof(literal) - 1}

/*
 * Executes a Redis command, such as HSET, LPOP or ZRANGE. The first word is its name, in upper or
 * lower case. docs/reference/native-calls.md lists the commands and their results.
 *
 *     const struct kvapp_word words[] = {
 *         KVAPP_WORD("hset"), KVAPP_WORD("planet"), KVAPP_WORD("moons"), {value, value_size}};
 *     struct kvapp_reply reply;
 *     int err = kvapp_call(client, words, 4, &reply);
 *
 * kvapp_reply_value reads the result. A missing element is a null, and the status is 0. Writes are
 * applied exactly once. Blocking commands such as BLPOP do not block: without an element, they
 * return a null immediately.
 *
 *     KV_ERR_COMMAND_UNKNOWN  the command does not exist, has its own function in this API, or is
 *                             a write that a retry could apply twice, such as GETSET or RENAME:
 *                             kvapp_client_error says which
 *     KV_ERR_INVALID          wrong arguments, or the server rejected the command;
 *                             kvapp_client_error has the reason
 *     KV_ERR_WRONG_TYPE       the key holds the wrong type of value
 *     KV_ERR_RESULT_GONE      The write was applied, but the connection broke before its result
 *                             arrived, and the servers no longer have it. They keep results
 *                             of up to 1 KiB, and at most 256 KiB for each client.
 */
KVAPP_PUBLIC int kvapp_call(struct kvapp_client *client, const struct kvapp_word *words,
                            size_t count, struct kvapp_reply *ret_reply);

enum kvapp_value_kind {
    KVAPP_VALUE_NULL = 0,
    KVAPP_VALUE_INTEGER = 1,
    KVAPP_VALUE_DOUBLE = 2,
    KVAPP_VALUE_BYTES = 3,
    KVAPP_VALUE_STATUS = 4, /* a status reply, such as "OK" */
    KVAPP_VALUE_ERROR = 5,  /* why the server rejected the command */
    /* These consist of the values that follow. */
    KVAPP_VALUE_ARRAY = 6,
    KVAPP_VALUE_SET = 7,   /* in any order, each once */
    KVAPP_VALUE_MAP = 8,   /* alternating keys and values */
    KVAPP_VALUE_PAIRS = 9, /* like a map, but keys may repeat: members and scores */
};
struct kvapp_value {
    enum kvapp_value_kind kind;
    int64_t integer;
    double number;     /* of a double */
    const void *bytes; /* of bytes, a status or an error; borrowed from the reply */
    size_t size;
    /* The number of direct children, which follow this value: 6 for a map with 3 keys. Each child
     * is followed by its own children, which are not counted here. */
    size_t count;
};
/*
 * Reads the next value of the result of kvapp_call. Start with *cursor = 0. Returns false at the
 * end. After HGETALL, the first value is a map, and then come a field, its value, the next field
 * and so on.
 */
KVAPP_PUBLIC bool kvapp_reply_value(const struct kvapp_reply *reply, size_t *cursor,
                                    struct kvapp_value *ret_value);

/* ---- tracing ---- */

struct kvapp_step {
    const char *text;  /* such as "committed" or "acknowledged by server 2" */
    uint64_t after_us; /* since the server received the request, by that server's clock */
};
typedef void (*kvapp_step_fn)(void *context, const struct kvapp_step *step);
/*
 * Traces every later get, write and call: `on_step` is called for each step, before the request
 * completes. NULL disables tracing. A follower forwards traced writes to the leader instead of
 * redirecting the client. Tracing has a cost, so use it only to diagnose latency. `on_step` must
 * not call this library.
 */
KVAPP_PUBLIC void kvapp_client_trace(struct kvapp_client *client, kvapp_step_fn on_step,
                                     void *context);

/* ---- writes with an unknown outcome ---- */

/*
 * Determines whether a write with an unknown outcome, from any client, was applied. If it
 * was, the reply is that of the write: 0, or an error that says why it had no effect
 * (KV_ERR_NOT_FOUND, KV_ERR_CONDITION, KV_ERR_NOT_INTEGER, KV_ERR_OVERFLOW,
 * KV_ERR_VALUE_TOO_LARGE). The reply to a kvapp_call has its result, or the status
 * KV_ERR_RESULT_GONE, which also means that the write was applied. Otherwise the status is
 *
 *     KV_ERR_OUTCOME_UNKNOWN   not applied yet, but a late copy may still be
 *     KV_ERR_SESSION_UNKNOWN,
 *     KV_ERR_SEQUENCE_STALE    no longer known; a late copy will not be applied
 *
 * or the error of this request. The outcome is available until the client that sent the write
 * sends its next one. The servers then discard it, and a late copy is not applied.
 */
KVAPP_PUBLIC int kvapp_outcome(struct kvapp_client *client, uint64_t session, uint64_t sequence,
                               struct kvapp_reply *ret_reply);

/*
 * Like kvapp_outcome, but also makes sure that a write that was not applied never will be. It uses
 * up the write's sequence number with a no-op, and the status is then KV_ERR_CONDITION. After this
 * call the outcome is known, unless the servers had forgotten it. The call may be repeated, even
 * after an error.
 */
KVAPP_PUBLIC int kvapp_cancel(struct kvapp_client *client, uint64_t session, uint64_t sequence,
                              struct kvapp_reply *ret_reply);

/* ---- the status of each server ---- */

struct kvapp_member {
    uint64_t id;
    char address[264]; /* its peer address */
    bool reachable;    /* false: only id and address are set */
    const char *role;  /* "follower", "pre-candidate", "candidate", "leader" or "unknown" */
    uint64_t cluster_id;
    uint64_t term;
    uint64_t leader;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t digest;
    uint64_t key_count;
    uint64_t uptime_ms;
    uint64_t log_writes;
    uint64_t log_syncs;
    uint64_t log_entries;
    uint64_t log_bytes;
    char io_backend[16];
    char version[16];
    bool witness; /* It has no state: applied_index, digest and key_count are 0. */
};
/* Queries all members in parallel and waits for at most `wait_ms`. Fills `members`, which must have
 * room for 9, in the order of options.cluster. If no member can be reached, kvapp_client_error
 * says why. */
KVAPP_PUBLIC int kvapp_status(struct kvapp_client *client, uint32_t wait_ms,
                              struct kvapp_member *members, size_t *ret_count);

/* ---- shards ---- */

/* Returns the number of shards, or 0 if the cluster has none. Since splits add shards, each call
 * asks a member, which needs no leader. If no shard is assembled, it counts those in `cluster`. */
KVAPP_PUBLIC int kvapp_shard_count(struct kvapp_client *client, uint32_t *ret_count);

/* Returns a client that has the option `shard`, for listings and for the calls about members. It
 * belongs to `client`, and shares its loop and login. Returns KV_ERR_INVALID for a shard that does
 * not exist. */
KVAPP_PUBLIC int kvapp_shard_client(struct kvapp_client *client, uint32_t shard,
                                    struct kvapp_client **ret_client);

/* ---- the cluster: members, leadership, snapshots ---- */

/* A member, as seen by the server that replied. */
struct kvapp_peer {
    uint64_t id;
    char address[264];    /* its peer address */
    bool voter;           /* false: a learner, or a voter that is being removed */
    bool voter_old;       /* while the voters change: votes in the old voter set */
    bool keep_learner;    /* a permanent learner: is never promoted automatically */
    uint64_t incarnation; /* of its data directory; 0: not known yet */
    bool connected;
    uint32_t priority;
    uint64_t match; /* its match index; 0 unless the leader replied */
    bool witness;
};

struct kvapp_peers {
    uint64_t answered; /* the id of the server that replied */
    uint64_t leader;   /* 0: unknown */
    uint64_t index;    /* of the log entry with this membership */
    bool joint;        /* the voters are changing */
    size_t count;
    struct kvapp_peer at[9]; /* sorted by id */
};

/* One voter set of a membership change. */
struct kvapp_voters {
    uint32_t count;
    uint32_t quorum;
    uint32_t ready; /* how many are connected to the leader and caught up */
};

struct kvapp_plan {
    bool joint; /* the change needs a quorum of both voter sets */
    struct kvapp_voters before;
    struct kvapp_voters after;
    struct kvapp_peers wanted;
};

/* The protocol uses the same numbers. */
enum kvapp_edit_kind {
    KVAPP_ADD_LEARNER = 0, /* becomes a voter automatically once it has caught up */
    KVAPP_ADD_KEPT = 1,    /* a permanent learner: is never promoted */
    KVAPP_PROMOTE = 2,
    KVAPP_REMOVE = 3,
    KVAPP_MOVE = 4,
};

struct kvapp_edit {
    enum kvapp_edit_kind kind;
    uint64_t id;
    const char *address; /* its peer address; NULL to promote or remove */
};

/* Edits of the membership, which are applied together. */
struct kvapp_change {
    const struct kvapp_edit *edits;
    size_t edit_count; /* 1 to 16 */
    bool dry_run;      /* only report what the change would do */
    bool force;        /* accept that the cluster may lose its quorum */
};

/* The membership after a change, and its plan. */
struct kvapp_change_result {
    struct kvapp_peers peers;
    bool has_plan; /* after a dry run, and with KV_ERR_REFUSED */
    struct kvapp_plan plan;
};

/*
 * Returns the members, as the leader sees them. If no leader is known, another server replies. Like
 * the calls below, it blocks, and kvapp_client_error explains an error. The client remembers the
 * addresses of all members.
 */
KVAPP_PUBLIC int kvapp_members(struct kvapp_client *client, struct kvapp_peers *ret_peers);

/* Changes the members and returns when the whole change is committed. KV_ERR_REFUSED: the cluster
 * would lose its quorum, and `force` is not set. KV_ERR_OUTCOME_UNKNOWN: kvapp_members shows
 * whether the change was made. */
KVAPP_PUBLIC int kvapp_change(struct kvapp_client *client, const struct kvapp_change *change,
                              struct kvapp_change_result *ret_result);

/*
 * Servers of different versions work together at a feature level that all of them support. After
 * all servers were upgraded, an operator raises the level once. The servers then use the new
 * features and reject older versions. Until then, a server can be downgraded.
 */
struct kvapp_levels {
    uint32_t used;            /* of the cluster */
    struct kvapp_peers peers; /* without `index` and `match` */
    uint32_t understood[9];   /* the highest level that each of them supports; 0: not known yet */
};

/* Returns the feature levels, after raising the cluster's level if `raise` is set.
 * KV_ERR_REFUSED: kvapp_client_error names a member that must be upgraded first. */
KVAPP_PUBLIC int kvapp_upgrade(struct kvapp_client *client, bool raise,
                               struct kvapp_levels *ret_levels);

/* Transfers leadership to the voter `to`; 0: the leader chooses. Returns after the transfer.
 * KV_ERR_TIMEOUT: the leader has not changed. */
KVAPP_PUBLIC int kvapp_transfer(struct kvapp_client *client, uint64_t to, uint64_t *ret_leader);

/* Makes the server with this address take a snapshot, and returns when it is durable. *ret_index is
 * the last log entry that it covers. */
KVAPP_PUBLIC int kvapp_snapshot(struct kvapp_client *client, const char *address,
                                uint64_t *ret_index);

/* ---- quarantine ---- */

struct kvapp_void_request {
    uint64_t index; /* of the entry; 0, only for a dry run: the one at which the leader is held */
    bool dry_run;
    bool force; /* Void it even if a member is known to have applied it. */
};

struct kvapp_void_result {
    uint64_t index;  /* the held entry; 0: there is none */
    char text[2048]; /* human-readable: which entries are voided, and what could be lost */
};

/*
 * Voids a log entry that crashes servers, when the cluster cannot prove that no member has applied
 * it. This may lose acknowledged writes, so show the result of a dry run first. The call may be
 * repeated. KV_ERR_NOT_FOUND: the entry is not held. KV_ERR_REFUSED: the text says why. Sets
 * *ret_result in any case.
 */
KVAPP_PUBLIC int kvapp_void(struct kvapp_client *client, const struct kvapp_void_request *request,
                            struct kvapp_void_result *ret_result);

/* ---- health ---- */

/* A problem, as a server sees it. */
struct kvapp_finding {
    uint64_t member;    /* the member that has the problem */
    char problem[32];   /* a stable identifier, such as "disk_full" */
    char sentence[640]; /* the cause and the remedy */
};
struct kvapp_health {
    uint64_t id;     /* of the server that replied */
    uint64_t leader; /* 0: unknown */
    bool serves_reads;
    bool serves_writes;
    size_t count;
    struct kvapp_finding at[32];
    char backup_by[128];    /* who took the newest good backup; empty: the server knows of none */
    uint64_t backup_age_ms; /* how long ago that backup began */
};
/* Gets the health report of the server with this address. The leader's report is the most complete.
 */
KVAPP_PUBLIC int kvapp_health(struct kvapp_client *client, const char *address,
                              struct kvapp_health *ret_health);

/* ---- server options ---- */

struct kvapp_option {
    const char *name; /* as on the command line of a server, such as "memory-max" */
    const char *value;
    bool at_run_time; /* The option may change while the server runs. */
};
/* The option is borrowed. */
typedef void (*kvapp_option_fn)(void *context, const struct kvapp_option *option);
/*
 * Calls `each` for every option of the server with this address, sorted by name. kvapp_client_error
 * explains an error of this call and the next two.
 */
KVAPP_PUBLIC int kvapp_config_list(struct kvapp_client *client, const char *address,
                                   kvapp_option_fn each, void *context);
/* Changes 1 to 64 options of one server, or none of them after an error. KV_ERR_NOT_FOUND: there is
 * no such option. KV_ERR_INVALID: the value is wrong, or the option cannot change at run time. */
KVAPP_PUBLIC int kvapp_config_change(struct kvapp_client *client, const char *address,
                                     const struct kvapp_option *options, size_t count);
/* Writes the changed options of one server into its configuration file. */
KVAPP_PUBLIC int kvapp_config_save(struct kvapp_client *client, const char *address);

/* ---- client activity and memory usage ---- */

/* What an entry describes. The protocol uses the same numbers. */
enum kvapp_activity_kind {
    KVAPP_ACTIVITY_KEY = 0,
    KVAPP_ACTIVITY_PREFIX = 1, /* all keys that begin with it; it ends with one of : / . */
    /* The connections of one user from one address: "10.0.0.5 app". If the clients have set a name,
     * it follows after a space. */
    KVAPP_ACTIVITY_CLIENT = 2,
    KVAPP_ACTIVITY_REDIS_COMMAND = 3,
    KVAPP_ACTIVITY_NATIVE_COMMAND = 4,
    KVAPP_ACTIVITY_LARGE_KEY = 5,
    /* Older servers do not send the following kinds. */
    KVAPP_ACTIVITY_LARGE_ETCD_KEY = 6,
    KVAPP_ACTIVITY_PREFIX_MEMORY = 7, /* The prefix usually ends with : or /. Prefixes may nest. */
    KVAPP_ACTIVITY_TYPE_MEMORY = 8,   /* The name is a Redis type, "etcd" or "etcd history". */
    KVAPP_ACTIVITY_MEMORY_SCAN = 9,   /* the progress of the scan that produces kinds 5 to 8 */
    KVAPP_ACTIVITY_OMITTED = 10,      /* a database with keys that the user may not access */
};

/* The database number of etcd's keyspace in kinds 6 and above. */
enum { KVAPP_ACTIVITY_ETCD_DATABASE = 255 };

struct kvapp_activity_entry {
    enum kvapp_activity_kind kind; /* Newer servers may send other kinds. */
    unsigned database;             /* of a key, prefix or type */
    /*
     * Keys, prefixes and clients: reads and writes in the window.
     * Commands: requests since the server started, and the sum of their durations in microseconds.
     * Large keys: bytes of the value; 0 string, 1 hash, 2 set, 3 sorted set, 4 list, 5 stream.
     * Memory of a prefix or type: bytes, and the number of keys.
     * Memory scan: scanned and total records (keys and old etcd versions); equal when complete.
     */
    uint64_t numbers[2];
    const void *name;
    size_t name_size;
};

/* The report of one server. It omits the keyspaces that the user may not access. */
struct kvapp_activity {
    const char *address; /* of the server */
    int status;          /* 0, or an error, in which case only `error` and `address` are set */
    const char *error;
    uint64_t id;
    uint64_t time_us;   /* on the server's own clock, for comparing two reports */
    uint64_t window_us; /* how long reads and writes were counted; 0: counting starts now */
    uint64_t reads;     /* in the window */
    uint64_t writes;
    uint64_t keys;    /* in the Redis databases */
    uint64_t visited; /* how many of them the server has scanned so far */
    size_t count;
    const struct kvapp_activity_entry *entries; /* within each kind, in descending order */
    uint32_t witnesses; /* in the cluster; they have no clients, and are not asked */
};
/* `activity` is valid only during the call. */
typedef void (*kvapp_activity_fn)(void *context, const struct kvapp_activity *activity);

/* Connections to all members, for polling their activity. A server counts only while it is polled
 * at least every 15 seconds, and reports the interval since the previous poll. */
struct kvapp_activity_view;
/* Free the view before the client. kvapp_activity_free accepts NULL. */
KVAPP_PUBLIC struct kvapp_activity_view *kvapp_activity_new(struct kvapp_client *client);
KVAPP_PUBLIC void kvapp_activity_free(struct kvapp_activity_view *view);
/*
 * Polls all members, and calls `each` for every one when all have replied or after `wait_ms`. The
 * user needs permission to read all keys and to run INFO; otherwise the status is KV_ERR_FORBIDDEN.
 * Returns 0, or an error if the members are not known.
 */
KVAPP_PUBLIC int kvapp_activity_look(struct kvapp_activity_view *view, uint32_t wait_ms,
                                     kvapp_activity_fn each, void *context);

/* ---- backup ---- */

/* The caller embeds this struct and sets the two functions. Either may return false to cancel the
 * backup. */
struct kvapp_backup {
    /* A backup of `size` bytes starts. If its server fails, this is called again for another
     * backup, and the earlier bytes must be discarded. */
    bool (*begin)(struct kvapp_backup *backup);
    /* Receives the next bytes, which are borrowed. */
    bool (*piece)(struct kvapp_backup *backup, const void *bytes, size_t size);
    uint64_t index; /* of the last log entry in the backup */
    uint64_t size;  /* of the whole backup */
};
/*
 * Fetches a snapshot that the leader takes for this call. It contains every write that was
 * acknowledged before. The bytes contain checksums, which this call does not verify. Returns 0,
 * KV_ERR_STOPPED (cancelled), KV_ERR_FULL (the server has no space for the snapshot),
 * KV_ERR_TIMEOUT or KV_ERR_CONNECTION.
 */
KVAPP_PUBLIC int kvapp_backup(struct kvapp_client *client, struct kvapp_backup *backup);

/* ---- asynchronous requests ---- */

enum kvapp_request_kind {
    KVAPP_GET,
    KVAPP_PUT,
    KVAPP_DELETE,
};

/* The caller embeds this struct. Key and value must remain valid until `done`. */
struct kvapp_request {
    enum kvapp_request_kind kind;
    enum kvapp_reads reads; /* of a get; 0: as the client's options say */
    const void *key;
    size_t key_size;
    const void *value;
    size_t value_size;
    void (*done)(struct kvapp_request *request, const struct kvapp_reply *reply);
    void *context;
    void *state; /* internal */
};
/* Starts a request. `done` is called exactly once and never by this call, but by kvapp_client_run,
 * a blocking call or kvapp_client_free of any client that shares the loop. */
KVAPP_PUBLIC void kvapp_submit(struct kvapp_client *client, struct kvapp_request *request);

/* Sends the submitted requests, waits for at most `wait_ms` until something happens, and calls
 * `done` of finished requests. Another event loop can call it with a wait of 0 every few
 * milliseconds while requests are in flight. Returns 0, or KV_ERR_IO after all requests failed. */
KVAPP_PUBLIC int kvapp_client_run(struct kvapp_client *client, uint32_t wait_ms);

/* Returns the id of the leader that the client currently uses, or 0. If options.cluster has no ids,
 * it is the leader's position in that list, until a server has reported its id (kvapp_members,
 * kvapp_status). */
KVAPP_PUBLIC uint64_t kvapp_client_leader(const struct kvapp_client *client);

/* Returns the name of the user that this client is authenticated as. Before the first request, it
 * is "default" or options.user. The string lives as long as the client. */
KVAPP_PUBLIC const char *kvapp_client_user(const struct kvapp_client *client);

#ifdef __cplusplus
}
#endif

#endif
