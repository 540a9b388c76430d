/*
 * The options of `kvapp server`, one row each, in the order of the help:
 *
 *     SERVER_OPTION(ID, name, type, placeholder, help group, other members of struct option...)
 *     SHARED_OPTION(ID, name, type, placeholder, help group, other subcommands, other members...)
 *
 * A row defines the id OPTION_ID, the flag --name, the variable KVAPP_ID, the key in the
 * configuration file, the name in CONFIG GET, and the help. `./dev docs` then updates the reference
 * and the Helm chart's list of options. A row may also have:
 *
 *     FIELD(member)    The member of struct kvapp_node_options that gets the value. Embedders get
 *                      the row's default and range check, too. A text is only borrowed, so
 *                      node_config_init must copy it.
 *     RANGE(min, max)  The valid numbers.
 *     .at_run_time     CONFIG SET and SIGHUP change the option. The running node gets the new
 *                      number, choice or flag in its field.
 *     CLUSTER_WIDE     The value is replicated. Its row in store/values/settings.c decides what the
 *                      log may contain.
 *     .is_new          Required in each new row, unless it is cluster-wide.
 *
 * There is no include guard: option_table.h expands the rows to ids, option_table.c to the table.
 */

/* The formatter would run the name, the properties and the help of a row together. */
/* clang-format off */

SHARED_OPTION(CONFIG, "config", OPTION_PATH, "FILE", GROUP_COMMON,
    OWNER_RESTORE | OWNER_RESET_ADMIN | OWNERS_CONNECTED,
    .help = "A configuration file with one server option per line, such as data-dir = "
            "/var/lib/kvapp. The environment and the command line override it. Check it with "
            "`kvapp config check FILE`.",
    .other_owners = OWNERS_CONNECTED,
    .other_help = "The file with the cluster's addresses, CA and login. Defaults to "
                  "~/.config/kvapp/admin.conf, which `kvapp init` writes. A server's "
                  "configuration file also works, but has no login.")

SHARED_OPTION(NODE_ID, "node-id", OPTION_U64, "N", GROUP_CLUSTER,
    OWNER_RESTORE | OWNER_CLIENT_CONFIG,
    RANGE(1, INT64_MAX / 100),
    .help = "The id of this server in --cluster. Not needed if --bind is listed there.",
    .other_owners = OWNER_CLIENT_CONFIG,
    .other_help = "Apply to this server only. By default, the command applies to all members.")

SHARED_OPTION(BIND, "bind", OPTION_ADDRESS, "HOST:PORT", GROUP_COMMON,
    OWNER_RESTORE | OWNER_RECOVER,
    .help = "The address at which the other members reach this server. By default, the server "
            "takes its address from --cluster, or uses 127.0.0.1:8080 if there is no --cluster.",
    .other_owners = OWNER_RECOVER,
    .other_help = "The address at which new members will reach the recovered server. Defaults to "
                  "the address stored in the data directory.")

SERVER_OPTION(LISTEN, "listen", OPTION_ADDRESS, "HOST:PORT", GROUP_CLUSTER,
    FIELD(listen),
    .help = "The address to listen on if it differs from --bind, such as 0.0.0.0:8080 in a "
            "container. Clients are served on this port plus --client-port-offset. Defaults to "
            "--bind.")

SHARED_OPTION(CLUSTER, "cluster", OPTION_MEMBERS, "LIST", GROUP_COMMON,
    OWNERS_CONNECTED | OWNER_RESTORE | OWNER_CERT,
    .help = "The addresses of all members, the same list for servers and clients. Either A,B,C for "
            "node ids 1, 2 and 3, or 1=A,2=B,3=C. If no address has a port, all use 8080. "
            "A slash separates the lists of shards. "
            "Without this option, a server starts a single-node cluster, and `kvapp client` checks "
            "~/.config/kvapp/admin.conf and /etc/kvapp/kvapp.conf, and then connects to the server "
            "at 127.0.0.1:8080.",
    .other_owners = OWNER_CERT,
    .other_help = "The servers, as for `kvapp server`. Each host gets a certificate. Defaults to "
                  "127.0.0.1.")

SERVER_OPTION(JOIN, "join", OPTION_ADDRESS, "HOST:PORT", GROUP_COMMON,
    .help = "Start a new server that joins the cluster of the member at this address (its "
            "--bind). Needs --node-id and --bind, and no --cluster. Add the server with `client "
            "member add` as well.")

SERVER_OPTION(MACHINE, "machine", OPTION_ADDRESS, "HOST:PORT", GROUP_CLUSTER,
    .is_new = true,
    .help = "The machine's name, in a file that `kvapp client` has written for a new machine. The "
            "service then runs the members that the cluster assigns to this machine. It finds the "
            "cluster through --cluster.")

SERVER_OPTION(RESTORE_ONTO, "restore-onto", OPTION_TEXT, "HOSTS", GROUP_CLUSTER,
    .is_new = true,
    .help = "In a file of `kvapp init --restore`: the machines on which `kvapp restore` places the "
            "members, unless the backup is from these machines.")

