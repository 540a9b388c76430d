/* The commands `health` and `quarantine`, and the problems that `status` shows. */
#ifndef TOOLS_SHELL_STATUS_COMMANDS_HEALTH_H
#define TOOLS_SHELL_STATUS_COMMANDS_HEALTH_H

#include "tools/shell/commands.h"

enum exit_status commands_health_run(struct cli *cli, const struct cli_call *call);
enum exit_status commands_health_quarantine(struct cli *cli, const struct cli_call *call);

enum { CLUSTER_FINDINGS_MAX = 64 };

/* The problems that the servers of a cluster report. */
struct cluster_health {
    bool serves_reads;
    bool serves_writes;
    char backup_by[sizeof((struct kvapp_health *)NULL)->backup_by]; /* empty: there is no backup */
    uint64_t backup_age_ms;
    size_t count;
    struct kvapp_finding findings[CLUSTER_FINDINGS_MAX];
};

/* Queries all reachable servers. */
void commands_health_collect(struct cli *cli, const struct kvapp_member *members, size_t count,
                             struct cluster_health *ret_health);

/* Prints a line for each finding. In a summary of all shards, it omits what only repeats the
 * findings of another shard. */
void commands_health_print(FILE *out, const struct cluster_health *health, bool is_summary);
json_t *commands_health_json(const struct cluster_health *health);

#endif
