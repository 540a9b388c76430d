/*
 * The past of a cluster, as a data directory or an archive has it: base states, and the log entries
 * that follow them.
 *
 *     range 0   base ──entries──► base ──entries──►┤   gap   range 1   base ──entries──►┤
 *
 * Every index of a range can be restored. A source embeds struct history, fills the two lists when
 * it is opened, and implements history_source. This directory does no I/O itself.
 *
 * A source may find damage only when it reads a file. It then changes both lists in place: a failed
 * read shortens its range and may insert others after it, and a failed load removes its base.
 */
#ifndef TOOLS_HISTORY_HISTORY_H
#define TOOLS_HISTORY_HISTORY_H

#include "log/entry.h"

struct history;
struct kv;

enum { HISTORY_ERROR_SIZE = 1024, HISTORY_NAME_SIZE = 64 };
enum { HISTORY_CLOCK_ERROR_MS = 5000 }; /* Cluster time that is further off gets a warning. */

/* A log index, which users know as a revision, and the cluster time there. */
struct history_point {
    uint64_t index;
    uint64_t time_ms;
};

struct history_range {
    struct history_point first; /* that of its oldest base */
    struct history_point last;  /* Its time is when the cluster was last known to be at this index,
                                   so it may be later than the time of the entry. */
    uint64_t cluster_id;
    uint64_t chain;   /* 0: a data directory */
    bool ends_at_gap; /* Later entries were stored, but are missing or damaged. */
};

struct history_base {
    struct history_point at; /* The time may be later than that of the state, but never earlier. */
    size_t range;            /* position in history->ranges */
    uint32_t level;          /* the feature level there; 0: the first one, or not known */
    char name[HISTORY_NAME_SIZE]; /* of its file; empty: the empty state before entry 1 */
};

/* The state after an entry, with everything else that a backup of it contains. */
struct history_state {
    struct kv *kv;
    uint64_t term;         /* of the last applied entry */
    struct buf membership; /* encoded; it has the feature level */
};

/* Either function may return false to stop reading, which is not an error. */
struct history_visitor {
    /* Receives committed entries in order, without gaps. `is_void`: a VOID decision, which may come
     * after the last entry that is read, cancels the entry's command. The entry is borrowed. */
    bool (*on_entry)(struct history_visitor *visitor, const struct entry *entry, bool is_void);
    /* Receives the cluster's digest after the entry `index`, directly after that entry. */
    bool (*on_mark)(struct history_visitor *visitor, uint64_t index, uint64_t digest);
};

/* The on_mark of a visitor that needs no digests. */
bool history_skip_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest);

/* The functions that can fail return false after history_fail. */
struct history_source {
    /* Loads a base into a zeroed state, and leaves that zeroed after a failure. */
    bool (*load)(struct history *history, const struct history_base *base,
                 struct history_state *ret_state);
    /* Visits the entries from `from` to range->last.index, in constant memory. `from` is above
     * range->first.index, and may be after the last entry. A gap or damage is a failure. */
    bool (*read)(struct history *history, const struct history_range *range, uint64_t from,
                 struct history_visitor *visitor);
    /* Frees the source, including the struct that embeds `history`, but not the two lists. */
    void (*free)(struct history *history);
};

/* Another log with the same entries, which supplies those that the history has lost. */
struct history_substitute {
    /* Visits the available entries that follow `after`. NULL: there is no substitute. */
    void (*read)(void *context, uint64_t cluster_id, const struct history_state *after,
                 struct history_visitor *visitor);
    void *context;
};

struct history {
    const struct history_source *source;
    const char *name;             /* the location as the user specified it; borrowed */
    struct history_range *ranges; /* oldest first; indexes may repeat in different chains */
    size_t range_count;
    struct history_base *bases; /* ordered by range, then by index */
    size_t base_count;
    bool is_unchecked;      /* The ranges rely on files that have not been read. */
    uint64_t loss_count;    /* how often a failed load or read has changed the lists */
    uint64_t omitted_count; /* log entries after the last range, which may be uncommitted */
    struct history_substitute substitute;
    /* Called when moment_load has resolved a time, to warn if a clock was wrong. May be NULL. */
    void (*on_time_found)(struct history *history);
    char error[HISTORY_ERROR_SIZE];
};

/* Appends a range, which needs at least one base. history_add_base sets its `first`. */
void history_add_range(struct history *history, const struct history_range *range);
/* Appends a base to the newest range. `name` is copied. */
void history_add_base(struct history *history, struct history_point at, const char *name);

/* Returns the `level` of the range's newest base before the entry `index`. The log may have raised
 * the level since. */
uint32_t history_level_before(const struct history *history, const struct history_range *range,
                              uint64_t index);

/* Whether a gap may hide entries between `from` and `to`, which bound both index and time. */
bool history_has_gap(const struct history *history, struct history_point from,
                     struct history_point to);

/* Sets history->error to a sentence, and returns false. */
__attribute__((format(printf, 2, 3))) bool history_fail(struct history *history, const char *format,
                                                        ...);

/* Takes NULL. */
void history_free(struct history *history);

/* Frees the state and zeroes it. */
void history_state_done(struct history_state *state);

#endif
