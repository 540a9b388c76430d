/*
 * Keys that are copied from the source again, instead of repeating its commands. Sources replicate
 * JSON commands verbatim, and each JSON module executes them by its own rules. A command with
 * keys of several shards cannot be repeated either.
 *
 *     in step ── a JSON write ──► dirty ── DUMP ──► ahead ── the stream passes the copy ──► in step
 *
 * A command on a key that is dirty or ahead is skipped, and its other keys become dirty. The
 * source's offset is read before and after a copy. If the command lies between the two, the copy
 * may lack it, so the key becomes dirty again.
 *
 * Dirty keys are copied before their position is committed, so the cluster never lacks a write
 * before that position. The position records how far copies are ahead, but not their keys. So after
 * a restart, the keys of all commands up to that offset become dirty. Once the source has paused
 * and the cluster has reached its offset, no key is ahead.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_DIRTY_KEYS_H
#define TOOLS_MIGRATE_FROM_REDIS_DIRTY_KEYS_H

#include "base/list.h"
#include "tools/migrate/applier.h"
#include "tools/migrate/from_redis/position.h"

struct dirty_keys {
    const struct applier *applier; /* Only the keys that it wants become dirty. */
    void *root;                    /* a search tree of the keys in both lists */
    struct list dirty;
    struct list ahead;      /* ordered by the offsets of their copies */
    uint64_t unknown_until; /* Any key may be ahead, up to this offset. */
    uint64_t offset;        /* after the current command, or after its transaction */
    uint64_t marked_count;  /* grows whenever a key becomes dirty */
    struct buf words;
};

/* The source's offsets between which a copy was read. */
struct copy_time {
    uint64_t earliest;
    uint64_t latest;
};

struct dirty_key {
    uint64_t database;
    struct slice name;
    bool is_ahead;
    struct copy_time copied; /* if it is ahead */
    struct list link;
};

#define DIRTY_KEY_OF(node) CONTAINER_OF(node, struct dirty_key, link)

/* Takes the position at which the stream continues. */
void dirty_keys_init(struct dirty_keys *keys, const struct applier *applier,
                     const struct position *position);
void dirty_keys_done(struct dirty_keys *keys);

enum command_fate {
    COMMAND_REPEATED,
    COMMAND_SKIPPED,
    COMMAND_NEEDS_SYNC, /* Its effect on the unknown keys cannot be repaired without a full sync. */
};

/* Takes the stream's next command. `end` is the position after it, or after its transaction. */
enum command_fate dirty_keys_take(struct dirty_keys *keys, struct response command,
                                  bool is_repeatable, const struct position *end);

/* Call this when a dirty key has been copied. Offsets must not decrease. */
void dirty_keys_note_copy(struct dirty_keys *keys, struct dirty_key *key, struct copy_time time);

#endif
