/*
 * Effects: RESP commands that repeat a log entry's changes on a replica. Redis 7.0 can execute
 * them, unless effects_needs says otherwise.
 *
 *     [SELECT db] │ [MULTI] │ commands, with further SELECTs │ [EXEC] │ HPEXPIREAT ...
 *
 * They depend only on the state and the entry, and never on the effects of earlier entries. An
 * entry that changes no key, library or search index has none. A replica mirrors what is stored: it
 * keeps an expired key or field until an entry removes or overwrites it.
 *
 * The change stream is omitted, because its ids are this cluster's revisions. A value of another
 * type under its name is replicated, and so is the stream once it is disabled or renamed.
 *
 * The keys that a split has moved are omitted, too, since a standby site gets them from the new
 * shard. store/records/source.h has the command that announces the split.
 *
 * A write is translated in one of two ways:
 *
 * - Commands whose rows have `verbatim` are passed on, since Redis executes them identically.
 * - For everything else, compare.c compares the state with a savepoint from before the write, and
 *   emits the difference. So a new command or option needs no code here.
 *
 * The expiries of hash fields come after EXEC, as in the stream of release 0.8.
 *
 * Effects that exceed their limit are lost: they are empty, and effects_are_lost is true. Effects
 * that are not lost do not depend on the limit, so it may differ between servers.
 */
#ifndef TYPES_EFFECTS_EFFECTS_H
#define TYPES_EFFECTS_EFFECTS_H

#include "store/commands/store.h"
#include "store/feature.h"

enum { EFFECTS_LIMIT_DEFAULT = 64 * 1024 * 1024 }; /* bytes */

/* ---- for the consumer ---- */

/* These two are about the last entry, and take NULL. */
struct slice effects_bytes(const struct effects *effects);
bool effects_are_lost(const struct effects *effects);

/* Returns what a replica needs to execute the last entry's effects: dump/needs.h. */
uint32_t effects_needs(const struct effects *effects);

/* Moves the last entry's effects to the caller, which saves copying large ones. They are the last
 * effects_bytes().size bytes of the returned buffer. */
struct buf effects_take(struct effects *effects);

/* For a tool that replays the log and needs each write on its own, also within a batch. The
 * callbacks must not change the map. */
struct write_observer {
    void (*before_write)(struct write_observer *observer, const struct map *map,
                         const struct command *command);
    void (*after_write)(struct write_observer *observer, const struct map *map,
                        const struct command *command, const struct reply *reply);
    /* roll_back cancels the writes since begin_transaction. */
    void (*begin_transaction)(struct write_observer *observer);
    void (*roll_back)(struct write_observer *observer);
    /* A guard has held, so the next writes of its batch depend on its key. */
    void (*on_guard)(struct write_observer *observer, const struct command *guard);
};

/* Reports the writes of later entries to the observer, instead of translating them. */
void effects_observe(struct effects *effects, struct write_observer *observer);

/* Returns the position of the write that the observer is told about, among those that the current
 * entry executes. The last entry of a series executes the whole series. */
uint64_t effects_observed_position(const struct effects *effects);

/* Returns a buffer in which the current write may tell its type's `emit_diff` where to look, or
 * NULL. It must only make the comparison faster. Takes NULL. */
struct buf *effects_trail(struct effects *effects);

/* ---- for the state machine: store/feature.h has the contracts ---- */

void effects_begin_entry(struct effects *effects);
void effects_end_entry(struct store *store);
void effects_before_write(struct store *store, const struct command *command);
void effects_after_write(struct store *store, const struct command *command,
                         const struct reply *reply);

extern const struct effects_hooks effects_hooks;

#endif
