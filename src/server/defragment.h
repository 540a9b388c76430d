/*
 * Reclaims memory that deletions or a snapshot have fragmented. While a snapshot is written, each
 * write copies its leaf; afterwards the old leaves are holes all over the slabs.
 *
 *     IDLE ──writes are calm──► PACKING ──────────► COMPACTING ──► IDLE
 *       │                       merges thin leaves    ▲ empties slabs (base/slabs.h)
 *       └──the memory account needs the holes─────────┘
 *
 * A turn does one short step. Each server decides for itself, and nothing is logged: neither the
 * digest nor any reply depends on the shape of the tree.
 */
#ifndef SERVER_DEFRAGMENT_H
#define SERVER_DEFRAGMENT_H

#include "cluster/node.h"
#include "store/kv/kv.h"

enum defragment_phase {
    DEFRAGMENT_IDLE,
    DEFRAGMENT_PACKING,
    DEFRAGMENT_COMPACTING,
};

/* A zeroed struct is ready. */
struct defragment {
    enum defragment_phase phase;
    uint64_t check_us;   /* when to check next whether to begin */
    uint64_t log_bytes;  /* bytes that storage had written at the last check */
    uint64_t snapshots;  /* the snapshot count when packing last began */
    uint64_t state_peak; /* the largest size of the state since then */
    uint64_t began_us;   /* of the compaction */
    uint64_t unpin_us;   /* when to try again to free the holes that it could not free */
    bool is_calm;        /* The run has begun because writes were calm. */
    struct kv_pack_cursor packed;
    struct kv_move_cursor moved;
};

/* Call it once a turn, once all deleted data are freed. While a command has paused, call it only if
 * that command waits for memory. */
void defragment_step(struct kvapp_node *node);
void defragment_done(struct kvapp_node *node);

#endif