SERVER_OPTION(REPLACE_LOST, "replace-lost", OPTION_FLAG, NULL, GROUP_CLUSTER,
    .help = "For servers that keep their names but may lose their disks, as in Kubernetes. If the "
            "data directory is empty, the server replaces the member that has its --bind, under a "
            "new id, as soon as all other members are healthy. With --shard and --founding manual, "
            "it also joins a split that names its --bind.")

SERVER_OPTION(FOUNDING, "founding", OPTION_ENUM, "MODE", GROUP_CLUSTER,
    FIELD(founding), .is_new = true, .choices = "automatic|manual",
    .help = "When servers found a new cluster, which always needs every server in --cluster to be "
            "connected and empty. With manual, they also wait for `kvapp client found`, so "
            "unmounted disks cannot start an empty cluster. The default is manual for the files of "
            "`kvapp init`, and if the server has a record of earlier data. Otherwise it is "
            "automatic.")

SERVER_OPTION(AWAIT_SPLIT, "await-split", OPTION_FLAG, NULL, GROUP_CLUSTER,
    .is_new = true,
    .help = "Obsolete: the same as --founding manual.")

SERVER_OPTION(ADDED_SHARDS, "added-shards", OPTION_MEMBERS, "LIST", GROUP_CLUSTER,
    FIELD(added_shards), .is_new = true,
    .help = "Obsolete: without --shard, any list has the effect of --founding manual.")

SHARED_OPTION(WITNESS, "witness", OPTION_FLAG, NULL, GROUP_CLUSTER,
    OWNER_INIT | OWNER_MEMBER | OWNER_SHARD | OWNER_RESTORE,
    .is_new = true, .gathered = OWNER_INIT | OWNER_SHARD | OWNER_RESTORE,
    .other_owners = OWNER_INIT | OWNER_MEMBER | OWNER_SHARD | OWNER_RESTORE,
    .other_help = "Put this before a new server's address to make it a witness, which votes and "
                  "stores the log, but needs little memory and serves no clients.",
    .help = "Run as a witness: a member that votes and stores the log and snapshots, but never "
            "loads the data or serves clients. It needs as much disk space as other members, but "
            "only 64 MiB of memory. To convert a member, restart it with or without this option.")

SHARED_OPTION(SHARD, "shard", OPTION_U64, "N", GROUP_CLUSTER,
    OWNERS_CONNECTED | OWNER_RESTORE | OWNER_RECOVER | OWNER_RESET_ADMIN | OWNER_REWIND |
        OWNER_CONFIG,
    RANGE(0, SHARDS_MAX - 1), .is_new = true,
    .help = "The number of the shard that this server belongs to, from 0. A new shard serves no "
            "keys until you run `kvapp client shard assemble` or `shard split`.",
    .other_owners = OWNERS_CONNECTED | OWNER_RESTORE | OWNER_RECOVER | OWNER_RESET_ADMIN |
                    OWNER_REWIND | OWNER_CONFIG,
    .other_help = "In a sharded cluster, work on this shard only.")

SHARED_OPTION(DATA_DIR, "data-dir", OPTION_PATH, "PATH", GROUP_COMMON,
    OWNER_RESTORE | OWNER_RECOVER | OWNER_RESET_ADMIN,
    FIELD(data_dir), .gathered = OWNER_RECOVER, .initial = "./data",
    .help = "The directory for the server's log, snapshots, term and vote. In a configuration "
            "file, auto means the directory data next to kvapp.conf, data-NAME next to NAME.conf, "
            "or the service's directory for a file in /etc/kvapp.",
    .other_owners = OWNER_RECOVER,
    .other_help = "Equivalent to the DIR argument.")

SERVER_OPTION(TIMING_MODE, "timing-mode", OPTION_ENUM, "MODE", GROUP_TIMING,
    .initial = "fast", .choices = "fast|debug|demo",
    .help = "Defaults for the delays and timeouts below. fast is for production. debug and demo "
            "are slow enough to watch, and turn on --verbose. For fast, debug and demo: event "
            "loop delay 10, 100, 1000 ms; heartbeat interval 50, 500, 2000 ms; election timeout "
            "150-300, 1500-3000, 5000-10000 ms; network delay 0, 50, 500 ms; client delay 0, 25, "
            "200 ms.")

OPTION(FAST_MODE, "fast-mode", OPTION_SHORT_FORM, NULL, OWNER_SERVER,
    .group = GROUP_TIMING, TIMING_MODE_FLAG("fast"))

OPTION(DEBUG_MODE, "debug-mode", OPTION_SHORT_FORM, NULL, OWNER_SERVER,
    .group = GROUP_TIMING, TIMING_MODE_FLAG("debug"))

OPTION(DEMO_MODE, "demo-mode", OPTION_SHORT_FORM, NULL, OWNER_SERVER,
    .group = GROUP_TIMING, TIMING_MODE_FLAG("demo"))

SERVER_OPTION(EVENT_LOOP_DELAY, "event-loop-delay", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.event_loop_ms), RANGE(1, MS_MAX),
    .help = "In fast mode, the precision of timeouts. In debug and demo mode, the server pauses "
            "this long between event loop iterations.")

