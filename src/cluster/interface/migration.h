/*
 * A running migration (store/values/links.h), for health, INFO, the metrics and the web page. Their
 * readers may have no access to keys, so links are redacted: a source has no credentials, and an
 * error has only the command and the error code. KV.FOLLOWING returns the full texts.
 */
#ifndef CLUSTER_INTERFACE_MIGRATION_H
#define CLUSTER_INTERFACE_MIGRATION_H

#include "store/values/links.h"

struct kvapp_node;

enum {
    MIGRATION_SILENT_MS_MAX = 30 * 1000
}; /* A longer silence or cut-over is a health problem. */

struct migration {
    uint64_t links; /* 0: no migration is running */
    uint64_t broken;
    uint64_t partial;         /* links in the middle of a full sync */
    uint64_t losses;          /* that nobody has accepted: store/encoding/losses.h */
    unsigned loss_kinds;      /* of those, as LOSS_BIT */
    uint64_t lag;             /* the largest of all links, in bytes or revisions */
    uint64_t silent_ms;       /* the longest time since a link has had contact with its source */
    uint64_t fenced_ms;       /* how long a cut-over has kept the source from accepting writes */
    uint64_t held_ms;         /* how long a cut-over has kept etcd's leases from expiring */
    struct source_link worst; /* a broken or fenced link, or else the one with the oldest report */
};

/* Returns false while the state cannot be read: see view_map. */
bool view_migration(struct kvapp_node *node, struct migration *ret_migration);

/* As link_next. Returns false while the state cannot be read. */
bool view_next_link(const struct kvapp_node *node, struct source_link *link);

#endif
