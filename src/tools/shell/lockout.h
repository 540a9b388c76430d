/*
 * Predicts whether a command removes the last administrator. The server cannot warn about that,
 * because the replies of ACL SETUSER and ACL DELUSER must match Redis, and afterwards this client
 * may be locked out. The client therefore reads the users first, and applies the change to a local
 * copy.
 */
#ifndef TOOLS_SHELL_LOCKOUT_H
#define TOOLS_SHELL_LOCKOUT_H

#include "tools/shell/commands.h"

/* Whether this ACL command would leave the cluster without an administrator, when it has one now.
 * Returns false if this client cannot read the users. */
bool lockout_follows(struct cli *cli, const struct cli_call *call);

#endif
