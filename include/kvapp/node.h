/*
 * Runs a server inside your program: one member of a cluster. A process can have several of them.
 * Your program talks to the server through the client library (client.h), as to any other server.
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
 * Threads: one thread uses a node. Any thread can create it, but the thread that first calls
 * kvapp_node_run or kvapp_node_step must make all later calls, including kvapp_node_free. Only
 * after the node has ended may another thread free it, and not even then with `handle_signals`.
 *
 * Callbacks: the node calls your functions (`log`, `audit`, those in `settings`, and a proposal's
 * `done`) in the thread that uses it. These functions must not run, step or free the node: that
 * ends the process. They may call kvapp_node_stop.
 *
 * Signals: `handle_signals` says which signals the node handles. Without it, the node handles none.
 *
 * Effects on the process: kvapp_node_new makes the process ignore SIGPIPE, unless your program
 * handles it. If a standard stream is closed, kvapp_node_new opens /dev/null in its place, so that
 * no file or connection of the node gets its number.
 *
 * After a fork, the child process must not use the nodes of its parent. So a program that becomes a
 * daemon forks first and then creates its nodes.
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
    /* false (fast): the server handles events as they come, and event_loop_ms is the precision of
     * its timers. true (debug, demo): it handles one batch of events every event_loop_ms, so that
     * people can watch. */
    bool paced;
};

/* Returns the timing of the mode "fast", "debug" or "demo". Returns 0, or KV_ERR_INVALID for
 * another name. */
KVAPP_PUBLIC int kvapp_timing_mode(const char *name, struct kvapp_timing *ret_timing);

/* ---- options ---- */

enum kvapp_io { KVAPP_IO_AUTO, KVAPP_IO_URING, KVAPP_IO_PORTABLE };
enum kvapp_log_level { KVAPP_LOG_ERROR, KVAPP_LOG_WARN, KVAPP_LOG_INFO, KVAPP_LOG_DEBUG };

/* What a server that is not the leader does with the writes of Redis clients. */
enum kvapp_redis_writes {
    KVAPP_REDIS_FORWARD, /* forwards them to the leader */
    KVAPP_REDIS_MOVED,   /* answers MOVED with the leader's address, as a Redis Cluster does */
    KVAPP_REDIS_REFUSE,  /* answers READONLY, as a replica does */
};

/* Whether Redis clients see a Redis Cluster. */
enum kvapp_redis_mode {
    /* They see a cluster, as with KVAPP_REDIS_CLUSTER, but redis_mode in INFO says "standalone".
     * Some clients read it, and would use only the first database if it said "cluster". */
    KVAPP_REDIS_BOTH,
    KVAPP_REDIS_CLUSTER,    /* The servers are a Redis Cluster with one shard. */
    KVAPP_REDIS_STANDALONE, /* There is no Redis Cluster, and CLUSTER returns an error. */
};

/* The role that a server shows to Redis clients. */
enum kvapp_redis_role {
    KVAPP_REDIS_ACTUAL, /* The leader is a master, and the other servers are its replicas. */
    KVAPP_REDIS_MASTER, /* Each server is a master. Needs KVAPP_REDIS_FORWARD. */
};

/* Who may read keys and values through the HTTP port. */
enum kvapp_browse {
    KVAPP_BROWSE_AUTO, /* users who log in; without a password, only clients on this machine */
    KVAPP_BROWSE_OFF,
    KVAPP_BROWSE_ANYWHERE, /* Users apply as on the client port, wherever a request comes from. */
};

/* Who may use the command DEBUG of Redis's protocol, with which tests delay a server and fill it.
 */
enum kvapp_debug_command {
    KVAPP_DEBUG_NO,
    KVAPP_DEBUG_YES,
    KVAPP_DEBUG_LOCAL, /* clients on the same machine */
};

/* Whether connections are encrypted. */
enum kvapp_tls {
    KVAPP_TLS_OFF,
    KVAPP_TLS_ALLOW,   /* TLS and plain connections; without a certificate only plain ones */
    KVAPP_TLS_REQUIRE, /* only TLS */
};

