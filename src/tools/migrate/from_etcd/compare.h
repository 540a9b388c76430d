/* --check and --verify for etcd. They change nothing. The source must be connected. */
#ifndef TOOLS_MIGRATE_FROM_ETCD_COMPARE_H
#define TOOLS_MIGRATE_FROM_ETCD_COMPARE_H

#include "tools/migrate/from_etcd/follower.h"

/* Reports the size of etcd's data, and any problems that would prevent a migration. */
bool etcd_check(struct etcd_follower *follower);

/* Compares all keys at the newest revision that both sides have. */
bool etcd_verify(struct etcd_follower *follower);

/* ---- the cluster's keys ---- */

/* Lists the keys of the cluster's copy of etcd, in order. No transaction may be in flight. */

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
