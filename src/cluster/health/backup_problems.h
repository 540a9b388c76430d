/* The health problems of backups and of the log archive. */
#ifndef CLUSTER_HEALTH_BACKUP_PROBLEMS_H
#define CLUSTER_HEALTH_BACKUP_PROBLEMS_H

struct health;
struct kvapp_node;
struct last_backup;

void backup_problems_measure(struct kvapp_node *node, struct last_backup *ret_backup);

/* Leader: adds the problems. `health->backup` must have been measured. */
void backup_problems_find(struct kvapp_node *node, struct health *health);

#endif
