/* The command `member`, which shows and changes the membership. */
#ifndef TOOLS_SHELL_COMMANDS_MEMBER_H
#define TOOLS_SHELL_COMMANDS_MEMBER_H

#include "tools/shell/commands.h"

enum exit_status commands_member_run(struct cli *cli, const struct cli_call *call);

/* Parses a node id. Prints an error and returns false if it is invalid. */
bool commands_member_parse_id(struct cli *cli, struct slice word, uint64_t *ret_id);

/* Prints a line for each subcommand of `member`. */
void commands_member_print_help(FILE *out);

#endif
