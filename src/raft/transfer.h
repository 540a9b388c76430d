/* Lets a driver that knows more about the members restrict the target of a leadership transfer. */
#ifndef RAFT_TRANSFER_H
#define RAFT_TRANSFER_H

#include "kvapp/raft.h"

/* Returns the id of the best target among `ids`, by the rule for a transfer without a target.
 * Returns 0 if none of them can lead. */
uint64_t transfer_best_among(const struct raft *raft, const uint64_t *ids, size_t count);

#endif
