/* The commands that write single keys, those that set and show when a key expires, and those for
 * writes with an unknown outcome. */
#ifndef CLI_COMMANDS_WRITE_H
#define CLI_COMMANDS_WRITE_H

#include "cli/commands.h"

enum exit_status commands_write_put(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_put_if(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_incr(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_append(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_expire(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_ttl(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_outcome(struct cli *cli, const struct cli_call *call);
enum exit_status commands_write_cancel(struct cli *cli, const struct cli_call *call);

#endif
