/* The checks of health.c that have a file of their own. Each adds the problems that it finds. */
#ifndef CLUSTER_HEALTH_PROBLEMS_H
#define CLUSTER_HEALTH_PROBLEMS_H

#include "cluster/interface/health.h"

/* ---- backup_problems.c ---- */

void backup_problems_measure(struct kvapp_node *node, struct last_backup *ret_backup);

/* Leader: adds the problems. `health->backup` must have been measured. */
void backup_problems_find(struct kvapp_node *node, struct health *health);

/* ---- memory_problems.c ---- */

void memory_problems_find(const struct kvapp_node *node, struct health *health);

/* ---- migration_problems.c ---- */

void migration_problems_find(struct kvapp_node *node, struct health *health);

/* ---- witness_problems.c ---- */

/* Adds the problems that this server detects. */
void witness_problems_find(const struct kvapp_node *node, struct health *health);

/* The explanation of HEALTH_WITNESS_LEADS, which follows "node ID, ". */
extern const char witness_leads_text[];

/* ---- src/server/trust.c ---- */

/* The health problems of certificates, users and protections. Finding them needs the users and the
 * clients, so src/server/trust.c does that, and stores the sentences here. An empty sentence means
 * that there is no such problem. */
struct trust_problems {
    char client_certificate[HEALTH_SENTENCE_SIZE];
    char protections_lost[HEALTH_SENTENCE_SIZE];
    char etcd_takeover[HEALTH_SENTENCE_SIZE];
};

#endif
