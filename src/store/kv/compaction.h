/* Walks that rearrange the state in memory. Entries may be applied between their steps. */
#ifndef STORE_KV_COMPACTION_H
#define STORE_KV_COMPACTION_H

#include "store/kv/kv.h"
#include "store/tree/elements_move.h"

/* Where kv_pack_step resumes. A zeroed struct starts at the first key. */
struct kv_pack_cursor {
    unsigned database;
    uint64_t rank;
};

/* Repacks the next keys to save memory (elements_pack). Returns true after the last key. The only
 * visible effect is on kv_memory. */
bool kv_pack_step(struct kv *kv, struct kv_pack_cursor *cursor);

/* The same for kv_move_step. */
struct kv_move_cursor {
    unsigned database;
    struct move_cursor items;
};

/* Moves the next keys out of the slabs that are being emptied. Returns true after the last key. */
bool kv_move_step(struct kv *kv, struct kv_move_cursor *cursor);

/* Frees the cursor's memory, and puts it at the beginning. */
void kv_move_cursor_reset(struct kv_move_cursor *cursor);

#endif
