/* The commands that administer a cluster: member, leader, snapshot and upgrade. */
#ifndef TOOLS_SHELL_COMMANDS_MEMBER_H
#define TOOLS_SHELL_COMMANDS_MEMBER_H

#include "tools/shell/commands.h"

enum exit_status commands_member_run(struct cli *cli, const struct cli_call *call);
enum exit_status commands_member_leader(struct cli *cli, const struct cli_call *call);
enum exit_status commands_member_snapshot(struct cli *cli, const struct cli_call *call);
enum exit_status commands_member_upgrade(struct cli *cli, const struct cli_call *call);

/* Prints a line for each command behind `member`. */
void commands_member_print_help(FILE *out);

#endif
