/*
 * Derives prefix rules from what the stems of the keys need (redis/state/key_group.h).
 *
 * An application whose keys have namespaces gets a rule for each. If a key without one must be
 * pinned, its application probably has other such keys that were not seen. So the proposal then
 * pins everything, and spreads the namespaces that are known to be safe.
 */
#ifndef TOOLS_SHELL_SHARD_ADMIN_PIN_PROPOSAL_H
#define TOOLS_SHELL_SHARD_ADMIN_PIN_PROPOSAL_H

#include "redis/state/key_group.h"

struct seen_stem {
    struct stem stem;
    unsigned needs;     /* bits of enum stem_need */
    uint64_t key_count; /* stored keys that begin with it */
};

/* Fills `ret_added` with the rules that `present` lacks. The stems must be sorted. `key_count` is
 * that of database 0. */
void pins_propose(const struct pin_rules *present, const struct seen_stem *stems, size_t count,
                  uint64_t key_count, struct pin_rules *ret_added);

/* Whether the rules give every stem what it needs, and some stem has needs. */
bool pins_cover(const struct pin_rules *rules, const struct seen_stem *stems, size_t count);

#endif
