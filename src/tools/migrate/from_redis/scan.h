/* Visits all keys of a Redis or of the cluster, a page at a time. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SCAN_H
#define TOOLS_MIGRATE_FROM_REDIS_SCAN_H

#include "tools/connection/resp_channel.h"
#include "types/rdb/module.h"

/* The caller embeds this struct. */
struct scan {
    struct channel *channel;
    /* Gets an array of keys. Their database is selected on the channel, and the callback may send
     * requests on it. */
    bool (*on_page)(struct scan *scan, struct response keys);
    const char *type; /* Only keys of this type are visited. NULL: all keys */
    bool is_kvapp;    /* The server's change stream is skipped, because it is not replicated. */
    char database[24];
};

/* Returns false if on_page did, or after printing the channel's error. */
bool scan_all(struct scan *scan);

/* Prints a finding about a key of the current database. */
void scan_report(const struct scan *scan, struct slice key, const char *finding);

/* ---- unsupported types ---- */

/* Counts the keys of each type that kvapp lacks, for `migrate`. */

enum { MISSING_TYPES_MAX = 32 };

/* A zeroed struct is empty. If there are too many types, the last entry counts the rest. */
struct missing_types {
    size_t count;
    struct missing_type {
        char text[MODULE_TEXT_SIZE]; /* "MBbloomCF (cuckoo filter)" */
        uint64_t key_count;
    } at[MISSING_TYPES_MAX];
};

/* Counts a key whose type has this name in TYPE's reply. Returns the type's text. */
const char *missing_types_add(struct missing_types *types, struct slice name);

/* Prints how many keys each type has. */
void scan_report_types(const struct missing_types *types);

#endif
