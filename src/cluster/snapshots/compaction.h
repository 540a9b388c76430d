/* Removes the beginning of the log: compaction.c. */
#ifndef CLUSTER_SNAPSHOTS_COMPACTION_H
#define CLUSTER_SNAPSHOTS_COMPACTION_H

#include <stdint.h>

struct kvapp_node;

struct compaction {
    uint64_t given_up;   /* how often this server removed entries regardless of the members */
    bool withheld;       /* Members or archives need more of the log than the snapshots do. */
    uint64_t retry_us;   /* when to check next whether they still need the withheld log */
    uint64_t unreadable; /* the last entry that cannot be read from the disk, 0: none */
    uint64_t stuck_ms;   /* since when the unreadable entry has blocked commits; 0: it does not */
};

/* Removes the log that neither this server nor a member needs, after a snapshot has become durable.
 */
void compaction_run(struct kvapp_node *node);
/* Removes the log up to `index`, even if a member still needs it. That member gets a snapshot. */
void compaction_force(struct kvapp_node *node, uint64_t index);
/* Replaces the log up to `index` by a snapshot, because it cannot be read. `sentence` says why. */
void compaction_bridge(struct kvapp_node *node, uint64_t index, const char *sentence);
/* Call it once a turn. Compacts again while log is kept for members that catch up, and makes the
 * leader step down if an unreadable entry blocks commits. */
void compaction_step(struct kvapp_node *node);

static inline uint64_t compaction_unreadable_index(const struct compaction *compaction)
{
    return compaction->unreadable;
}

/* ---- archives ---- */

/*
 * Retains the log that archives still need (store/records/archives.h). Every server does so,
 * because an archiver may ask any of them after a failover.
 *
 * Serving clients comes first. A server gives up the log of an archive that needs more than
 * --archive-retention bytes, and does so before its disk fills. If no member has the entries, the
 * archive has a gap, and the archiver starts a new chain with a base backup.
 */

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
