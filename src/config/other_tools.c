#include "config/other_tools.h"

#include "config/option_table.h"

#include <stdio.h>

static const struct other_word commands[] = {
    {"write|add|insert|store", "put <key> <value>", NULL},
    {"lock", "put <key> <value> --if-absent", NULL},
    {"lease", "put <key> <value> --ttl 60s", NULL},
    {"txn|compare-and-swap", "put-if <key> <revision> <value>", NULL},
    {"read|cat|show|has", "get <key>", NULL},
    {"rm|remove|erase", "delete <key>", NULL},
    {"ls|dir|find|search", "list [prefix]", NULL},
    {"getall|export", "scan [prefix]", NULL},
    {"rmdir", "delete-range <prefix>", NULL},
    {"increment|inc", "incr <key>", NULL},
    {"decrement", "incr <key> -1", NULL},
    {"use|db|etcd", "select <keyspace>", NULL},
    {"endpoint", "status", NULL},
    {"alarm", "health", NULL},
    {"members|nodes|peers|servers|operator", "member list", NULL},
    {"move-leader|step-down", "leader transfer [ID]", NULL},
    {"compact|compaction|defrag", "snapshot", NULL},
    {"?|man|usage|commands", "help", NULL},
    {"q|:q|bye|logout|leave", "quit", NULL},
    {"kv", NULL, "Omit kv: the commands are get, put and so on."},
    {"version", NULL, "'kvapp --version' prints the version."},
    {"login|hello", NULL, "--user NAME logs in and prompts for the password."},
    {"user|users", "acl list", NULL},
    {"changes|follow|tail", "watch [prefix]", NULL},
    {"replicaof|slaveof|migrate", NULL, "'kvapp migrate' copies the data of a running Redis."},
};

/* The words have no dashes in front, so --port is the same as -port. */
static const struct other_word options[] = {
    {"prefix|recurse|match|pattern|scan", "scan PREFIX",
     "prints the keys that begin with PREFIX, and their values; delete-range deletes them"},
    {"keys-only|keys", "list PREFIX", "prints only the keys"},
    {"from-key|from", "list --start KEY", "prints the keys starting at KEY"},
    {"rev|since", "watch --from REVISION", "prints the changes starting at that revision"},
    {"print-value-only|value-only", "get KEY", "prints only the value"},
    {"lease|ex|px|expire|expiry", "put KEY VALUE --ttl 60s", "stores a key that expires"},
    {"nx|if-not-exists|if-none-match", "put KEY VALUE --if-absent",
     "stores the key only if it does not exist"},
    {"cas|revision|modify-index", "put-if KEY REVISION VALUE", "checks the revision of the key"},
    {"endpoints|endpoint|http-addr|host|hostname|port|p|address|addr|server|servers|url|u|s|peers",
     NULL, "--cluster HOST:PORT specifies the servers by their --bind addresses"},
    {"command-timeout|dial-timeout|wait|t", NULL, "--timeout 5s sets the request timeout"},
    {"write-out|w|output|o|format", NULL, "--json prints JSON"},
    {"consistency|stale|consistent", NULL, "--reads sets the read mode, such as stale"},
    {"silent", NULL, "--quiet prints only results and errors"},
    {"pass|password|auth|a|askpass|token|username", NULL,
     "--user NAME logs in; the password comes from --password-file, from KVAPP_PASSWORD, or from "
     "the terminal"},
    {"cacert|ca-file|ca|cafile|trusted-ca-file", NULL,
     "--tls-ca FILE specifies the servers' CA certificate"},
    {"cert|key|cert-file|key-file", NULL,
     "--tls-cert FILE and --tls-key FILE specify the client certificate"},
    {"n|db", NULL, "--keyspace 3 selects a database, as 'select 3' does in the shell"},
};

static const struct other_word *find_word(const struct other_word *rows, size_t count,
                                          struct slice name)
{
    for (size_t i = 0; i < count; i++) {
        if (option_choice_index(rows[i].words, name) >= 0) {
            return &rows[i];
        }
    }
    return NULL;
}

const struct other_word *other_tools_command(struct slice name)
{
    return find_word(commands, sizeof commands / sizeof commands[0], name);
}

bool other_tools_needs_connection(struct slice name)
{
    return option_choice_index(
               "subscribe|psubscribe|ssubscribe|unsubscribe|punsubscribe|sunsubscribe|"
               "monitor|reset|asking|readonly|readwrite|sync|psync|replconf",
               name) >= 0;
}

bool other_tools_option(struct slice word, const char *program, char *clause, size_t clause_size)
{
    size_t dashes = 0;
    while (dashes < word.size && word.data[dashes] == '-') {
        dashes++;
    }
    struct slice name = slice_of(word.data + dashes, word.size - dashes);
    const uint8_t *equals = memchr(name.data, '=', name.size);
    if (equals != NULL) {
        name.size = (size_t)(equals - name.data);
    }
    const struct other_word *row = find_word(options, sizeof options / sizeof options[0], name);
    if (row == NULL) {
        return false;
    }
    if (row->instead == NULL) {
        (void)snprintf(clause, clause_size, "%s", row->sentence);
    } else {
        (void)snprintf(clause, clause_size, "'%s%s' %s", program, row->instead, row->sentence);
    }
    return true;
}
