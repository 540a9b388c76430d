/*
 * What programs that take backups tell the cluster, and ask it: KV.BACKUP in docs/PROTOCOL.md.
 *
 * Only the program that takes a backup knows that the file is verified and stored. The cluster also
 * says whose turn it is, because a lock in a directory or bucket would not work everywhere. A
 * backup never depends on a note: two concurrent backups only waste work. Notes do not raise the
 * feature level, or a backup during an upgrade would prevent a rollback.
 */
#ifndef TOOLS_BACKUP_NOTES_H
#define TOOLS_BACKUP_NOTES_H

#include "tools/shell/commands.h"

/* Asks in how many milliseconds this program may take the next backup for the place; 0: now.
 * Returns false if the cluster cannot tell. */
bool backup_notes_ask_turn(struct cli *cli, const char *place, uint64_t every_ms,
                           uint64_t *ret_wait_ms);

/* Tells that a backup which began at this time of clock_now_ns is good. `place` is "" for a single
 * file. The backup stays good if this fails, so the user only gets a remark then. */
void backup_notes_done(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns);

#endif
