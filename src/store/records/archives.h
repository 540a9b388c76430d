/*
 * The cluster's record of its log archives. An archiver reports its progress with KV.BACKUP
 * ARCHIVE. Every server retains the log after the reported position
 * (cluster/snapshots/compaction.h), and health shows the restorable range.
 *
 * The notes are one item in the database of backups.h. Times are cluster times, in milliseconds.
 */
#ifndef STORE_RECORDS_ARCHIVES_H
#define STORE_RECORDS_ARCHIVES_H

#include "base/bytes.h"
#include "store/encoding/archive_note.h"

struct item;
struct map;
struct store;

enum {
    ARCHIVES_MAX = 4,          /* Adding another replaces the most outdated archive. */
    ARCHIVE_DAMAGE_SIZE = 400, /* with the zero byte; a longer text of KV.BACKUP DAMAGE is cut */
    /* An archiver logs a note at least this often, or once per interval if that is longer. */
    ARCHIVE_NOTE_MS = 60 * 1000,
};

struct archives {
    size_t count;
    struct archive_note notes[ARCHIVES_MAX]; /* the highest complete_ms first */
    uint64_t places[ARCHIVES_MAX];           /* the hashes of their full names */
};

void archives_load(const struct map *map, struct archives *ret_archives);

/* Returns the note of a place, or the most recent note if `place` is empty; NULL: there is none. */
const struct archive_note *archives_find(const struct archives *archives, struct slice place);

/* Executes KV.BACKUP ARCHIVE, whose arguments follow in `arguments`. */
void archives_execute_note(struct store *store, struct reader *arguments);

/* Executes KV.BACKUP DAMAGE, with which an archiver reports damage in its archive. An empty text
 * means no damage. The report is ignored for a place without a note. */
void archives_execute_damage(struct store *store, struct reader *arguments);

/* Returns the report of a damaged archive, borrowed from the map or `room`; empty if there is
 * none. */
struct slice archives_find_damage(const struct map *map, struct item *room);

/* Removes all notes, which ends retention. */
void archives_forget(struct map *map);

/* Gives a child the notes of its parent, without their ranges. The child then retains its log after
 * the FREEZE at `index`, until the archivers continue their chains there. */
void archives_inherit(struct store *store, struct archives *of_parent, uint64_t index);

#endif
