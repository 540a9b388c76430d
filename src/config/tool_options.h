/*
 * The options of the other subcommands, one row each, in the order of the help:
 *
 *     OPTION(ID, name, type, placeholder, subcommands, other members of struct option...)
 *
 * Code reads a value with options_number or options_string, and the id OPTION_ID. Options shared
 * with the server are in server_options.h, except for the last three, which are listed at the end
 * of the help.
 *
 * There is no include guard: option_table.h expands the rows to ids, option_table.c to the table.
 */

/* The formatter would run the name, the properties and the help of a row together. */
/* clang-format off */

OPTION(TIMEOUT, "timeout", OPTION_MS, "MS", OWNERS_CONNECTED | OWNER_RESET_ADMIN,
    .environment = "KVAPP_TIMEOUT", RANGE(1, MS_MAX), .initial = "5000", .tells_default = true,
    .help = "The request timeout, including retries. Defaults to 5000.",
    .other_owners = OWNER_IMPORT | OWNER_UNDO,
    .other_help = "The request timeout, including retries. Defaults to 60000.")

OPTION(JSON, "json", OPTION_FLAG, NULL, OWNER_CLIENT | OWNER_BENCH | OWNER_INSPECT,
    .environment = "KVAPP_JSON",
    .help = "Print each reply as one JSON object.",
    .other_owners = OWNER_INSPECT,
    .other_help = "Print one JSON object.")

OPTION(RAW, "raw", OPTION_FLAG, NULL, OWNER_CLIENT,
    .help = "Print keys and values unchanged, without escapes.")

OPTION(STDIN, "stdin", OPTION_FLAG, NULL, OWNER_CLIENT,
    .letter = 'x',
    .help = "Read the last argument of the command from standard input, byte for byte: `put KEY "
            "-x < FILE`. `get KEY -x > FILE` writes the same bytes back.")

OPTION(FILE, "file", OPTION_PATH, "FILE", OWNER_CLIENT,
    .help = "Execute the commands in this file, one per line. Like `kvapp client < FILE`, but "
            "needs no shell.")

OPTION(STOP_ON_ERROR, "stop-on-error", OPTION_FLAG, NULL, OWNER_CLIENT,
    .help = "Stop at the first command of a file or pipe that fails. A missing key or an unmet "
            "condition is not a failure.")

OPTION(REDIS_SYNTAX, "redis-syntax", OPTION_FLAG, NULL, OWNER_CLIENT,
    .help = "Read commands as redis-cli does: EXPIRE and TTL count seconds, SCAN takes a cursor, "
            "WATCH guards a transaction, and all words are arguments.")

OPTION(QUIET, "quiet", OPTION_FLAG, NULL, OWNER_CLIENT | OWNER_IMPORT | OWNER_EXPORT,
    .environment = "KVAPP_QUIET", .letter = 'q',
    .help = "Print only results, warnings and errors: no greeting, hints or progress.",
    .other_owners = OWNER_IMPORT | OWNER_EXPORT,
    .other_help = "Print only errors, the summary of an import, and what an export leaves out.")

OPTION(KEYSPACE, "keyspace", OPTION_TEXT, "NAME", OWNER_CLIENT,
    .help = "Use this keyspace, like select in the shell: a Redis database from 0 to 15, or etcd. "
            "Without it, the client uses database 0.")

OPTION(LIMIT, "limit", OPTION_U64, "N", OWNER_LIST | OWNER_INSPECT | OWNER_WATCH,
    RANGE(1, INT64_MAX),
    .help = "Print at most this many keys.",
    .other_owners = OWNER_INSPECT | OWNER_WATCH,
    .other_help = "Show at most this many entries.")

OPTION(START, "start", OPTION_TEXT, "KEY", OWNER_RANGE,
    .help = "Start at this key.")

OPTION(END, "end", OPTION_TEXT, "KEY", OWNER_RANGE,
    .help = "Stop before this key.")

OPTION(VALUES, "values", OPTION_FLAG, NULL, OWNER_LIST,
    .help = "Also print the values, like scan.")