SERVER_OPTION(HEARTBEAT_INTERVAL, "heartbeat-interval", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.heartbeat_ms), RANGE(1, MS_MAX),
    .help = "How often the leader sends heartbeats. Must be less than --election-timeout-min.")

SERVER_OPTION(ELECTION_TIMEOUT_MIN, "election-timeout-min", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.election_min_ms), RANGE(1, MS_MAX),
    .help = "A follower that has not heard from a leader for this long may start an election. "
            "Must be less than --election-timeout-max.")

SERVER_OPTION(ELECTION_TIMEOUT_MAX, "election-timeout-max", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.election_max_ms), RANGE(1, MS_MAX),
    .help = "Each follower picks a random election timeout between the minimum and this.")

SERVER_OPTION(NETWORK_DELAY, "network-delay", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.network_delay_ms), RANGE(0, MS_MAX), .at_run_time = true,
    .help = "Delay every message to another member by this much.")

SERVER_OPTION(CLIENT_DELAY, "client-delay", OPTION_MS, "MS", GROUP_TIMING,
    FIELD(timing.client_delay_ms), RANGE(0, MS_MAX), .at_run_time = true,
    .help = "Delay every reply to a client by this much.")

SHARED_OPTION(CLIENT_PORT_OFFSET, "client-port-offset", OPTION_U64, "N", GROUP_CLUSTER,
    OWNERS_CONNECTED | OWNER_RESTORE,
    FIELD(client_port_offset), RANGE(1, 65534), .initial = "1000",
    .help = "Clients connect to a server's --bind port plus this number.")

SHARED_OPTION(IO, "io", OPTION_ENUM, "KIND", GROUP_CLUSTER, OWNERS_CONNECTED,
    FIELD(io), .initial = "auto", .choices = "auto|uring|portable",
    .help = "The I/O backend: io_uring, or libuv (portable), which also works where io_uring is "
            "blocked. auto uses io_uring if it is available.")

SERVER_OPTION(NETWORK_THREADS, "network-threads", OPTION_U64, "N", GROUP_CLUSTER,
    FIELD(network_threads), RANGE(0, 64), .off = "auto", .initial = "auto",
    .help = "The number of threads that handle I/O and TLS for client connections. auto uses half "
            "of the available CPU cores, at most 8, and none with one or two cores.")

SERVER_OPTION(COMMAND_TIME_LIMIT, "command-time-limit", OPTION_MS, "MS", GROUP_CLUSTER,
    FIELD(command_time_limit_ms), RANGE(0, MS_MAX), .initial = "60000", .at_run_time = true,
    .help = "A command or transaction fails without any effect if its estimated CPU time exceeds "
            "this limit. For writes, the leader's value applies. 0: no limit.")

SERVER_OPTION(CLOCK_JUMP_WAIT, "clock-jump-wait", OPTION_MS, "MS", GROUP_CLUSTER,
    FIELD(clock_jump_wait_ms), RANGE(0, MS_MAX), .initial = "600000", .is_new = true,
    .help = "If the clock is more than 90 days ahead of the log, wait this long for it to be "
            "corrected before cluster time follows it. 0: follow it immediately.")

SHARED_OPTION(WATCHDOG, "watchdog", OPTION_MS, "MS", GROUP_MONITORING,
    OWNER_VERIFY | OWNER_RECOVER | OWNER_REWIND | OWNER_UNDO,
    FIELD(watchdog_ms), RANGE(0, YEAR_MS), .initial = "60000",
    .help = "Abort the server, and so quarantine the command, when one command exceeds its "
            "estimated CPU time by this much, or runs for a sixth of this without yielding. A "
            "value below both the default and the initial --command-time-limit limits the "
            "command's total CPU time. 0: never.",
    .other_owners = OWNER_VERIFY | OWNER_RECOVER | OWNER_REWIND | OWNER_UNDO,
    .other_help = "An entry that uses this much CPU time counts as an infinite loop. 0: no limit.")

SHARED_OPTION(READS, "reads", OPTION_ENUM, "HOW", GROUP_CLUSTER, OWNER_CLIENT | OWNER_BENCH,
    FIELD(reads), .initial = "default", .choices = "default|leader|linearizable|lease|stale",
    .help = "The default read mode. Followers still serve Redis and etcd reads. leader: only "
            "the leader replies, after a majority has confirmed its leadership. linearizable: any "
            "server replies, after asking the leader for the latest commit index. lease: the "
            "leader replies immediately. This requires clocks that run at the same rate, and all "
            "servers must be started with it. default: the same as leader. stale is only for "
            "clients.",
    .other_owners = OWNER_CLIENT | OWNER_BENCH,
    .other_help = "Which server serves reads. leader: the leader, after a majority has confirmed "
                  "its leadership. linearizable: any server, after asking the leader for the "
                  "latest commit index. lease: the leader, immediately, if the servers were "
                  "started with --reads lease. stale: any server, immediately, possibly with an "
                  "old value. default: the server's --reads mode.")

