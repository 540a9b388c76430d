/* The health problems of clusters with a witness: HEALTH_NO_REDUNDANCY to HEALTH_WITNESS_LEVEL. */
#ifndef CLUSTER_HEALTH_WITNESS_PROBLEMS_H
#define CLUSTER_HEALTH_WITNESS_PROBLEMS_H

struct health;
struct kvapp_node;

/* Adds the problems that this server detects. */
void witness_problems_find(const struct kvapp_node *node, struct health *health);

/* The explanation of HEALTH_WITNESS_LEADS, which follows "node ID, ". */
extern const char witness_leads_text[];

#endif