OPTION(TTL, "ttl", OPTION_MS, "MS", OWNER_PUT | OWNER_PUT_IF,
    RANGE(1, INT64_MAX),
    .help = "Expire the key after this time. Without it, the key never expires.")

OPTION(IF_ABSENT, "if-absent", OPTION_FLAG, NULL, OWNER_PUT,
    .help = "Store the value only if the key does not exist.")

OPTION(DRY_RUN, "dry-run", OPTION_FLAG, NULL, OWNER_MEMBER | OWNER_QUARANTINE | OWNER_SHARD,
    .help = "Show what the change would do, without making it.",
    .other_owners = OWNER_QUARANTINE,
    .other_help = "Show which entries would be voided and what could be lost, and change nothing.")

OPTION(DISCONNECT, "disconnect", OPTION_FLAG, NULL, OWNER_USER,
    .help = "With user password: also close the user's connections at every member.")

OPTION(EXAMPLE, "example", OPTION_ENUM, "LANGUAGE", OWNER_USER,
    .choices = "python|node|go|java",
    .help = "With user add: print a program that connects as the new user and fails over. The "
            "password then goes to standard error, so you can redirect the program to a file.")

OPTION(EVEN_IF_APPLIED, "even-if-applied", OPTION_FLAG, NULL, OWNER_QUARANTINE,
    .help = "Void the entry even if a member has already applied it.")

OPTION(FORCE, "force", OPTION_FLAG, NULL,
    OWNER_MEMBER | OWNER_BACKUP | OWNER_EXPORT | OWNER_MIGRATE | OWNER_REWIND | OWNER_SHARD,
    .help = "Make the change even if the cluster would lose its quorum, if a shard would lose its "
            "keys, if a machine would be too small or have two members of a shard, if "
            "check-slots is off before the first split, or if a "
            "migration's rollback would lose writes or cannot copy some users.",
    .other_owners = OWNER_BACKUP | OWNER_EXPORT | OWNER_REWIND,
    .other_help = "Overwrite an existing file.")

OPTION(EVERY, "every", OPTION_MS, "MS", OWNER_BACKUP,
    RANGE(1000, YEAR_MS),
    .help = "Write a new backup to the directory or bucket at this interval, such as 1h, until "
            "Ctrl-C.")

OPTION(KEEP, "keep", OPTION_U64, "N", OWNER_BACKUP,
    RANGE(1, INT64_MAX),
    .help = "Write the backup to the directory or bucket, and keep only the newest N backups "
            "there. Other files are not deleted, nor backups that another job keeps.")

OPTION(LOG_EVERY, "log-every", OPTION_MS, "MS", OWNER_BACKUP,
    RANGE(0, 3600 * 1000),
    .help = "With --every, also archive the log at this interval, such as 10s, so that `kvapp "
            "rewind` can restore any point in time. 0 turns archiving off.")

OPTION(EVERY_BYTES, "every-bytes", OPTION_BYTES, "BYTES", OWNER_BACKUP,
    RANGE(MIB, INT64_MAX), .initial = "1G",
    .help = "With --log-every, take an extra backup when the log archived since the last one is "
            "larger than both this size and that backup. This limits how long a rewind takes.")

OPTION(ONCE, "once", OPTION_FLAG, NULL, OWNER_TOP,
    .help = "Print one report after a second, then exit.")

OPTION(LEARNER, "learner", OPTION_FLAG, NULL, OWNER_MEMBER,
    .help = "Keep the new member a learner: never promote it automatically.")

OPTION(YES, "yes", OPTION_FLAG, NULL, OWNER_RECOVER | OWNER_UNDO | OWNER_SHARD,
    .help = "Create the new cluster. Without it, recover only shows what it would do.",
    .other_owners = OWNER_UNDO | OWNER_SHARD,
    .other_help = "Make the change. Without it, the command first shows what it would do.")

OPTION(APPLY, "apply", OPTION_FLAG, NULL, OWNER_VERIFY,
    .help = "Also apply the log in memory, to find an entry that crashes servers.")

