/* The table of options. Defaults, ranges and help texts stand here and nowhere else. */
#include "config/options.h"

#include "kvapp/node.h"

#define MS_MAX 3600000 /* an hour */
#define YEAR_MS (365LL * 24 * MS_MAX)
#define KIB 1024ULL
#define MIB (1024 * KIB)
#define GIB (1024 * MIB)

/* Every subcommand, and kvapp itself. */
enum {
    OWNERS_ALL = OWNER_SERVER | OWNER_CLIENT | OWNER_BENCH | OWNER_SIM | OWNER_INSPECT |
                 OWNER_VERIFY | OWNER_RESTORE | OWNER_RECOVER | OWNER_CONFIG | OWNER_CERT |
                 OWNER_IMPORT | OWNER_EXPORT | OWNER_MIGRATE | OWNER_PROGRAM,
    /* What connects to a cluster. */
    OWNERS_CONNECTED = OWNER_CLIENT | OWNER_BENCH | OWNER_IMPORT | OWNER_EXPORT | OWNER_MIGRATE,
};

#define OF_SERVER(kind) .type = (kind), .owners = OWNER_SERVER

/* The names of an option that the environment sets, too: the variable is KVAPP_ and the id. */
#define NAMES(id, called, value)                                                                   \
    .name = (called), .value_name = (value), .environment = "KVAPP_" #id

/* A cluster-wide setting, which has the name and the values of CONFIG SET. */
#define OF_CLUSTER(kind) OF_SERVER(kind), .at_run_time = true, .is_cluster_wide = true

#define RANGE(lowest, highest) .min = (lowest), .max = (highest)

/* The field of the node's options that gets the value. */
#define FIELD(member)                                                                              \
    .field = {offsetof(struct kvapp_node_options, member),                                         \
              sizeof((struct kvapp_node_options *)NULL)->member}

/* A flag that selects a timing mode. The flag's name follows in the table. */
#define SHORT_FORM(mode)                                                                           \
    .type = OPTION_SHORT_FORM, .owners = OWNER_SERVER, .means = OPTION_TIMING_MODE,                \
    .choices = mode, .help = "Short for --timing-mode " mode "."

/* A flag that no environment variable sets. */
#define FLAG(who, called, sentence)                                                                \
    {                                                                                              \
        .type = OPTION_FLAG, .owners = (who), .name = (called), .help = (sentence),                \
    }

/* Numbers and texts that no environment variable sets. */
#define COUNT(who, called, value, range, standard, sentence)                                       \
    {                                                                                              \
        .type = OPTION_U64, .owners = (who), .name = (called), .value_name = (value), range,       \
        .initial = (standard), .help = (sentence),                                                 \
    }

#define TEXT(who, called, value, standard, sentence)                                               \
    {                                                                                              \
        .type = OPTION_TEXT, .owners = (who), .name = (called), .value_name = (value),             \
        .initial = (standard), .help = (sentence),                                                 \
    }

