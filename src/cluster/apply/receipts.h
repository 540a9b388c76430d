/* Keeps the receipts of cluster/interface/receipts.h. */
#ifndef CLUSTER_APPLY_RECEIPTS_H
#define CLUSTER_APPLY_RECEIPTS_H

#include "cluster/interface/receipts.h"

struct entry;

struct receipt_generation {
    struct buf receipts; /* struct receipt, in the order of the log */
    struct buf replies;
    uint64_t began_ms; /* cluster time */
};

/* When the newer generation is full or old, it replaces the older one. */
struct receipt_history {
    struct receipt_generation older;
    struct receipt_generation newer;
    uint64_t forgotten_index; /* of the newest receipt that was dropped */
};

/* Blocking commands are asked about after a longer time, so other writes must not crowd them out.
 */
struct receipts {
    struct receipt_history of_writes;
    struct receipt_history of_blocking;
};

/* Keeps the reply to an applied entry that has a struct forwarded_command, if its tag asks for
 * that. */
void receipts_add(struct kvapp_node *node, const struct entry *entry, const struct reply *reply);

void receipts_done(struct receipts *receipts);

#endif