OPTION(SKIP, "skip", OPTION_TEXT, "LIST", OWNERS_OF_COPIES | OWNER_VERIFY | OWNER_RECOVER,
    .is_list = true,
    .help = "Accept these losses, such as index:shop or 'key:cache:*,user:app'. The command fails "
            "for any other loss, and prints its name.",
    .other_owners = OWNER_VERIFY | OWNER_RECOVER,
    .other_help = "Do not apply these log entries, such as 17 or 17-20,31. Their writes are lost.")

OPTION(NEW_REVISION, "new-revision", OPTION_U64, "N", OWNER_RESTORE,
    RANGE(1, INT64_MAX / 1024),
    .help = "The revision at which the new cluster continues, the same for all members. Defaults "
            "to the Unix time in microseconds on the member with the lowest id.")

OPTION(ONTO, "onto", OPTION_FLAG, NULL, OWNER_RESTORE,
    .help = "Place the members on the hosts that follow, instead of where the backup has them. "
            "Each host needs a machine's file, and the same list.")

OPTION(DIR, "dir", OPTION_PATH, "DIR", OWNER_CERT | OWNER_INIT,
    .initial = "certs", .tells_default = true,
    .help = "The directory for the certificates and keys. Defaults to ./certs. --renew also "
            "looks next to $KVAPP_CONFIG and in ~/.config/kvapp.",
    .other_owners = OWNER_INIT,
    .other_help = "The directory for the new files. Defaults to ~/.config/kvapp, where the other "
                  "tools find them.")

OPTION(RENEW, "renew", OPTION_FLAG, NULL, OWNER_CERT,
    .help = "Renew all certificates that expire within 60 days. The machines of a cluster "
            "from `kvapp init` get theirs, and the CAs in ca.pem, through that cluster.")

OPTION(DROP_OLD_CA, "drop-old-ca", OPTION_FLAG, NULL, OWNER_CERT,
    .help = "As --renew, and keep only the first CA in ca.pem, the one that signs. This ends a "
            "rotation of the CA: servers then refuse all certificates of the old one.")

OPTION(RESTORE, "restore", OPTION_FLAG, NULL, OWNER_INIT,
    .help = "Create files for machines on which a backup of the existing cluster will be restored. "
            "They keep its CA, options and revoked keys.")

OPTION(MOVE, "move", OPTION_FLAG, NULL, OWNER_INIT,
    .help = "Give servers of the existing cluster new addresses, listed as ID=HOST. Updates all "
            "files and certificates, and needs no running server.")

OPTION(RECOVER, "recover", OPTION_FLAG, NULL, OWNER_INIT,
    .help = "Recreate the lost directory of a running cluster, with a new CA. Reads the output of "
            "`kvapp reset-admin --export` from standard input.")

OPTION(EXPORT, "export", OPTION_FLAG, NULL, OWNER_RESET_ADMIN,
    .help = "Print everything that `kvapp init --recover` needs, instead of only the password. "
            "Needs --config.")

OPTION(INSTALL, "install", OPTION_PATH, "FILE", OWNER_CERT,
    .help = "On a server, replace the certificates in this configuration file with those of the "
            "file on standard input, as after `revoke server`. Its options stay as they are.")

OPTION(USER, "user", OPTION_TEXT, "NAME", OWNERS_CONNECTED | OWNER_CERT,
    .environment = "KVAPP_USER", .gathered = OWNER_CERT,
    .help = "Log in as this user. The password comes from $KVAPP_PASSWORD or --password-file. If "
            "neither is set, the client prompts for it.",
    .other_owners = OWNER_CERT,
    .other_help = "Create a client certificate for this user. Can be repeated.")

OPTION(PASSWORD_FILE, "password-file", OPTION_PATH, "FILE", OWNERS_CONNECTED,
    .environment = "KVAPP_PASSWORD_FILE",
    .help = "Read the password from the first non-empty line of this file.")

OPTION(NEW_PASSWORD_FILE, "new-password-file", OPTION_PATH, "FILE", OWNER_RESET_ADMIN,
    .help = "Use the first non-empty line of this file as the password, instead of a random one.")