SERVER_OPTION(SCRIPT_TIME_LIMIT, "script-time-limit", OPTION_MS, "MS", GROUP_REDIS,
    FIELD(script_time_limit_ms), RANGE(0, MS_MAX), .initial = "5000", .at_run_time = true,
    .is_new = true,
    .help = "A script, a function or a transaction that calls one is stopped without any effect "
            "after this much CPU time. Other writes wait while it runs. The leader's value "
            "applies. 0: no limit.")

SERVER_OPTION(REDIS_WRITES, "redis-writes", OPTION_ENUM, "HOW", GROUP_REDIS,
    FIELD(redis_writes), .initial = "forward", .choices = "forward|moved|refuse",
    .at_run_time = true,
    .help = "How a server that is not the leader handles writes from Redis clients: forward them "
            "to the leader, reply MOVED with the leader's address (moved), or READONLY (refuse).")

SERVER_OPTION(REDIS_MODE, "redis-mode", OPTION_ENUM, "MODE", GROUP_REDIS,
    FIELD(redis_mode), .initial = "both", .choices = "both|cluster|standalone", .at_run_time = true,
    .help = "Whether Redis clients see a Redis Cluster with one shard, or standalone servers, "
            "where CLUSTER is an error. both: a cluster, except for clients that check redis_mode "
            "in INFO, and would disable features. A shard's direct port ignores it.")

SERVER_OPTION(REDIS_ROLE, "redis-role", OPTION_ENUM, "ROLE", GROUP_REDIS,
    FIELD(redis_role), .initial = "actual", .choices = "actual|master", .at_run_time = true,
    .help = "The role that a server reports to Redis clients. actual: the leader is a master, and "
            "the others are replicas. master: every server is a master, for applications that "
            "only connect to masters.")

SERVER_OPTION(REDIS_VERSION, "redis-version", OPTION_TEXT, "X.Y.Z", GROUP_REDIS,
    FIELD(redis_version),
    .help = "The Redis version that INFO and HELLO announce, for clients that enable features by "
            "version. It changes no command or reply. Defaults to 8.4.0 or 7.0.15, according to "
            "--redis-compatibility.")

SERVER_OPTION(ANNOUNCE_HOST, "announce-host", OPTION_TEXT, "HOST", GROUP_REDIS,
    FIELD(announce_host), .is_new = true,
    .help = "The host at which Redis clients are told to find this server, if NAT is in between.")

SERVER_OPTION(ANNOUNCE_PORT, "announce-port", OPTION_U64, "N", GROUP_REDIS,
    FIELD(announce_port), RANGE(0, 65535), .initial = "0", .is_new = true,
    .help = "The client port that Redis clients are told. 0: the actual one.")

SERVER_OPTION(ANNOUNCE_DIRECT_PORT, "announce-direct-port", OPTION_U64, "N", GROUP_REDIS,
    FIELD(announce_direct_port), RANGE(0, 65535), .initial = "0", .is_new = true,
    .help = "The direct port that they are told. 0: that client port plus --direct-port-offset.")

SERVER_OPTION(ENABLE_DEBUG_COMMAND, "enable-debug-command", OPTION_ENUM, "WHO", GROUP_SECURITY,
    FIELD(debug_command), .initial = "no", .choices = "no|yes|local",
    .help = "Who can run DEBUG, which application tests use to stall a server or fill it with "
            "keys: nobody, any client with the ACL permission, or only such clients on this "
            "machine (local).")

SERVER_OPTION(CLIENTS_MAX, "clients-max", OPTION_U64, "N", GROUP_CLUSTER,
    FIELD(clients_max), RANGE(1, 1000000), .initial = "10000", .at_run_time = true,
    .help = "The maximum number of client connections. Further connections are closed immediately.")

SERVER_OPTION(CLIENT_TIMEOUT, "client-timeout", OPTION_MS, "MS", GROUP_CLUSTER,
    FIELD(client_timeout_ms), RANGE(0, INT64_MAX), .initial = "0", .at_run_time = true,
    .help = "Close the connection of a Redis client that is idle for this long, such as 300s or "
            "5m. Subscribers and blocked clients are exempt. 0: never.")

SERVER_OPTION(SEGMENT_SIZE, "segment-size", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(segment_size), RANGE(4 * MIB, 4 * GIB), .initial = "16M",
    .help = "The size of each Raft log segment file.")

SERVER_OPTION(CACHE_SIZE, "cache-size", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(cache_size), RANGE(1 * MIB, 64 * GIB), .initial = "8M",
    .help = "The size of the in-memory cache of recent log entries. The default shrinks to as "
            "little as 2M if maxmemory or the memory limit is below 1gb.")

SERVER_OPTION(MEMORY_MAX, "memory-max", OPTION_BYTES, "BYTES", GROUP_MEMORY,
    FIELD(memory_max), RANGE(1 * MIB, 1024 * 1024 * GIB), .off = "0", .at_run_time = true,
    .help = "The cluster rejects writes that need memory while this server uses more memory than "
            "this, such as 512M. If unset or 0, it rejects them while less than a tenth of the "
            "memory of the server's machine or cgroup is free.")

