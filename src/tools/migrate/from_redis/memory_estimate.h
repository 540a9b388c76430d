/*
 * Predicts how much memory the cluster needs for a source's keys. Redis's own figure can be far off
 * in either direction, so a sample of the keys is loaded into a state machine in this process.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_MEMORY_ESTIMATE_H
#define TOOLS_MIGRATE_FROM_REDIS_MEMORY_ESTIMATE_H

#include "base/bytes.h"

enum { SAMPLED_KEY_SIZE_MAX = 1024 * 1024 - 1 };

struct memory_estimate {
    struct kv *kv;
    uint64_t stride; /* One in `stride` keys is sampled. */
    /* bytes at the source */
    uint64_t small_size;
    uint64_t sample_size;
    uint64_t large_size; /* of keys too large to DUMP without blocking the source; counted as is */
};

/* The arguments are the totals of the source. */
void memory_estimate_init(struct memory_estimate *estimate, uint64_t key_count, uint64_t memory);
void memory_estimate_done(struct memory_estimate *estimate);

/* Counts a key with its MEMORY USAGE, or 0 if that is unknown. Returns whether it belongs to the
 * sample. */
bool memory_estimate_wants(struct memory_estimate *estimate, struct slice key, uint64_t size);

/* Adds a sampled key, given its DUMP payload. If kvapp cannot read the value, appends why. */
void memory_estimate_add(struct memory_estimate *estimate, struct slice key, uint64_t size,
                         struct slice dump, struct buf *problem);

uint64_t memory_estimate_bytes(const struct memory_estimate *estimate);

#endif
