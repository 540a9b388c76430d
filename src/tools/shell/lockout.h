/*
 * Predicts whether a command removes the last administrator. The replies of ACL SETUSER and ACL
 * DELUSER must stay those of Redis, and afterwards this client may be unable to ask. So it reads
 * the users first, and applies the change to its own copy.
 */
#ifndef TOOLS_SHELL_LOCKOUT_H
#define TOOLS_SHELL_LOCKOUT_H

#include "tools/shell/commands.h"

/* Whether the cluster has an administrator now, and none if this call of ACL succeeds. Returns
 * false if this client cannot read the users. */
bool lockout_follows(struct cli *cli, const struct cli_call *call);

#endif
