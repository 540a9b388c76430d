/* What programs that take backups tell the cluster, and ask it: KV.BACKUP in docs/PROTOCOL.md. */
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
