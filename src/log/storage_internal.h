/*
 * The definition of `struct storage`, and the calls with which its parts report progress and
 * failures. Internal to src/log.
 *
 *     opening ──► open ──────► closing ──► ending ──► freed
 *        │          └─► failed ──┘             ▲
 *        └─► refused ──────────────────────────┘
 *
 * "Failed" is not a state of its own, but an open or closing storage whose `error` is not 0. It
 * writes nothing more.
 *
 * While the storage opens, only the recovery has an operation in flight. Afterwards the log writer,
 * the vote file, the segment preallocation, snapshots and reads each may have one at the same time.
 * Every completion ends in storage_continue, which decides what comes next.
 */
#ifndef LOG_STORAGE_INTERNAL_H
#define LOG_STORAGE_INTERNAL_H

#include "base/list.h"
#include "base/log_terms.h"
#include "log/cache.h"
#include "log/data_dir.h"
#include "log/extent.h"
#include "log/identity.h"
#include "log/payload_list.h"
#include "log/segment.h"
#include "log/segment_prealloc.h"
#include "log/snapshot_list.h"
#include "log/storage.h"
#include "log/vote.h"
#include "log/writer.h"

enum storage_state {
    STORAGE_OPENING,
    STORAGE_REFUSED, /* the recovery failed; only storage_close may follow */
    STORAGE_OPEN,
    STORAGE_CLOSING,
    STORAGE_ENDING, /* waits for operations in flight, to close the files and free the memory */
};

/*
 * A flush writes everything that was flushed under a ticket: entries to the log and, at the same
 * time, the vote to VOTE. The flush for an end marker writes an empty log batch and then a vote
 * record that says that this batch was synced.
 */
struct flush {
    bool active;
    bool end_marker;
    uint64_t ticket;
    uint64_t last;            /* index of the last entry to write; a truncation lowers it */
    uint64_t vote_generation; /* the flush also waits until vote.generation_done has reached this */
};

struct storage_recovery;

struct storage {
    struct io *io;
    const struct trace *trace;
    const struct storage_handler *handler;
    void *context;
    char *path;
    struct identity identity;
    struct buf initial_members;
    uint64_t segment_size; /* as in the options; see storage_segment_init */
    uint32_t sector_size;  /* the disk's sector size, within the limits of layout.h */
    bool sector_layout;    /* new segments get this layout */
    bool may_repair;
    bool takes_outdated;
    bool is_server;
    bool is_copy;
    uint64_t quarantine_newest; /* highest N of the directories damaged-N/ */
    bool awaits_leader;         /* the log is lost; write nothing until storage_quarantine */
    bool unreadable;            /* the log may be lost only because the disk failed to read it */
    unsigned tail_tries;  /* how often recovery has started again to read the end of the log */
    bool quarantining;    /* storage_quarantine is moving the log */
    bool was_quarantined; /* this process has moved a lost log to damaged-N/ */
    enum storage_state state;
    int error; /* 0: nothing has failed */
    char sentence[SENTENCE_SIZE];
    bool failure_reported;

    struct io_file *lock;
    struct io_file *directory;
    struct storage_recovery *recovery; /* NULL once the storage is open */
    struct cache cache;
    struct extents extents;
    struct log_terms terms;          /* the terms of all staged entries */
    struct payload_list memberships; /* the memberships that recovery has found in the log */
    struct payload_list decisions;   /* the same for the quarantine's decisions */
    bool is_new;                     /* see storage_recovered */
    bool has_facts;
    struct segments segments;
    struct vote_file vote;
    struct segment_prealloc prealloc;
    struct writer writer;
    struct list reads; /* reads of the log in flight */
    struct snapshot_list snapshots;
    struct io_timer later;

    /* Invariant: synced_last <= flushed_last <= cache.next - 1. */
    uint64_t unwritten;   /* bytes of staged entries that are not synced; may be too high */
    uint64_t synced_last; /* the disk holds exactly the staged entries up to here */
    uint64_t disk_last; /* last index of the log on the disk; higher than synced_last when the disk
                           still has entries that were truncated in memory */
    uint64_t flushed_last;  /* index of the last entry that was flushed */
    bool reset_staged;      /* the next log batch resets the log */
    uint64_t compact_index; /* entries below it can be removed when no old entries are being
                               replaced; 0: nothing to do */
    uint64_t ticket;        /* the ticket of the newest flush */
    uint64_t ticket_done;   /* the newest ticket that was reported as stored */
    struct vote staged_vote;
    bool vote_staged;
    bool vote_flushed; /* a vote was flushed, and its write has not been started */
    struct flush flush;

    uint64_t torn_bytes;
    struct storage_stats stats;
};

/* Returns "DIR/name"; the caller frees it. */
char *storage_path(const struct storage *storage, const char *name);

/* Like the calls of io.h, for names in the data directory. */
void storage_open_file(const struct storage *storage, struct io_file_op *op, const char *name,
                       unsigned flags);
void storage_rename_file(const struct storage *storage, struct io_file_op *op, const char *from,
                         const char *to);
void storage_unlink_file(const struct storage *storage, struct io_file_op *op, const char *name);

/* Returns KV_ERR_FULL or KV_ERR_IO for a negative result of io.h. */
int storage_io_error(int64_t result);

/*
 * Records the first failure as "DIR/file: what failed: reason". storage_continue reports it.
 * Nothing is written from then on.
 */
void storage_fail(struct storage *storage, int64_t result, const char *what, const char *file);

/* Sets size and layout for the next segment, but not its number and salt. */
void storage_segment_init(const struct storage *storage, struct segment *segment);

/* Whether the sector layout is in use, and the segment lacks it or has smaller sectors than the
 * disk. A write to such a segment may share a physical sector with older data. */
bool storage_needs_larger_sectors(const struct storage *storage, const struct segment *segment);

/* Takes the next step after an operation has completed: starts another write, calls a callback, or
 * finishes closing. Only called from io_run. */
void storage_continue(struct storage *storage);

/* Resets the log in memory, as storage_reset does; the next log batch resets it on the disk. */
void storage_restart_log(struct storage *storage, uint64_t index, uint64_t term);

/* Does the compaction that storage_compact has asked for, unless old entries are being replaced. */
void storage_compact_continue(struct storage *storage);

/* Releases the segments below `number`. They are recycled once VOTE records the new first
 * segment. */
void storage_keep_segments(struct storage *storage, uint64_t number);

/* Starts to write everything that was flushed; no other flush may be active. */
void storage_write_flushed(struct storage *storage);

/* Starts to write an end marker, which proves that all batches before it were synced. So the next
 * start can tell damage to them from a torn tail. */
void storage_write_end_marker(struct storage *storage);

/* Completes the recovery or the quarantine. After an error, storage->sentence describes it. */
void storage_opened(struct storage *storage, int err);

#endif