OPTION(REPLACE_KEYS, "replace", OPTION_FLAG, NULL, OWNER_IMPORT | OWNER_MIGRATE | OWNER_UNDO,
    .help = "Overwrite existing keys, even newer ones. Import also overwrites function libraries. "
            "By default, they are left unchanged.",
    .other_owners = OWNER_MIGRATE,
    .other_help = "Delete the cluster's data and start with a full sync. Required if the cluster "
                  "is not empty, or if an earlier migration has failed.")

OPTION(SKIP_MODULES, "skip-modules", OPTION_FLAG, NULL, OWNER_IMPORT,
    .help = "Accept the loss of all types that kvapp lacks, such as time series. The same as "
            "--skip 'type:*'.")

OPTION(CHECK, "check", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "List what would prevent the migration, and change nothing.")

OPTION(VERIFY, "verify", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "Compare the source with the cluster. Writes can continue.")

OPTION(CUT_OVER, "cut-over", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "Finish a running migration: the cluster accepts writes instead of the source.")

OPTION(ONE_WAY, "one-way", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "With --cut-over: only block writes at the old Redis, instead of making it a replica "
            "of the cluster. Use it if Redis cannot connect to the cluster.")

OPTION(PUBLISH_DATA, "publish-data", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "Copy a source that requires a login into a cluster that requires none. Every client "
            "of the cluster can then read the data.")

OPTION(ROLL_BACK, "roll-back", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "Reverse a cut-over: the old Redis gets the cluster's users and accepts writes, and "
            "the cluster follows it again.")

OPTION(SOURCE_USER, "source-user", OPTION_TEXT, "NAME", OWNER_MIGRATE | OWNER_SHARD,
    .environment = "KVAPP_SOURCE_USER",
    .help = "Log in to the source as this user, unless the URL names one.")

OPTION(SOURCE_PASSWORD_FILE, "source-password-file", OPTION_PATH, "FILE",
    OWNER_MIGRATE | OWNER_SHARD,
    .environment = "KVAPP_SOURCE_PASSWORD_FILE",
    .help = "Read the source's password from the first non-empty line of this file, instead of "
            "the URL or $KVAPP_SOURCE_PASSWORD.")

OPTION(SOURCE_TLS_CA, "source-tls-ca", OPTION_PATH, "FILE", OWNER_MIGRATE | OWNER_SHARD,
    .environment = "KVAPP_SOURCE_TLS_CA",
    .help = "The CA certificates for verifying the source. Defaults to the system trust store.")

OPTION(SOURCE_TLS_CERT, "source-tls-cert", OPTION_PATH, "FILE", OWNER_MIGRATE | OWNER_SHARD,
    .environment = "KVAPP_SOURCE_TLS_CERT",
    .help = "The client certificate for the source.")

OPTION(SOURCE_TLS_KEY, "source-tls-key", OPTION_PATH, "FILE", OWNER_MIGRATE | OWNER_SHARD,
    .environment = "KVAPP_SOURCE_TLS_KEY",
    .help = "The unencrypted private key for --source-tls-cert.")

OPTION(PSYNC_COMMAND, "psync-command", OPTION_TEXT, "NAME", OWNER_MIGRATE,
    .initial = "PSYNC",
    .help = "The name of PSYNC at a source that has renamed it.")

OPTION(SCAN, "scan", OPTION_FLAG, NULL, OWNER_MIGRATE,
    .help = "Follow a Redis that refuses PSYNC, with SCAN and keyspace events. This cannot "
            "resume, and does not keep transactions atomic.")

OPTION(BACKUP, "backup", OPTION_PATH, "FILE", OWNER_EXPORT,
    .help = "Read the keys from this `kvapp client backup` file instead of a cluster.")

OPTION(TARGET, "target", OPTION_ENUM, "VERSION", OWNER_EXPORT,
    .initial = "auto", .choices = "redis-7.0|redis-7.4|valkey-9.0|redis-8.6|valkey-8.0|kvapp|auto",
    .help = "The oldest server that must load the file. Whatever it cannot store is a loss. auto "
            "chooses the oldest Redis that keeps the data, and kvapp is for `kvapp import`.")

