/* Reports a server that does not vote, because it has lost its log or has started from a copy. */
#ifndef CLUSTER_HEALTH_REPAIR_PROBLEMS_H
#define CLUSTER_HEALTH_REPAIR_PROBLEMS_H

struct health;
struct kvapp_node;

void repair_problems_find(const struct kvapp_node *node, struct health *health);

#endif
