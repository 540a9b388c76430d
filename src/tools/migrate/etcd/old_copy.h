/* Compares a new copy of etcd with the cluster's keys, to notice that etcd has lost its data. */
#ifndef TOOLS_MIGRATE_ETCD_OLD_COPY_H
#define TOOLS_MIGRATE_ETCD_OLD_COPY_H

#include "tools/migrate/etcd/copy_scan.h"

struct old_copy {
    struct copy_scan scan;
    uint64_t revision;
    bool is_complete; /* An interrupted copy lacks all keys after its last one. */
    bool has_unchanged_key;
    bool is_contradicted; /* etcd has a write from `revision` or earlier that the copy lacks. */
};

struct old_copy old_copy_at(int64_t revision, bool is_complete);

/* Takes the new copy's keys in order, and counts the new ones. Returns false after a setback. */
bool old_copy_compare(struct old_copy *old, struct etcd_follower *follower, struct slice key_value);

/* Frees the scan. If nothing suggests data loss, resets that count, so that new keys can make up
 * for deleted ones. */
void old_copy_finish(struct old_copy *old, struct etcd_follower *follower);

#endif
