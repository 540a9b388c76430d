/* Lists the keys of the cluster's copy of etcd, in order. No transaction may be in flight. */
#ifndef TOOLS_MIGRATE_FROM_ETCD_COPY_SCAN_H
#define TOOLS_MIGRATE_FROM_ETCD_COPY_SCAN_H

#include "tools/migrate/from_etcd/follower.h"

/* Set the first field, and zero the rest. */
struct copy_scan {
    int64_t revision; /* 0: the newest one, even of an incomplete copy */
    bool has_begun;
    struct buf page;
    struct response rest; /* of the page */
    struct slice cursor;  /* in the page */
    struct slice key;     /* the current one; empty at the end */
    int64_t digest;
};

/* Moves to the first or next key. Returns false after a setback. */
bool copy_scan_next(struct copy_scan *scan, struct etcd_follower *follower);
void copy_scan_done(struct copy_scan *scan);

/* Compares the key of etcd's KeyValue with the current one. The end of a scan sorts last. */
int copy_scan_order(const struct copy_scan *scan, struct slice key_value);

#endif
