/*
 * The state of a cluster at a moment of its history: the newest base before that moment, and the
 * entries up to it. The digest of every mark on the way is checked. A moment that the history does
 * not reach is an error, never an earlier state. A moment inside a series is rounded down.
 *
 * If a base is damaged, the replay begins at an older one. After a gap, it continues with the
 * history's substitute, if there is one.
 */
#ifndef TOOLS_HISTORY_MOMENT_H
#define TOOLS_HISTORY_MOMENT_H

#include "tools/history/history.h"

struct map;

enum moment_kind {
    MOMENT_REVISION,      /* after the entry with this index */
    MOMENT_TIME,          /* after the last entry up to this time, in ms since 1970 */
    MOMENT_ETCD_REVISION, /* after the write that etcd's keyspace gave this revision */
    MOMENT_END,           /* after the last entry of the range; for moment_load, the newest range */
};

struct moment_target {
    enum moment_kind kind;
    uint64_t value;
    /* Reads the revision for MOMENT_ETCD_REVISION. Other replays then link without etcd. */
    int64_t (*etcd_revision)(const struct map *map);
};

/* The caller zeroes it, and may then set the first three fields. */
struct moment {
    /* Applies an entry in place of kv_apply, for example to guard against crashes, to show progress
     * or to look at the effects. `command` is empty for a void entry. Returning false ends the
     * replay as a failure, after history_fail. */
    bool (*apply)(struct moment *moment, const struct entry *entry, struct slice command);
    bool is_altered; /* `apply` has left out a command, so digests are not compared. */
    uint64_t chain;  /* if not 0, only ranges of this chain are used */

    struct history *history; /* borrowed */
    const struct history_range *range;
    uint64_t base_index;  /* where the replay began */
    uint64_t whole_index; /* the last applied entry that is not in the middle of a series */
    struct history_state state;
};

/*
 * Builds the state of the target in moment->state. Returns false with history->error, which does
 * not list the ranges. A revision that several chains have is an error unless `chain` is set. By
 * default, an etcd revision is looked up in the newest chain. Call moment_done in any case.
 */
bool moment_load(struct moment *moment, struct history *history, struct moment_target target);

/* Applies the entries up to a later target in the same range. Unlike moment_load, it may stop
 * inside a series. MOMENT_END is reached at a gap, too: moment->range then has `ends_at_gap`. After
 * a failure, the state has the entries that could be applied. */
bool moment_advance(struct moment *moment, struct moment_target target);

void moment_done(struct moment *moment);

#endif