/* Whether clients need a certificate. Other servers always do. */
enum kvapp_tls_clients {
    KVAPP_TLS_CLIENTS_IGNORED,
    KVAPP_TLS_CLIENTS_OPTIONAL, /* A client may have none, but a wrong one is refused. */
    KVAPP_TLS_CLIENTS_REQUIRED,
};

/* Half of the cores that the process may use, at most 8, and none with one or two cores. */
#define KVAPP_NETWORK_THREADS_AUTO UINT32_MAX

/* Log or audit lines that your program could not write. */
struct kvapp_unwritten {
    uint64_t missing;    /* how many lines were dropped since the start */
    uint64_t waiting_ms; /* how long the oldest unwritten line has been waiting; 0: there is none */
    const char *cause;   /* why it waits */
};

/* Defaults are in brackets. kvapp_node_options_init sets them. */
struct kvapp_node_options {
    uint64_t node_id; /* the id of this server, at most UINT64_MAX / 100 [0: the member of `cluster`
                         whose address is `bind`] */
    /* The address at which the other members reach this server, its raft address [the address of
     * `node_id` in `cluster`]. */
    const char *bind;
    const char *listen; /* the address to listen on, if it is not `bind` [NULL: `bind`] */
    /* The raft addresses of all members, the same list for all servers: "A,B,C" or "1=A,2=B,3=C"
     * [NULL: a new cluster of this server alone]. */
    const char *cluster;
    /* For a new server that joins a cluster: the raft address of any member. Needs `node_id` and
     * `bind`, and no `cluster` [NULL]. */
    const char *join;
    /*
     * For servers that keep their names but may lose their data, such as the pods of Kubernetes
     * [false]. Needs `cluster`. If the data directory has data, they say which server of which
     * cluster this is, whatever its id in `cluster`. If it is empty, the server asks all others in
     * `cluster`. It begins a new cluster only if all of them are new, too. Otherwise it joins with
     * a new id and replaces the member that has its address, as soon as all other voters are well.
     */
    bool replace_lost;
    const char *data_dir;        /* ["./data"] */
    uint32_t client_port_offset; /* Clients connect to the port of `bind` plus this [1000]. */
    struct kvapp_timing timing;  /* [fast] */
    enum kvapp_io io;            /* [auto: io_uring if the system allows it] */
    uint64_t segment_size;       /* bytes of each log file */
    uint64_t cache_size;         /* bytes of the newest log entries that stay in memory */
    /* The server takes a snapshot when it has applied snapshot_entries entries since the last one,
     * or snapshot_bytes bytes of entries. In the second case, it first waits until they are as
     * large as the data in memory. */
    uint64_t snapshot_entries;
    uint64_t snapshot_bytes;
    uint64_t snapshot_rate; /* bytes a second at which to send a snapshot to another member */
    /* The leader transfers its leadership to a voter with a higher priority [1]. */
    uint32_t priority;
    /* How this server answers reads whose clients did not choose (see reads.h): leader,
     * linearizable or lease [leader]. A leader has a lease only while a majority of the voters is
     * configured with `lease`, and all of them must have the same election timeouts. */
    enum kvapp_reads reads;
    enum kvapp_redis_writes redis_writes;   /* [forward] */
    enum kvapp_redis_mode redis_mode;       /* [both] */
    enum kvapp_redis_role redis_role;       /* [actual] */
    enum kvapp_debug_command debug_command; /* [no] */
    uint32_t clients_max;                   /* how many clients may be connected [10000] */
    /* The node closes connections of Redis clients that send nothing for this long [0: never]. */
    uint64_t client_timeout_ms;
    /*
     * Whether the node handles signals [false]. SIGTERM and SIGINT then stop it cleanly, and SIGHUP
     * calls `reload` of `settings`, if there is one. The node also records the request that causes
     * a fatal signal, before it passes the signal on, and uses SIGVTALRM for `watchdog_ms`. All
     * other signals are left to your program.
     *
     *   - Only one node of a process can handle signals.
     *   - The thread that runs the node must also free it.
     *   - Create the node before you start other threads. The node blocks these signals in the
     *     thread that creates it, and later threads inherit that. An older thread could receive the
     *     signal, which would end the process at once.
     */
    bool handle_signals;
    /* Takes a line of the log [NULL: there is no log]. */
    void (*log)(void *context, enum kvapp_log_level level, const char *line);
    void *log_context;
    enum kvapp_log_level log_level; /* [info] */
    /* The cluster rejects puts while this process uses more bytes of memory [0: no limit]. Without
     * a limit, it still rejects them when the memory of a machine or control group is nearly full.
     * In a container, disable transparent huge pages, or freed memory still counts as used.
     */
    uint64_t memory_max;
    /*
     * The HTTP port for monitoring: a web page of the cluster at /, with links to all others, such
     * as /metrics and /status. `http_host` is the address to listen on [NULL: there is no such
     * port]. "" stands for 127.0.0.1, or for the address of `listen` or `bind` if that is another
     * loopback address. `http_port` 0 stands for the port of the raft address plus 2000; if that
     * port is taken, the node logs a warning and runs without one. If browsers refuse the port, as
     * they do with 10080, the node also listens at that port plus 1000.
     */
    const char *http_host;
    uint32_t http_port;
    int64_t slowlog_us;       /* SLOWLOG keeps requests that took longer [10000]; below 0: none */
    uint32_t slowlog_entries; /* how many requests SLOWLOG keeps [128] */
    /* how many keys CLIENT TRACKING remembers for clients with copies [1000000]; 0: no limit */
    uint32_t tracking_keys;
    /* LATENCY keeps events that took at least this long [0: none]. */
    uint32_t latency_monitor_ms;
    /* Lets clients read and change options of your program, with CONFIG and `kvapp client config`.
     * Must stay valid as long as the node [NULL: they cannot]. */
    const struct kvapp_settings *settings;
    /* Takes a line of the audit log, a JSON object that says who did what: logins, refused
     * requests, changes of members, options and users, and writes to some keys [NULL: there is no
     * audit log]. `audit_keys` lists the prefixes of these keys, separated by commas; "*" stands
     * for all keys [NULL: no writes]. */
    void (*audit)(void *context, const char *line);
    void *audit_context;
    const char *audit_keys;
    /* TLS, for clients and between servers. The files are in PEM format, and the node reads them
     * again when they change. */
    enum kvapp_tls tls;                 /* [off] */
    enum kvapp_tls_clients tls_clients; /* [ignored] */
    const char *tls_certificate;        /* the file with this server's certificate */
    const char *tls_key;                /* the file with its key [NULL: `tls_certificate` has it] */
    /* The file with the authorities that sign the certificates of servers and clients [NULL: the
     * authorities that the system trusts]. */
    const char *tls_authorities;
    /* If your program writes lines after `log` or `audit` has returned: these functions report
     * lines that are not written yet, for health checks and metrics. They get log_context and
     * audit_context [NULL]. */
    void (*log_unwritten)(void *context, struct kvapp_unwritten *ret_unwritten);
    void (*audit_unwritten)(void *context, struct kvapp_unwritten *ret_unwritten);
    /* The address at which a proxy shows the HTTP port, such as "https://example.com/kvapp/". The
     * port then answers requests for this name, and below this path [NULL: there is no proxy]. */
    const char *http_url;
    /* A second port for etcd's clients, which also has etcd's JSON gateway. It listens at the
     * address of the port for clients [0: there is no such port]. */
    uint32_t etcd_port;
    /* How often an idle watch of an etcd client gets a progress notification, if it has asked for
     * them. At least 100 [600000]. */
    uint64_t etcd_progress_interval_ms;
    /* The leader compacts the history of etcd's keyspace that is older than this [3600000; 0:
     * never], as soon as all history takes so many percent of the memory for the state [10]. */
    uint64_t etcd_history_ms;
    uint32_t etcd_history_percent;
    /* Threads that accept, receive, decrypt, encrypt and send for the connections of clients, at
     * most 64; or KVAPP_NETWORK_THREADS_AUTO [0: the node's own thread does that]. They block all
     * signals, call none of your functions, and end with the node. */
    uint32_t network_threads;
    /* With `handle_signals`: the process aborts when one command has used this much more CPU time
     * than its work explains, or a sixth of it without a pause, so that the command can be
     * quarantined [60000; 0: never]. */
    uint64_t watchdog_ms;
    /* More host names for which the HTTP port and etcd's gateway answer, separated by commas.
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
    /* While this server leads, only `kvapp client upgrade finish` raises the feature level, and
     * requests that need a higher level are refused [false: they raise it, up to level 7]. */
    bool hold_feature_level;
    /* Limits for the requests that this server accepts from etcd clients: the operations in each
     * branch of a transaction, at most 131072 [128]; and bytes, from 1 KiB to 32 MiB [1.5 MiB]. */
    uint32_t etcd_max_txn_ops;
    uint32_t etcd_max_request_bytes;
    /* The token of an etcd client expires when it has not been used for this long [300000; 0:
     * never]. */
    uint64_t etcd_token_ttl_ms;
    /* The version that INFO and HELLO announce, such as "8.2.0" [NULL: 7.0.15]. */
    const char *redis_version;
    enum kvapp_browse http_browse; /* who may read keys on the web page [KVAPP_BROWSE_AUTO] */
    /* Bytes of recent writes that are kept so that Redis replicas can resume [16 MiB]. */
    uint64_t repl_backlog_size;
    /* A command or transaction fails without any effect if its estimated CPU time exceeds this
     * limit. For writes, the leader's value applies [60000; 0: no limit]. */
    uint32_t command_time_limit_ms;
    /* A script is stopped without any effect after this much CPU time. The leader's value applies
     * [5000; 0: no limit]. */
    uint32_t script_time_limit_ms;
    /* The most bytes of log that are retained because an archive lacks them [4 GiB]. */
    uint64_t archive_retention;
};