SERVER_OPTION(MAXMEMORY, "maxmemory", OPTION_TEXT, "BYTES", GROUP_COMMON,
    CLUSTER_WIDE, .initial = "0",
    .help = "The memory limit of all servers, in Redis's units, such as 256mb. It overrides their "
            "--memory-max, unless it is 0. This option is cluster-wide: the cluster applies a "
            "new value when a server starts with it, and keeps it until the option or a client "
            "changes it.")

SERVER_OPTION(MAXMEMORY_POLICY, "maxmemory-policy", OPTION_ENUM, "POLICY", GROUP_COMMON,
    CLUSTER_WIDE, .initial = "noeviction",
    .choices = "noeviction|allkeys-lru|allkeys-lfu|allkeys-random|volatile-lru|volatile-lfu|"
               "volatile-random|volatile-ttl",
    .help = "Which keys the cluster evicts when memory is full. noeviction refuses writes "
            "instead. The volatile policies evict only keys with an expiry.")

SERVER_OPTION(MAXMEMORY_SAMPLES, "maxmemory-samples", OPTION_U64, "N", GROUP_MEMORY,
    CLUSTER_WIDE, RANGE(1, INT32_MAX), .initial = "5",
    .help = "How many keys the cluster samples for each eviction.")

SERVER_OPTION(LFU_LOG_FACTOR, "lfu-log-factor", OPTION_U64, "N", GROUP_MEMORY,
    CLUSTER_WIDE, RANGE(0, INT32_MAX), .initial = "10",
    .help = "How slowly a key's access counter grows under an LFU policy.")

SERVER_OPTION(LFU_DECAY_TIME, "lfu-decay-time", OPTION_U64, "MINUTES", GROUP_MEMORY,
    CLUSTER_WIDE, RANGE(0, INT32_MAX), .initial = "1",
    .help = "The idle time after which a key's access counter is decremented. 0: never.")

SERVER_OPTION(NOTIFY_KEYSPACE_EVENTS, "notify-keyspace-events", OPTION_TEXT, "CLASSES", GROUP_REDIS,
    CLUSTER_WIDE,
    .help = "Which keyspace events the cluster publishes, as Redis flags, such as KEA or Ex. An "
            "empty value turns them off.")

SERVER_OPTION(CHANGES_STREAM, "changes-stream", OPTION_TEXT, "KEY", GROUP_REDIS,
    CLUSTER_WIDE,
    .help = "The key of the change stream, which gets an entry for each change to a key. An empty "
            "value turns it off.")

SERVER_OPTION(CHANGES_STREAM_LENGTH, "changes-stream-length", OPTION_U64, "N", GROUP_REDIS,
    CLUSTER_WIDE, RANGE(1, INT64_MAX), .initial = "100000",
    .help = "How many entries the change stream keeps.")

SERVER_OPTION(SEARCH_DEFAULT_DIALECT, "search-default-dialect", OPTION_U64, "N", GROUP_REDIS,
    CLUSTER_WIDE, RANGE(1, 4), .initial = "1",
    .help = "The dialect of search queries that have no DIALECT option.")

SERVER_OPTION(SEARCH_TIMEOUT, "search-timeout", OPTION_U64, "MS", GROUP_REDIS,
    CLUSTER_WIDE, RANGE(0, INT32_MAX), .initial = "5000",
    .help = "The estimated CPU time after which a search without a TIMEOUT fails. 0: no limit.")

SERVER_OPTION(REDIS_COMPATIBILITY, "redis-compatibility", OPTION_ENUM, "VERSION", GROUP_REDIS,
    CLUSTER_WIDE, .initial = "8.4", .choices = "7.0|8.4",
    .help = "The Redis version that the cluster reports, and whose reply formats it uses. All "
            "commands are available with both. An upgrade keeps the cluster's present value.")

SERVER_OPTION(JSON_EMPTY_DOCUMENTS, "json-empty-documents", OPTION_ENUM, "ACTION", GROUP_REDIS,
    CLUSTER_WIDE, .initial = "delete", .choices = "delete|keep",
    .help = "What JSON.DEL does with a document whose last member or element it removes. Redis 8 "
            "deletes the key. Redis Stack and Valkey keep it.")

SERVER_OPTION(CHECK_SLOTS, "check-slots", OPTION_ENUM, "MODE", GROUP_REDIS,
    CLUSTER_WIDE, .initial = "off", .choices = "off|count|enforce",
    .help = "Prepares a cluster for shards. count: record the requests that would fail with "
            "shards, for `kvapp client shard check`. enforce: also treat Redis clients as a "
            "cluster with one shard does. Shards ignore it.")

SERVER_OPTION(DIRECT_PORT_OFFSET, "direct-port-offset", OPTION_U64, "N", GROUP_REDIS,
    CLUSTER_WIDE, RANGE(0, 65534), .initial = "0",
    .help = "The direct port, for Redis Cluster clients, is the client port plus N. 0: none, so "
            "each client port serves only its shard. The first shards set 3000 if this is unset.")

SERVER_OPTION(REQUIREPASS, "requirepass", OPTION_TEXT, "PASSWORD", GROUP_SECURITY,
    CLUSTER_WIDE,
    .help = "The password of the default user. An empty value removes it. Other users of the "
            "machine can see command lines, so prefer --requirepass-file.")

