#include "redis/state/slot_problems.h"

#include "base/number.h"
#include "store/commands/command_table.h"
#include "store/slots/ownership.h"

STATIC_CHECK(SLOT_PROBLEMS <= 16, "a set has 16 bits");

#define SAME_TAG "Give the keys the same hash tag, as in {user42}:cart and {user42}:orders"

const struct slot_problem_row slot_problem_rows[SLOT_PROBLEMS] = {
    [SLOT_CROSS_REQUEST] = {"cross-slot", SLOT_FAILS,
                            "The request has keys in several slots. " SAME_TAG ", or split it."},
    [SLOT_CROSS_TRANSACTION] = {"cross-slot-transaction", SLOT_FAILS,
                                "The transaction has keys in several slots. " SAME_TAG "."},
    [SLOT_CROSS_WATCH] = {"cross-slot-watch", SLOT_FAILS,
                          "A watched key may belong to another shard than the transaction's other "
                          "keys. " SAME_TAG "."},
    [SLOT_CROSS_SCRIPT] = {"cross-slot-script", SLOT_FAILS,
                           "A function, or a script with a shebang, uses several slots. " SAME_TAG
                           "."},
    [SLOT_CROSS_BATCH] = {"cross-slot-batch", SLOT_FAILS,
                          "A native request or batch has keys that may belong to different "
                          "shards. " SAME_TAG ", or split it."},
    [SLOT_UNDECLARED_KEY] = {"undeclared-key", SLOT_FAILS,
                             "The script uses a key that may belong to another shard. Declare a "
                             "key, and give all others its hash tag."},
    [SLOT_NO_CLUSTER] = {"no-cluster", SLOT_FAILS,
                         "The script has the flag no-cluster. Make it use one slot, and remove "
                         "the flag."},
    [SLOT_SORT_PATTERN] = {"sort-pattern", SLOT_FAILS,
                           "A pattern of SORT names keys in other slots. Put the hash tag of the "
                           "sorted key before its *, as in {user42}:weight_*."},
    [SLOT_SWAPDB] = {"swapdb", SLOT_FAILS,
                     "Database 0 cannot be swapped. Use two of the databases 1 to 15, which stay "
                     "in shard 0."},
    [SLOT_OTHER_DATABASE] = {"cross-database", SLOT_FAILS,
                             "A key of database 0 is used together with another database, which "
                             "only shard 0 has. Keep the keys in one database."},
    [SLOT_SHARED_CHANGE] = {"change-in-transaction", SLOT_FAILS,
                            "Users and settings cannot change in a transaction or script. Send "
                            "the command on its own."},
    [SLOT_SEARCH_TRANSACTION] =
        {"search-in-transaction", SLOT_FAILS,
         "A transaction or script cannot search or change an index. Send the "
         "command on its own."},
    [SLOT_SEARCH_OPTION] =
        {"search-option", SLOT_FAILS,
         "FT.PROFILE and SKIPINITIALSCAN are refused. Use FT.EXPLAIN, or omit the "
         "option."},
    [SLOT_SENTINEL] = {"sentinel", SLOT_FAILS,
                       "Sentinel does not work with shards. Use a Redis Cluster client."},
    [SLOT_PLAIN_CLIENT] = {"plain-client", SLOT_PROBABLY_FAILS,
                           "The client uses database 0, but has never asked for the slots, so it "
                           "probably cannot follow MOVED. Use a Redis Cluster client, or one of "
                           "the databases 1 to 15."},
    [SLOT_PER_SHARD] = {"per-shard", SLOT_DIFFERS,
                        "The command covers only one shard. Check that the client sends it to "
                        "every shard."},
};

enum slot_problem slot_problem_find(struct slice name)
{
    enum slot_problem problem = 0;
    while (problem < SLOT_PROBLEMS && !slice_is_word(name, slot_problem_rows[problem].name)) {
        problem++;
    }
    return problem;
}

/* ---- commands: each function tells whether a request has the problem of its row ---- */

struct used_command {
    const struct slice *words;
    size_t count;
    uint8_t database;
    bool has_slot;
};

/* Returns `otherwise` if the word is not a number, because the command then fails in any case. */
static bool is_database_0(struct slice word, bool otherwise)
{
    int64_t number = 0;
    return number_parse(word, &number) ? number == 0 : otherwise;
}

