/*
 * Compares the protections of this server and of the members that are connected to it. A member
 * that is down, or whose version does not send its protections, is left out.
 */
#ifndef CLUSTER_PROTECTIONS_DIFFERENCES_H
#define CLUSTER_PROTECTIONS_DIFFERENCES_H

#include "cluster/interface/health.h"
#include "cluster/protections/protections.h"

struct differences {
    size_t count;
    /* At most one finding per protection, naming a member whose option should be changed. Each
     * sentence begins with "the members differ in OPTION:", which clients use to merge the servers'
     * reports. */
    struct health_finding at[PROTECTION_COUNT];
};

void differences_find(const struct kvapp_node *node, struct differences *ret_differences);

bool differences_are_absent(const struct kvapp_node *node);
/* Whether the connected members trust the same CAs as this server, and have a quorum with it. */
bool differences_share_authorities(const struct kvapp_node *node);

#endif
