/* The subcommands and their help. The table of their options is in options_table.c. */
#include "cli/options/options.h"

const struct subcommand subcommand_table[] = {
    {
        .owner = OWNER_SERVER,
        .name = "server",
        .usage = "",
        .summary = "run one server of a cluster",
        .about =
            "Runs one server until it receives SIGTERM or SIGINT, and logs to standard error.\n"
            "SIGHUP makes it read its configuration file again, if it has one (--config). It "
            "ignores\n"
            "SIGUSR1 and SIGUSR2, and it survives the end of its terminal.\n"
            "\n"
            "Exit status: 0 after SIGTERM or SIGINT, or when the server was removed from the\n"
            "cluster; 1 after a failure; 2 if an option is wrong.\n",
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
            "Ctrl-C ends a command that waits for a reply. If the command was a write, the client\n"
            "says whether it may have been applied.\n"
            "\n"
            "Exit status: 0 success; 1 the key does not exist, the condition was not met, or the\n"
            "value is not a number; 2 wrong usage; 3 no reply. A shell that reads a file or a "
            "pipe\n"
            "ends with the highest status of its commands.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_CONFIG,
        .name = "config",
        .usage = " check FILE",
        .summary = "find the mistakes in a server's configuration file",
        .about =
            "Checks a file for `kvapp server --config FILE` as a server would, and prints each\n"
            "mistake with its line and what to write instead. It also tries the certificates,\n"
            "the data directory and the audit log that the file names, and changes nothing. The\n"
            "command line and the environment of a server can override it. Each line sets one\n"
            "option, under the name that `kvapp server --help` lists:\n"
            "\n"
            "    # A comment.\n"
            "    bind = 10.0.0.1:8080\n"
            "    data-dir = \"/srv/kvapp data\"   # Quotes keep blanks and hash signs.\n"
            "    memory-max = 512M\n"
            "    verbose = yes\n"
            "\n"
            "`kvapp config example` prints a file with every option as a comment.\n"
            "`kvapp config reload PID` lets the server with this process id read its file again,\n"
            "and fails if the server has not applied the change.\n"
            "\n"
            "Exit status: 0 the file has no mistakes; 1 it has some; 2 wrong usage.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_CERT,
        .name = "cert",
        .usage = "",
        .summary = "make certificates, for TLS between servers and clients",
        .about =
            "Makes an authority and a certificate for each server, or for a client:\n"
            "\n"
            "    kvapp cert --cluster db1:8080,db2:8080,db3:8080\n"
            "    kvapp cert --user alice\n"
            "\n"
            "ca.pem is the authority, which all servers and clients trust. Each certificate is a\n"
            "file NAME.pem, with its key in NAME-key.pem. Run it again with the same directory "
            "for\n"
            "more servers and clients, and to renew certificates that end within 60 days. All\n"
            "others stay as they are. A renewed one keeps its key, and running servers read it by\n"
            "themselves.\n"
            "\n"
            "Exit status: 0 success; 1 a file cannot be read or written, or does not belong to "
            "the\n"
            "others; 2 wrong usage.\n",
    },
    {
        .owner = OWNER_IMPORT,
        .name = "import",
        .usage = " FILE",
        .summary = "write the keys of a Redis or Valkey file into a cluster",
        .about =
            "Reads an RDB file of Redis 2.6 to 8.8 or of Valkey (mostly dump.rdb; SAVE or BGSAVE\n"
            "writes it), and creates its keys in a running cluster, with their expiries, in all\n"
            "databases. FILE may be - for standard input:\n"
            "\n"
            "    kvapp import --cluster db1:8080,db2:8080,db3:8080 dump.rdb\n"
            "    redis-cli -h old --rdb - | kvapp import -\n"
            "\n"
            "Keys that exist stay as they are, unless --replace is given. What was left out is\n"
            "named and counted. An import that has ended early can be run again.\n"
            "\n"
            "Exit status: 0 all keys were imported, but those that had expired; 1 some were left\n"
            "out; 2 wrong usage, or the file cannot be read; 3 the cluster did not take a key.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_EXPORT,
        .name = "export",
        .usage = " FILE",
        .summary = "write all keys into a file that Redis can read",
        .about =
            "Writes an RDB file with the keys of all databases at one moment, which Redis 7.0 and\n"
            "later and Valkey can load: stop the server there, put the file in the place of its\n"
            "dump.rdb, and start it without an append-only file. FILE may be - for standard\n"
            "output. While it runs, export needs as much memory as the data take in a server.\n"
            "\n"
            "A new file belongs to you, and nobody else can read it. If the server there runs as\n"
            "a user of its own, give it the file:\n"
            "\n"
            "    sudo chown redis: dump.rdb\n"
            "\n"
            "Exit status: 0 success; 1 the file could not be written; 2 wrong usage; 3 no reply.\n",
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
            "Exit status: 0 success; 1 a reply was wrong or missing; 2 wrong usage; 3 no reply.\n",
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
            "Exit status: 0 no check failed; 1 a check failed; 2 wrong usage.\n",
    },
    {
        .owner = OWNER_INSPECT,
        .name = "inspect",
        .usage = " DIR",
        .summary = "show the contents of a server's data directory",
        .about =
            "Shows the identity of the server, its term and vote, its snapshots, and the files "
            "and\n"
            "entries of its log, and checks the checksums of all that it reads. The server may be\n"
            "running, since inspect changes nothing.\n"
            "\n"
            "Exit status: 0 everything that was read is intact; 1 something is damaged; 2 wrong\n"
            "usage, DIR is not a data directory, or the output could not be written.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_VERIFY,
        .name = "verify",
        .usage = " DIR|FILE",
        .summary = "check every byte of a server's data directory, or of a backup",
        .about =
            "Reads all files of a data directory and checks every checksum and the order of the\n"
            "entries. For each damaged place, it says what a server that starts there would do.\n"
            "The server may be running, since verify changes nothing. FILE is a backup; - stands\n"
            "for standard input, and s3://BUCKET/PREFIX[/FILE] for one in a bucket, as in "
            "restore.\n"
            "With --apply, it also loads the data into memory and applies the log, as a server "
            "would.\n"
            "\n"
            "Exit status: 0 everything is intact; 1 something is damaged, which includes an\n"
            "incomplete last write, or an entry cannot be applied; 2 wrong usage, neither a data\n"
            "directory nor a backup, or the output could not be written.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_RESTORE,
        .name = "restore",
        .usage = " FILE",
        .summary = "make the data directory of a new server from a backup",
        .about =
            "Makes the data directory of one server of a new cluster from a file that\n"
            "\"kvapp client backup\" has written; - stands for standard input. Run restore once "
            "for\n"
            "each member, with the same FILE and --cluster but its own --node-id, and then start\n"
            "the servers with the same options. The new cluster is independent of the old one,\n"
            "even at the same addresses. The data directory must be empty. If restore is\n"
            "interrupted, run it again.\n"
            "\n"
            "s3://BUCKET/PREFIX/FILE is a backup in a bucket; without FILE, the newest one there.\n"
            "A folder of regular backups also stands for its newest one.\n"
            "\"kvapp client backup --help\" names the variables with the bucket's settings.\n"
            "\n"
            "Exit status: 0 success; 1 failure; 2 wrong usage.\n",
        .takes_arguments = true,
    },
    {
        .owner = OWNER_RECOVER,
        .name = "recover",
        .usage = " DIR...",
        .summary = "make a new cluster after a majority of the servers was lost",
        .about =
            "Use this only if a majority of the servers is lost for good. Without --yes, it shows\n"
            "what each data directory contains and which one to continue with. With --yes, it\n"
            "turns one directory into a cluster of one server and treats everything in its log as\n"
            "committed. Writes that only the lost servers had are lost. Then start that server "
            "and\n"
            "add others, with empty data directories, as new members. The old files stay in\n"
            "DIR/before-recovery. If recover is interrupted, run it again.\n"
            "\n"
            "Exit status: 0 success; 1 a directory cannot be used; 2 wrong usage.\n",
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
