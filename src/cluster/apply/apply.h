/* Applies committed entries to the state machine: apply.c. */
#ifndef CLUSTER_APPLY_APPLY_H
#define CLUSTER_APPLY_APPLY_H

#include "cluster/apply/receipts.h"
#include "cluster/interface/observe.h"
#include "cluster/interface/view.h"
#include "log/storage.h"

struct kvapp_node;
struct loans;

struct apply {
    struct kvapp_node *node;
    struct storage_read read;
    bool awaits_compaction; /* The next entry waits for a slab compaction: memory/ceiling.h. */
    bool is_reading;
    struct buf piece;          /* entries that were read from the disk and are applied next */
    size_t piece_used;         /* offset in `piece` of the next entry to apply */
    uint64_t prefetched_index; /* The keys of entries up to here are in the CPU cache. */
    bool has_more;             /* The last turn did not apply all committed entries. */
    struct entry entry;        /* the entry that is being applied */
    size_t entry_size;         /* size of its encoding */
    bool is_void;              /* Its command is skipped. */
    struct observer observers[OBSERVERS_MAX];
    size_t observer_count;
    struct receipts receipts;
};

void apply_committed(struct kvapp_node *node);
/* Whether a client of this server may be waiting for the entry that is being applied. */
bool apply_has_client(struct loans *loans);

static inline bool apply_awaits_compaction(const struct apply *apply)
{
    return apply->awaits_compaction;
}

#endif
