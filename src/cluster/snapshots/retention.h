/*
 * Retains the log that archives still need (store/records/archives.h). Every server does so,
 * because an archiver may ask any of them after a failover.
 *
 * Serving clients comes first. A server gives up the log of an archive that needs more than
 * --archive-retention bytes, and does so before its disk fills. If no member has the entries, the
 * archive has a gap, and the archiver starts a new chain with a base backup.
 */
#ifndef CLUSTER_SNAPSHOTS_RETENTION_H
#define CLUSTER_SNAPSHOTS_RETENTION_H

#include <stdint.h>

struct kvapp_node;

struct retention {
    uint64_t dropped_count;    /* how often this server removed entries that an archive needed */
    uint64_t dropped_position; /* the archive's position at the last such removal */
};

/* Returns the bytes that retained log must leave free. */
uint64_t retention_reserve(const struct kvapp_node *node);

/* Whether the disk is too full to retain log for archives or for members that catch up. */
bool retention_lacks_space(const struct kvapp_node *node);

/* Returns the last entry that archives allow to be removed, given that this server itself needs no
 * entry up to `index`. */
uint64_t retention_limit(struct kvapp_node *node, uint64_t index);

#endif