SERVER_OPTION(REQUIREPASS_FILE, "requirepass-file", OPTION_PATH, "FILE", GROUP_COMMON,
    .at_run_time = true,
    .help = "Read --requirepass from the first non-empty line of this file.")

SERVER_OPTION(INITIAL_ADMIN, "initial-admin", OPTION_TEXT, "NAME:HASH", GROUP_SECURITY,
    FIELD(initial_admin), .is_new = true,
    .help = "Require a login from the start. A cluster that has no users yet gets this user with "
            "all permissions, and its default user is disabled. HASH is the SHA-256 of the "
            "password in hexadecimal. Once the cluster has users, the option changes nothing. Set "
            "it on all servers, instead of --requirepass.")

SERVER_OPTION(INITIAL_PASSWORD_FILE, "initial-password-file", OPTION_PATH, "FILE", GROUP_SECURITY,
    .is_new = true,
    .help = "The password that the default user of a new cluster gets. If the file is missing, the "
            "first server of a new cluster generates it. Ignored with --requirepass, "
            "--initial-admin or --protected-mode no. The container image sets this option.")

SERVER_OPTION(PROTECTED_MODE, "protected-mode", OPTION_ENUM, "MODE", GROUP_SECURITY,
    FIELD(protected_mode), .choices = "no|yes", .initial = "yes", .at_run_time = true,
    .is_new = true,
    .help = "Whether users without a password are limited to loopback clients, and the peer port "
            "to the members' hosts. With `no`, anyone who can reach the server may be its "
            "administrator.")

SERVER_OPTION(HOLD_FEATURE_LEVEL, "hold-feature-level", OPTION_FLAG, NULL, GROUP_CLUSTER,
    FIELD(hold_feature_level), .at_run_time = true,
    .help = "Has no effect: requests that need a higher feature level are always refused until "
            "`kvapp client upgrade finish`.")

SERVER_OPTION(SNAPSHOT_ENTRIES, "snapshot-entries", OPTION_U64, "N", GROUP_STORAGE,
    FIELD(snapshot_entries), RANGE(1, INT64_MAX), .initial = "2000000", .at_run_time = true,
    .help = "Take a snapshot and compact the log after this many entries.")

SERVER_OPTION(SNAPSHOT_BYTES, "snapshot-bytes", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(snapshot_bytes), RANGE(1, 1024 * GIB), .initial = "64M", .at_run_time = true,
    .help = "Also take a snapshot when the log has grown by this much, and by at least the peak "
            "size of the data in memory since the older of the two snapshots. Growth is the size "
            "of the new entries, or a quarter of the bytes written to disk if that is larger.")

SERVER_OPTION(ARCHIVE_RETENTION, "archive-retention", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(archive_retention), RANGE(0, 1024 * 1024 * GIB), .initial = "4G", .at_run_time = true,
    .is_new = true,
    .help = "Retain up to this much log that `kvapp client backup --log-every` has not archived "
            "yet. Beyond it, or when the disk is nearly full, the log is compacted as usual, and "
            "the archive needs a new base backup.")

SERVER_OPTION(UNDO_RETENTION, "undo-retention", OPTION_MS, "MS", GROUP_STORAGE,
    FIELD(undo_retention_ms), RANGE(0, YEAR_MS), .initial = "3600000", .at_run_time = true,
    .is_new = true,
    .help = "Keep the log for at least this long, and a snapshot from before it, so that `kvapp "
            "undo` and `kvapp rewind` can use the data directory. A nearly full disk keeps less.")

SERVER_OPTION(UNDO_RETENTION_SIZE, "undo-retention-size", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(undo_retention_size), RANGE(0, 1024 * 1024 * GIB), .initial = "1G", .at_run_time = true,
    .is_new = true,
    .help = "--undo-retention applies only to the newest this many bytes of the log. It needs disk "
            "space for about twice as much, and for two more snapshots.")

SERVER_OPTION(SNAPSHOT_RATE, "snapshot-rate", OPTION_BYTES, "BYTES", GROUP_STORAGE,
    FIELD(snapshot_rate), RANGE(64 * 1024, 64 * GIB), .off = "auto", .initial = "auto",
    .at_run_time = true,
    .help = "The rate limit for sending a snapshot to another member, in bytes per second. auto "
            "sends as fast as the network and the disks allow, and slows down for clients.")

SERVER_OPTION(PRIORITY, "priority", OPTION_U64, "N", GROUP_CLUSTER,
    FIELD(priority), RANGE(0, 100), .initial = "1", .at_run_time = true,
    .help = "The leader transfers its leadership to a voter with a higher priority once that "
            "voter has caught up. A server with priority 0 leads only if no other voter can.")

SERVER_OPTION(HTTP_HOST, "http-host", OPTION_TEXT, "HOST", GROUP_MONITORING,
    FIELD(http_host),
    .help = "The listen address of the HTTP port, such as 0.0.0.0 for all IPv4 interfaces, or :: "
            "for IPv4 and IPv6. Defaults to 127.0.0.1, or to the --bind address if that is in "
            "127.0.0.0/8.")

