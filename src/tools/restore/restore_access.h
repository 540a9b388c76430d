/* Carries a cluster's revocations, protections and changes of users over to a restored server. */
#ifndef TOOLS_RESTORE_RESTORE_ACCESS_H
#define TOOLS_RESTORE_RESTORE_ACCESS_H

#include "base/bytes.h"
#include "tools/setup/withdrawn_file.h"

struct config_file;
struct kv;

/* In both functions, `file` is the server's configuration file or NULL, and `recorded` is the
 * backup's text of cluster/protections/recorded.h. */

/* Stores the keys that were revoked after the backup in the data directory, or with `warns` says
 * that they are not known. `known` are those in the machine's saved state. Returns an exit status.
 */
int restore_revocations(const struct config_file *file, struct slice recorded, struct slice known,
                        const char *directory, bool warns);

/* Adds the missing protections to a file of `kvapp init` with the old CA. Otherwise warns.
 * `is_of_cluster`: the file is known to belong to the backup's cluster, whatever its CA. */
void restore_protections(const struct config_file *file, struct slice recorded, bool is_of_cluster);

/* Whether the file embeds one of the CAs in the recorded value of tls-ca. */
bool restore_embeds_authority(const struct config_file *file, struct slice recorded);

/* ---- users ---- */

/*
 * Repeats in a restored state what the administrator has done to its users since
 * (tools/setup/withdrawn_file.h). The state changes before any server runs, so a withdrawn login
 * never works in the new cluster. A user that the state lacks is not created.
 */

/* Reads the changes in a server's file, which may be NULL, and next to it. Returns false with a
 * message in `changes`. Call withdrawn_file_done in either case. */
bool restore_users_read(const struct config_file *file, struct withdrawn_file *changes);

/* Returns a hash of the changes; 0 without any. */
uint64_t restore_users_digest(const struct withdrawn_file *changes);

/* Changes the users of the state. With `reports`, says which, and what cannot be known. */
void restore_users_apply(const struct withdrawn_file *changes, struct kv *kv, bool reports);

/* Only says what cannot be known. `has_changes`: the administrator's list was applied. */
void restore_users_report(const struct kv *kv, bool has_changes);

#endif
