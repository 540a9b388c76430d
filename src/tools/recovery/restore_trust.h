/* Carries a cluster's revocations and protections over to a restored server. */
#ifndef TOOLS_RECOVERY_RESTORE_TRUST_H
#define TOOLS_RECOVERY_RESTORE_TRUST_H

#include "base/bytes.h"

struct config_file;

/* In both functions, `file` is the server's configuration file or NULL, and `recorded` is the
 * backup's text of cluster/protections/recorded.h. */

/* Stores the keys that were revoked after the backup in the data directory, or with `warns` says
 * that they are not known. Returns an exit status. */
int restore_revocations(const struct config_file *file, struct slice recorded,
                        const char *directory, bool warns);

/* Adds the missing protections to a file of `kvapp init` with the old CA. Otherwise warns. */
void restore_protections(const struct config_file *file, struct slice recorded);

#endif
