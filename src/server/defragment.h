/*
 * Reclaims memory that a snapshot or deletions have fragmented. While a snapshot is written, each
 * write copies its leaf; afterwards the old leaves are holes all over the heap.
 *
 *     IDLE ──► PACKING ──► MOVING ──► FREEING ──► free pages go to the system ──► IDLE
 *              thin leaves   leaves go into holes (base/relocation.h)
 *
 * Under `ulimit`, holes are useless for large blocks even after a trim. In that case the memory
 * account can also request a run (node/memory/holes.c), which moves values as well.
 *
 * A turn does one short step. Each server decides for itself, and nothing is logged: neither the
 * digest nor any reply depends on the shape of the tree.
 */
#ifndef SERVER_DEFRAGMENT_H
#define SERVER_DEFRAGMENT_H

#include "base/relocation.h"
#include "node/node.h"

enum defragment_phase {
    DEFRAGMENT_IDLE,
    DEFRAGMENT_PACKING,
    DEFRAGMENT_MOVING,
    DEFRAGMENT_FREEING,
};

/* A zeroed struct is ready. */
struct defragment {
    enum defragment_phase phase;
    uint64_t check_us;   /* when to check next whether to begin */
    uint64_t log_bytes;  /* bytes that storage had written at the last check */
    uint64_t snapshots;  /* the snapshot count when the last run began */
    uint64_t state_peak; /* the largest size of the state since the last run */
    uint64_t free_min;   /* A compaction stops when less memory than this is free. */
    bool is_stopped;     /* The run has not visited all keys. */
    struct kv_pack_cursor cursor;
    struct relocation relocation;
};

/* Call it once a turn, once all deleted data are freed. While a command has paused, call it only if
 * that command waits for memory. */
void defragment_step(struct kvapp_node *node);
void defragment_done(struct defragment *defragment);

#endif
