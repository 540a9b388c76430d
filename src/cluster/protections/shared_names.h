/*
 * Finds names, such as a load balancer's, that are in every member's certificate except one. Each
 * certificate also has names of its own host, which the others do not need.
 */
#ifndef CLUSTER_PROTECTIONS_SHARED_NAMES_H
#define CLUSTER_PROTECTIONS_SHARED_NAMES_H

#include "cluster/protections/protections.h"

/* Each value is a list of names, separated by commas. Appends "the certificate of node 3 lacks
 * ...", and returns the id of the first such member; 0: there is none. */
uint64_t shared_names_explain(const struct member_values *values, struct buf *out);

#endif
