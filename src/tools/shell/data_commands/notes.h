/* Notes on standard error, mainly where a command differs from the Redis command of the same
 * name. */
#ifndef TOOLS_SHELL_DATA_COMMANDS_NOTES_H
#define TOOLS_SHELL_DATA_COMMANDS_NOTES_H

#include "tools/shell/commands.h"

/* Prints a line after the command's output, if notes_reserve allows it. */
__attribute__((format(printf, 2, 3))) void notes_print(struct cli *cli, const char *format, ...);

/* Prints a line even with --quiet, because the command may not do what a Redis user expects. Other
 * notes do not count toward its limit. */
__attribute__((format(printf, 2, 3))) void notes_warn(struct cli *cli, const char *format, ...);

/* Whether to print a note, and to send the requests that it needs. Always false with --quiet.
 * Unless notes go to a terminal, returns true only a limited number of times. */
bool notes_reserve(struct cli *cli);

/* Whether notes go to a terminal. */
bool notes_are_watched(const struct cli *cli);

/* These functions print a note if the user probably meant the Redis command of the same name. */
void notes_after_success(struct cli *cli, const struct cli_call *call);
void notes_after_usage(struct cli *cli, const struct cli_call *call);

/* Writes and returns the command line with which redis-cli reaches a server of this client. */
enum { REDIS_CLI_TEXT_SIZE = ADDRESS_SIZE_MAX + 32 };
const char *notes_redis_cli(struct kvapp_client *client, char text[REDIS_CLI_TEXT_SIZE]);

#endif
