/* Notes on standard error, above all where a command differs from its namesake in Redis. */
#ifndef CLI_REDIS_NOTES_H
#define CLI_REDIS_NOTES_H

#include "cli/commands.h"

/* Prints a line after the command's output, unless --quiet is set. */
__attribute__((format(printf, 2, 3))) void notes_print(struct cli *cli, const char *format, ...);

/* Whether notes go to a terminal. */
bool notes_are_watched(const struct cli *cli);

/* Call it after a command has succeeded. Says so if a Redis user has probably meant something else.
 */
void notes_compare_with_redis(struct cli *cli, const struct cli_call *call);

#endif