OPTION(DAYS, "days", OPTION_U64, "N", OWNER_CERT | OWNER_INIT,
    RANGE(1, 3650), .initial = "365",
    .help = "How long new certificates are valid.")

OPTION(SHARDS, "shards", OPTION_U64, "N", OWNER_INIT | OWNER_SIM,
    RANGE(2, SHARDS_MAX),
    .help = "Divide the keys among this many shards, each a Raft cluster with its own leader.",
    .other_owners = OWNER_SIM,
    .other_help = "Simulate a cluster of 2 to 4 shards. --nodes then applies to each shard, and "
                  "--duration defaults to 10.")
OPTION(SPLITS, "splits", OPTION_U64, "N", OWNER_SIM,
    RANGE(1, 3),
    .help = "Split a shard this many times during the faults. Without --shards, the run begins "
            "with a cluster that has no shards.")

OPTION(LIKE, "like", OPTION_TEXT, "URL", OWNER_SHARD,
    .help = "Has no effect. `kvapp migrate` no longer needs shards with the slots of its "
            "source.")

OPTION(SLOTS, "slots", OPTION_TEXT, "LIST", OWNER_SHARD,
    .help = "The slots that a split moves to the new shard, such as 0-99,5461. By default, it "
            "moves the upper half of the shard's slots.")

OPTION(ACCEPT, "accept", OPTION_TEXT, "LIST", OWNER_SHARD,
    .is_list = true,
    .help = "Split although `shard check` has these findings, such as cross-slot:rename. The "
            "refusal prints their names.")

OPTION(PIN, "pin", OPTION_TEXT, "PREFIXES", OWNER_SHARD,
    .is_list = true,
    .help = "Before the first split or assembly, keep the keys with these prefixes in shard 0.")

OPTION(SPREAD, "spread", OPTION_TEXT, "PREFIXES", OWNER_SHARD,
    .is_list = true,
    .help = "Before the first split or assembly, spread the keys with these prefixes over the "
            "shards. Unless a prefix is part of a pinned one, this pins all other keys.")

OPTION(LOOSE, "loose", OPTION_TEXT, "PREFIXES", OWNER_SHARD,
    .is_list = true,
    .help = "Before the first split or assembly, let servers divide MSET and MULTI for the keys "
            "with these prefixes, as suits a cache.")

OPTION(NO_WAIT, "no-wait", OPTION_FLAG, NULL, OWNER_SHARD,
    .help = "Exit when the split has begun. The servers complete it without this command.")

OPTION(NAMES, "names", OPTION_TEXT, "LIST", OWNER_CERT | OWNER_INIT,
    .help = "Additional host names and IP addresses for server certificates, such as "
            "db.example,*.db.example,10.0.0.9. A certificate that lacks one is renewed, and keeps "
            "its existing names. A new server also gets the names that the others share.",
    .other_owners = OWNER_INIT,
    .other_help = "Additional host names and IP addresses for all server certificates, such as "
                  "a load balancer's: db.example,10.0.0.9.")

OPTION(CLIENTS, "clients", OPTION_U64, "N", OWNER_BENCH,
    RANGE(1, 10000), .initial = "50",
    .help = "The number of clients. Each has its own connections and its own session.")

OPTION(REQUESTS, "requests", OPTION_U64, "N", OWNER_BENCH,
    RANGE(1, 1000000000000), .initial = "100000",
    .help = "The total number of requests across all clients.")

OPTION(KEY_SPACE, "key-space", OPTION_U64, "N", OWNER_BENCH,
    RANGE(1, 100000000), .initial = "10000",
    .help = "The number of distinct keys. Every request picks one at random.")

OPTION(VALUE_SIZE, "value-size", OPTION_BYTES, "BYTES", OWNER_BENCH,
    RANGE(0, MIB), .initial = "100",
    .help = "The size of each value.")

OPTION(PIPELINE, "pipeline", OPTION_U64, "N", OWNER_BENCH,
    RANGE(1, 4096), .initial = "1",
    .help = "How many requests each client keeps in flight.")

