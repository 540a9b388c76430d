/* The health problems of a cluster that follows a source, or has just cut over from one. */
#ifndef CLUSTER_HEALTH_MIGRATION_PROBLEMS_H
#define CLUSTER_HEALTH_MIGRATION_PROBLEMS_H

struct health;
struct kvapp_node;

void migration_problems_find(struct kvapp_node *node, struct health *health);

#endif
