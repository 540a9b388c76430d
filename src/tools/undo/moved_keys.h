/*
 * Decides which shard's run of undo restores a key. The history of a child begins with that of its
 * parent, so both runs see a mistake from before the split. Each restores the keys that its shard
 * owns now. The parent's run also names the moved keys that no other run can reach.
 */
#ifndef TOOLS_UNDO_MOVED_KEYS_H
#define TOOLS_UNDO_MOVED_KEYS_H

#include "tools/undo/key_value.h"

struct shard_directory;

enum key_home {
    KEY_IS_HERE,
    KEY_IS_ELSEWHERE, /* Another shard's run restores it or names it. */
    KEY_IS_STRANDED,  /* A split has moved it to a shard whose run does not see the mistake. */
};

/* The caller zeroes it, and may set the first field. */
struct moved_keys {
    /* For each shard, the first entry that its run can replay. NULL: there are no other runs. */
    const uint64_t *first_indexes;
    struct shard_directory *directory; /* that of the last state */
    uint64_t records_digest;
};

/* `index` is the first entry of the mistake that has changed the key. */
enum key_home moved_keys_find(struct moved_keys *moved, const struct map *present,
                              struct key_name key, uint64_t index);

void moved_keys_done(struct moved_keys *moved);

/* Whether the key belongs to another shard in this state, which may still store it. */
bool key_is_foreign(const struct map *map, struct key_name key);

#endif
