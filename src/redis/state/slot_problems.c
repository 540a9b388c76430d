#include "redis/state/slot_problems.h"

#include "base/number.h"
#include "store/commands/command_table.h"
#include "store/slots/ownership.h"

STATIC_CHECK(SLOT_PROBLEMS <= 16, "a set has 16 bits");

#define REMEDY                                                                                     \
    "Pin the keys, or give them the same hash tag, as in {user42}:cart and {user42}:orders."

const struct slot_problem_row slot_problem_rows[SLOT_PROBLEMS] = {
    [SLOT_CROSS_REQUEST] = {.name = "cross-slot",
                            .advice =
                                "The request has keys in several slots or databases. " REMEDY},
    [SLOT_CROSS_TRANSACTION] =
        {.name = "cross-slot-transaction",
         .advice = "The transaction uses or watches keys in several slots or databases. " REMEDY},
    [SLOT_CROSS_SCRIPT] =
        {.name = "cross-slot-script",
         .advice = "A function, or a script with a shebang, uses several slots. " REMEDY},
    [SLOT_CROSS_BATCH] =
        {.name = "cross-slot-batch",
         .advice =
             "A native request or batch has keys that may belong to different shards. " REMEDY},
    [SLOT_UNDECLARED_KEY] = {.name = "undeclared-key",
                             .advice = "The script uses a key that may belong to another shard "
                                       "than its declared keys. " REMEDY},
    [SLOT_SORT_PATTERN] = {.name = "sort-pattern",
                           .advice = "A pattern of SORT names keys in other slots. " REMEDY},
    [SLOT_CROSS_CHANNEL] =
        {.name = "cross-slot-channel",
         .advice = "A shard channel is used together with another slot. Give all the same "
                   "hash tag, or use separate requests."},
    [SLOT_NO_CLUSTER] = {.name = "no-cluster",
                         .advice = "The script has the flag no-cluster. Make it use one slot "
                                   "or pinned keys, and remove the flag."},
    [SLOT_SWAPDB] = {.name = "swapdb",
                     .advice = "Database 0 cannot be swapped. Use two of the databases 1 to 15, "
                               "which stay in shard 0."},
    [SLOT_ALL_KEYS] = {.name = "all-keys-in-transaction",
                       .advice =
                           "A transaction cannot count, list or flush the keys of all shards. Send "
                           "the command on its own, or in a pipeline without MULTI."},
    [SLOT_SHARED_CHANGE] = {.name = "change-in-transaction",
                            .advice =
                                "Users, settings and functions cannot change in a transaction or "
                                "script. Send the command on its own."},
    [SLOT_SEARCH_TRANSACTION] = {.name = "search-in-transaction",
                                 .advice = "A transaction or script cannot search or change an "
                                           "index. Send the command on its own."},
    [SLOT_SEARCH_OPTION] =
        {.name = "search-option",
         .advice =
             "FT.PROFILE and SKIPINITIALSCAN are refused. Use FT.EXPLAIN, or omit the option."},
    [SLOT_NATIVE_RANGE] = {.name = "per-shard",
                           .advice = "The native request covers only one shard. Check that the "
                                     "client sends it to every shard.",
                           .is_warning = true},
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
    const struct pins *pins;
};

static bool is_database_0(struct slice word)
{
    int64_t number = 0;
    return number_parse(word, &number) && number == 0;
}

static bool always(const struct used_command *)
{
    return true;
}

static bool sorts_across_slots(const struct used_command *used)
{
    bool by_leaves = false; /* Only the last BY counts. */
    bool get_leaves = false;
    for (size_t at = 2; at + 1 < used->count && used->database == 0; at++) {
        const struct slice word = used->words[at];
        if (slice_is_word(word, "by")) {
            by_leaves = !pattern_stays_in_slot(used->pins, used->words[++at], used->words[1]);
        } else if (slice_is_word(word, "get")) {
            get_leaves |= !pattern_stays_in_slot(used->pins, used->words[++at], used->words[1]);
        } else if (slice_is_word(word, "store")) {
            at++;
        }
    }
    return by_leaves || get_leaves;
}

static bool swaps_database_0(const struct used_command *used)
{
    return is_database_0(used->words[1]) || is_database_0(used->words[2]);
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
    {"ft.create", SLOT_SEARCH_OPTION, skips_initial_scan},
    {"ft.profile", SLOT_SEARCH_OPTION, always},
    {"ft.synupdate", SLOT_SEARCH_OPTION, skips_initial_scan},
    {"sort", SLOT_SORT_PATTERN, sorts_across_slots},
    {"sort_ro", SLOT_SORT_PATTERN, sorts_across_slots},
    {"swapdb", SLOT_SWAPDB, swaps_database_0},
};

uint16_t slot_problems_of_command(const struct command_row *row, const struct resp_request *request,
                                  uint8_t database, const struct pins *pins)
{
    const struct used_command used = {request->arguments, request->count, database, pins};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (commands[i].name[0] == row->name[0] && strcmp(commands[i].name, row->name) == 0) {
            return commands[i].applies(&used) ? slot_problem_bit(commands[i].problem) : 0;
        }
    }
    return 0;
}
