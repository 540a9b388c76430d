/* Tells how to start a new member of a cluster that has no files of `kvapp init`. */
#ifndef TOOLS_SHELL_START_ADVICE_H
#define TOOLS_SHELL_START_ADVICE_H

#include "tools/shell/new_member.h"

/* If the cluster knows the member's data directory (`has_data`), it accepts no other one. */
void start_advice_print(struct cli *cli, struct new_member *new, bool has_data);

/* Prints the new member of a shard as a section for its machine's file. */
void start_advice_print_section(struct cli *cli, struct new_member *new);

#endif
