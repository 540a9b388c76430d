/*
 * An in-memory archive: log objects in the production format, and the chunks of base snapshots. It
 * acts as a history source, with one range for each chain that has a base snapshot.
 */
#ifndef SIM_ARCHIVE_MEMORY_ARCHIVE_H
#define SIM_ARCHIVE_MEMORY_ARCHIVE_H

#include "tools/history/archive_object.h"

struct memory_archive;

struct memory_archive *memory_archive_new(void);
void memory_archive_free(struct memory_archive *archive);

/* Stores the writer's object, whose mark is filled in. Only the newest chain may be extended. */
void memory_archive_add_object(struct memory_archive *archive, const struct archive_writer *writer);

/* Stores a snapshot of the state as a base of the newest chain, which may have no object yet. */
void memory_archive_add_base(struct memory_archive *archive, uint64_t chain,
                             const struct history_state *state);

/* Returns the archive's history, which lists its ranges and bases and may be empty. Call this once,
 * after the last addition. The archive owns the history. */
struct history *memory_archive_open(struct memory_archive *archive);

#endif