OPTION(SEED, "seed", OPTION_U64, "N", OWNER_BENCH | OWNER_SIM,
    RANGE(0, INT64_MAX), .initial = "1",
    .help = "The same seed gives the same keys in the same order.",
    .other_owners = OWNER_SIM,
    .other_help = "Run this seed. The same seed always gives the same run.")

OPTION(SEEDS, "seeds", OPTION_TEXT, "A..B", OWNER_SIM,
    .help = "Run all seeds from A to B.")

OPTION(FOR, "for", OPTION_U64, "SECONDS", OWNER_SIM,
    RANGE(1, 10000000),
    .help = "Run random seeds for this long, or with --seeds, consecutive seeds starting at A.")

OPTION(NODES, "nodes", OPTION_U64, "N", OWNER_SIM,
    RANGE(1, 5),
    .help = "The number of servers. Without it, each seed picks 1, 3 or 5.")

OPTION(DURATION, "duration", OPTION_U64, "SECONDS", OWNER_SIM,
    RANGE(1, 100000), .initial = "60",
    .help = "The simulated time in which faults happen. Afterwards the run continues without "
            "faults, until the cluster has recovered.")

OPTION(FAULTS, "faults", OPTION_TEXT, "LIST", OWNER_SIM,
    .initial = "all",
    .help = "The kinds of faults that a seed may pick: all, none, or some of power, kill, stop, "
            "pause, partition, cut-off, link, reset, accept, slow-disk, stall, io-error, "
            "full-disk, rot, clock, jump, client, membership, transfer, wipe, upgrade, unmount, "
            "memory, crash, role, copy.")

OPTION(BEYOND, "beyond", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Let any number of disks fail, not only a minority. The cluster may then stop, but "
            "every reply must still be correct.")

OPTION(ACCIDENTS, "accidents", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Wipe, hide, copy and return any subset of the disks at any time, also while the "
            "cluster is founded. --duration defaults to 20.")

OPTION(MIGRATION, "migration", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "With --shards or --splits: instead of the usual clients, run `kvapp migrate` from a "
            "source with shards, and cut over.")

OPTION(PRESSURE, "pressure", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Make every run a test of memory limits: servers have little memory, and clients send "
            "large requests. By default, only a few seeds do that.")

OPTION(WITNESSES, "witnesses", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Make one of three servers a witness, or up to two of five, and enable the fault "
            "`role`, which restarts servers with and without --witness.")

OPTION(CRASH_POINT, "crash-point", OPTION_U64, "N", OWNER_SIM,
    RANGE(1, INT64_MAX),
    .help = "One server loses power at this point of the run. Each event of the run has one point "
            "for each server.")

OPTION(CRASH_POINTS, "crash-points", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Run the seed once for each of its crash points. Best with a short --duration and "
            "--faults none.")

OPTION(TRACE, "trace", OPTION_FLAG, NULL, OWNER_CLIENT | OWNER_SIM,
    .help = "After each command, print what the server did for it, and when.",
    .other_owners = OWNER_SIM,
    .other_help = "Print everything that happens in the run of one seed.")

OPTION(JOBS, "jobs", OPTION_U64, "N", OWNER_SIM,
    RANGE(1, 64),
    .help = "The number of processes. Defaults to one per CPU.")

OPTION(SHRINK, "shrink", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "When a seed fails, find the fewest faults and the shortest duration with which it "
            "still fails.")

OPTION(WATCH, "watch", OPTION_FLAG, NULL, OWNER_SIM,
    .help = "Show one cluster on a web page, slowed down, with buttons for faults and a timeline "
            "for rewinding. With --seed, it starts with the last seconds of that run.")

OPTION(SCENE, "scene", OPTION_TEXT, "NAME", OWNER_SIM,
    .initial = "election",
    .help = "With --watch, the initial scene: election, split-vote, cut-off, figure-8, snapshot, "
            "damage, members, witness or five.")

