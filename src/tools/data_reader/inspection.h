/*
 * Reads a data directory with the decoders and rules of src/log. Unlike a server, it continues
 * past damage. It writes nothing.
 *
 *     directory.c   names, LOCK, IDENTITY, VOTE ──┐
 *     snapshots.c   snapshots, chunk by chunk ◄───┤
 *     log.c         the log, batch by batch ◄─────┘──► struct inspection
 *     entries.c     reads the log again, entry by entry
 *
 * A finding is a location whose contents differ from what a server wrote. Its verdict says how a
 * server would handle it at startup.
 *
 * Memory use: one chunk of a file (PIECE_SIZE, or one log batch if that is larger), plus a row for
 * each segment, finding and unknown file.
 */
#ifndef TOOLS_DATA_READER_INSPECTION_H
#define TOOLS_DATA_READER_INSPECTION_H

#include "cluster/decisions.h"
#include "cluster/state_machine/dispute.h"
#include "cluster/state_machine/replay.h"
#include "log/data_dir.h"
#include "log/entry.h"

enum {
    PIECE_SIZE = 1024 * 1024,
    FINDINGS_MAX = 1000, /* further findings are only counted */
    FINDING_SIZE = 320,
};

struct command;

/* How a server would handle a finding at startup. */
enum verdict {
    VERDICT_REFUSED,  /* the server does not start */
    VERDICT_TORN,     /* the server cuts off a torn tail there */
    VERDICT_REPAIRED, /* the server uses the other copy, and writes this one again */
    VERDICT_ASIDE,    /* the server renames the file, and uses the older snapshot and the log */
    VERDICT_UNUSED,   /* the server does not read this location */
    VERDICT_OUTDATED, /* the server does not start, but `kvapp recover` accepts the directory */
};

struct finding {
    enum verdict verdict;
    bool has_offset;
    struct file_name file;
    uint64_t offset;
    char what[FINDING_SIZE];
};

/* A segment, as far as it could be read. */
struct log_segment {
    uint64_t number;
    bool readable; /* `header` is valid */
    struct segment header;
    uint64_t file_size;
    uint64_t batches;     /* undamaged batches */
    uint64_t entries;     /* entries in these batches */
    uint64_t first_index; /* index of the first of these entries; 0: there are none */
    uint64_t last_index;  /* highest index of these entries */
    uint64_t end;         /* end of the last batch with valid checksums */
    uint64_t remains;     /* offset of the first stray nonzero byte after the log; 0: none */
};

/* A log batch that replaced all entries from `first_index` on in earlier batches. */
struct replacement {
    uint64_t sequence;
    uint64_t first_index;
};

struct inspection {
    const char *path; /* borrowed */
    int folder;
    struct data_dir dir;
    bool server_running;
    char no_io[256]; /* why snapshots cannot be read */

    struct log_segment *segments;
    size_t segment_count;
    uint64_t batches;
    uint64_t first_index; /* index of the log's first entry; 0: no batch was read */
    uint64_t last_index;
    uint64_t last_term;
    struct replacement *replacements; /* sorted; both fields are increasing */
    size_t replacement_count;
    struct log_terms terms;     /* of the entries after the last damage */
    struct decisions decisions; /* committed or not */
    bool has_unknown_decision;
    struct replay_mark mark;     /* see inspection_read_mark; read before the log */
    uint64_t *snapshot_times_ms; /* the cluster time of each of dir.snapshots */

    struct finding *findings;
    size_t finding_count; /* `findings` has the first FINDINGS_MAX of them */
    struct buf notes;     /* texts, each with a zero byte at its end */
    uint64_t bytes_total;
    uint64_t bytes_read;
    /* Called after each part of a file; may be NULL. */
    void (*progress)(const struct inspection *inspection);
};

/*
 * Opens the directory and reads everything except the log. Returns 0; or KV_ERR_INVALID with a
 * message in `error` if the path cannot be read or is not a data directory. After an error there is
 * nothing to free. The caller may set `progress` between this call and inspection_read.
 */