SERVER_OPTION(HTTP_PORT, "http-port", OPTION_U64, "N", GROUP_MONITORING,
    FIELD(http_port), RANGE(0, 65535),
    .help = "The HTTP port for the web console, and for monitoring: /metrics, /health/live, "
            "/health/ready, /health/leader and /status. 0: disabled. Defaults to the --bind port "
            "plus 2000, if that is free. Browsers block some ports, such as 10080; then the port "
            "1000 higher serves the same pages.")

SERVER_OPTION(HTTP_URL, "http-url", OPTION_TEXT, "URL", GROUP_MONITORING,
    FIELD(http_url),
    .help = "The external URL of the HTTP port behind a proxy or an Ingress, such as "
            "https://example.com/kvapp/. The server then accepts requests for this host name and "
            "under this path.")

SERVER_OPTION(HTTP_NAMES, "http-names", OPTION_TEXT, "LIST", GROUP_MONITORING,
    FIELD(http_names),
    .help = "Additional host names that the HTTP port and the etcd gateway accept, such as "
            "db.example.com,*.lb.example.com. * allows every name. IP addresses and the names in "
            "the other options and in the certificate always work.")

SERVER_OPTION(HTTP_BROWSE, "http-browse", OPTION_ENUM, "WHO", GROUP_MONITORING,
    FIELD(http_browse), .initial = "auto", .choices = "auto|off|anywhere",
    .help = "Who may read keys on the web page. auto: users who type a password, and local "
            "browsers that reach the client port. anywhere: everybody who reaches the HTTP port, "
            "as on the client port.")

SERVER_OPTION(HTTP_EDIT, "http-edit", OPTION_ENUM, "no|yes", GROUP_MONITORING,
    FIELD(http_edit), .initial = "no", .choices = "no|yes", .is_new = true,
    .help = "Whether the web console may edit keys and run commands, with the permissions of its "
            "user. This needs TLS or a loopback address. `kvapp init` turns it on.")

SERVER_OPTION(ETCD_PORT, "etcd-port", OPTION_U64, "N", GROUP_COMMON,
    FIELD(etcd_port), RANGE(0, 65535), .initial = "0",
    .help = "A port for etcd clients, such as 2379, with gRPC, the JSON gateway, /version and "
            "/health. 0: disabled. gRPC also works on the client port.")

SERVER_OPTION(ETCD_PROGRESS_INTERVAL, "etcd-progress-interval", OPTION_MS, "MS", GROUP_ETCD,
    FIELD(etcd_progress_interval_ms), RANGE(100, YEAR_MS), .initial = "600000",
    .help = "How often an idle etcd watch gets a progress notification, if it requested "
            "notifications, such as 5s or 10m.")

SERVER_OPTION(ETCD_HISTORY, "etcd-history", OPTION_MS, "MS", GROUP_ETCD,
    FIELD(etcd_history_ms), RANGE(0, YEAR_MS), .initial = "3600000",
    .help = "The leader compacts etcd history that is older than this, such as 5m or 24h, once "
            "history uses --etcd-history-percent of the memory. 0: only clients compact.")

SERVER_OPTION(ETCD_HISTORY_PERCENT, "etcd-history-percent", OPTION_U64, "N", GROUP_ETCD,
    FIELD(etcd_history_percent), RANGE(0, 100), .initial = "10",
    .help = "The percentage of the memory for keys that etcd history may use before the leader "
            "compacts it. 0: always compact.")

SERVER_OPTION(ETCD_MAX_TXN_OPS, "etcd-max-txn-ops", OPTION_U64, "N", GROUP_ETCD,
    FIELD(etcd_max_txn_ops), RANGE(1, ETCD_LARGE_OPERATIONS_MAX), .initial = LIMIT("128", "8"),
    .help = "The maximum number of operations in an etcd transaction, like etcd's --max-txn-ops.")

SERVER_OPTION(ETCD_MAX_REQUEST_BYTES, "etcd-max-request-bytes", OPTION_BYTES, "BYTES", GROUP_ETCD,
    FIELD(etcd_max_request_bytes), RANGE(1024, ETCD_LARGE_REQUEST_SIZE_MAX),
    .initial = LIMIT("1536K", "9K"),
    .help = "The maximum size of an etcd request, like etcd's --max-request-bytes.")

SERVER_OPTION(ETCD_TOKEN_TTL, "etcd-token-ttl", OPTION_MS, "MS", GROUP_ETCD,
    FIELD(etcd_token_ttl_ms), RANGE(0, YEAR_MS), .initial = "300000",
    .help = "An etcd auth token expires when it has not been used for this long, such as 5m or "
            "1h. 0: never.")

SHARED_OPTION(TLS, "tls", OPTION_ENUM, "MODE", GROUP_SECURITY, OWNERS_CONNECTED,
    .choices = "off|allow|require", .alone = "require", .at_run_time = true,
    .help = "Whether connections are encrypted. `allow`: a server also accepts plaintext "
            "connections, for migrating a cluster to TLS. --tls alone means require. If this "
            "option is not set, a server with --tls-cert and a client with --tls-cert or --tls-ca "
            "require TLS.")