OPTION(PORT, "port", OPTION_U64, "N", OWNER_SIM | OWNER_CONSOLE,
    RANGE(0, 65535), .initial = "0", .tells_default = true,
    .help = "With --watch, the port on 127.0.0.1 that serves the page. Defaults to 0, which is any "
            "free port.",
    .other_owners = OWNER_CONSOLE,
    .other_help = "The port on 127.0.0.1 that serves the console; 0: any free port. Defaults to "
                  "7080, or a free port if that is in use.")

OPTION(NO_BROWSER, "no-browser", OPTION_FLAG, NULL, OWNER_CONSOLE,
    .help = "Only print the link, and do not open it in a browser.")

OPTION(ENTRIES, "entries", OPTION_FLAG, NULL, OWNER_INSPECT,
    .help = "Show all log entries. Without --entries, --from or --to, only the last five are "
            "shown, or the number set by --limit.")

OPTION(FROM, "from", OPTION_U64, "INDEX", OWNER_INSPECT | OWNER_UNDO | OWNER_WATCH,
    RANGE(1, INT64_MAX),
    .help = "Select the entries starting at this index.",
    .other_owners = OWNER_WATCH,
    .other_help = "Start at this revision instead of with the next change.")

OPTION(TO, "to", OPTION_U64, "INDEX", OWNER_INSPECT | OWNER_UNDO,
    RANGE(1, INT64_MAX),
    .help = "Select the entries up to this index.")

OPTION(KEY, "key", OPTION_TEXT, "KEY", OWNER_INSPECT | OWNER_UNDO,
    .help = "List the writes to this Redis or etcd key, including flushes and range deletes.",
    .other_owners = OWNER_UNDO,
    .other_help = "Restore only this Redis or etcd key.")

OPTION(PATTERN, "pattern", OPTION_TEXT, "GLOB", OWNER_INSPECT | OWNER_UNDO,
    .help = "List the writes to keys that match this pattern, such as 'user:*'.",
    .other_owners = OWNER_UNDO,
    .other_help = "Restore the keys that match this pattern, such as 'user:*' or '*'. With a "
                  "restore point, it selects only Redis keys.")

OPTION(COMMAND, "command", OPTION_TEXT, "NAME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes of this command, such as flushall, del, hset, put or txn, also in "
            "transactions and scripts. Any other word matches part of a name, such as flush.")

OPTION(FIELD, "field", OPTION_TEXT, "NAME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes that name this hash field, such as HSET, HINCRBY and HDEL. A write "
            "is selected as a whole, with its other fields.")

OPTION(JSON_PATH, "path", OPTION_TEXT, "PATH", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the JSON writes whose path is this one or below it, such as '$.price' or "
            "'$..price'. Writes to a parent, such as JSON.SET or JSON.MERGE at $, do not match.")

OPTION(SCRIPT, "script", OPTION_TEXT, "SHA|NAME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes of the script whose SHA-1 begins with these 7 or more digits, or "
            "of the function with this name. The log has them from feature level 11 on.")

OPTION(BY_USER, "by-user", OPTION_TEXT, "NAME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes of this Redis or etcd user, including those of its scripts. The "
            "log has Redis users from feature level 11 on.")

OPTION(SINCE, "since", OPTION_TEXT, "TIME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes since this time, such as '10m ago'. `kvapp rewind --help` shows "
            "the time formats.")

OPTION(UNTIL, "until", OPTION_TEXT, "TIME", OWNER_INSPECT | OWNER_UNDO,
    .help = "Select the writes up to this time.",
    .other_owners = OWNER_UNDO,
    .other_help = "The end of the mistake. With a restore point, all writes from there up to this "
                  "time are the mistake, such as those of a bad deployment.")

OPTION(TO_TIME, "to-time", OPTION_TEXT, "TIME", OWNER_REWIND | OWNER_UNDO,
    .help = "Include the writes up to this time.")

OPTION(TO_REVISION, "to-revision", OPTION_U64, "N", OWNER_REWIND | OWNER_UNDO,
    RANGE(1, INT64_MAX),
    .help = "Include the writes up to this revision, as `kvapp inspect` shows it.")

OPTION(TO_ETCD_REVISION, "to-etcd-revision", OPTION_U64, "N", OWNER_REWIND | OWNER_UNDO,
    RANGE(1, INT64_MAX),
    .help = "Include the writes up to this revision of the etcd keyspace, as etcdctl shows it.")

