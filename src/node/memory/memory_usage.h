/*
 * What a server's memory is used for, and the remedy for the largest consumer. `health`, the log,
 * OOM errors, INFO and the metrics all report these figures.
 */
#ifndef NODE_MEMORY_MEMORY_USAGE_H
#define NODE_MEMORY_MEMORY_USAGE_H

#include <stddef.h>
#include <stdint.h>

struct kv;

enum memory_consumer {
    MEMORY_KEYS,          /* the state without the next two; includes etcd's current keys */
    MEMORY_ETCD_HISTORY,  /* older revisions, which a compaction frees */
    MEMORY_CHANGE_STREAM, /* values/changes.h */
    MEMORY_CLIENTS,       /* memory/account.h; the only consumer that differs between servers */
    MEMORY_CONSUMERS,
};

struct memory_usage {
    uint64_t bytes[MEMORY_CONSUMERS];
};

enum { SIZE_TEXT = 32 };

/* Formats a size as "512 MiB" or "3.9 MiB", and returns `text`. */
const char *memory_size_text(uint64_t bytes, char text[SIZE_TEXT]);

/* Updates the consumers that are part of the state. Does nothing while a command is suspended. */
void memory_usage_measure(struct memory_usage *usage, const struct kv *kv);

enum memory_consumer memory_usage_largest(const struct memory_usage *usage);

/* Writes the largest consumer and its remedy, such as "keys take 90 MiB: delete keys or add
 * memory". The text has fewer than 100 bytes. */
void memory_usage_advise(const struct memory_usage *usage, char *text, size_t size);

#endif
