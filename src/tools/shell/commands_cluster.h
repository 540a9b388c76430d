/* The commands `found`, `leader`, `snapshot` and `upgrade`. */
#ifndef TOOLS_SHELL_COMMANDS_CLUSTER_H
#define TOOLS_SHELL_COMMANDS_CLUSTER_H

#include "tools/shell/commands.h"

enum exit_status commands_cluster_found(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_leader(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_snapshot(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_upgrade(struct cli *cli, const struct cli_call *call);

#endif
