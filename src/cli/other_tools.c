#include "cli/other_tools.h"

#include <stdio.h>
#include <strings.h>

static const struct other_word commands[] = {
    {"set|write|add|insert|store", "put <key> <value>", NULL},
    {"setnx|lock", "put <key> <value> --if-absent", NULL},
    {"setex|psetex|lease", "put <key> <value> --ttl 60s", NULL},
    {"txn|compare-and-swap", "put-if <key> <revision> <value>", NULL},
    {"read|cat|show|exists|has", "get <key>", NULL},
    {"del|unlink|rm|remove|erase", "delete <key>", NULL},
    {"keys|ls|dir|find|search", "list [prefix]", NULL},
    {"mget|getall|dump|export", "scan [prefix]", NULL},
    {"flushall|flushdb|clear|rmdir", "delete-range <prefix>", NULL},
    {"increment|inc", "incr <key>", NULL},
    {"incrby", "incr <key> [number]", NULL},
    {"decr|decrby|decrement", "incr <key> -1", NULL},
    {"pexpire|touch", "expire <key> <ms>", NULL},
    {"persist", "expire <key> 0", NULL},
    {"pttl", "ttl <key>", NULL},
    {"bgsave|save", "backup <file>", NULL},
    {"info|dbsize|cluster|endpoint", "status", NULL},
    {"ping|alarm", "health", NULL},
    {"members|nodes|peers|servers|operator", "member list", NULL},
    {"move-leader|failover|step-down", "leader transfer [ID]", NULL},
    {"compact|compaction|defrag|bgrewriteaof", "snapshot", NULL},
    {"?|man|usage|commands", "help", NULL},
    {"q|:q|bye|logout|leave", "quit", NULL},
    {"kv", NULL, "Leave out kv: the commands are get, put and so on."},
    {"version", NULL, "'kvapp --version' prints the version."},
    {"auth|login", NULL, "--user NAME logs in, and asks for the password."},
    {"user|users|role", "acl list", NULL},
    {"changes|follow|tail", "watch [prefix]", NULL},
    {"subscribe|publish|psubscribe", NULL,
     "A Redis client can do that: redis-cli -p 9080 subscribe CHANNEL."},
    {"select", NULL,
     "This client uses the first database; a Redis client can select others: redis-cli -p 9080."},
    {"mset|getset|getdel|getex|getrange|setrange|strlen|rename|copy|type|eval|evalsha|script|multi|"
     "exec",
     NULL, "A Redis client has this command: redis-cli -p 9080."},
};

/* The words have no dashes in front, so --port is the same as -port. */
static const struct other_word options[] = {
    {"prefix|recurse|match|pattern|scan", "scan PREFIX",
     "prints the keys that begin with PREFIX, and their values; delete-range deletes them"},
    {"keys-only|keys", "list PREFIX", "prints only the keys"},
    {"from-key|from", "list --start KEY", "prints the keys from KEY on"},
    {"rev|since", "watch --from REVISION", "prints the changes from that revision on"},
    {"print-value-only|value-only", "get KEY", "prints only the value"},
    {"lease|ex|px|expire|expiry", "put KEY VALUE --ttl 60s", "stores a key that expires"},
    {"nx|if-not-exists|if-none-match", "put KEY VALUE --if-absent", "stores a new key only"},
    {"cas|revision|modify-index", "put-if KEY REVISION VALUE", "checks the revision of the key"},
    {"endpoints|endpoint|http-addr|host|hostname|port|p|address|addr|server|servers|url|u|s|peers",
     NULL, "--cluster HOST:PORT names the servers by their --bind addresses"},
    {"command-timeout|dial-timeout|wait|t", NULL, "--timeout 5s limits the time of a request"},
    {"write-out|w|output|o|format", NULL, "--json prints JSON"},
    {"consistency|stale|consistent", NULL, "--reads says which server answers, such as stale"},
    {"silent", NULL, "--quiet prints only results and errors"},
    {"pass|password|auth|a|askpass|token|username", NULL,
     "--user NAME logs in; the password comes from --password-file, from KVAPP_PASSWORD, or from "
     "the terminal"},
    {"cacert|ca-file|ca|cafile|trusted-ca-file", NULL,
     "--tls-ca FILE names the authority of the servers' certificates"},
    {"cert|key|cert-file|key-file", NULL,
     "--tls-cert FILE and --tls-key FILE name the client's certificate"},
    {"n|db", NULL,
     "this client uses the first database; a Redis client can select others: redis-cli -p 9080"},
};

static bool is_one_of(struct slice name, const char *words)
{
    for (const char *at = words; *at != '\0';) {
        size_t size = strcspn(at, "|");
        if (size == name.size && strncasecmp((const char *)name.data, at, size) == 0) {
            return true;
        }
        at += size;
        at += *at == '|';
    }
    return false;
}

static const struct other_word *find_word(const struct other_word *rows, size_t count,
                                          struct slice name)
{
    for (size_t i = 0; i < count; i++) {
        if (is_one_of(name, rows[i].words)) {
            return &rows[i];
        }
    }
    return NULL;
}

const struct other_word *other_tools_command(struct slice name)
{
    return find_word(commands, sizeof commands / sizeof commands[0], name);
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