/* ---- changing options while the node runs ---- */

/* One option of your program. */
struct kvapp_setting {
    const char *name;
    const char *value; /* "": not set */
    bool at_run_time;  /* whether it can change while the node runs */
};

/* Receives one option. `to` is the last argument of `list`. */
typedef void (*kvapp_setting_fn)(void *to, const struct kvapp_setting *setting);

/* Your program's functions for its options. The node calls them during kvapp_node_run or
 * kvapp_node_step. They may call kvapp_node_change_options. */
struct kvapp_settings {
    void *context;
    /* Calls `each` for every option, in the order of names. The names must stay valid. */
    void (*list)(void *context, kvapp_setting_fn each, void *to);
    /* Changes all of these options, or none if one is wrong. Returns 0; or KV_ERR_NOT_FOUND for an
     * unknown name, or KV_ERR_INVALID. After an error, `error` has a sentence that names the option
     * and says what to do. */
    int (*change)(void *context, const struct kvapp_setting *settings, size_t count, char *error,
                  size_t error_size);
    /* Writes the changed values into the configuration file. Returns 0; or KV_ERR_INVALID or
     * KV_ERR_IO, with a sentence in `error`. */
    int (*save)(void *context, char *error, size_t error_size);
    /* Reads the configuration file again. The node calls this after SIGHUP, if `handle_signals` is
     * set. */
    void (*reload)(void *context);
};

