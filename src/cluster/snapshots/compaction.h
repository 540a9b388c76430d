/* Removes the beginning of the log: compaction.c. */
#ifndef CLUSTER_SNAPSHOTS_COMPACTION_H
#define CLUSTER_SNAPSHOTS_COMPACTION_H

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

#endif
