/*
 * Changes for which Redis sends no keyspace event, so that --scan must look for them: flushes,
 * SWAPDB, functions, indexes, the reads and ACKs of consumer groups, and all writes to Bloom
 * filters and suggestion dictionaries.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SILENT_CHANGES_H
#define TOOLS_MIGRATE_FROM_REDIS_SILENT_CHANGES_H

#include "store/values/value_kind.h"
#include "tools/connection/resp_channel.h"

/* How often the source has executed such commands. */
struct silent_counts {
    uint64_t flushes;
    uint64_t functions;
    uint64_t indexes;
    uint64_t writes[VALUE_TYPES]; /* to each module type that has no events */
};

/* Whether writes to this type cause no events. */
static inline bool type_is_silent(unsigned type)
{
    return value_kinds[type]->module != NULL && value_kinds[type]->event_class == 0;
}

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
