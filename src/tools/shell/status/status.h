/*
 * The command `status`: the members as a table, what the store holds, and any problems.
 *
 * It asks each member, because the leader's view is up to a heartbeat old, and operators need the
 * status most when there is no leader.
 */
#ifndef TOOLS_SHELL_STATUS_STATUS_H
#define TOOLS_SHELL_STATUS_STATUS_H

#include "tools/shell/commands.h"

/* Returns the leader's id according to the members that replied; the highest term wins. Returns 0
 * if they know no leader. */
uint64_t status_leader(const struct kvapp_member *members, size_t count);

enum exit_status status_run(struct cli *cli, const struct cli_call *call);

#endif
