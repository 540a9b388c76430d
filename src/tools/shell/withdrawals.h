/*
 * Records in withdrawn.txt what the client's commands do to users (tools/setup/withdrawn_file.h).
 * It compares the users before and after a command, so it need not understand the command, and
 * also notices a change whose outcome the command could not report.
 */
#ifndef TOOLS_SHELL_WITHDRAWALS_H
#define TOOLS_SHELL_WITHDRAWALS_H

#include "tools/shell/commands.h"

/* Runs a command through `run`, and records its effect if it may change users. */
enum exit_status withdrawals_record(struct cli *cli, const struct cli_call *call,
                                    enum exit_status (*run)(struct cli *cli,
                                                            const struct cli_call *call));

/* Repeats the recorded changes that the cluster lacks. The client must have a file. */
enum exit_status withdrawals_reapply(struct cli *cli);

#endif
