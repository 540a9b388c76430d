/* The subcommands and their help. Their options are in server_options.h and tool_options.h. */
#include "config/options.h"

const struct subcommand subcommand_table[] = {
    {
        .owner = OWNER_SERVER,
        .name = "server",
        .usage = "",
        .summary = "run one server of a cluster",
        .about =
            "Runs one server until it receives SIGTERM or SIGINT, and logs to standard error.\n"
            "Redis, etcd and native clients connect to the --bind port plus 1000.\n"
            "SIGHUP makes it reload its configuration file, if it has one (--config). It ignores\n"
            "SIGUSR1 and SIGUSR2, and keeps running when its terminal closes.\n"
            "\n"
            "With a machine's file from `kvapp init` or `kvapp client`, it runs one process for\n"
            "each member that the cluster assigns to the machine, divides the memory among them,\n"
            "and restarts those that crash. --shard N runs only one.\n"
            "\n"
            "Exit status: 0 after SIGTERM or SIGINT, or when a server without such a file was\n"
            "removed from the cluster; 1 after a failure; 2 if an option is invalid.\n",
    },
    {
        .owner = OWNER_CLIENT,
        .name = "client",
        .usage = " [command ...]",
        .summary = "read and write keys, once or in an interactive shell",
        .about =
            "Executes one command. Without a command, it starts a shell, which also reads "
            "commands\n"
            "from a file or a pipe.\n"
            "\n"
            "Bytes that are not printable UTF-8 are shown as \\xNN, and a backslash as \\\\. In "
            "the\n"
            "shell, an argument may be quoted: \"a b\" with the escapes \\xNN \\n \\r \\t \\\\ "
            "\\\", or\n"
            "'a b' without escapes. With --json, a key or value that is not UTF-8 is printed as\n"
            "key_base64 or value_base64.\n"
            "\n"
            "Ctrl-C interrupts a command that is waiting for a reply. If the command was a write,\n"
            "the client reports whether it may have been applied.\n"
            "\n"
            "Exit status: 0 success; 1 the key does not exist, the condition was not met, or the\n"
            "value is not a number; 2 usage error; 3 no reply. A shell that reads a file or a "
            "pipe\n"
            "exits with the highest status of its commands.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_CONSOLE,
        .name = "console",
        .usage = "",
        .summary = "open the web console of a cluster in a browser",
        .about =
            "Serves the web console on 127.0.0.1, prints a link, and opens it in a browser. It\n"
            "finds the cluster and logs in as `kvapp client` does, and needs only the members'\n"
            "client ports. The browser gets the permissions of that user.\n"
            "\n"
            "Each link works once. Press Enter to get a new one, and Ctrl-C to stop.\n"
            "\n"
            "If a member fails, the console continues with another one. A write is never sent\n"
            "twice: if its member is silent for --timeout, its outcome is reported as unknown.\n"
            "The path /node/ID/ shows the console of one member; with shards, /node/SHARD.ID/.\n"
            "\n"
            "Exit status: 0 after Ctrl-C or SIGTERM; 1 the port is not available; 2 usage\n"
            "error; 3 no member can be reached, or the login failed.\n",
    },
    {
        .owner = OWNER_INIT,
        .name = "init",
        .usage = " HOST...",
        .summary = "create the files for a cluster with TLS and a login",
        .about =
            "Run this on the administrator's machine. It writes one file for each server, with\n"
            "its options and certificate, and prints how to copy and start it. The cluster\n"
            "requires TLS and a login from the start. The administrator's file, admin.conf, has\n"
            "the random password of the user admin, so the other tools need no options.\n"
            "\n"
            "    kvapp init db1 db2 db3\n"
            "    kvapp init db1 db2 --witness db3\n"
            "    kvapp init db1 db2 --witness db3 --shards 3\n"
            "    kvapp init db1 db2 db3 --tls-clients required --audit journal\n"
            "    kvapp init --restore db1 db2 db3\n"
            "    kvapp init --move 1=db4 2=db5\n"
            "    ssh db1 kvapp reset-admin --config kvapp.conf --export |\n"
            "        kvapp init --recover\n"
            "\n"
            "HOST is a name or IP address, with an optional port (default 8080). Options of\n"
            "`kvapp server` go into every server's file. A new cluster overwrites no file.\n"
            "Keep the directory private and back it up: it contains the CA's key, which you need\n"
            "to add servers and to renew certificates.\n"
            "\n"
            "Exit status: 0 success; 1 the directory already has a cluster, or a file cannot be\n"
            "written; 2 usage error.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_CONFIG,
        .name = "config",
        .usage = " check [FILE]",
        .summary = "check a server's configuration file for errors",
        .about =
            "Checks a file for `kvapp server --config FILE` as a server would, and prints each\n"
            "error with its line number and a suggested fix. It also tests the certificates,\n"
            "the data directory and the audit log that the file names, and changes nothing. The\n"
            "command line and the environment of a server can override it. Each line sets one\n"
            "option, under the name that `kvapp server --help` lists:\n"
            "\n"
            "    # A comment.\n"
            "    bind = 10.0.0.1:8080\n"
            "    data-dir = \"/srv/kvapp data\"   # Quotes keep spaces and hash signs.\n"
            "    memory-max = 512M\n"
            "    verbose = yes\n"
            "\n"
            "Without FILE, it checks the KVAPP_ variables instead, and the server's options that\n"
            "follow --, as in `kvapp config check -- --config FILE --node-id 2`.\n"
            "`kvapp config example` prints a file with every option as a comment.\n"
            "`kvapp config password` prints the password in KVAPP_INITIAL_PASSWORD_FILE.\n"
            "`kvapp config reload PID` makes the server with this process id reload its file,\n"
            "and fails if the server has not applied the change.\n"
            "\n"
            "Exit status: 0 the file is valid; 1 it has errors; 2 usage error.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_CERT,
        .name = "cert",
        .usage = "",
        .summary = "create TLS certificates for servers and clients",
        .about =
            "Creates a CA and a certificate for each server, or for a client:\n"
            "\n"
            "    kvapp cert --cluster db1:8080,db2:8080,db3:8080\n"
            "    kvapp cert --user alice\n"
            "    kvapp cert --renew\n"
            "\n"
            "ca.pem is the CA certificate, which all servers and clients trust. Each certificate\n"
            "is in NAME.pem, with its key in NAME-key.pem. Run cert again with the same directory\n"
            "to add servers and clients. Every run renews all certificates in the directory that\n"
            "expire within 60 days. For a cluster of `kvapp init`, use --renew. A renewed\n"
            "certificate keeps its key, and running servers reload it automatically.\n"
            "\n"
            "Exit status: 0 success; 1 a file cannot be read or written, or does not match the\n"
            "other files; 2 usage error.\n",
    },
    {
        .owner = OWNER_MIGRATE,
        .name = "migrate",
        .usage = " URL",
        .summary = "move the data of a running Redis, Valkey or etcd into a cluster",
        .about =
            "Copies the source's data, and then follows its writes until the cut-over. Meanwhile\n"
            "the cluster serves reads and refuses other writes. If migrate is interrupted, run it\n"
            "again to resume. URL is redis://[USER[:PASSWORD]@]HOST[:PORT] or etcd://..., or\n"
            "rediss:// or etcds:// for TLS.\n"
            "\n"
            "    kvapp migrate redis://old:6379 --check\n"
            "    kvapp migrate redis://old:6379              # keeps running\n"
            "    kvapp migrate redis://old:6379 --verify     # in another terminal\n"
            "    kvapp migrate redis://old:6379 --cut-over\n"
            "\n"
            "Exit status: 0 success; 1 a failure, or --check or --verify found a problem; 2 usage\n"
            "error.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_IMPORT,
        .name = "import",
        .usage = " FILE",
        .summary = "import a Redis or Valkey RDB file into a cluster",
        .about =
            "Reads an RDB file from Redis 2.6 to 8.8 or Valkey (usually dump.rdb; SAVE or BGSAVE\n"
            "writes it), and creates its keys in a running cluster, with their expiries, in all\n"
            "databases. FILE may be - for standard input:\n"
            "\n"
            "    kvapp import --cluster db1:8080,db2:8080,db3:8080 dump.rdb\n"
            "    redis-cli -h old --rdb - | kvapp import -\n"
            "\n"
            "Existing keys are left unchanged unless --replace is given. Whatever does not\n"
            "arrive unchanged is listed as a loss. An interrupted import can be run again.\n"
            "\n"
            "Exit status: 0 everything was imported, except what --skip accepts; 1 there are\n"
            "other losses; 2 usage error, or the file cannot be read; 3 the cluster did not\n"
            "accept a key, or one of these losses is a module's type.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_EXPORT,
        .name = "export",
        .usage = " FILE",
        .summary = "export all keys to an RDB file that Redis can load",
        .about =
            "Writes a point-in-time RDB file of all databases, in the format of the oldest\n"
            "Redis that keeps the data. Stop the target server, replace its dump.rdb, and\n"
            "start it without an append-only file. FILE may be - for standard output. While it\n"
            "runs, export needs as much memory as the data uses on a server.\n"
            "\n"
            "If the target would lose anything, such as users, export lists the losses and\n"
            "writes nothing, until --skip accepts them.\n"
            "\n"
            "A new file is readable only by you. If the target server runs as another user,\n"
            "change the file's owner:\n"
            "\n"
            "    sudo chown redis: dump.rdb\n"
            "\n"
            "Exit status: 0 success; 1 there are losses, or the file could not be written;\n"
            "2 usage error; 3 no reply.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_BENCH,
        .name = "bench",
        .usage = " put|get|mixed",
        .summary = "measure throughput and latency of a cluster",
        .about =
            "Sends puts, gets or both, checks every reply, and reports throughput and latency.\n"
            "It overwrites keys that begin with key- and leaves them in the cluster. To delete\n"
            "them, and all other keys with that prefix: `kvapp client delete-range key-`.\n"
            "\n"
            "Exit status: 0 success; 1 a reply was wrong or missing; 2 usage error; 3 no reply.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_SIM,
        .name = "sim",
        .usage = "",
        .summary = "test clusters in a simulator that injects faults",
        .about =
            "Runs whole clusters with their clients on simulated machines, disks, clocks and\n"
            "networks. A seed decides which faults happen, and the same seed always gives the "
            "same\n"
            "run. After every step, the simulator checks that no acknowledged write is lost and\n"
            "that every reply is correct. Without --seed, --seeds and --for, it runs random seeds\n"
            "for ten seconds. The manual is docs/architecture/simulator.md.\n"
            "\n"
            "Exit status: 0 no check failed; 1 a check failed; 2 usage error.\n",
    },
    {
        .owner = OWNER_INSPECT,
        .name = "inspect",
        .usage = " PLACE",
        .summary = "describe a data directory or an archive, and search its writes",
        .about =
            "PLACE is a server's data directory, or an archive in a directory or a bucket. Shows\n"
            "the times and revisions that `kvapp rewind` can restore from there. For a data\n"
            "directory, it also shows the identity of the server, its term and vote, its "
            "snapshots\n"
            "and its log, and verifies the checksums of everything it reads. The server may be\n"
            "running, since inspect changes nothing. For an archive, it reads all files, warns\n"
            "about damage, and lists only what the intact files can restore.\n"
            "\n"
            "With --key, --pattern, --command, --field, --path, --script, --by-user, --since or\n"
            "--until, it lists the committed writes that match all of these, with their scripts\n"
            "and users, and suggests the next command:\n"
            "\n"
            "    kvapp inspect data --command flush\n"
            "    kvapp inspect data --field price --by-user shop --since '1h ago'\n"
            "    kvapp inspect s3://backups/kvapp --key user:42 --since '2h ago'\n"
            "\n"
            "Exit status: 0 success; 1 the data directory is damaged, or a search is incomplete\n"
            "because of a gap or a log without scripts and users; 2 usage error, PLACE cannot be\n"
            "read, or the output could not be written.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_VERIFY,
        .name = "verify",
        .usage = " DIR|FILE",
        .summary = "check a server's data directory, a backup or an archive",
        .about =
            "Reads all files of a data directory and checks every checksum and the order of the\n"
            "entries. For each corruption, it reports what a server would do at startup.\n"
            "The server may be running, since verify changes nothing. FILE is a backup; - stands\n"
            "for standard input, and s3://BUCKET/PREFIX[/FILE] for one in a bucket, as in "
            "restore.\n"
            "In a directory of backups, it checks the newest one. In an archive, it checks every\n"
            "backup and log object, and lists what can be restored.\n"
            "With --apply, it also loads the data into memory and applies the log, as a server "
            "would.\n"
            "\n"
            "Exit status: 0 everything is intact; 1 something is damaged, which includes an\n"
            "incomplete last write, or an entry cannot be applied; 2 usage error, neither a data\n"
            "directory nor a backup, or the output could not be written.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_RESTORE,
        .name = "restore",
        .usage = " FILE [--onto HOST...]",
        .summary = "create a new server's data directory from a backup",
        .about =
            "Creates a machine's data directories for a new cluster from a backup written by\n"
            "\"kvapp client backup\"; - stands for standard input. Run restore on each machine,\n"
            "with the same FILE and the machine's own --config, and then start kvapp. The backup\n"
            "determines the shards and, unless the machines are new, their members. Without a\n"
            "file of `kvapp init`, pass the same --cluster and --node-id as to the server.\n"
            "\n"
            "The new cluster is independent of the old one, even at the same addresses. The data\n"
            "directories must be empty. If restore is interrupted, run it again.\n"
            "\n"
            "s3://BUCKET/PREFIX/FILE is a backup in a bucket; without FILE, the newest one there.\n"
            "Given a directory of scheduled backups, restore also uses the newest one. It refuses\n"
            "if an archived log has later writes, and prints the commands that include them or\n"
            "leave them out. A backup that FILE names is always restored as it is.\n"
            "\"kvapp client backup --help\" lists the environment variables for S3.\n"
            "\n"
            "With shards, FILE is the backup's directory. --shard restores only that shard.\n"
            "\n"
            "Exit status: 0 success; 1 failure; 2 usage error.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_UNDO,
        .name = "undo",
        .usage = " PLACE",
        .summary = "restore deleted or overwritten keys in a running cluster",
        .about =
            "Restores what a mistake has deleted or overwritten, as new writes to the running\n"
            "cluster. Other writes are never reverted. Without --yes, it only shows a preview. It\n"
            "is safe to run it again after an interruption. It writes nothing while a conflict\n"
            "could damage the restored keys, such as an INCR of a lost counter.\n"
            "\n"
            "The mistake is the set of writes that `kvapp inspect` lists for the same search:\n"
            "\n"
            "    kvapp undo data --command flush --since '10m ago'\n"
            "\n"
            "Or give a restore point and the keys, and undo looks for the mistake after it:\n"
            "\n"
            "    kvapp undo data --to-time '10m ago' --pattern 'user:*'\n"
            "    kvapp undo s3://backups/kvapp --to-etcd-revision 4711 --etcd-prefix /app/\n"
            "\n"
            "PLACE and the time formats are as for `kvapp rewind`.\n"
            "\n"
            "Exit status: 0 every destroyed value is back, or was replaced or deleted later;\n"
            "1 the point in time cannot be restored, nothing matches, the log has a gap or lacks\n"
            "the scripts or users to search for, PLACE belongs to another cluster, or keys were\n"
            "refused; 2 usage error, or PLACE cannot be read; 3 the keys do not fit, or the\n"
            "cluster did not accept the writes or did not reply; 4 something is still lost, for\n"
            "example because of a conflict, or with --check-end, later writes match the search.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_REWIND,
        .name = "rewind",
        .usage = " PLACE",
        .summary = "write a backup of an earlier state (point-in-time recovery)",
        .about =
            "Replays the log up to a time or a revision, and writes that state as an ordinary\n"
            "backup, with both keyspaces, users and functions. PLACE is an archive in a directory\n"
            "or a bucket, or the data directory of any member, which may be running. Rewind\n"
            "changes nothing there, and needs as much memory as the data used on a server.\n"
            "\n"
            "    kvapp rewind data --to-time '10m ago' --output before.backup\n"
            "    kvapp rewind s3://backups/kvapp --to-revision 4711 --output before.backup\n"
            "    kvapp rewind /var/backups/kvapp --to-end --output end.backup\n"
            "\n"
            "A time has one of these formats. Without a zone it is local time, and without a date\n"
            "it is within the last 24 hours:\n"
            "\n"
            "    '10m ago'   '1h30m ago'   14:05   'yesterday 2:05pm'   @1798463100\n"
            "    '2026-12-28 14:05:30 Europe/Berlin'   2026-12-28T14:05:30.250+01:00\n"
            "\n"
            "`kvapp inspect PLACE` shows what can be restored, and finds the revision of a write.\n"
            "With shards, --output is a new directory, and revisions need --shard.\n"
            "\n"
            "Exit status: 0 success; 1 the point in time cannot be restored, or the file could\n"
            "not be written; 2 usage error, or PLACE cannot be read.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_RECOVER,
        .name = "recover",
        .usage = " DIR...",
        .summary = "create a new cluster after losing a majority of the servers",
        .about =
            "Use this only if a majority of the servers is permanently lost. Without --yes, it\n"
            "shows what each data directory contains and which one to continue with. With --yes,\n"
            "it turns one directory into a single-node cluster and treats everything in its log\n"
            "as committed. Writes that only the lost servers had are lost. Then start that server\n"
            "and add others, with empty data directories, as new members. The old files stay in\n"
            "DIR/before-recovery. If recover is interrupted, run it again.\n"
            "\n"
            "Exit status: 0 success; 1 a directory cannot be used; 2 usage error.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_JOIN,
        .name = "join",
        .usage = " [PATH] < FILE",
        .summary = "enroll this machine in a cluster",
        .about =
            "Installs the machine's file, which `kvapp init` or `kvapp client` has written, from\n"
            "standard input. It never overwrites a file. A machine is enrolled only once: splits,\n"
            "moves, replacements and new certificates reach it through the cluster.\n"
            "\n"
            "    ssh db4 sudo kvapp join < ~/.config/kvapp/server-4.conf\n"
            "\n"
            "With the Debian package, and as root, PATH defaults to /etc/kvapp/kvapp.conf, and "
            "the\n"
            "command also enables and starts the service. Otherwise it defaults to kvapp.conf, "
            "and\n"
            "the command prints how to start kvapp.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_RESET_ADMIN,
        .name = "reset-admin",
        .usage = " [NAME]",
        .summary = "restore an administrator when none can log in",
        .about =
            "Gives the user NAME, by default admin, all permissions and a new password, and "
            "prints\n"
            "the password. The user is created or replaced, and its connections are closed. Keys\n"
            "and other users are unchanged. If etcd's authentication is enabled, NAME also "
            "becomes\n"
            "an etcd user with the role root and the same password.\n"
            "\n"
            "It needs no login, but write access to the data directory of a running server. Run "
            "it\n"
            "on any one member, as the server's user or as root. The cluster must have a leader.\n"
            "That server records the reset in its log and its audit log.\n"
            "\n"
            "    sudo kvapp reset-admin --config /etc/kvapp/kvapp.conf\n"
            "    kubectl exec kvapp-0 -- kvapp reset-admin\n"
            "\n"
            "Exit status: 0 success; 1 failure; 2 usage error; 3 no reply.\n",
        .takes_arguments = true,
    },
    {0},
};

const struct subcommand *subcommand_find(struct slice name)
{
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        if (slice_equal(name, slice_of_string(at->name))) {
            return at;
        }
    }
    return NULL;
}
