/*
 * Changes for which Redis sends no keyspace event, so that --scan must look for them: flushes,
 * SWAPDB, functions, and the reads and ACKs of consumer groups.
 */
#ifndef TOOLS_MIGRATE_REDIS_SILENT_CHANGES_H
#define TOOLS_MIGRATE_REDIS_SILENT_CHANGES_H

#include "tools/connection/resp_channel.h"

/* How often the source has executed such commands. */
struct silent_counts {
    uint64_t flushes;
    uint64_t functions;
};

/* Takes the text of INFO commandstats. */
struct silent_counts silent_counts_in_info(struct slice info);

struct changed_key {
    uint64_t database;
    struct slice name;
};

int changed_key_compare(const void *first, const void *second);

/* The keys that are streams. Zeroed, it is empty. */
struct stream_keys {
    void *root;
};

/* `dump` is the key's reply to DUMP; empty: it does not exist. */
void stream_keys_note(struct stream_keys *keys, const struct changed_key *key, struct slice dump);

/* Appends a struct changed_key for each key. The names are valid until stream_keys_done. */
void stream_keys_list(const struct stream_keys *keys, struct buf *out);
void stream_keys_done(struct stream_keys *keys);

#endif