/*
 * Changes options of a running node. It uses these fields and ignores all others: log_level,
 * memory_max, priority, clients_max, client_timeout_ms, redis_writes, redis_mode, redis_role,
 * slowlog_us, slowlog_entries, tracking_keys, latency_monitor_ms, snapshot_entries, snapshot_bytes,
 * snapshot_rate, cluster_settings, hold_feature_level, repl_backlog_size, command_time_limit_ms,
 * script_time_limit_ms, archive_retention, all fields whose names begin with tls, and
 * network_delay_ms and client_delay_ms of `timing`.
 *
 * A change of `tls` applies to new connections. KVAPP_TLS_REQUIRE also makes the node connect to
 * the other servers again, with TLS; it is refused unless TLS was allowed before.
 *
 * Returns 0; or KV_ERR_INVALID with a sentence in `error`, and nothing has changed.
 */
KVAPP_PUBLIC int kvapp_node_change_options(struct kvapp_node *node,
                                           const struct kvapp_node_options *options, char *error,
                                           size_t error_size);

/* Sets every option to its default. */
KVAPP_PUBLIC void kvapp_node_options_init(struct kvapp_node_options *ret_options);

/* ---- life ---- */

/*
 * Creates a node: checks the options, opens the ports for members and clients, and begins to read
 * the data directory. The node serves nobody before kvapp_node_run or kvapp_node_step. If this
 * machine does not have the address yet, the node opens the ports later, while it runs.
 *
 * The node keeps a copy of the options and their strings. Returns 0; or an error, with a sentence
 * for the user in `error`.
 */
