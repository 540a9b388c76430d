/* For the driver of a server that has lost terms and votes along with its log: see repair.c. */
#ifndef RAFT_REPAIR_H
#define RAFT_REPAIR_H

#include "kvapp/raft.h"

/* For raft_restored.lost_term: the server may have been in later terms than the restored one. */
#define REPAIR_TERM_UNKNOWN UINT64_MAX

/* Whether the server does not reply to appends, because it waits for repair_confirm_term. */
bool repair_awaits_term(const struct raft *raft);

/* Call it when the server's leader has returned a read index that was requested after raft_new. */
void repair_confirm_term(struct raft *raft);

#endif
