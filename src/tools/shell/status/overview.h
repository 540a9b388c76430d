/* A summary for `status` and `top`: the same facts as the web page's panels. */
#ifndef TOOLS_SHELL_STATUS_OVERVIEW_H
#define TOOLS_SHELL_STATUS_OVERVIEW_H

#include "base/number.h"
#include "tools/shell/commands.h"

enum overview_number {
    /* the sum of all members */
    OVERVIEW_HITS,
    OVERVIEW_MISSES,
    OVERVIEW_WATCHERS,
    OVERVIEW_CLIENTS, /* without the connections of this process */
    OVERVIEW_BLOCKED,
    OVERVIEW_SLOW,
    OVERVIEW_REPLICAS,
    OVERVIEW_SUMS,
    /* the largest value of any member */
    OVERVIEW_LIMIT = OVERVIEW_SUMS,
    OVERVIEW_EVICTED,
    OVERVIEW_ETCD_KEYS,
    OVERVIEW_REVISION,
    OVERVIEW_COMPACTED,
    OVERVIEW_LEASES,
    OVERVIEW_MEMORY,
    OVERVIEW_KEY_MEMORY,
    OVERVIEW_HISTORY_MEMORY,
    OVERVIEW_STREAM_MEMORY,
    OVERVIEW_INDEX_MEMORY,
    OVERVIEW_CLIENT_MEMORY,
    OVERVIEW_INDEXES,
    OVERVIEW_DOCUMENTS,
    OVERVIEW_BUILDING,
    OVERVIEW_INVALID_KEYS,
    OVERVIEW_LINKS,
    OVERVIEW_BROKEN_LINKS,
    OVERVIEW_LAG,
    OVERVIEW_SILENCE_MS,
    OVERVIEW_REPLICA_LAG,
    OVERVIEW_FIRST_REVISION,
    OVERVIEW_FIRST_MS,
    OVERVIEW_LAST_REVISION,
    OVERVIEW_LAST_MS,
    OVERVIEW_ARCHIVE_LAG_MS,
    OVERVIEW_NUMBERS,
};

enum { OVERVIEW_TEXT_SIZE = 256 };

/* A zeroed struct is empty. */
struct overview {
    bool has_info;     /* At least one member has replied. */
    bool is_forbidden; /* The user may not run INFO. */
    uint64_t numbers[OVERVIEW_NUMBERS];
    char policy[OVERVIEW_TEXT_SIZE];
    char followed[OVERVIEW_TEXT_SIZE]; /* the keyspace of a migration */
    char source[OVERVIEW_TEXT_SIZE];
    char phase[OVERVIEW_TEXT_SIZE];
    char archive[OVERVIEW_TEXT_SIZE]; /* its place; empty: the log is not archived */
};

/* Adds the INFO of a member, unless it refuses or is slow. Returns its number of etcd keys. */
uint64_t overview_add(struct overview *overview, struct cli *cli, const char *member);

/* Prints a line for each feature in use. If there is any, or if `always` is set, also prints lines
 * for memory and clients. Returns the number of lines. */
size_t overview_print(FILE *out, const struct overview *overview, bool always);

/* Prints only the lines that show a problem. */
void overview_print_troubles(FILE *out, const struct overview *overview);

/* Returns `text`, such as "7.4 KiB". */
const char *overview_describe_size(uint64_t bytes, char text[SIZE_TEXT]);

/* For `health`: the log archive's line, if there is an archive, and its JSON object or null. */
void overview_print_archive(FILE *out, const struct overview *overview);
json_t *overview_archive_json(const struct overview *overview);

/* Sets a member for each feature; null for what is unused or unknown. */
void overview_set_json(json_t *object, const struct overview *overview);

#endif