KVAPP_PUBLIC int kvapp_node_new(const struct kvapp_node_options *options, char *error,
                                size_t error_size, struct kvapp_node **ret_node);

/*
 * Runs the node until it ends: after kvapp_node_stop, after a signal (see `handle_signals`), after
 * SHUTDOWN from a Redis client that may send it, or because of a failure. Returns 0 after a clean
 * end: every acknowledged write is on the disk. Otherwise returns the error, and kvapp_node_error
 * explains it.
 */
KVAPP_PUBLIC int kvapp_node_run(struct kvapp_node *node);

/* Runs one turn of the node's event loop, for programs with a loop of their own: waits at most
 * wait_ms for work, and does it. Returns 0 while the node runs, KV_ERR_STOPPED after a clean end,
 * or the error that ended the node. */
KVAPP_PUBLIC int kvapp_node_step(struct kvapp_node *node, uint32_t wait_ms);

/*
 * Asks the node to end cleanly, and returns at once. Go on calling kvapp_node_run or
 * kvapp_node_step until the node has ended.
 *
 * Only the thread that uses the node may call this. To let another thread stop the node, call
 * kvapp_node_step in a loop and check a flag between the calls; the other thread sets the flag. See
 * examples/embed.c.
 */
KVAPP_PUBLIC void kvapp_node_stop(struct kvapp_node *node);

/* Frees a node. If it still runs, this function first stops it and waits until it has ended. `node`
 * may be NULL. */
KVAPP_PUBLIC void kvapp_node_free(struct kvapp_node *node);

/* Returns a sentence that explains the error which ended the node; "" if there was none. */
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
    const void *command; /* docs/PROTOCOL.md, "Commands" */
    size_t command_size; /* 0: the entry has no command */
};

/* Finds a log entry that is in memory. ret_entry->command points into the node's memory, and is
 * valid until the next call with this node. Returns 0; KV_ERR_NOT_FOUND if the log has no such
 * entry; or KV_ERR_NOT_CACHED if it is only on the disk. */
KVAPP_PUBLIC int kvapp_node_entry(const struct kvapp_node *node, uint64_t index,
                                  struct kvapp_entry *ret_entry);

/* A write that your program hands to the leader without a connection. */
struct kvapp_proposal {
    /* Receives the outcome: `status` is 0 or a KV_ERR_ code. `revision` is the entry's index,
     * unless the cluster is a promoted standby site, whose revisions are higher. */
    void (*done)(struct kvapp_proposal *proposal, int status, uint64_t revision);
    void *context;
};

/*
 * Proposes a command (docs/PROTOCOL.md, "Commands"). Only the leader accepts it.
 *
 * Returns 0 if the node has accepted the command. It then calls `done` exactly once, during a later
 * kvapp_node_run or kvapp_node_step, or during kvapp_node_free. Until then, `proposal` must stay
 * valid. Otherwise returns an error, and `done` is never called: KV_ERR_NOT_LEADER, KV_ERR_BUSY, or
 * an error that says what is wrong with the command.
 */
KVAPP_PUBLIC int kvapp_node_propose(struct kvapp_node *node, const void *command,
                                    size_t command_size, struct kvapp_proposal *proposal);

#ifdef __cplusplus
}
#endif

#endif
