/*
 * Follows a replay write by write, and maintains the intended value of each key that the mistake
 * has changed (affected_keys.h). It does no I/O.
 *
 *     a write of the mistake   opens the key with its previous value, unless it is already open
 *     a later write            is applied to the intended value (merge.h)
 *     a write of undo          is treated like a write of the mistake
 *
 * The last rule makes undo self-correcting. If undo's write was correct, the key now has its
 * intended value and is settled. If the application changed the key first, the key stays open, and
 * the next plan covers the difference.
 */
#ifndef TOOLS_UNDO_TRACKER_H
#define TOOLS_UNDO_TRACKER_H

#include "tools/undo/affected_keys.h"
#include "tools/undo/mistake.h"
#include "tools/undo/trial.h"
#include "types/effects/effects.h"

/* The writes of the mistake that the replay has seen so far. */
struct found_writes {
    uint64_t count;
    uint64_t first; /* entries */
    uint64_t last;
    uint64_t time_ms; /* of the first write */
    char text[160];   /* describes the first write */
};

enum write_role { ROLE_NONE, ROLE_MISTAKE, ROLE_OWN, ROLE_OTHER_UNDO, ROLE_LATER };

struct tracker {
    const struct mistake *mistake;
    /* The caller may set these: */
    uint64_t shift_to_ms; /* If not 0, TTLs remaining at the mistake resume at this time. */
    bool is_writing;      /* Marked etcd transactions are this process's. */
    void (*on_progress)(struct tracker *tracker); /* during a write that changes many keys */

    struct affected_keys keys;
    struct found_writes found;
    uint64_t conflict_count; /* how often a key has got into a conflict */
    uint64_t generation;     /* Advances whenever the observed or intended values may change. */

    struct write_observer observer;
    struct effects *effects; /* of the observed state */
    struct buf own_sessions; /* u64 each */
    /* the current entry */
    const struct entry *entry;
    const struct map *map;      /* that it is applied to */
    uint64_t first_index;       /* of its series */
    enum write_role entry_role; /* ROLE_NONE: it depends on the write */
    bool is_in_transaction;
    struct buf reissued; /* the last number that a lost counter has handed out again */
    /* the current write; all writes of an entry of undo count as one */
    enum write_role role;
    struct map before; /* a fork, unless the role is ROLE_NONE */
    const struct map *after;
    struct trial trial;
    uint64_t visited; /* keys */
};

/* `mistake` is borrowed, and may change between entries. */
void tracker_init(struct tracker *tracker, const struct mistake *mistake);
void tracker_done(struct tracker *tracker); /* takes a zeroed struct */

/* Observes the entries that are applied to `kv` from now on. Call tracker_begin_entry and
 * tracker_end_entry around each entry. */
void tracker_attach(struct tracker *tracker, struct kv *kv);
void tracker_begin_entry(struct tracker *tracker, const struct kv *kv, const struct entry *entry);
void tracker_end_entry(struct tracker *tracker);

/* Declares that the writes of this session are undo's own. Ignores 0 and repetitions. */
void tracker_own_session(struct tracker *tracker, uint64_t session);

/* Forgets all keys, and takes the difference between two states as the mistake. `before` may have
 * keys that have expired by `time_ms`. With an empty `after`, that opens all selected keys. */
void tracker_restart(struct tracker *tracker, const struct map *before, const struct map *after,
                     uint64_t index, uint64_t time_ms);

/* Continues after entries that cannot be read. An open key that has changed meanwhile becomes a
 * conflict, unless undo has restored it. */
void tracker_skip(struct tracker *tracker, const struct map *before, const struct map *after,
                  uint64_t index);

/* Whether a key has its intended value and TTL. Both items exist. */
bool tracker_is_restored(const struct tracker *tracker, const struct item *intended,
                         const struct item *present, uint64_t time_ms);

/* ---- for observer.c ---- */

/* Adds the current write, which has turned tracker->before into `map`. */
void tracker_add_write(struct tracker *tracker, const struct map *map,
                       const struct command *command, const struct reply *reply);

/* The same for all writes of the current entry, which is undo's own. */
void tracker_add_own_entry(struct tracker *tracker);

/* ---- roles.c ---- */

/* Returns the role of all writes of the entry, or ROLE_NONE if it depends on the write. */
enum write_role role_of_entry(struct tracker *tracker, const struct entry *entry);

/* Call it once for each write of the current entry, because it counts those of the mistake. */
enum write_role role_of_write(struct tracker *tracker, const struct command *command);

#endif
