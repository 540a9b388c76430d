/*
 * Recovery opens a data directory. It reads and checks everything before it writes anything, so
 * that a failed recovery leaves the directory unchanged.
 *
 *     recovery.c             make directories ─► LOCK ─► list ─► IDENTITY ─► VOTE ──┐
 *     recovery_snapshot.c    ┌─ verify the newest snapshot, or the one before ◄──────┘
 *     recovery_log.c         └─► read the log by batches; tell torn from damaged ────┐
 *     recovery_snapshot.c    ┌─ do snapshot and log fit together? ◄──────────────────┘
 *     recovery_finish.c      └─► remove leftovers ─► sync names ─► zero a torn tail ─► end marker
 *
 * or, for a new directory:
 *
 *     recovery_create.c      make IDENTITY ─► make VOTE ─► end marker in segment 1
 *
 * or, when log or snapshots are damaged and peers can send them again:
 *
 *     recovery_loss_bound.c  up to which index can the log have had entries?
 *     recovery_retry.c       open with an empty log, while the files stay where they are
 *     quarantine.c           move the files to damaged-N/ once a leader has replied
 *
 * One operation is in flight at a time, and each step starts the next one.
 *
 * Reads may come from the system's page cache, which can hold data that never reached the disk: a
 * killed process leaves writes there, and after a failed sync the kernel marks pages as clean
 * although it has not written them. So recovery syncs VOTE and the end of the log first, drops
 * their pages from the cache, and then reads them from the disk.
 */
#ifndef LOG_RECOVERY_H
#define LOG_RECOVERY_H

#include "io/io.h"
#include "log/data_dir.h"
#include "log/log_walk.h"
#include "log/read_retry.h"
#include "log/snapshot_walk.h"

/* Advice for damage that the peers cannot repair. An empty or older directory would be worse than
 * none: the server would vote without knowing what it has acknowledged. */
#define REPAIR                                                                                     \
    "leave this server stopped, and the cluster continues without it; do not start it with an "    \
    "empty or older directory, because it would vote without knowing what it has acknowledged"

struct storage;
struct storage_recovery;

/* The next step after an operation. */
typedef void recovery_step(struct storage_recovery *recovery);

/* The callbacks of recovery_segment.c. recovery_log.c and recovery_loss_bound.c each have their
 * own. */
struct segment_reader {
    bool syncs_end; /* sync segments that may hold the end of the log before reading them */
    /* The segment is open, and its header is valid. */
    void (*on_entered)(struct storage_recovery *recovery);
    /* The bytes for which recovery_segment_bytes returned NULL are now available. */
    void (*resume)(struct storage_recovery *recovery);
    /* The segment cannot be used: KV_ERR_DAMAGED, KV_ERR_VERSION, KV_ERR_MISMATCH. */
    void (*on_damaged)(struct storage_recovery *recovery, int err, const char *what);
};

struct storage_recovery {
    struct storage *storage;
    bool busy;
    bool opens;    /* the operation in flight opens a file */
    bool repaired; /* this start has completed an earlier process's quarantine */
    recovery_step *step;
    int64_t result;        /* of the operation before the step, see io.h */
    const char *what;      /* what the operation in flight does, for an error message; or NULL */
    struct file_name name; /* the file's name, for the same message */
    struct io_file_op op;
    struct read_retry read;
    struct io_timer pause;
    bool log_is_unreadable;             /* the disk could not read a part of the log */
    char unreadable[SENTENCE_SIZE / 4]; /* the first read error of any file, for error messages */
    struct iovec part;
    struct io_file *file; /* the file that is being read or made */
    struct data_dir dir;
    struct buf bytes; /* bytes of a file; for segments, a window into them */
    size_t path_at;   /* length of the part of the path whose directories exist */

    /* recovery_segment.c, recovery_log.c */
    struct log_walk log;
    struct milestones milestones;
    const struct segment_reader *reader;
    uint64_t number; /* number of the segment that is being read */
    struct file_name segment_file;
    uint64_t file_size;
    uint64_t window_offset;    /* offset in the file at which `bytes` begin */
    uint64_t window_wanted;    /* bytes in the window once the read is done */
    struct io_file *tail_file; /* the segment with the gap at which the log seems to end */
    uint64_t tail_torn_end;    /* a torn batch has left bytes from the gap up to here */
    uint64_t spare_torn;       /* bytes that the torn batch has left in later segments */

    /* recovery_snapshot.c */
    struct snapshot_walk walk;
    size_t snapshot_at; /* position in dir.snapshots of the snapshot that is being read */
    bool discard;       /* the log does not lead to the chosen snapshot */

    /* recovery_finish.c, recovery_loss_bound.c, quarantine.c */
    size_t name_at;
    uint64_t zeroed; /* end of the part of the torn tail that was zeroed */

