/*
 * The change stream: an ordinary stream in the first database, to which the state machine appends
 * what each log entry has changed. So it is replicated and saved like every other key.
 *
 *     id       the revision, and the change's number within it, starting at 0
 *     fields   db, event, key, revision: the key's new one, or 0 if the key is gone
 *
 * The map notes a change wherever it writes or deletes a key, so no command can forget one. The
 * notes are appended at the end of the log entry, when no command has the stream open. Changes of
 * the stream's own key are left out. The feature that has streams appends them: store/feature.h.
 *
 * Events that are not about a single key have an empty key and revision 0:
 *
 *     flushdb, flushall   The stream outlives them, with its groups. The db of flushall is -1.
 *     swapdb              The field `with` has the other database. The stream stays.
 *     reset               Changes before this one may be missing.
 *     stop                The stream was turned off.
 *
 * Consumers read a stream instead of the log, because the log is compacted and does not show what
 * expired. The stream has a fixed length and does not wait for consumers, so that a forgotten group
 * cannot fill the memory. It never replaces a value that a client has stored under its name.
 */
#ifndef STORE_VALUES_CHANGES_H
#define STORE_VALUES_CHANGES_H

#include "base/bytes.h"

struct map;

/* The stream's name and length are settings (settings.h). JOURNAL_CHANGES has the fields of each
 * new entry, with their size. */
struct change_notes {
    size_t appended; /* bytes of JOURNAL_CHANGES that are in the stream already */
    struct buf scratch;
    bool needs_reset; /* The stream was turned on, deleted or replaced. */
    bool is_fork;
    bool is_adoptable; /* A fork notes changes only if the store may adopt it. */
    bool is_written;   /* for a fork: a command has written the stream's key */
};

void changes_done(struct change_notes *changes);

/* Returns the stream's key, which is empty while there is no stream. */
struct slice changes_name(const struct map *map);

bool changes_is_stream(const struct map *map, unsigned database, struct slice key);

/* These functions do nothing while there is no stream. */

/* Makes the next entry a `reset`. */
void changes_note_gap(struct map *map);

/* Notes that a database was emptied, or all of them if `database` is negative. */
void changes_note_flush(struct map *map, int database);

struct change_note {
    int64_t database;
    const char *event;
    struct slice key;
    uint64_t revision;
    const unsigned *with; /* of swapdb; else NULL */
};

/* Appends the fields of an entry, with their size. */
void change_encode(struct buf *out, const struct change_note *change);

struct changes_size {
    uint64_t length; /* entries */
    uint64_t memory; /* bytes */
};

/* Returns zeros if the change stream is off, or its key holds no stream. */
struct changes_size changes_size(const struct map *map);

#endif
