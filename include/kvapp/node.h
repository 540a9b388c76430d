/*
 * Embeds a kvapp server (a node) in your application. A process can run several nodes. The
 * application accesses a node through the client library (client.h), like any other server.
 *
 *     struct kvapp_node_options options;
 *     kvapp_node_options_init(&options);
 *     options.bind = "127.0.0.1:8080";
 *     char error[512];
 *     struct kvapp_node *node;
 *     if (kvapp_node_new(&options, error, sizeof error, &node) != 0) { puts(error); return 1; }
 *     int err = kvapp_node_run(node);   // until kvapp_node_stop or a signal
 *     kvapp_node_free(node);
 *
 * Threads: a node is not thread-safe. Any thread can create it, but the thread that first calls
 * kvapp_node_run or kvapp_node_step must make all later calls, including kvapp_node_free. Another
 * thread may free the node only after it has stopped, and only if `handle_signals` is not set.
 *
 * Callbacks: the node calls your functions (`log`, `audit`, those in `settings`, and a proposal's
 * `done`) on the thread that runs it. Callbacks must not run, step or free the node, which would
 * abort the process. They may call kvapp_node_stop.
 *
 * Signals: the node handles signals only if `handle_signals` is set.
 *
 * Effects on the process: kvapp_node_new makes the process ignore SIGPIPE, unless the application
 * has a handler for it. If a standard stream is closed, kvapp_node_new opens /dev/null in its
 * place, so that no file or connection of the node gets that file descriptor.
 *
 * After a fork, the child process must not use the nodes of its parent. To daemonize, fork before
 * creating any nodes.
 */
#ifndef KVAPP_NODE_H
#define KVAPP_NODE_H

#include "kvapp/err.h"
#include "kvapp/raft.h"
#include "kvapp/reads.h"