int inspection_open(struct inspection *inspection, const char *path, char *error,
                    size_t error_size);
/* Whether `path` is a data directory that inspection_open accepts. */
bool inspection_is_possible(const char *path);
/* Reads the log and the snapshots. */
void inspection_read(struct inspection *inspection);
/* The same, with a progress line on a terminal if there is much to read. */
void inspection_read_with_progress(struct inspection *inspection);
void inspection_done(struct inspection *inspection);

/* Reads every snapshot to its end, or to the first damage. */
void inspection_read_snapshots(struct inspection *inspection);
/* Adds findings for damaged snapshots, and for a log that does not fit the snapshots. `terms` are
 * those of the log. */
void inspection_judge_snapshots(struct inspection *inspection, const struct log_terms *terms);

/* Reads VOTE again without adding findings, because a server is running. */
void inspection_reread_vote(struct inspection *inspection);

/* Returns how far the server has applied its log, from its crash record; zeros: unknown. */
struct replay_mark inspection_read_mark(const struct inspection *inspection);
/* Returns the server's dispute, from its crash record; zeros: none is known. */
struct dispute_mark inspection_read_dispute(const struct inspection *inspection);

/* Returns the first finding that keeps a server from starting, or NULL. */
const struct finding *inspection_refusal(const struct inspection *inspection);

/* Adds a finding. If `offset` is UINT64_MAX, the finding is about the whole file. */
__attribute__((format(printf, 5, 6))) void inspection_find(struct inspection *inspection,
                                                           enum verdict verdict, const char *file,
                                                           uint64_t offset, const char *format,
                                                           ...);
__attribute__((format(printf, 2, 3))) void inspection_note(struct inspection *inspection,
                                                           const char *format, ...);

/* ---- reading files in chunks ---- */

struct pieces {
    int file; /* -1: no file is open */
    uint64_t size;
    uint64_t offset; /* offset in the file at which `bytes` begin */
    size_t held;
    uint8_t *bytes;
    int error;      /* errno of the failed read; 0 at the end of the file */
    int unreadable; /* errno of the first unreadable location; 0: none */
    uint64_t unreadable_at;
};

/* Opens a file of the directory for reading. Returns 0, or an errno. */
int pieces_open(struct pieces *pieces, const struct inspection *inspection, const char *name);
void pieces_close(struct pieces *pieces);
/* Closes the file and frees the memory. */
void pieces_done(struct pieces *pieces);
/* Returns `size` bytes of the file, at most BATCH_SIZE_MAX, valid until the next call; or NULL if
 * the file could not be read or is too short; `error` tells which. */
const uint8_t *pieces_at(struct pieces *pieces, uint64_t offset, size_t size);

/* ---- entries ---- */

/* Called for each entry. The payload is only valid during the call. Returns false to stop. */
typedef bool (*entry_fn)(void *context, const struct entry *entry);

/*
 * Reads the log again and calls `each` for the entries from `from` to `to`, at most `limit`, that
 * no later batch has replaced.
 */
void inspection_entries(const struct inspection *inspection, uint64_t from, uint64_t to,
                        uint64_t limit, entry_fn each, void *context);

/* The options that make a write conditional, as text and in JSON. The last row is zero. */
struct write_condition {
    uint32_t option;
    const char *clause;
    const char *json_name;
};
extern const struct write_condition write_conditions[];

/* Appends a description of the entry's payload in one line, such as "put planet mars". */
void entry_describe(const struct entry *entry, struct buf *out);

/* Appends the arguments of a command, which must be validated and must not be a batch. */
void command_describe_arguments(const struct command *command, struct buf *out);

/* ---- memberships ---- */

/* Appends a membership as text: "1=10.0.0.1:8080, 2=10.0.0.2:8080 (learner)". The text of a joint
 * membership begins with "of two sets". */
void membership_describe(struct slice encoded, struct buf *out);

/* Returns the feature level; 0: the first one, or the membership is malformed. */
uint32_t membership_level(struct slice encoded);

#endif
