/* The commands for single keys, and for writes with an unknown outcome. */
#ifndef TOOLS_SHELL_COMMANDS_KEYS_H
#define TOOLS_SHELL_COMMANDS_KEYS_H

#include "tools/shell/commands.h"

enum exit_status commands_keys_get(struct cli *cli, const struct cli_call *call);
/* delete, and delete-if with its second argument */
enum exit_status commands_keys_delete(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_put(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_put_if(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_incr(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_append(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_expire(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_ttl(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_outcome(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_cancel(struct cli *cli, const struct cli_call *call);

#endif