    /* recovery_loss_bound.c */
    size_t segment_at;       /* position in dir.segments of the next one to read */
    uint64_t bound_sequence; /* sequence of the newest batch that was found */
    uint64_t bound_last;     /* highest index in any batch */
    bool bound_has_remains;  /* there is data after the newest batch */
    bool bound_is_partial;   /* a part of the log is missing */

    struct file_name quarantine; /* damaged-N */
};

void recovery_start(struct storage *storage);
struct storage_recovery *recovery_new(struct storage *storage);
/* Lists the files of the data directory. Recovery continues with IDENTITY. */
void recovery_list_files(struct storage_recovery *recovery);
void recovery_free(struct storage *storage);
bool recovery_is_busy(const struct storage_recovery *recovery);

/*
 * Prepares the next operation. Recovery continues with `step` when that is done. If the operation
 * fails, recovery ends with an error message that contains `name`, `what` and the reason; but if
 * `what` is NULL, `step` gets the error.
 */
struct io_file_op *recovery_begin(struct storage_recovery *recovery, recovery_step *step,
                                  const char *what, const char *name);

/* Completes the operation in flight and calls its step, unless the storage was closed meanwhile. */
void recovery_op_done(struct storage_recovery *recovery, int64_t result);

/* Opens a file of the data directory. Recovery continues with `step` when that is done. */
void recovery_open_file(struct storage_recovery *recovery, recovery_step *step, const char *name,
                        unsigned flags);

/* Reads from recovery->file, whose name is `name`. Recovery continues with `step` when that is
 * done. Fills parts that the disk cannot read with wrong bytes, so that no checksum matches. */
void recovery_read(struct storage_recovery *recovery, recovery_step *step, const char *name,
                   uint64_t offset, void *bytes, size_t size);

/* Ends the recovery with an error code and a message. */
__attribute__((format(printf, 3, 4))) void recovery_fail(struct storage_recovery *recovery, int err,
                                                         const char *format, ...);

/*
 * Handles damage to log or snapshots, which `format` describes. If peers can send them again, the
 * storage opens without them. Otherwise the recovery ends with KV_ERR_DAMAGED and advice.
 */
__attribute__((format(printf, 2, 3))) void recovery_log_is_lost(struct storage_recovery *recovery,
                                                                const char *format, ...);

/* Ends the recovery because a file is in a newer format. */
void recovery_fail_version(struct storage_recovery *recovery, const char *name);

/* Ends the recovery because the operation `what` failed on a file. */
void recovery_fail_io(struct storage_recovery *recovery, int64_t result, const char *what,
                      const char *name);
/* Starts the recovery again. `repaired`: after a quarantine, which has changed the list of files.
 */
void recovery_restart(struct storage *storage, bool repaired);

/* Starts the recovery again after a pause, since the disk may then be able to read the files.
 * Returns false when there are no more tries. */
bool recovery_retry(struct storage_recovery *recovery);

/* Ends the recovery because the file `name` refers to a VOTE record that is newer than the one on
 * disk. */
void recovery_fail_vote(struct storage_recovery *recovery, uint64_t record, const char *name);

/* Opens a segment. The reader's `on_entered` or `on_damaged` is called later. */
void recovery_open_segment(struct storage_recovery *recovery, uint64_t number,
                           const struct segment_reader *reader);
/* Implements log_walk.bytes. If it returns NULL, the reader's `resume` is called later. */
const uint8_t *recovery_segment_bytes(struct log_walk *log, uint64_t size);

/* Closes recovery->file, unless that is the tail, which stays open. */
void recovery_close_file(struct storage_recovery *recovery);
/* Closes recovery->tail_file, unless that is the file that is being read. */
void recovery_close_tail(struct storage_recovery *recovery);
/* Syncs recovery->file, or the names in the data directory. Recovery continues with `step`. */
void recovery_sync(struct storage_recovery *recovery, recovery_step *step, const char *name);
void recovery_sync_directory(struct storage_recovery *recovery, recovery_step *step);

/* The entry points of the other files, see above. */
void recovery_snapshot_start(struct storage_recovery *recovery);
void recovery_snapshot_compare(struct storage_recovery *recovery);
void recovery_log_start(struct storage_recovery *recovery);

void recovery_loss_bound_start(struct storage_recovery *recovery);
/* Ends the recovery with an empty log in place of the lost one, in which no entry had an index
 * above `last`. Nothing is written until storage_quarantine. */
void recovery_open_without_log(struct storage_recovery *recovery, uint64_t last);
/* Moves a lost log to damaged-N/, after recovery_open_without_log and storage_quarantine. */
void log_quarantine_start(struct storage *storage);
/* Continues a quarantine that a crash has interrupted. */
void quarantine_resume(struct storage_recovery *recovery);
void recovery_finish_start(struct storage_recovery *recovery);
void recovery_create(struct storage_recovery *recovery);

#endif