SHARED_OPTION(TLS_CERT, "tls-cert", OPTION_PATH, "FILE", GROUP_SECURITY, OWNERS_CONNECTED,
    .at_run_time = true,
    .help = "The server certificate, in PEM format. It must name the host in --bind. The server "
            "reloads this file, --tls-key and --tls-ca when they change.",
    .other_owners = OWNERS_CONNECTED,
    .other_help = "The client certificate, in PEM format, if the servers require one. `kvapp cert "
                  "--user NAME` creates it.")

SHARED_OPTION(TLS_KEY, "tls-key", OPTION_PATH, "FILE", GROUP_SECURITY, OWNERS_CONNECTED,
    .at_run_time = true,
    .help = "The unencrypted private key for --tls-cert. By default, the key is read from the "
            "certificate file.",
    .other_owners = OWNERS_CONNECTED,
    .other_help = "The unencrypted private key for --tls-cert. By default, the key is read from "
                  "the certificate file.")

SHARED_OPTION(TLS_CA, "tls-ca", OPTION_PATH, "FILE", GROUP_SECURITY, OWNERS_CONNECTED,
    .at_run_time = true,
    .help = "The CA certificates for verifying servers and clients. A server needs this option in "
            "a cluster, and with --tls-clients. A client defaults to the system trust store.")

SERVER_OPTION(TLS_CLIENTS, "tls-clients", OPTION_ENUM, "RULE", GROUP_SECURITY,
    .initial = "ignored", .choices = "ignored|optional|required", .at_run_time = true,
    .help = "Whether client certificates are ignored, verified if present (optional), or required.")

SERVER_OPTION(SLOWLOG_LOG_SLOWER_THAN, "slowlog-log-slower-than", OPTION_U64, "US",
    GROUP_MONITORING,
    FIELD(slowlog_us), RANGE(0, INT64_MAX), .off = "-1", .initial = "10000", .at_run_time = true,
    .help = "SLOWLOG keeps the requests that took longer than this many microseconds. -1: none.")

SERVER_OPTION(SLOWLOG_MAX_LEN, "slowlog-max-len", OPTION_U64, "N", GROUP_MONITORING,
    FIELD(slowlog_entries), RANGE(0, 1000000), .initial = "128", .at_run_time = true,
    .help = "How many requests SLOWLOG keeps.")

SERVER_OPTION(TRACKING_TABLE_MAX_KEYS, "tracking-table-max-keys", OPTION_U64, "N", GROUP_REDIS,
    FIELD(tracking_keys), RANGE(0, UINT32_MAX), .initial = "1000000", .at_run_time = true,
    .help = "The maximum number of keys that this server tracks for client-side caching (CLIENT "
            "TRACKING). Beyond that, the oldest keys are invalidated. 0: no limit.")

SERVER_OPTION(REPL_BACKLOG_SIZE, "repl-backlog-size", OPTION_BYTES, "BYTES", GROUP_REDIS,
    FIELD(repl_backlog_size), RANGE(1, INT64_MAX), .initial = "16M", .at_run_time = true,
    .help = "How much of the replication stream this server keeps, so that Redis replicas can "
            "resume without a full sync. Unused while the cluster has no replicas.")

SERVER_OPTION(LATENCY_MONITOR_THRESHOLD, "latency-monitor-threshold", OPTION_MS, "MS",
    GROUP_MONITORING,
    FIELD(latency_monitor_ms), RANGE(0, MS_MAX), .initial = "0", .at_run_time = true,
    .help = "LATENCY records events that took at least this long. 0: none.")

SERVER_OPTION(AUDIT, "audit", OPTION_PATH, "FILE", GROUP_SECURITY,
    .help = "Write an audit log to this file: logins, denied requests, changes to members, "
            "options and users, and the writes selected by --audit-keys. Each line is a JSON "
            "object. `-`: standard output; `journal`: the systemd journal; `syslog`: syslog.")

SERVER_OPTION(AUDIT_KEYS, "audit-keys", OPTION_TEXT, "PREFIXES", GROUP_SECURITY,
    FIELD(audit_keys),
    .help = "--audit also records writes to keys with these prefixes, such as user:,session:. `*` "
            "matches all keys.")

SERVER_OPTION(LOG_FORMAT, "log-format", OPTION_ENUM, "FORMAT", GROUP_MONITORING,
    .initial = "text", .choices = "text|json", .at_run_time = true,
    .help = "Human-readable log lines, or one JSON object per line.")

SERVER_OPTION(LOG_LEVEL, "log-level", OPTION_ENUM, "LEVEL", GROUP_MONITORING,
    FIELD(log_level), .initial = "info", .choices = "error|warn|info|debug", .at_run_time = true,
    .help = "The minimum severity of logged messages.")

OPTION(PROBE, "probe", OPTION_ENUM, "PAGE", OWNER_SERVER,
    .group = GROUP_MONITORING, .choices = "live|ready|leader|voter",
    .help = "Instead of starting a server, request /health/PAGE from the local server that runs "
            "with the same options, and print the response. In a container, the options default "
            "to those of its first process. Exit status: 0 the check passed; 1 it failed, or no "
            "server responded.")
