/* Lists the keys of the cluster's copy of etcd, in order. No transaction may be in flight. */
#ifndef TOOLS_MIGRATE_ETCD_COPY_SCAN_H
#define TOOLS_MIGRATE_ETCD_COPY_SCAN_H

#include "tools/migrate/etcd/follower.h"

/* Set the first two fields, and zero the rest. */
struct copy_scan {
    int64_t revision; /* 0: the newest one, even of an incomplete copy */
    bool is_optional; /* A missing permission only causes a warning, and ends the scan. */
    bool is_denied;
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

#endif
