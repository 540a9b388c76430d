/*
 * Repeats in a restored state what the administrator has done to its users since
 * (tools/setup/withdrawn_file.h). The state changes before any server runs, so a withdrawn login
 * never works in the new cluster. A user that the state lacks is not created.
 */
#ifndef TOOLS_RECOVERY_RESTORE_USERS_H
#define TOOLS_RECOVERY_RESTORE_USERS_H

#include "tools/setup/withdrawn_file.h"

struct config_file;
struct kv;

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
