/* The health problems of clusters with a witness: HEALTH_NO_REDUNDANCY to HEALTH_WITNESS_LEVEL. */
#ifndef NODE_HEALTH_WITNESS_PROBLEMS_H
#define NODE_HEALTH_WITNESS_PROBLEMS_H

#include "protocol/native/health_problem.h"

#include <stdint.h>

struct buf;
struct kvapp_node;

/* Appends the cause and the remedy, and returns the id of the member that has the problem. Returns
 * 0 if this server does not detect it. */
uint64_t witness_problems_explain(const struct kvapp_node *node, enum health_problem problem,
                                  struct buf *out);

#endif