const struct option option_table[OPTION_COUNT] = {
    [OPTION_CONFIG] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_SERVER | OWNER_RESTORE | OWNERS_CONNECTED,
            NAMES(CONFIG, "config", "FILE"),
            .help = "A configuration file with one server option per line, such as data-dir = "
                    "/var/lib/kvapp. The environment and the command line override it. Check it "
                    "with `kvapp config check FILE`.",
            .other_owners = OWNERS_CONNECTED,
            .other_help = "Take --cluster, --client-port-offset, --io, --tls and --tls-ca from "
                          "this server configuration file, and its --bind if it has no --cluster.",
        },
    [OPTION_NODE_ID] =
        {
            .type = OPTION_U64,
            .owners = OWNER_SERVER | OWNER_RESTORE | OWNER_CLIENT_CONFIG,
            NAMES(NODE_ID, "node-id", "N"),
            RANGE(1, INT64_MAX / 100),
            .help = "The id of this server in --cluster. Not needed if --bind is one of the "
                    "addresses there.",
            .other_owners = OWNER_CLIENT_CONFIG,
            .other_help =
                "Apply to this server only. By default, the command applies to all members.",
        },
    [OPTION_BIND] =
        {
            .type = OPTION_ADDRESS,
            .owners = OWNER_SERVER | OWNER_RESTORE | OWNER_RECOVER,
            NAMES(BIND, "bind", "HOST:PORT"),
            .help = "The address at which the other members reach this server. By default, the "
                    "server takes its address from --cluster, or uses 127.0.0.1:8080 if there is "
                    "no --cluster.",
            .other_owners = OWNER_RECOVER,
            .other_help = "The address at which new members will reach the recovered server. "
                          "Defaults to the address stored in the data directory.",
        },
    [OPTION_LISTEN] =
        {
            OF_SERVER(OPTION_ADDRESS),
            NAMES(LISTEN, "listen", "HOST:PORT"),
            FIELD(listen),
            .help = "The address to listen on if it differs from --bind, such as 0.0.0.0:8080 in a "
                    "container. Clients are served on this port plus --client-port-offset. "
                    "Defaults to --bind.",
        },
    [OPTION_CLUSTER] =
        {
            .type = OPTION_MEMBERS,
            .owners = OWNER_SERVER | OWNERS_CONNECTED | OWNER_RESTORE | OWNER_CERT,
            NAMES(CLUSTER, "cluster", "LIST"),
            .help = "The addresses of all members, the same list for servers and clients. Either "
                    "A,B,C for the node ids 1, 2 and 3, or 1=A,2=B,3=C. Without it, a server "
                    "starts a single-node cluster, and `kvapp client` checks /etc/kvapp/kvapp.conf "
                    "and then connects to the server at 127.0.0.1:8080.",
            .other_owners = OWNER_CERT,
            .other_help = "The servers, as for `kvapp server`. Each host gets a certificate. "
                          "Defaults to 127.0.0.1.",
        },
    [OPTION_JOIN] =
        {
            OF_SERVER(OPTION_ADDRESS),
            NAMES(JOIN, "join", "HOST:PORT"),
            .help = "Start a new server that joins the cluster of the member at this address (its "
                    "--bind). Needs --node-id and --bind, and no --cluster. Add the server with "
                    "`client member add` as well.",
        },
    [OPTION_REPLACE_LOST] =
        {
            OF_SERVER(OPTION_FLAG),
            NAMES(REPLACE_LOST, "replace-lost", NULL),
            .help = "For servers that keep their names but may lose their disks, as in Kubernetes. "
                    "If the data directory is empty, the server replaces the member that has its "
                    "--bind, under a new id, as soon as all other members are healthy. A new "
                    "cluster is bootstrapped only if no server in --cluster has data.",
        },
    [OPTION_DATA_DIR] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_SERVER | OWNER_RESTORE | OWNER_RECOVER,
            .gathered = OWNER_RECOVER,
            NAMES(DATA_DIR, "data-dir", "PATH"),
            FIELD(data_dir),
            .initial = "./data",
            .help = "The directory for the server's log, snapshots, term and vote.",
            .other_owners = OWNER_RECOVER,
            .other_help = "Equivalent to the DIR argument.",
        },
    [OPTION_TIMING_MODE] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(TIMING_MODE, "timing-mode", "MODE"),
            .initial = "fast",
            .choices = "fast|debug|demo",
            .help = "Defaults for the delays and timeouts below. fast is for production. debug and "
                    "demo are "
                    "slow enough to watch, and turn on --verbose. For fast, debug and demo: event "
                    "loop delay 10, 100, 1000 ms; heartbeat interval 50, 500, 2000 ms; election "
                    "timeout 150-300, 1500-3000, 5000-10000 ms; network delay 0, 50, 500 ms; "
                    "client delay 0, 25, 200 ms.",
        },
    [OPTION_FAST_MODE] = {SHORT_FORM("fast"), .name = "fast-mode"},
    [OPTION_DEBUG_MODE] = {SHORT_FORM("debug"), .name = "debug-mode"},
    [OPTION_DEMO_MODE] = {SHORT_FORM("demo"), .name = "demo-mode"},
    [OPTION_EVENT_LOOP_DELAY] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(EVENT_LOOP_DELAY, "event-loop-delay", "MS"),
            RANGE(1, MS_MAX),
            .help = "In fast mode, the precision of timeouts. In debug and demo mode, the server "
                    "pauses this long between event loop iterations.",
        },
    [OPTION_HEARTBEAT_INTERVAL] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(HEARTBEAT_INTERVAL, "heartbeat-interval", "MS"),
            RANGE(1, MS_MAX),
            .help =
                "How often the leader sends heartbeats. Must be less than --election-timeout-min.",
        },
    [OPTION_ELECTION_TIMEOUT_MIN] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(ELECTION_TIMEOUT_MIN, "election-timeout-min", "MS"),
            RANGE(1, MS_MAX),
            .help = "A follower that has not heard from a leader for this long may start an "
                    "election. Must be less than --election-timeout-max.",
        },
    [OPTION_ELECTION_TIMEOUT_MAX] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(ELECTION_TIMEOUT_MAX, "election-timeout-max", "MS"),
            RANGE(1, MS_MAX),
            .help = "Each follower picks a random election timeout between the minimum and this.",
        },
    [OPTION_NETWORK_DELAY] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(NETWORK_DELAY, "network-delay", "MS"),
            .at_run_time = true,
            .max = MS_MAX,
            .help = "Delay every message to another member by this much.",
        },
    [OPTION_CLIENT_DELAY] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(CLIENT_DELAY, "client-delay", "MS"),
            .at_run_time = true,
            .max = MS_MAX,
            .help = "Delay every reply to a client by this much.",
        },
    [OPTION_CLIENT_PORT_OFFSET] =
        {
            .type = OPTION_U64,
            .owners = OWNER_SERVER | OWNERS_CONNECTED | OWNER_RESTORE,
            NAMES(CLIENT_PORT_OFFSET, "client-port-offset", "N"),
            RANGE(1, 65534),
            .initial = "1000",
            .help = "Clients connect to a server's --bind port plus this number.",
        },
    [OPTION_IO] =
        {
            .type = OPTION_ENUM,
            .owners = OWNER_SERVER | OWNERS_CONNECTED,
            NAMES(IO, "io", "KIND"),
            .initial = "auto",
            .choices = "auto|uring|portable",
            .help = "The I/O backend: io_uring, or libuv (portable), which also works where "
                    "io_uring is blocked. auto uses io_uring if it is available.",
        },
    [OPTION_NETWORK_THREADS] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(NETWORK_THREADS, "network-threads", "N"),
            FIELD(network_threads),
            RANGE(0, 64),
            .off = "auto",
            .initial = "auto",
            .help =
                "The number of threads that handle I/O and TLS for client connections. auto uses "
                "half of the available CPU cores, at most 8, and none with one or two cores.",
        },
    [OPTION_COMMAND_TIME_LIMIT] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(COMMAND_TIME_LIMIT, "command-time-limit", "MS"),
            FIELD(command_time_limit_ms),
            .at_run_time = true,
            .max = MS_MAX,
            .initial = "60000",
            .help = "A command or transaction fails without any effect if its estimated CPU time "
                    "exceeds this limit. For writes, the leader's value applies. 0: no limit.",
        },
    [OPTION_WATCHDOG] =
        {
            .type = OPTION_MS,
            .owners = OWNER_SERVER | OWNER_VERIFY | OWNER_RECOVER,
            NAMES(WATCHDOG, "watchdog", "MS"),
            FIELD(watchdog_ms),
            RANGE(0, YEAR_MS),
            .initial = "60000",
            .help = "The server aborts when one command has used this much more CPU time than its "
                    "work explains, or a sixth of it without a pause, so that the command is "
                    "quarantined. A value below both the default and the initial "
                    "--command-time-limit applies to all CPU time. 0: never.",
            .other_owners = OWNER_VERIFY | OWNER_RECOVER,
            .other_help = "An entry that uses this much CPU time is treated as an infinite loop. "
                          "0: no limit.",
        },
    [OPTION_READS] =
        {
            .type = OPTION_ENUM,
            .owners = OWNER_SERVER | OWNER_CLIENT | OWNER_BENCH,
            NAMES(READS, "reads", "HOW"),
            FIELD(reads),
            .initial = "default",
            .choices = "default|leader|linearizable|lease|stale",
            .help = "How this server serves reads, unless the client requests another mode. "
                    "leader: only the leader replies, after a majority has confirmed its "
                    "leadership. linearizable: any server replies, after asking the leader for the "
                    "latest commit index. lease: the leader replies immediately. This requires "
                    "clocks that run at the same rate, and all servers must be started with it. "
                    "default: the same as leader. stale is only for clients.",
            .other_owners = OWNER_CLIENT | OWNER_BENCH,
            .other_help =
                "Which server serves reads. leader: the leader, after a majority has confirmed its "
                "leadership. linearizable: any server, after asking the leader for the latest "
                "commit index. lease: the leader, immediately, if the servers were started with "
                "--reads lease. stale: any server, immediately, possibly with an old value. "
                "default: the server's --reads mode.",
        },
    [OPTION_SCRIPT_TIME_LIMIT] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(SCRIPT_TIME_LIMIT, "script-time-limit", "MS"),
            FIELD(script_time_limit_ms),
            .at_run_time = true,
            .max = MS_MAX,
            .initial = "5000",
            .help = "A script, a function or a transaction that calls one is stopped without any "
                    "effect after this much CPU time. Other writes wait meanwhile. The leader's "
                    "value applies. 0: no limit.",
        },
    [OPTION_REDIS_WRITES] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(REDIS_WRITES, "redis-writes", "HOW"),
            FIELD(redis_writes),
            .at_run_time = true,
            .initial = "forward",
            .choices = "forward|moved|refuse",
            .help = "How a server that is not the leader handles writes from Redis clients: "
                    "forward them to the leader, reply MOVED with the leader's address (moved), or "
                    "reply READONLY (refuse).",
        },
    [OPTION_REDIS_MODE] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(REDIS_MODE, "redis-mode", "MODE"),
            FIELD(redis_mode),
            .at_run_time = true,
            .initial = "both",
            .choices = "both|cluster|standalone",
            .help = "Whether Redis clients see a Redis Cluster with one shard, or standalone "
                    "servers, where CLUSTER is an error. both: a cluster, except for clients that "
                    "check redis_mode in INFO, which would disable features in cluster mode.",
        },
    [OPTION_REDIS_ROLE] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(REDIS_ROLE, "redis-role", "ROLE"),
            FIELD(redis_role),
            .at_run_time = true,
            .initial = "actual",
            .choices = "actual|master",
            .help = "The role that a server reports to Redis clients. actual: the leader is a "
                    "master, and the others are replicas. master: every server is a master, for "
                    "applications that only connect to masters.",
        },
    [OPTION_REDIS_VERSION] =
        {
            OF_SERVER(OPTION_TEXT),
            NAMES(REDIS_VERSION, "redis-version", "X.Y.Z"),
            FIELD(redis_version),
            .initial = "7.0.15",
            .help = "The Redis version that INFO and HELLO announce, for clients that enable "
                    "features by version. It changes no command or reply.",
        },
    [OPTION_ENABLE_DEBUG_COMMAND] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(ENABLE_DEBUG_COMMAND, "enable-debug-command", "WHO"),
            FIELD(debug_command),
            .initial = "no",
            .choices = "no|yes|local",
            .help = "Who may run DEBUG, which application tests use to stall a server or fill it "
                    "with keys: nobody, any client with the ACL permission, or only such clients "
                    "on this machine (local).",
        },
    [OPTION_CLIENTS_MAX] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(CLIENTS_MAX, "clients-max", "N"),
            FIELD(clients_max),
            .at_run_time = true,
            RANGE(1, 1000000),
            .initial = "10000",
            .help = "The maximum number of client connections. Further connections are closed "
                    "immediately.",
        },
    [OPTION_CLIENT_TIMEOUT] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(CLIENT_TIMEOUT, "client-timeout", "MS"),
            FIELD(client_timeout_ms),
            .at_run_time = true,
            .max = INT64_MAX,
            .initial = "0",
            .help = "Close the connection of a Redis client that is idle for this long, such as "
                    "300s or 5m. Subscribers and blocked clients are exempt. 0: never.",
        },
    [OPTION_SEGMENT_SIZE] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(SEGMENT_SIZE, "segment-size", "BYTES"),
            FIELD(segment_size),
            RANGE(4 * MIB, 4 * GIB),
            .initial = "16M",
            .help = "The size of each Raft log segment file.",
        },
    [OPTION_CACHE_SIZE] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(CACHE_SIZE, "cache-size", "BYTES"),
            FIELD(cache_size),
            RANGE(1 * MIB, 64 * GIB),
            .initial = "8M",
            .help = "The size of the in-memory cache of recent log entries. The default shrinks to "
                    "as little as 2M if maxmemory is below 1gb.",
        },
    [OPTION_MEMORY_MAX] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(MEMORY_MAX, "memory-max", "BYTES"),
            FIELD(memory_max),
            .at_run_time = true,
            RANGE(1 * MIB, 1024 * 1024 * GIB),
            .off = "0",
            .help = "The cluster rejects puts while this server uses more memory than this, such "
                    "as 512M. If unset or 0, the cluster rejects puts while less than a tenth of "
                    "the memory of the server's machine or cgroup is free.",
        },
    [OPTION_MAXMEMORY] =
        {
            OF_CLUSTER(OPTION_TEXT),
            NAMES(MAXMEMORY, "maxmemory", "BYTES"),
            .initial = "0",
            .help = "The memory limit of all servers, in Redis's units, such as 256mb. It "
                    "overrides their --memory-max, unless it is 0. This option and the next nine "
                    "are cluster-wide: the cluster applies a new value when a server starts with "
                    "it, and keeps it until the option or a client changes it.",
        },
    [OPTION_MAXMEMORY_POLICY] =
        {
            OF_CLUSTER(OPTION_ENUM),
            NAMES(MAXMEMORY_POLICY, "maxmemory-policy", "POLICY"),
            .initial = "noeviction",
            .choices = "noeviction|allkeys-lru|allkeys-lfu|allkeys-random|volatile-lru|"
                       "volatile-lfu|volatile-random|volatile-ttl",
            .help = "Which keys the cluster evicts when memory is full. noeviction refuses writes "
                    "instead. The volatile policies evict only keys with an expiry.",
        },
    [OPTION_MAXMEMORY_SAMPLES] =
        {
            OF_CLUSTER(OPTION_U64),
            NAMES(MAXMEMORY_SAMPLES, "maxmemory-samples", "N"),
            RANGE(1, INT32_MAX),
            .initial = "5",
            .help = "How many keys the cluster samples for each eviction.",
        },
    [OPTION_LFU_LOG_FACTOR] =
        {
            OF_CLUSTER(OPTION_U64),
            NAMES(LFU_LOG_FACTOR, "lfu-log-factor", "N"),
            .max = INT32_MAX,
            .initial = "10",
            .help = "How slowly a key's access counter grows under an LFU policy.",
        },
    [OPTION_LFU_DECAY_TIME] =
        {
            OF_CLUSTER(OPTION_U64),
            NAMES(LFU_DECAY_TIME, "lfu-decay-time", "MINUTES"),
            .max = INT32_MAX,
            .initial = "1",
            .help = "The idle time after which a key's access counter is decremented. 0: never.",
        },
    [OPTION_NOTIFY_KEYSPACE_EVENTS] =
        {
            OF_CLUSTER(OPTION_TEXT),
            NAMES(NOTIFY_KEYSPACE_EVENTS, "notify-keyspace-events", "CLASSES"),
            .help = "Which keyspace events the cluster publishes, as Redis flags, such as KEA or "
                    "Ex. An empty value turns them off.",
        },
    [OPTION_CHANGES_STREAM] =
        {
            OF_CLUSTER(OPTION_TEXT),
            NAMES(CHANGES_STREAM, "changes-stream", "KEY"),
            .help = "The key of the change stream, which gets an entry for each change to a key. "
                    "An empty value turns it off.",
        },
    [OPTION_CHANGES_STREAM_LENGTH] =
        {
            OF_CLUSTER(OPTION_U64),
            NAMES(CHANGES_STREAM_LENGTH, "changes-stream-length", "N"),
            RANGE(1, INT64_MAX),
            .initial = "100000",
            .help = "How many entries the change stream keeps.",
        },
    [OPTION_REQUIREPASS] =
        {
            OF_CLUSTER(OPTION_TEXT),
            NAMES(REQUIREPASS, "requirepass", "PASSWORD"),
            .help = "The password of the default user. An empty value removes it. Other users of "
                    "the machine can see command lines, so prefer --requirepass-file.",
        },
    [OPTION_REQUIREPASS_FILE] =
        {
            OF_SERVER(OPTION_PATH),
            NAMES(REQUIREPASS_FILE, "requirepass-file", "FILE"),
            .at_run_time = true,
            .help = "Read --requirepass from the first line of this file.",
        },
    [OPTION_HOLD_FEATURE_LEVEL] =
        {
            OF_SERVER(OPTION_FLAG),
            NAMES(HOLD_FEATURE_LEVEL, "hold-feature-level", NULL),
            .at_run_time = true,
            .help = "Refuse requests that need a higher feature level until `kvapp client upgrade "
                    "finish`, so that an upgrade can always be rolled back. Without it, such "
                    "requests raise the level up to 7. Set it on all servers.",
        },
    [OPTION_SNAPSHOT_ENTRIES] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(SNAPSHOT_ENTRIES, "snapshot-entries", "N"),
            FIELD(snapshot_entries),
            .at_run_time = true,
            RANGE(1, INT64_MAX),
            .initial = "2000000",
            .help = "Take a snapshot and compact the log after this many entries.",
        },
    [OPTION_SNAPSHOT_BYTES] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(SNAPSHOT_BYTES, "snapshot-bytes", "BYTES"),
            FIELD(snapshot_bytes),
            .at_run_time = true,
            RANGE(1, 1024 * GIB),
            .initial = "64M",
            .help = "Also take a snapshot after this many bytes of entries, once these are as "
                    "large as the data in memory. If a quarter of the bytes that the log has "
                    "written to disk is larger, that figure is used.",
        },
    [OPTION_SNAPSHOT_RATE] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(SNAPSHOT_RATE, "snapshot-rate", "BYTES"),
            FIELD(snapshot_rate),
            .at_run_time = true,
            RANGE(64 * 1024, 64 * GIB),
            .initial = "64M",
            .help = "The rate limit for sending a snapshot to another member, in bytes per second.",
        },
    [OPTION_PRIORITY] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(PRIORITY, "priority", "N"),
            FIELD(priority),
            .at_run_time = true,
            .max = 100,
            .initial = "1",
            .help = "The leader transfers its leadership to a voter with a higher priority once "
                    "that voter has caught up. A server with priority 0 leads only if no other "
                    "voter can.",
        },
    [OPTION_HTTP_HOST] =
        {
            OF_SERVER(OPTION_TEXT),
            NAMES(HTTP_HOST, "http-host", "HOST"),
            .help = "The listen address of the HTTP port, such as 0.0.0.0 for all IPv4 interfaces, "
                    "or :: for IPv4 and IPv6. Defaults to 127.0.0.1, or to the --bind address if "
                    "that is in 127.0.0.0/8.",
        },
    [OPTION_HTTP_PORT] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(HTTP_PORT, "http-port", "N"),
            .max = 65535,
            .help = "The HTTP port for the web page with its key browser, and for monitoring: "
                    "/metrics, /health/live, /health/ready, "
                    "/health/leader and /status. 0: disabled. Defaults to the --bind port plus "
                    "2000, if that is free. Browsers block some ports, such as 10080; then the "
                    "port 1000 higher serves the same pages.",
        },
    [OPTION_HTTP_URL] =
        {
            OF_SERVER(OPTION_TEXT),
            NAMES(HTTP_URL, "http-url", "URL"),
            FIELD(http_url),
            .help = "The external URL of the HTTP port behind a proxy or an Ingress, such as "
                    "https://example.com/kvapp/. The server then accepts requests for this host "
                    "name and under this path.",
        },
    [OPTION_HTTP_NAMES] =
        {
            OF_SERVER(OPTION_TEXT),
            NAMES(HTTP_NAMES, "http-names", "LIST"),
            FIELD(http_names),
            .help = "Additional host names that the HTTP port and the etcd gateway accept, such as "
                    "db.example.com,*.lb.example.com. * allows every name. IP addresses and the "
                    "names in the other options and in the certificate always work.",
        },
    [OPTION_HTTP_BROWSE] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(HTTP_BROWSE, "http-browse", "WHO"),
            FIELD(http_browse),
            .initial = "auto",
            .choices = "auto|off|anywhere",
            .help = "Who may read keys on the web page. auto: users who type a password, and "
                    "local browsers that reach the client port. anywhere: everybody who reaches "
                    "the HTTP port, as on the client port.",
        },
    [OPTION_ETCD_PORT] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(ETCD_PORT, "etcd-port", "N"),
            FIELD(etcd_port),
            .max = 65535,
            .initial = "0",
            .help = "A port for etcd clients, such as 2379, with gRPC, the JSON gateway, /version "
                    "and /health. 0: disabled. gRPC also works on the client port.",
        },
    [OPTION_ETCD_PROGRESS_INTERVAL] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(ETCD_PROGRESS_INTERVAL, "etcd-progress-interval", "MS"),
            FIELD(etcd_progress_interval_ms),
            RANGE(100, YEAR_MS),
            .initial = "600000",
            .help = "How often an idle etcd watch gets a progress notification, if it requested "
                    "them, such as 5s or 10m.",
        },
    [OPTION_ETCD_HISTORY] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(ETCD_HISTORY, "etcd-history", "MS"),
            FIELD(etcd_history_ms),
            RANGE(0, YEAR_MS),
            .initial = "3600000",
            .help = "The leader compacts etcd history that is older than this, such as 5m or 24h, "
                    "once history takes --etcd-history-percent of the memory. 0: only clients "
                    "compact.",
        },
    [OPTION_ETCD_HISTORY_PERCENT] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(ETCD_HISTORY_PERCENT, "etcd-history-percent", "N"),
            FIELD(etcd_history_percent),
            .max = 100,
            .initial = "10",
            .help = "The percentage of the memory for keys that etcd history may use before the "
                    "leader compacts it. 0: always compact.",
        },
    [OPTION_ETCD_MAX_TXN_OPS] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(ETCD_MAX_TXN_OPS, "etcd-max-txn-ops", "N"),
            FIELD(etcd_max_txn_ops),
            RANGE(1, 131072),
            .initial = "128",
            .help = "The maximum number of operations in an etcd transaction, like etcd's "
                    "--max-txn-ops.",
        },
    [OPTION_ETCD_MAX_REQUEST_BYTES] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(ETCD_MAX_REQUEST_BYTES, "etcd-max-request-bytes", "BYTES"),
            FIELD(etcd_max_request_bytes),
            RANGE(1024, 32 * MIB),
            .initial = "1536K",
            .help = "The maximum size of an etcd request, like etcd's --max-request-bytes.",
        },
    [OPTION_ETCD_TOKEN_TTL] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(ETCD_TOKEN_TTL, "etcd-token-ttl", "MS"),
            FIELD(etcd_token_ttl_ms),
            RANGE(0, YEAR_MS),
            .initial = "300000",
            .help = "An etcd auth token expires when it has not been used for this long, such as "
                    "5m or 1h. 0: never.",
        },
    [OPTION_TLS] =
        {
            .type = OPTION_ENUM,
            .owners = OWNER_SERVER | OWNERS_CONNECTED,
            NAMES(TLS, "tls", "MODE"),
            .at_run_time = true,
            .choices = "off|allow|require",
            .alone = "require",
            .help = "Whether connections are encrypted. `allow`: a server also accepts plaintext "
                    "connections, for migrating a cluster to TLS. --tls alone means require. If "
                    "this option is not set, a server with --tls-cert and a client with --tls-cert "
                    "or --tls-ca require TLS.",
        },
    [OPTION_TLS_CERT] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_SERVER | OWNERS_CONNECTED,
            NAMES(TLS_CERT, "tls-cert", "FILE"),
            .at_run_time = true,
            .help = "The server certificate, in PEM format. It must name the host in --bind. The "
                    "server reloads this file and the next two when they change.",
            .other_owners = OWNERS_CONNECTED,
            .other_help = "The client certificate, in PEM format, if the servers require one. "
                          "`kvapp cert --user NAME` creates it.",
        },
    [OPTION_TLS_KEY] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_SERVER | OWNERS_CONNECTED,
            NAMES(TLS_KEY, "tls-key", "FILE"),
            .at_run_time = true,
            .help = "The unencrypted private key for --tls-cert. By default, the key is read from "
                    "the certificate file.",
            .other_owners = OWNERS_CONNECTED,
            .other_help = "The unencrypted private key for --tls-cert. By default, the key is read "
                          "from the certificate file.",
        },
    [OPTION_TLS_CA] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_SERVER | OWNERS_CONNECTED,
            NAMES(TLS_CA, "tls-ca", "FILE"),
            .at_run_time = true,
            .help = "The CA certificates for verifying servers and clients. Defaults to the system "
                    "trust store.",
        },
    [OPTION_TLS_CLIENTS] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(TLS_CLIENTS, "tls-clients", "RULE"),
            .at_run_time = true,
            .initial = "ignored",
            .choices = "ignored|optional|required",
            .help = "Whether client certificates are ignored, verified if present (optional), or "
                    "required.",
        },
    [OPTION_SLOWLOG_LOG_SLOWER_THAN] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(SLOWLOG_LOG_SLOWER_THAN, "slowlog-log-slower-than", "US"),
            FIELD(slowlog_us),
            .at_run_time = true,
            .max = INT64_MAX,
            .off = "-1",
            .initial = "10000",
            .help = "SLOWLOG keeps the requests that took longer than this many microseconds. -1: "
                    "none.",
        },
    [OPTION_SLOWLOG_MAX_LEN] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(SLOWLOG_MAX_LEN, "slowlog-max-len", "N"),
            FIELD(slowlog_entries),
            .at_run_time = true,
            .max = 1000000,
            .initial = "128",
            .help = "How many requests SLOWLOG keeps.",
        },
    [OPTION_TRACKING_TABLE_MAX_KEYS] =
        {
            OF_SERVER(OPTION_U64),
            NAMES(TRACKING_TABLE_MAX_KEYS, "tracking-table-max-keys", "N"),
            FIELD(tracking_keys),
            .at_run_time = true,
            .max = UINT32_MAX,
            .initial = "1000000",
            .help = "The maximum number of keys that this server tracks for client-side caching "
                    "(CLIENT TRACKING). Beyond that, the oldest keys are invalidated. 0: no limit.",
        },
    [OPTION_REPL_BACKLOG_SIZE] =
        {
            OF_SERVER(OPTION_BYTES),
            NAMES(REPL_BACKLOG_SIZE, "repl-backlog-size", "BYTES"),
            FIELD(repl_backlog_size),
            .at_run_time = true,
            RANGE(1, INT64_MAX),
            .initial = "16M",
            .help = "How much of the replication stream this server keeps, so that Redis replicas "
                    "can resume without a full sync. Unused while the cluster has no replicas.",
        },
    [OPTION_LATENCY_MONITOR_THRESHOLD] =
        {
            OF_SERVER(OPTION_MS),
            NAMES(LATENCY_MONITOR_THRESHOLD, "latency-monitor-threshold", "MS"),
            FIELD(latency_monitor_ms),
            .at_run_time = true,
            .max = MS_MAX,
            .initial = "0",
            .help = "LATENCY records events that took at least this long. 0: none.",
        },
    [OPTION_AUDIT] =
        {
            OF_SERVER(OPTION_PATH),
            NAMES(AUDIT, "audit", "FILE"),
            .help = "Write an audit log to this file: logins, denied requests, changes to members, "
                    "options and users, and the writes selected by --audit-keys. Each line is a "
                    "JSON object. `-`: standard output; `journal`: the systemd journal; `syslog`: "
                    "syslog.",
        },
    [OPTION_AUDIT_KEYS] =
        {
            OF_SERVER(OPTION_TEXT),
            NAMES(AUDIT_KEYS, "audit-keys", "PREFIXES"),
            FIELD(audit_keys),
            .help = "--audit also records writes to keys with these prefixes, such as "
                    "user:,session:. `*` matches all keys.",
        },
    [OPTION_LOG_FORMAT] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(LOG_FORMAT, "log-format", "FORMAT"),
            .at_run_time = true,
            .initial = "text",
            .choices = "text|json",
            .help = "Human-readable log lines, or one JSON object per line.",
        },
    [OPTION_LOG_LEVEL] =
        {
            OF_SERVER(OPTION_ENUM),
            NAMES(LOG_LEVEL, "log-level", "LEVEL"),
            .at_run_time = true,
            .initial = "info",
            .choices = "error|warn|info|debug",
            .help = "The minimum severity of logged messages.",
        },
    [OPTION_PROBE] =
        {
            OF_SERVER(OPTION_ENUM),
            .name = "probe",
            .value_name = "PAGE",
            .choices = "live|ready|leader|voter",
            .help = "Instead of starting a server, request /health/PAGE from the local server that "
                    "runs with the same options, and print the response. In a container, the "
                    "options default to those of its first process. Exit status: 0 the check "
                    "passed; 1 it failed, or no server responded.",
        },
    [OPTION_TIMEOUT] =
        {
            .type = OPTION_MS,
            .owners = OWNERS_CONNECTED,
            NAMES(TIMEOUT, "timeout", "MS"),
            RANGE(1, MS_MAX),
            .initial = "5000",
            .tells_default = true,
            .help = "How long to try before a request fails: 5000 by default.",
            .other_owners = OWNER_IMPORT,
            .other_help = "How long to try before a request fails: 60000 by default.",
        },
    [OPTION_JSON] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_CLIENT | OWNER_BENCH | OWNER_INSPECT,
            NAMES(JSON, "json", NULL),
            .help = "Print each reply as one JSON object.",
            .other_owners = OWNER_INSPECT,
            .other_help = "Print one JSON object.",
        },
    [OPTION_RAW] = FLAG(OWNER_CLIENT, "raw", "Print keys and values unchanged, without escapes."),
    [OPTION_STDIN] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_CLIENT,
            .name = "stdin",
            .letter = 'x',
            .help = "Read the last argument of the command from standard input, byte for byte: "
                    "`put KEY -x < FILE`. `get KEY -x > FILE` writes the same bytes back.",
        },
    [OPTION_FILE] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_CLIENT,
            .name = "file",
            .value_name = "FILE",
            .help = "Execute the commands in this file, one per line. Like `kvapp client < FILE`, "
                    "but needs no shell.",
        },
    [OPTION_QUIET] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_CLIENT | OWNER_IMPORT | OWNER_EXPORT,
            NAMES(QUIET, "quiet", NULL),
            .letter = 'q',
            .help = "Print only results and errors: no greeting, no progress.",
            .other_owners = OWNER_IMPORT | OWNER_EXPORT,
            .other_help = "Print only the summary and errors.",
        },
    [OPTION_KEYSPACE] =
        {
            .type = OPTION_TEXT,
            .owners = OWNER_CLIENT,
            .name = "keyspace",
            .value_name = "NAME",
            .help = "Use this keyspace, like select in the shell: a Redis database from 0 to 15, "
                    "or etcd. Without it, the client uses database 0.",
        },
    [OPTION_LIMIT] =
        {
            .type = OPTION_U64,
            .owners = OWNER_LIST | OWNER_INSPECT | OWNER_WATCH,
            .name = "limit",
            .value_name = "N",
            RANGE(1, INT64_MAX),
            .help = "Print at most this many keys.",
            .other_owners = OWNER_INSPECT | OWNER_WATCH,
            .other_help = "Show at most this many entries.",
        },
    [OPTION_START] = TEXT(OWNER_RANGE, "start", "KEY", NULL, "Start at this key."),
    [OPTION_END] = TEXT(OWNER_RANGE, "end", "KEY", NULL, "Stop before this key."),
    [OPTION_VALUES] = FLAG(OWNER_LIST, "values", "Also print the values, like scan."),
    [OPTION_TTL] =
        {
            .type = OPTION_MS,
            .owners = OWNER_PUT | OWNER_PUT_IF,
            .name = "ttl",
            .value_name = "MS",
            RANGE(1, INT64_MAX),
            .help = "Expire the key after this time. Without it, the key never expires.",
        },
    [OPTION_IF_ABSENT] =
        FLAG(OWNER_PUT, "if-absent", "Store the value only if the key does not exist."),
    [OPTION_DRY_RUN] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_MEMBER | OWNER_QUARANTINE,
            .name = "dry-run",
            .help = "Show how the change would affect the quorum, without making it.",
            .other_owners = OWNER_QUARANTINE,
            .other_help =
                "Show which entries would be voided and what could be lost, and change nothing.",
        },
    [OPTION_EVEN_IF_APPLIED] = FLAG(OWNER_QUARANTINE, "even-if-applied",
                                    "Void the entry even if a member has already applied it."),
    [OPTION_FORCE] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_MEMBER | OWNER_BACKUP | OWNER_EXPORT | OWNER_MIGRATE,
            .name = "force",
            .help = "Make the change even if the cluster would lose its quorum, or if a "
                    "migration's rollback would lose writes.",
            .other_owners = OWNER_BACKUP | OWNER_EXPORT,
            .other_help = "Overwrite an existing file.",
        },
    [OPTION_EVERY] =
        {
            .type = OPTION_MS,
            .owners = OWNER_BACKUP,
            .name = "every",
            .value_name = "TIME",
            RANGE(1000, YEAR_MS),
            .help = "Write a new backup to the directory or bucket at this interval, such as 1h, "
                    "until Ctrl-C.",
        },
    [OPTION_KEEP] = COUNT(OWNER_BACKUP, "keep", "N", RANGE(1, INT64_MAX), NULL,
                          "Write the backup to the directory or bucket, and keep only the newest N "
                          "backups there. Other files are not deleted."),
    [OPTION_ONCE] = FLAG(OWNER_TOP, "once", "Print one report after a second, then exit."),
    [OPTION_LEARNER] = FLAG(OWNER_MEMBER, "learner",
                            "Keep the new member a learner: never promote it automatically."),
    [OPTION_YES] = FLAG(OWNER_RECOVER, "yes",
                        "Create the new cluster. Without it, recover only shows what it would do."),
    [OPTION_APPLY] = FLAG(OWNER_VERIFY, "apply",
                          "Also apply the log in memory, to find an entry that crashes servers."),
    [OPTION_SKIP] =
        {
            .type = OPTION_TEXT,
            .owners = OWNER_VERIFY | OWNER_RECOVER,
            .name = "skip",
            .value_name = "ENTRIES",
            .help = "Do not apply these log entries, such as 17 or 17-20,31. Their writes are "
                    "lost.",
        },
    [OPTION_NEW_REVISION] =
        {
            .type = OPTION_U64,
            .owners = OWNER_RESTORE,
            .name = "new-revision",
            .value_name = "N",
            RANGE(1, INT64_MAX / 1024),
            .help = "The revision at which the new cluster continues, the same for all members. "
                    "Defaults to the Unix time in microseconds on the member with the lowest id.",
        },
    [OPTION_DIR] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_CERT,
            .name = "dir",
            .value_name = "DIR",
            .initial = "certs",
            .help = "The directory for the certificates and keys.",
        },
    [OPTION_USER] =
        {
            .type = OPTION_TEXT,
            .owners = OWNERS_CONNECTED | OWNER_CERT,
            .gathered = OWNER_CERT,
            NAMES(USER, "user", "NAME"),
            .help = "Log in as this user. The password comes from $KVAPP_PASSWORD or "
                    "--password-file. If neither is set, the client prompts for it.",
            .other_owners = OWNER_CERT,
            .other_help = "Create a client certificate for this user. Can be repeated.",
        },
    [OPTION_PASSWORD_FILE] =
        {
            .type = OPTION_PATH,
            .owners = OWNERS_CONNECTED,
            NAMES(PASSWORD_FILE, "password-file", "FILE"),
            .help = "Read the password from the first line of this file.",
        },
    [OPTION_REPLACE_KEYS] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_IMPORT | OWNER_MIGRATE,
            .name = "replace",
            .help = "Overwrite existing keys and function libraries. By default, they are left "
                    "unchanged.",
            .other_owners = OWNER_MIGRATE,
            .other_help = "Delete the cluster's data and start with a full sync. Required if the "
                          "cluster is not empty, or if an earlier migration has failed.",
        },
    [OPTION_SKIP_MODULES] =
        FLAG(OWNER_IMPORT, "skip-modules",
             "Skip keys of Redis module types, such as JSON documents, without an error. Without "
             "it, import still loads the other keys, but exits with status 3."),
    [OPTION_CHECK] =
        FLAG(OWNER_MIGRATE, "check", "List what would prevent the migration, and change nothing."),
    [OPTION_VERIFY] =
        FLAG(OWNER_MIGRATE, "verify", "Compare the source with the cluster. Writes can continue."),
    [OPTION_CUT_OVER] =
        FLAG(OWNER_MIGRATE, "cut-over",
             "Finish a running migration: the cluster accepts writes instead of the source."),
    [OPTION_ONE_WAY] =
        FLAG(OWNER_MIGRATE, "one-way",
             "With --cut-over: only block writes at the old Redis, instead of making it a replica "
             "of the cluster. Use it if Redis cannot connect to the cluster."),
    [OPTION_ROLL_BACK] =
        FLAG(OWNER_MIGRATE, "roll-back",
             "Reverse a cut-over: the old Redis accepts writes, and the cluster follows it again."),
    [OPTION_SOURCE_USER] =
        {
            .type = OPTION_TEXT,
            .owners = OWNER_MIGRATE,
            NAMES(SOURCE_USER, "source-user", "NAME"),
            .help = "Log in to the source as this user, unless the URL names one.",
        },
    [OPTION_SOURCE_PASSWORD_FILE] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_MIGRATE,
            NAMES(SOURCE_PASSWORD_FILE, "source-password-file", "FILE"),
            .help = "Read the source's password from the first line of this file, instead of the "
                    "URL or $KVAPP_SOURCE_PASSWORD.",
        },
    [OPTION_SOURCE_TLS_CA] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_MIGRATE,
            NAMES(SOURCE_TLS_CA, "source-tls-ca", "FILE"),
            .help = "The CA certificates for verifying the source. Defaults to the system trust "
                    "store.",
        },
    [OPTION_SOURCE_TLS_CERT] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_MIGRATE,
            NAMES(SOURCE_TLS_CERT, "source-tls-cert", "FILE"),
            .help = "The client certificate for the source.",
        },
    [OPTION_SOURCE_TLS_KEY] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_MIGRATE,
            NAMES(SOURCE_TLS_KEY, "source-tls-key", "FILE"),
            .help = "The unencrypted private key for --source-tls-cert.",
        },
    [OPTION_PSYNC_COMMAND] = TEXT(OWNER_MIGRATE, "psync-command", "NAME", "PSYNC",
                                  "The name of PSYNC at a source that has renamed it."),
    [OPTION_SCAN] =
        FLAG(OWNER_MIGRATE, "scan",
             "Follow a Redis that refuses PSYNC, with SCAN and keyspace events. This cannot "
             "resume, and does not keep transactions atomic."),
    [OPTION_BACKUP] =
        {
            .type = OPTION_PATH,
            .owners = OWNER_EXPORT,
            .name = "backup",
            .value_name = "FILE",
            .help = "Read the keys from this `kvapp client backup` file instead of a cluster.",
        },
    [OPTION_TARGET] =
        {
            .type = OPTION_ENUM,
            .owners = OWNER_EXPORT,
            .name = "target",
            .value_name = "VERSION",
            .initial = "redis-7.0",
            .choices = "redis-7.0|redis-7.4|valkey-9.0",
            .help = "The oldest server that must load the file. Every later Redis and every Valkey "
                    "loads redis-7.0, but only the other two keep the TTLs of hash fields.",
        },
    [OPTION_DAYS] = COUNT(OWNER_CERT, "days", "N", RANGE(1, 3650), "365",
                          "How long new certificates are valid."),
    [OPTION_NAMES] =
        {
            .type = OPTION_TEXT,
            .owners = OWNER_CERT,
            .name = "names",
            .value_name = "LIST",
            .help = "Additional host names and IP addresses for server certificates, such as "
                    "db.example,*.db.example,10.0.0.9. A certificate that lacks one is renewed, "
                    "and keeps its existing names.",
        },
    [OPTION_CLIENTS] =
        COUNT(OWNER_BENCH, "clients", "N", RANGE(1, 10000), "50",
              "The number of clients. Each has its own connections and its own session."),
    [OPTION_REQUESTS] = COUNT(OWNER_BENCH, "requests", "N", RANGE(1, 1000000000000), "100000",
                              "The total number of requests across all clients."),
    [OPTION_KEY_SPACE] = COUNT(OWNER_BENCH, "key-space", "N", RANGE(1, 100000000), "10000",
                               "The number of distinct keys. Every request picks one at random."),
    [OPTION_VALUE_SIZE] =
        {
            .type = OPTION_BYTES,
            .owners = OWNER_BENCH,
            .name = "value-size",
            .value_name = "BYTES",
            .max = MIB,
            .initial = "100",
            .help = "The size of each value.",
        },
    [OPTION_PIPELINE] = COUNT(OWNER_BENCH, "pipeline", "N", RANGE(1, 4096), "1",
                              "How many requests each client keeps in flight."),
    [OPTION_SEED] =
        {
            .type = OPTION_U64,
            .owners = OWNER_BENCH | OWNER_SIM,
            .name = "seed",
            .value_name = "N",
            .max = INT64_MAX,
            .initial = "1",
            .help = "The same seed gives the same keys in the same order.",
            .other_owners = OWNER_SIM,
            .other_help = "Run this seed. The same seed always gives the same run.",
        },
    [OPTION_SEEDS] = TEXT(OWNER_SIM, "seeds", "A..B", NULL, "Run all seeds from A to B."),
    [OPTION_FOR] = COUNT(OWNER_SIM, "for", "SECONDS", RANGE(1, 10000000), NULL,
                         "Run random seeds for this long, or with --seeds, the seeds from A on."),
    [OPTION_NODES] = COUNT(OWNER_SIM, "nodes", "N", RANGE(1, 5), NULL,
                           "The number of servers. Without it, each seed picks 1, 3 or 5."),
    [OPTION_DURATION] = COUNT(OWNER_SIM, "duration", "SECONDS", RANGE(1, 100000), "60",
                              "The simulated time in which faults happen. Afterwards the run "
                              "continues without faults, until the cluster has recovered."),
    [OPTION_FAULTS] =
        TEXT(OWNER_SIM, "faults", "LIST", "all",
             "The kinds of faults that a seed may pick: all, none, or some of power, kill, "
             "stop, pause, partition, cut-off, link, reset, accept, slow-disk, stall, "
             "io-error, full-disk, rot, clock, jump, client, membership, transfer, wipe, "
             "upgrade, unmount, memory, crash."),
    [OPTION_BEYOND] = FLAG(OWNER_SIM, "beyond",
                           "Let any number of disks fail, not only a minority. The cluster may "
                           "then stop, but every reply must still be correct."),
    [OPTION_CRASH_POINT] =
        COUNT(OWNER_SIM, "crash-point", "N", RANGE(1, INT64_MAX), NULL,
              "One server loses power at this point of the run. Each event of the run has "
              "one point for each server."),
    [OPTION_CRASH_POINTS] = FLAG(OWNER_SIM, "crash-points",
                                 "Run the seed once for each of its crash points. Best with a "
                                 "short --duration and --faults none."),
    [OPTION_TRACE] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_CLIENT | OWNER_SIM,
            .name = "trace",
            .help = "After each command, print what the server did for it, and when.",
            .other_owners = OWNER_SIM,
            .other_help = "Print everything that happens in the run of one seed.",
        },
    [OPTION_JOBS] = COUNT(OWNER_SIM, "jobs", "N", RANGE(1, 64), NULL,
                          "The number of processes. Defaults to one per CPU."),
    [OPTION_SHRINK] = FLAG(OWNER_SIM, "shrink",
                           "When a seed fails, find the fewest faults and the shortest duration "
                           "with which it still fails."),
    [OPTION_WATCH] =
        FLAG(OWNER_SIM, "watch",
             "Show one cluster on a web page, slowed down, with buttons for faults and a timeline "
             "for rewinding. With --seed, it starts with the last seconds of that run."),
    [OPTION_SCENE] = TEXT(OWNER_SIM, "scene", "NAME", "election",
                          "With --watch, the initial scene: election, split-vote, cut-off, "
                          "figure-8, snapshot, damage, members or five."),
    [OPTION_PORT] =
        COUNT(OWNER_SIM, "port", "N", RANGE(0, 65535), "0",
              "With --watch, the port on 127.0.0.1 that serves the page; 0: any free port."),
    [OPTION_ENTRIES] = FLAG(OWNER_INSPECT, "entries",
                            "Show all log entries. Without --entries, --from or --to, only the "
                            "last five are shown, or the number set by --limit."),
    [OPTION_FROM] =
        {
            .type = OPTION_U64,
            .owners = OWNER_INSPECT | OWNER_WATCH,
            .name = "from",
            .value_name = "INDEX",
            RANGE(1, INT64_MAX),
            .help = "Show the entries from this index on.",
            .other_owners = OWNER_WATCH,
            .other_help = "Start at this revision instead of with the next change.",
        },
    [OPTION_TO] = COUNT(OWNER_INSPECT, "to", "INDEX", RANGE(1, INT64_MAX), NULL,
                        "Show the entries up to this index."),
    [OPTION_VERBOSE] =
        {
            .type = OPTION_FLAG,
            .owners = OWNER_SERVER | OWNER_CLIENT,
            NAMES(VERBOSE, "verbose", NULL),
            .letter = 'v',
            .at_run_time = true,
            .help = "Also log Raft decisions.",
            .other_owners = OWNER_CLIENT,
            .other_help =
                "After each command, print the current leader and how long the command took.",
        },
    [OPTION_HELP] =
        {
            .type = OPTION_FLAG,
            .owners = OWNERS_ALL,
            .name = "help",
            .letter = 'h',
            .help = "Print this help.",
        },
    [OPTION_VERSION] = FLAG(OWNERS_ALL, "version", "Print the version."),
};