#ifdef __cplusplus
extern "C" {
#endif

struct kvapp_node;

/* ---- timing ---- */

struct kvapp_timing {
    const char *name; /* "fast", "debug", "demo" */
    uint32_t event_loop_ms;
    uint32_t heartbeat_ms;
    uint32_t election_min_ms;
    uint32_t election_max_ms;
    uint32_t network_delay_ms; /* added to every message between members */
    uint32_t client_delay_ms;  /* added to every reply to a client */
    /* false (fast): the server handles events as they arrive, and event_loop_ms is its timer
     * resolution. true (debug, demo): it handles one batch of events every event_loop_ms, slowly
     * enough to follow by eye. */
    bool paced;
};

/* Fills in *ret_timing for the mode "fast", "debug" or "demo". Returns 0, or KV_ERR_INVALID if the
 * name is unknown. */
KVAPP_PUBLIC int kvapp_timing_mode(const char *name, struct kvapp_timing *ret_timing);

/* ---- options ---- */

enum kvapp_io { KVAPP_IO_AUTO, KVAPP_IO_URING, KVAPP_IO_PORTABLE };
enum kvapp_log_level { KVAPP_LOG_ERROR, KVAPP_LOG_WARN, KVAPP_LOG_INFO, KVAPP_LOG_DEBUG };

/* How a server that is not the leader handles writes from Redis clients. */
enum kvapp_redis_writes {
    KVAPP_REDIS_FORWARD, /* forwards them to the leader */
    KVAPP_REDIS_MOVED,   /* replies MOVED with the leader's address, like Redis Cluster */
    KVAPP_REDIS_REFUSE,  /* replies READONLY, like a Redis replica */
};

/* Whether Redis clients see a Redis Cluster. */
enum kvapp_redis_mode {
    /* Like KVAPP_REDIS_CLUSTER, but INFO reports redis_mode as "standalone", because some clients
     * use only database 0 if it is "cluster". */
    KVAPP_REDIS_BOTH,
    KVAPP_REDIS_CLUSTER,    /* The servers are a Redis Cluster with one shard. */
    KVAPP_REDIS_STANDALONE, /* There is no Redis Cluster, and CLUSTER returns an error. */
};

/* The role that a server reports to Redis clients. */
enum kvapp_redis_role {
    KVAPP_REDIS_ACTUAL, /* The leader is a master, and the other servers are its replicas. */
    KVAPP_REDIS_MASTER, /* Each server is a master. Requires KVAPP_REDIS_FORWARD. */
};

/* Who may read keys and values through the HTTP port. */
enum kvapp_browse {
    KVAPP_BROWSE_AUTO, /* users who log in; without a password, only clients on this machine */
    KVAPP_BROWSE_OFF,
    KVAPP_BROWSE_ANYWHERE, /* any host, with the same permissions as on the client port */
};

/* Who may use Redis's DEBUG command, which lets tests stall a server or fill it with keys. */
enum kvapp_debug_command {
    KVAPP_DEBUG_NO,
    KVAPP_DEBUG_YES,
    KVAPP_DEBUG_LOCAL, /* clients on the same machine */
};

/* Whether connections are encrypted. */
enum kvapp_tls {
    KVAPP_TLS_OFF,
    KVAPP_TLS_ALLOW,   /* TLS and plaintext; only plaintext if there is no certificate */
    KVAPP_TLS_REQUIRE, /* only TLS */
};

/* Whether clients need a certificate. Other servers always do. */
enum kvapp_tls_clients {
    KVAPP_TLS_CLIENTS_IGNORED,
    KVAPP_TLS_CLIENTS_OPTIONAL, /* optional, but an invalid certificate is rejected */
    KVAPP_TLS_CLIENTS_REQUIRED,
};

/* One network thread for every two available cores, up to 8; none with only one or two cores. */
#define KVAPP_NETWORK_THREADS_AUTO UINT32_MAX

/* Log or audit lines that the application could not write. */
struct kvapp_unwritten {
    uint64_t missing;    /* the number of lines dropped since startup */
    uint64_t waiting_ms; /* the age of the oldest unwritten line; 0 if there is none */
    const char *cause;   /* why that line cannot be written */
};

/* Defaults are in brackets. kvapp_node_options_init sets them. */
/* When servers with empty data directories found a new cluster. Either way, all servers in
 * `cluster` must be connected and empty. */
enum kvapp_founding {
    KVAPP_FOUNDING_AUTOMATIC,
    KVAPP_FOUNDING_MANUAL, /* only after `kvapp client found` */
};

struct kvapp_node_options {
    uint64_t node_id; /* the id of this server, at most UINT64_MAX / 100 [0: the member of `cluster`
                         whose address is `bind`] */
    /* The raft address, at which the other members reach this server [the address of `node_id` in
     * `cluster`]. */
    const char *bind;
    const char *listen; /* the address to listen on, if it is not `bind` [NULL: `bind`] */
    /* The raft addresses of all members. The list must be the same on every server: "A,B,C" or
     * "1=A,2=B,3=C" [NULL: a new single-server cluster]. */
    const char *cluster;
    /* To join an existing cluster: the raft address of any member. Requires `node_id` and `bind`,
     * and cannot be combined with `cluster` [NULL]. */
    const char *join;
    /*
     * For servers that keep their names but may lose their data, such as Kubernetes pods [false].
     * Requires `cluster`. If the data directory has data, it determines the node id and the cluster
     * id, regardless of the id in `cluster`. If it is empty while the cluster exists, the server
     * joins with a new id and replaces the member that has its address, as soon as all other voters
     * are healthy. With a `shard` above 0 and KVAPP_FOUNDING_MANUAL, it also joins a split that
     * names its address.
     */
    bool replace_lost;
    const char *data_dir;        /* ["./data"] */
    uint32_t client_port_offset; /* Clients connect to the port of `bind` plus this [1000]. */
    struct kvapp_timing timing;  /* [fast] */
    enum kvapp_io io;            /* [auto: io_uring if it is available] */
    uint64_t segment_size;       /* the size of each log segment, in bytes */
    uint64_t cache_size;         /* the size of the cache of recent log entries, in bytes */
    /* The server takes a snapshot when it has applied snapshot_entries entries since the last one,
     * or snapshot_bytes bytes of entries. The byte threshold applies only once the entries are also
     * as large as the data in memory. */
    uint64_t snapshot_entries;
    uint64_t snapshot_bytes;
    uint64_t snapshot_rate; /* for sending snapshots, in bytes per second [UINT64_MAX: auto] */
    /* The leader transfers its leadership to a voter with a higher priority [1]. */
    uint32_t priority;
    /* The default read mode, for clients that do not choose one (see reads.h): leader, linearizable
     * or lease [leader]. A leader has a lease only while a majority of the voters is configured
     * with `lease`, and all of them must have the same election timeouts. */
    enum kvapp_reads reads;
    enum kvapp_redis_writes redis_writes;   /* [forward] */
    enum kvapp_redis_mode redis_mode;       /* [both] */
    enum kvapp_redis_role redis_role;       /* [actual] */
    enum kvapp_debug_command debug_command; /* [no] */
    uint32_t clients_max;                   /* maximum number of client connections [10000] */
    /* Closes Redis connections that have been idle for this long [0: never]. */
    uint64_t client_timeout_ms;
    /*
     * Whether the node handles signals [false]. SIGTERM and SIGINT then stop it cleanly, and SIGHUP
     * calls `reload` of `settings`, if there is one. The node also records the request that causes
     * a fatal signal before it re-raises the signal, and uses SIGVTALRM for `watchdog_ms`. All
     * other signals are left to the application.
     *
     *   - Only one node per process can handle signals.
     *   - The thread that runs the node must also free it.
     *   - Create the node before you start other threads. The node blocks these signals in the
     *     thread that creates it, and later threads inherit the signal mask. An existing thread
     *     could receive the signal, which would terminate the process immediately.
     */
    bool handle_signals;
    /* Called for each log line [NULL: logging is disabled]. */
    void (*log)(void *context, enum kvapp_log_level level, const char *line);
    void *log_context;
    enum kvapp_log_level log_level; /* [info] */
    /* The cluster refuses writes that add data while this process uses more than this many bytes of
     * memory [0: no limit]. It also refuses them when a machine or cgroup is nearly out of memory.
     * In a container, disable transparent huge pages, or freed memory still counts as used. */
    uint64_t memory_max;
    /*
     * The HTTP port for monitoring: a cluster overview at /, which links to the other endpoints,
     * such as /metrics and /status. `http_host` is the address to listen on [NULL: HTTP is
     * disabled]. "" means 127.0.0.1, or the address of `listen` or `bind` if that is another
     * loopback address. `http_port` 0 means the port of the raft address plus 2000; if that port is
     * in use, the node logs a warning and runs without HTTP. If browsers block the port, as they do
     * with 10080, the node also listens on that port plus 1000.
     */
    const char *http_host;
    uint32_t http_port;
    int64_t slowlog_us;       /* the SLOWLOG threshold [10000]; negative: disabled */
    uint32_t slowlog_entries; /* the maximum length of SLOWLOG [128] */
    /* The maximum number of keys that CLIENT TRACKING tracks [1000000; 0: no limit]. */
    uint32_t tracking_keys;
    /* LATENCY records events that take at least this long [0: disabled]. */
    uint32_t latency_monitor_ms;
    /* Lets clients read and change the application's options with CONFIG and `kvapp client config`.
     * Must outlive the node [NULL: disabled]. */
    const struct kvapp_settings *settings;
    /* Called for each line of the audit log. A line is a JSON object that records a login, a
     * refused request, a change to the members, options or users, or a write to an audited key
     * [NULL: the audit log is disabled]. `audit_keys` lists the prefixes of the audited keys,
     * separated by commas; "*" means all keys [NULL: no writes]. */
    void (*audit)(void *context, const char *line);
    void *audit_context;
    const char *audit_keys;
    /* TLS, for clients and between servers. The files are in PEM format, and the node reloads them
     * when they change. */
    enum kvapp_tls tls;                 /* [off] */
    enum kvapp_tls_clients tls_clients; /* [ignored] */
    const char *tls_certificate;        /* this server's certificate file */
    const char *tls_key;                /* its private key file [NULL: in `tls_certificate`] */
    /* The file with the CA certificates that are trusted to sign server and client certificates
     * [NULL: the system's trust store]. */
    const char *tls_authorities;
    /* For applications that write lines asynchronously, after `log` or `audit` has returned: these
     * callbacks report the pending lines, for health checks and metrics. They receive log_context
     * and audit_context [NULL]. */
    void (*log_unwritten)(void *context, struct kvapp_unwritten *ret_unwritten);
    void (*audit_unwritten)(void *context, struct kvapp_unwritten *ret_unwritten);
    /* The external URL of the HTTP port behind a reverse proxy, such as
     * "https://example.com/kvapp/". The port then accepts requests for this host name and under
     * this path [NULL: no proxy]. */
    const char *http_url;
    /* An additional port for etcd clients, which also serves etcd's JSON gateway. It listens on the
     * same address as the client port [0: disabled]. */
    uint32_t etcd_port;
    /* The interval between progress notifications for idle etcd watches that request them. At least
     * 100 [600000]. */
    uint64_t etcd_progress_interval_ms;
    /* The leader compacts etcd history that is older than etcd_history_ms [3600000; 0: never] once
     * the history uses etcd_history_percent of the memory available for the state [10]. */
    uint64_t etcd_history_ms;
    uint32_t etcd_history_percent;
    /* The number of threads that handle I/O and TLS for client connections: at most 64, or
     * KVAPP_NETWORK_THREADS_AUTO [0: the node's own thread handles them]. They block all signals,
     * never invoke your callbacks, and exit when the node stops. */
    uint32_t network_threads;
    /* With `handle_signals`: the process aborts when a command exceeds the CPU time expected for
     * its work by this much, or runs for a sixth of this time without yielding, so that the command
     * can be quarantined [60000; 0: never]. */
    uint64_t watchdog_ms;
    /* Additional host names that the HTTP port and etcd's gateway accept, separated by commas.
     * "*.example.com" matches all names in that domain, and "*" every name [NULL: only the names in
     * the other options and in the certificate]. */
    const char *http_names;
    /*
     * Cluster-wide settings with the names and values of CONFIG SET, such as "maxmemory-policy" and
     * "requirepass" [none]. The cluster applies a value if it differs from the one that was last
     * configured in this way, so a restart does not undo a later CONFIG SET.
     */
    const struct kvapp_setting *cluster_settings;
    size_t cluster_setting_count;
    /* Has no effect: requests never raise the feature level. */
    bool hold_feature_level;
    /* Limits on etcd requests to this server: the number of operations in each branch of a
     * transaction, at most 131072 [128]; and the request size, from 1 KiB to 32 MiB [1.5 MiB]. */
    uint32_t etcd_max_txn_ops;
    uint32_t etcd_max_request_bytes;
    /* An etcd auth token expires after being unused for this long [300000; 0: never]. */
    uint64_t etcd_token_ttl_ms;
    /* The version that INFO and HELLO report, such as "8.2.0" [NULL: 8.4.0 or 7.0.15, according
     * to the cluster-wide setting redis-compatibility]. */
    const char *redis_version;
    enum kvapp_browse http_browse; /* who may read keys in the console [KVAPP_BROWSE_AUTO] */
    /* Bytes of recent writes that are kept so that Redis replicas can resume [16 MiB]. */
    uint64_t repl_backlog_size;
    /* A command or transaction fails without any effect if its estimated CPU time exceeds this
     * limit. For writes, the leader's value applies [60000; 0: no limit]. */
    uint32_t command_time_limit_ms;
    /* A script is stopped without any effect after this much CPU time. The leader's value applies
     * [5000; 0: no limit]. */
    uint32_t script_time_limit_ms;
    /* The maximum number of log bytes retained until they have been archived [4 GiB]. */
    uint64_t archive_retention;
    /* "NAME:HASH", with the SHA-256 of a password in hexadecimal. A cluster that has no users yet
     * gets this user with all permissions, and its `default` user is disabled. The node requires a
     * login from startup [NULL: none]. */
    const char *initial_admin;
    /* The node votes and stores the log and snapshots, but never loads the data or serves clients.
     * It refuses proposals, and its applied index stays 0 [false]. */
    bool witness;
    /* The console may run commands and edit keys, with its user's permissions [false]. */
    bool http_edit;
    /* The node belongs to the shard with this number, and serves no keys until `kvapp client shard
     * assemble` has given that shard its slots. See docs/SHARDS.md [false]. */
    bool has_shard;
    uint32_t shard;
    /* Obsolete: the same as KVAPP_FOUNDING_MANUAL [false]. */
    bool await_split;
    /* Obsolete: without `has_shard`, any value implies KVAPP_FOUNDING_MANUAL [NULL]. */
    const char *added_shards;
    /* How long the node waits before it accepts that the clocks are more than 90 days ahead of the
     * log [10 minutes]. */
    uint32_t clock_jump_wait_ms;
    /* A user without a password serves only loopback clients, and without TLS the peer port accepts
     * only members. See docs/SECURITY.md [true]. */
    bool protected_mode;
    /* The password that the `default` user of a new cluster gets. It has no effect once that user
     * has been changed, or without `protected_mode` [NULL: none]. */
    const char *initial_password;
    enum kvapp_founding founding; /* [automatic] */
    /* While its disk has room, the node keeps the log of at least this long, or this many bytes if
     * that is less, so that `kvapp undo` and `kvapp rewind` can read it [an hour; 1 GiB]. */
    uint64_t undo_retention_ms;
    uint64_t undo_retention_size;
    /* Where Redis clients are told to find this server, if they are behind NAT: its host [NULL:
     * that of its raft address], its client port and its direct port [0: the actual ones]. */
    const char *announce_host;
    uint32_t announce_port;
    uint32_t announce_direct_port;
};

/* ---- changing options while the node runs ---- */

/* One of the application's options. */
struct kvapp_setting {
    const char *name;
    const char *value; /* "": not set */
    bool at_run_time;  /* whether it can change while the node runs */
};

/* Receives one option. `to` is the last argument of `list`. */
typedef void (*kvapp_setting_fn)(void *to, const struct kvapp_setting *setting);

/* Callbacks for the application's options. The node calls them during kvapp_node_run or
 * kvapp_node_step. They may call kvapp_node_change_options. */
struct kvapp_settings {
    void *context;
    /* Calls `each` for every option, sorted by name. The names must stay valid. */
    void (*list)(void *context, kvapp_setting_fn each, void *to);
    /* Changes all of these options, or none if any is invalid. Returns 0; or KV_ERR_NOT_FOUND for
     * an unknown name, or KV_ERR_INVALID. On failure, writes a message to `error` that names the
     * option and the remedy. */
    int (*change)(void *context, const struct kvapp_setting *settings, size_t count, char *error,
                  size_t error_size);
    /* Writes the changed values into the configuration file. Returns 0; or KV_ERR_INVALID or
     * KV_ERR_IO, with a message in `error`. */
    int (*save)(void *context, char *error, size_t error_size);
    /* Reloads the configuration file. The node calls this after SIGHUP, if `handle_signals` is
     * set. */
    void (*reload)(void *context);
};

/*
 * Changes options of a running node. It uses these fields and ignores all others: log_level,
 * memory_max, priority, clients_max, client_timeout_ms, redis_writes, redis_mode, redis_role,
 * slowlog_us, slowlog_entries, tracking_keys, latency_monitor_ms, snapshot_entries, snapshot_bytes,
 * snapshot_rate, cluster_settings, hold_feature_level, repl_backlog_size, command_time_limit_ms,
 * script_time_limit_ms, archive_retention, undo_retention_ms, undo_retention_size, all fields whose
 * names begin with tls, and network_delay_ms and client_delay_ms of `timing`.
 *
 * A change of `tls` applies to new connections. KVAPP_TLS_REQUIRE also makes the node reconnect to
 * the other servers with TLS; it is refused unless TLS was allowed before.
 *
 * Returns 0; or KV_ERR_INVALID with a message in `error`, in which case nothing has changed.
 */
KVAPP_PUBLIC int kvapp_node_change_options(struct kvapp_node *node,
                                           const struct kvapp_node_options *options, char *error,
                                           size_t error_size);

/* Sets every option to its default. */
KVAPP_PUBLIC void kvapp_node_options_init(struct kvapp_node_options *ret_options);

/* ---- lifecycle ---- */

/*
 * Creates a node: validates the options, opens the peer and client ports, and starts loading the
 * data directory. The node serves no requests until kvapp_node_run or kvapp_node_step is called. If
 * the address is not yet assigned to this machine, the node opens the ports later, while it runs.
 *
 * The node keeps a copy of the options and their strings. Returns 0; or an error code, with a
 * message for the user in `error`.
 */
KVAPP_PUBLIC int kvapp_node_new(const struct kvapp_node_options *options, char *error,
                                size_t error_size, struct kvapp_node **ret_node);

/*
 * Runs the node until it stops: after kvapp_node_stop, after a signal (see `handle_signals`), after
 * SHUTDOWN from an authorized Redis client, or because of a failure. Returns 0 after a clean
 * shutdown, with every acknowledged write on disk. Otherwise returns an error code, and
 * kvapp_node_error returns the message.
 */
KVAPP_PUBLIC int kvapp_node_run(struct kvapp_node *node);

/* Runs one iteration of the node's event loop, for applications with their own loop. Waits up to
 * wait_ms for events, and handles them. Returns 0 while the node runs, KV_ERR_STOPPED after a clean
 * shutdown, or the error that stopped the node. */
KVAPP_PUBLIC int kvapp_node_step(struct kvapp_node *node, uint32_t wait_ms);

/*
 * Requests a clean shutdown, and returns immediately. Keep calling kvapp_node_run or
 * kvapp_node_step until the node has stopped.
 *
 * Only the thread that runs the node may call this. To let another thread stop the node, call
 * kvapp_node_step in a loop and check a flag between the calls; the other thread sets the flag. See
 * examples/embed.c.
 */
KVAPP_PUBLIC void kvapp_node_stop(struct kvapp_node *node);

/* Frees a node. If it is still running, first stops it and waits for the shutdown to complete.
 * `node` may be NULL. */
KVAPP_PUBLIC void kvapp_node_free(struct kvapp_node *node);

/* Returns the message for the error that stopped the node, or "" if there was none. */
KVAPP_PUBLIC const char *kvapp_node_error(const struct kvapp_node *node);

/* ---- state and log of a node ---- */

KVAPP_PUBLIC enum raft_role kvapp_node_role(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_id(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_term(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_leader(const struct kvapp_node *node); /* 0: unknown */
KVAPP_PUBLIC uint64_t kvapp_node_commit_index(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_applied_index(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_last_index(const struct kvapp_node *node);
KVAPP_PUBLIC uint64_t kvapp_node_digest(const struct kvapp_node *node);
KVAPP_PUBLIC bool kvapp_node_is_committed(const struct kvapp_node *node, uint64_t index);

struct kvapp_entry {
    uint64_t index;
    uint64_t term;
    uint64_t time_ms;
    const void *command; /* see docs/reference/native-commands.md */
    size_t command_size; /* 0: the entry has no command */
};

/* Finds a log entry that is in memory. ret_entry->command points into the node's memory, and is
 * valid until the next call with this node. Returns 0; KV_ERR_NOT_FOUND if the log has no such
 * entry; or KV_ERR_NOT_CACHED if it is only on disk. */
KVAPP_PUBLIC int kvapp_node_entry(const struct kvapp_node *node, uint64_t index,
                                  struct kvapp_entry *ret_entry);

/* A write that the application submits directly to its embedded node, without a connection. */
struct kvapp_proposal {
    /* Receives the outcome: `status` is 0 or a KV_ERR_ code. `revision` is the entry's index,
     * unless the cluster is a promoted standby site, whose revisions are higher. */
    void (*done)(struct kvapp_proposal *proposal, int status, uint64_t revision);
    void *context;
};

/*
 * Proposes a command (docs/reference/native-commands.md). Only the leader accepts it.
 *
 * Returns 0 if the node has accepted the command. It then calls `done` exactly once, during a later
 * kvapp_node_run or kvapp_node_step, or during kvapp_node_free. Until then, `proposal` must stay
 * valid. Otherwise returns an error, and `done` is never called: KV_ERR_NOT_LEADER, KV_ERR_BUSY, or
 * a validation error for the command.
 */
KVAPP_PUBLIC int kvapp_node_propose(struct kvapp_node *node, const void *command,
                                    size_t command_size, struct kvapp_proposal *proposal);

#ifdef __cplusplus
}
#endif

#endif
