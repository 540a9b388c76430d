/*
 * The origin of a log entry: the user who sent its writes, and the scripts that made them. Only
 * `kvapp inspect` and `kvapp undo` read it, so it never affects the state.
 *
 *     user (size varint, bytes) │ runs: { count u32 │ kind u8 │ name (size varint, bytes) }
 *
 * The default user has an empty name. A transaction or a pipeline may mix scripts and commands, so
 * each run covers the next `count` commands of the entry. No script has made the commands after the
 * last run. The entries of a series all have the same origin, which counts across the series.
 *
 * From LEVEL_ORIGINS on, an entry without an origin has the default user and no script.
 *
 * From LEVEL_SCRIPT_READS on, the runs of a script's effects end with ORIGIN_READS. Its name has a
 * bit for each command: the script or transaction had read one of the command's keys before. The
 * missing bits are 0, except that those from position `count` on are unknown.
 */
#ifndef STORE_ENCODING_ORIGIN_H
#define STORE_ENCODING_ORIGIN_H

#include "base/bytes.h"

enum { ORIGIN_NAME_SIZE_MAX = 256, ORIGIN_SHA_SIZE = 20 };

/* The numbers are part of the log. */
enum origin_kind {
    ORIGIN_COMMAND = 0,
    ORIGIN_SCRIPT = 1, /* The name is the script's binary SHA-1. */
    ORIGIN_FUNCTION = 2,
    ORIGIN_UNKNOWN = 3, /* There were too many runs to record. */
    ORIGIN_READS = 4,   /* It covers no commands. */
};

/* The origin of one write. The slices are borrowed. */
struct write_origin {
    struct slice user; /* empty: the default user; or origin_unknown_user */
    enum origin_kind kind;
    struct slice script; /* the name, for ORIGIN_SCRIPT and ORIGIN_FUNCTION */
};

/* Stands for a user whose name was not recorded. No real name has a zero byte. */
static inline struct slice origin_unknown_user(void)
{
    return slice_of("", 1);
}

/* Collects the runs of an entry. A zeroed struct has none. */
struct origin_runs {
    struct buf bytes;
    size_t last_at;         /* where the last run begins */
    uint64_t count;         /* of the commands that the runs cover */
    struct buf reads;       /* the bits of ORIGIN_READS */
    bool has_unknown_reads; /* The bits did not fit. */
};

/* Records that a script has made the commands from position `first` up to, but excluding, `end`.
 * Calls must come in the order of the positions. */
void origin_runs_add(struct origin_runs *runs, uint64_t first, uint64_t end, enum origin_kind kind,
                     struct slice name);

/* Records that a key of the command at this position had been read. */
void origin_runs_add_read(struct origin_runs *runs, uint64_t position);

/* Appends ORIGIN_READS. Nothing may be added afterwards. */
void origin_runs_end(struct origin_runs *runs);

void origin_runs_clear(struct origin_runs *runs);
void origin_runs_done(struct origin_runs *runs);

/* Appends an origin of at most ORIGIN_SIZE_MAX bytes. `runs` are the bytes of origin_runs. */
void origin_encode(struct slice user, struct slice runs, struct buf *out);

/* Returns the origin of the command at this position, which starts at 0. `origin` may be empty.
 * Whatever is malformed counts as unknown. */
struct write_origin origin_of_write(struct slice origin, uint64_t position);

/* Returns the ORIGIN_READS of an origin, or false if it has none. */
struct origin_reads {
    struct slice bits;
    uint32_t unknown_from;
};

bool origin_find_reads(struct slice origin, struct origin_reads *ret_reads);

/* Whether a key of the command at this position had been read, or that is unknown. */
bool origin_reads_have(const struct origin_reads *reads, uint64_t position);

#endif
