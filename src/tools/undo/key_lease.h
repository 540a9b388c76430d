/* Follows the lease of an etcd key that the mistake has changed. */
#ifndef TOOLS_UNDO_KEY_LEASE_H
#define TOOLS_UNDO_KEY_LEASE_H

#include "tools/undo/affected_keys.h"

/* Notes the TTL of the item's lease, and whether that lease has ended between the two states. */
void key_lease_note(struct key_note *note, const struct item *item, const struct map *before,
                    const struct map *after);

/* Gives the intended value in `map` the lease that the key has in `after`. */
void key_lease_adopt(struct key_note *note, struct key_name key, struct map *map,
                     const struct map *after);

#endif