static bool always(const struct used_command *)
{
    return true;
}

static bool is_in_database_0(const struct used_command *used)
{
    return used->database == 0;
}

static bool sorts_across_slots(const struct used_command *used)
{
    bool by_leaves = false; /* Only the last BY counts. */
    bool get_leaves = false;
    for (size_t at = 2; at + 1 < used->count && used->database == 0; at++) {
        const struct slice word = used->words[at];
        if (slice_is_word(word, "by")) {
            by_leaves = !pattern_stays_in_slot(used->words[++at], used->words[1]);
        } else if (slice_is_word(word, "get")) {
            get_leaves |= !pattern_stays_in_slot(used->words[++at], used->words[1]);
        } else if (slice_is_word(word, "store")) {
            at++;
        }
    }
    return by_leaves || get_leaves;
}

static bool swaps_database_0(const struct used_command *used)
{
    return is_database_0(used->words[1], false) || is_database_0(used->words[2], false);
}

static bool crosses_to(const struct used_command *used, struct slice database)
{
    return is_database_0(database, used->database == 0) != (used->database == 0);
}

static bool moves_across(const struct used_command *used)
{
    return crosses_to(used, used->words[2]);
}

static bool copies_across(const struct used_command *used)
{
    for (size_t at = 3; at + 1 < used->count; at++) {
        if (slice_is_word(used->words[at], "db") && crosses_to(used, used->words[at + 1])) {
            return true;
        }
    }
    return false;
}

static bool leaves_slot(const struct used_command *used)
{
    return used->has_slot && !is_database_0(used->words[1], true);
}

static bool awaits_notifications(const struct used_command *used)
{
    for (size_t at = 1; at < used->count; at++) {
        if (slice_has_prefix(used->words[at], slice_of_string("__key"))) {
            return true;
        }
    }
    return false;
}

static bool skips_initial_scan(const struct used_command *used)
{
    for (size_t at = 2; at < used->count; at++) {
        if (slice_is_word(used->words[at], "skipinitialscan")) {
            return true;
        }
    }
    return false;
}

static const struct {
    const char *name;
    enum slot_problem problem;
    bool (*applies)(const struct used_command *used);
} commands[] = {
    {"copy", SLOT_OTHER_DATABASE, copies_across},
    {"dbsize", SLOT_PER_SHARD, is_in_database_0},
    {"flushall", SLOT_PER_SHARD, always},
    {"flushdb", SLOT_PER_SHARD, is_in_database_0},
    {"ft.create", SLOT_SEARCH_OPTION, skips_initial_scan},
    {"ft.profile", SLOT_SEARCH_OPTION, always},
    {"ft.synupdate", SLOT_SEARCH_OPTION, skips_initial_scan},
    {"function|delete", SLOT_PER_SHARD, always},
    {"function|flush", SLOT_PER_SHARD, always},
    {"function|load", SLOT_PER_SHARD, always},
    {"function|restore", SLOT_PER_SHARD, always},
    {"keys", SLOT_PER_SHARD, is_in_database_0},
    {"move", SLOT_OTHER_DATABASE, moves_across},
    {"psubscribe", SLOT_PER_SHARD, awaits_notifications},
    {"randomkey", SLOT_PER_SHARD, is_in_database_0},
    {"scan", SLOT_PER_SHARD, is_in_database_0},
    {"select", SLOT_OTHER_DATABASE, leaves_slot},
    {"sort", SLOT_SORT_PATTERN, sorts_across_slots},
    {"sort_ro", SLOT_SORT_PATTERN, sorts_across_slots},
    {"subscribe", SLOT_PER_SHARD, awaits_notifications},
    {"swapdb", SLOT_SWAPDB, swaps_database_0},
};

uint16_t slot_problems_of_command(const struct command_row *row, const struct resp_request *request,
                                  uint8_t database, bool has_slot)
{
    const struct used_command used = {request->arguments, request->count, database, has_slot};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (commands[i].name[0] == row->name[0] && strcmp(commands[i].name, row->name) == 0) {
            return commands[i].applies(&used) ? slot_problem_bit(commands[i].problem) : 0;
        }
    }
    return 0;
}