OPTION(TO_END, "to-end", OPTION_FLAG, NULL, OWNER_REWIND,
    .help = "Include all writes, up to the end of the newest restorable range.")

OPTION(OUTPUT, "output", OPTION_PATH, "FILE", OWNER_REWIND | OWNER_UNDO,
    .help = "The new backup file; - stands for standard output.",
    .other_owners = OWNER_UNDO,
    .other_help = "Write the old values of the Redis keys that are still lost to this new RDB "
                  "file.")

OPTION(ETCD_PREFIX, "etcd-prefix", OPTION_TEXT, "PREFIX", OWNER_UNDO,
    .help = "Restore the etcd keys that begin with this prefix; '' stands for all keys.")

OPTION(DATABASE, "database", OPTION_U64, "N", OWNER_UNDO,
    RANGE(0, 15),
    .help = "Restore only the keys of this Redis database, instead of all databases.")

OPTION(MISTAKE, "mistake", OPTION_TEXT, "N[-M]", OWNER_UNDO,
    .help = "The revision of the mistake, or its first and last revision. By default, it is the "
            "first write to a matching key after the restore point; with --to-time, the largest "
            "mass deletion if there is one.")

OPTION(MERGE, "merge", OPTION_FLAG, NULL, OWNER_UNDO,
    .help = "Has no effect, because undo always merges.")

OPTION(ALLOW_LOG_GAP, "allow-log-gap", OPTION_FLAG, NULL, OWNER_UNDO,
    .help = "Restore keys although a part of the log after the mistake cannot be read. Whatever "
            "was deleted in that part comes back.")

OPTION(CHECK_END, "check-end", OPTION_FLAG, NULL, OWNER_UNDO,
    .help = "Exit with status 4 if later writes also match the search, instead of only warning "
            "about them. `kvapp inspect` suggests it if the mistake may continue after its list.")

OPTION(FUNCTIONS, "functions", OPTION_TEXT, "GLOB", OWNER_UNDO,
    .help = "Restore the function libraries whose names match this pattern; '*' stands for all.")

OPTION(USERS, "users", OPTION_TEXT, "GLOB", OWNER_UNDO,
    .help = "Restore the Redis users whose names match this pattern, with their old passwords "
            "and permissions; '*' stands for all.")

OPTION(SETTLED, "settled", OPTION_TEXT, "GLOBS", OWNER_UNDO,
    .help = "Leave out the conflicts and other lost keys that match one of these comma-separated "
            "patterns, because you have repaired them or do not need them. Undo then restores "
            "the other keys.")

OPTION(SHIFT_TTLS, "shift-ttls", OPTION_FLAG, NULL, OWNER_UNDO,
    .help = "Give keys and hash fields the TTL that they had left at the mistake, and grant "
            "expired or revoked etcd leases again. By default, keys whose TTL or lease has ended "
            "are skipped.")

OPTION(OTHER_CLUSTER, "other-cluster", OPTION_FLAG, NULL, OWNER_UNDO,
    .help = "Accept the history of another cluster, and copy all matching keys that are missing.")

OPTION(CHAIN, "chain", OPTION_TEXT, "ID", OWNER_INSPECT | OWNER_REWIND | OWNER_UNDO,
    .help = "Use only this chain of an archive. Revisions can repeat if an archive has several.")

SHARED_OPTION(VERBOSE, "verbose", OPTION_FLAG, NULL, GROUP_MONITORING, OWNER_CLIENT,
    .letter = 'v', .at_run_time = true,
    .help = "Also log Raft decisions.",
    .other_owners = OWNER_CLIENT,
    .other_help = "After each command, print the current leader and how long the command took.")

OPTION(HELP, "help", OPTION_FLAG, NULL, OWNERS_ALL,
    .group = GROUP_COMMON, .letter = 'h',
    .help = "Print this help.")

OPTION(VERSION, "version", OPTION_FLAG, NULL, OWNERS_ALL,
    .group = GROUP_COMMON,
    .help = "Print the version.")
