/*
 * The history of a shard begins with that of the cluster which it was split from. An archive stores
 * each entry once, so this joins the places of a set (tools/backup/set.h):
 *
 *     PLACE           base ───── FREEZE ──┤               until the archiver notices the split
 *     PLACE/shard-0                 │     ├──── base ───►
 *     PLACE/shard-1                 └─────────── base ───►
 *
 * All parts belong to one chain. The *seam* is the entry after which a place continues it. The
 * digests in the later part prove that the parts belong together.
 */
#ifndef TOOLS_HISTORY_JOINED_HISTORY_H
#define TOOLS_HISTORY_JOINED_HISTORY_H

#include "tools/history/archive_history.h"

/* As archive_history_open. If the word names the place of a shard, the result also has what the
 * set's other places know of the time before that shard's split. */
struct history *joined_history_open(const char *word, enum archive_check check, char *error,
                                    size_t error_size);

#endif
