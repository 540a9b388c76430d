/*
 * The results of the leader's scripts (store/kv/fork_result.h), from when their entries are
 * staged until they are applied. The leader adopts a result if all of its entries are committed
 * when the first one is due. Otherwise it drops the result and executes the entries.
 */
#ifndef CLUSTER_APPLY_SCRIPT_RESULTS_H
#define CLUSTER_APPLY_SCRIPT_RESULTS_H

#include "store/kv/fork_result.h"

struct kvapp_node;

/* A zeroed struct is empty. */
struct script_results {
    struct buf queue; /* struct staged_result, in the order of the log */
};

/* Takes over the result of the entries from `first` to `last`, which were staged in this term. */
void script_results_add(struct script_results *results, struct fork_result *result, uint64_t term,
                        uint64_t first, uint64_t last);

/* Call it before applying each entry, unless the queue is empty. Returns true if the state has
 * advanced by one or more entries, and the caller must then notify their clients and observers.
 * `is_cached` is false while entries are read from the disk; then nothing is adopted. */
bool script_results_adopt(struct kvapp_node *node, struct script_results *results, bool is_cached);

void script_results_clear(struct script_results *results);

/* Whether a client is blocked on one of these keys, which are as from kv_journal_take. */
bool script_results_are_waited_for(const struct kvapp_node *node, struct slice written);

#endif
