/*
 * Redis clients that change the shelf (shelf.h) and search it at any server. A round is a pipeline,
 * a transaction or a script of a few parts:
 *
 *     [writes, a new mark] a search, [writes, a new mark] a search ...
 *
 * The reply to a search must be right for one state between the request and the reply, which has
 * the mark before it. The states within a transaction are not in the log, so only searches after
 * its last write are checked. An earlier one still makes the index read keys that then change
 * again. After the faults, each client must get a result.
 */
#ifndef SIM_SEARCH_SEARCH_CLIENTS_H
#define SIM_SEARCH_SEARCH_CLIENTS_H

#include "sim/run.h"

/* Whether the entry that is being checked may have purged keys of the shelf. */
bool search_clients_had_expiry(const struct simulation *simulation);

#endif
