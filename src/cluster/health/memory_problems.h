/* The health problems of a data member's memory: full, low, too small, and evictions. */
#ifndef CLUSTER_HEALTH_MEMORY_PROBLEMS_H
#define CLUSTER_HEALTH_MEMORY_PROBLEMS_H

struct health;
struct kvapp_node;

void memory_problems_find(const struct kvapp_node *node, struct health *health);

#endif
