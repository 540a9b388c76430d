/*
 * Stores a server's durable state in one data directory: its identity, term and vote, the log, and
 * snapshots (snapshot.h). docs/reference/data-directory.md describes the files.
 *
 * The caller stages entries and votes in memory, and flushes them under a ticket. One write to the
 * log is in flight at a time; everything that is flushed meanwhile goes into the next log batch.
 * The log on the disk is only appended to: a log batch that begins at or below the last index
 * replaces the entries from there on, and a truncation is a batch without entries.
 *
 * After the first write or sync that fails, storage reports the failure and writes nothing more,
 * because fsync reports an error once and then forgets it. A disk without space for the next
 * segment is the one exception: see storage_is_full.
 */
#ifndef LOG_STORAGE_H
#define LOG_STORAGE_H

#include "base/bytes.h"
#include "base/log_terms.h"
#include "base/shared_bytes.h"
#include "base/trace.h"
#include "io/io.h"
#include "kvapp/err.h"
#include "log/entry.h"

struct histogram;
struct storage;

/* Callbacks. They are called from io_run, never from within a storage function. */
struct storage_handler {
    /*
     * The recovery has ended. With err 0 the storage is open. Otherwise the recovery has changed
     * nothing on the disk, `sentence` says what is wrong with which file and what to do, and only
     * storage_close may follow. The errors:
     *
     *     KV_ERR_LOCKED       another server uses the directory
     *     KV_ERR_MISMATCH     the directory belongs to another node
     *     KV_ERR_NO_IDENTITY  see storage_options.cluster_id
     *     KV_ERR_DAMAGED      see storage_options.may_repair
     *     KV_ERR_OUTDATED     see storage_mark_outdated
     *     KV_ERR_VERSION      a file is in a newer format
     *     KV_ERR_FULL         the disk has no space for the files of a new directory
     *     KV_ERR_IO
     *
     * When an existing log needs a new segment and the disk has no space for it, the recovery
     * waits.
     */
    void (*on_opened)(void *context, int err, const char *sentence);
    /* Everything that was flushed under this ticket and earlier ones is durable. */
    void (*on_stored)(void *context, uint64_t ticket);
    /* A write or sync failed with KV_ERR_IO or KV_ERR_FULL: the node must stop. */
    void (*on_failed)(void *context, int err, const char *sentence);
    /* storage_close has ended and has freed the storage. */
    void (*on_closed)(void *context);
};

enum { STORAGE_MEMBERSHIP_SIZE_MAX = 8 * 1024 }; /* bytes of an encoded membership */

struct storage_options {
    const char *path;             /* created, with its parents, if it does not exist */
    uint64_t cluster_id;          /* for a new directory; 0: do not create one, but end with
                                     KV_ERR_NO_IDENTITY */
    uint64_t node_id;             /* 0: that of the directory; only without a cluster_id */
    struct slice initial_members; /* the members of a new cluster, in an encoding that storage does
                                     not read; empty: the server joins a cluster */
    uint64_t segment_size; /* bytes of a log segment; at least 4 MiB, so that every entry fits (less
                              only when all entries are known to be small, as in tests) */
    uint64_t cache_size;   /* bytes of the newest entries to keep in memory; entries that are not
                              synced yet stay in any case */
    bool may_repair; /* peers can send a lost log again: `on_opened` then reports 0, and the caller
                        calls storage_quarantine. Without peers `on_opened` reports KV_ERR_DAMAGED,
                        or KV_ERR_IO if the disk could not read the log. */
    bool takes_outdated; /* also open a directory that storage_mark_outdated has marked */
    bool is_server;      /* mark the directory as in use until storage_close: see storage_is_copy */
    const struct trace *trace;
    const struct storage_handler *handler;
    void *context; /* for the handler */
};

/* Starts to open the directory; `on_opened` follows. Copies what the options point to. */
struct storage *storage_open(struct io *io, const struct storage_options *options);

/*
 * Waits for operations in flight, and writes and syncs everything that was flushed. If that
 * succeeds, it writes an end marker, so that the next start can tell any damage from a torn tail.
 * `on_closed` follows. Does not wait for space on a full disk.
 */
void storage_close(struct storage *storage);

/* ---- what the recovery has found ---- */

enum { SNAPSHOT_CHUNK_SIZE_MAX = 2 * 1024 * 1024 /* before compression */ };

struct storage_snapshot_meta {
    uint64_t index;          /* index of the last entry that the state includes */
    uint64_t term;           /* term of that entry */
    uint64_t digest;         /* hash of the state */
    struct slice membership; /* the encoded membership at that index; storage does not read it */
};

/* An entry of kind ENTRY_MEMBERSHIP or ENTRY_DECISION in the log. */
struct storage_payload {
    uint64_t index;
    struct slice payload;
};

struct storage_recovered {
    const char *path;             /* path of the directory; valid until storage_close */
    uint64_t cluster_id;          /* from IDENTITY */
    uint64_t node_id;             /* from IDENTITY */
    uint64_t incarnation;         /* from IDENTITY; not 0 */
    struct slice initial_members; /* from IDENTITY; valid until storage_close */
    /* The memberships in the log after the snapshot, by index; valid until storage_close. */
    const struct storage_payload *memberships;
    size_t membership_count;
    const struct storage_payload *decisions; /* the same for all ENTRY_DECISION in the log */
    size_t decision_count;
    bool is_new;    /* This start has created the directory's identity. */
    bool has_facts; /* The directory has a file FACTS. */
    uint64_t term;  /* the server's term; at least that of the last entry */
    uint64_t voted_for;
    const struct log_terms *terms; /* the terms of all entries; valid until the next call */
    uint64_t first_index;   /* index of the log's first entry: 1, or at most snapshot_index + 1 */
    uint64_t previous_term; /* term of entry first_index - 1; 0 when first_index is 1 */
    uint64_t last_index;    /* index of the last entry; first_index - 1 if the log is empty */
    uint64_t torn_bytes;    /* length of the torn tail that was cut off */
    /* The newest whole snapshot; index 0: there is none. The log holds the snapshot's last entry,
     * or begins right after it. storage_snapshot_read_next returns the state. */
    uint64_t snapshot_index;
    uint64_t snapshot_term;
    uint64_t snapshot_digest;
    struct slice membership; /* the membership in the snapshot; valid until the next call */

    /* The loss bound, from the loss of the log until storage_repaired: no lost entry had a higher
     * index. UINT64_MAX: no bound is known. 0: no log is lost. */
    uint64_t lost_until;
    uint64_t lost_term; /* the term that was stored when the log was lost */
};

/* May be called after `on_opened` has reported 0. */
void storage_recovered(struct storage *storage, struct storage_recovered *ret_recovered);

/* ---- a lost log ---- */

/*
 * Call this once a leader has replied, because only a leader can resend the log. Moves the log and
 * its snapshots to damaged-N/ and then writes everything that was flushed since the start. Until
 * then storage changes nothing on the disk, because the damage may be a transient read error that a
 * restart resolves. Does nothing when no log is lost.
 */
void storage_quarantine(struct storage *storage);

/* Whether the log awaits storage_quarantine after a disk read error, in which case its data may
 * still be intact. */
bool storage_is_unreadable(const struct storage *storage);

/*
 * Whether the directory was copied while a server was using it, or after that server had crashed.
 * The original may have voted and acknowledged entries since. It remains a copy, also after a
 * restart, until storage_repaired. Only for `is_server`.
 */
bool storage_is_copy(const struct storage *storage);

/* Call this once the server has durably recovered every entry that it may have acknowledged.
 * Removes the record of the lost log or of the copy from VOTE, in the background. */
void storage_repaired(struct storage *storage);

/*
 * Marks an undamaged log as lost, because applying it produced a diverged state. The next start
 * quarantines log and snapshots. For servers with peers. Only storage_close may follow; it waits
 * until the mark is durable.
 */
void storage_mark_diverged(struct storage *storage);

/*
 * Marks the directory as an older copy of this server's data, which lacks votes that the server has
 * given since, or entries that it has acknowledged. From then on, opening the directory fails with
 * KV_ERR_OUTDATED unless takes_outdated is set. Only storage_close may follow; it waits until the
 * mark is durable.
 */
void storage_mark_outdated(struct storage *storage);

/* ---- format ---- */

/*
 * Writes the log in the sector layout from now on, so that a power failure cannot damage a physical
 * sector that holds earlier data. The log continues in a new segment as soon as that is ready;
 * nothing waits for it. Earlier versions that do not know the layout cannot read the directory any
 * more. Later starts find the layout in the newest segment. May be called at any time and more than
 * once.
 */
void storage_use_sector_layout(struct storage *storage);

/* ---- writing ---- */

/* The index of the newest staged entry. */
uint64_t storage_last_index(const struct storage *storage);

/*
 * Stages an entry with index storage_last_index() + 1. Encodes it with its checksum and copies the
 * payload. storage_get returns the entry immediately; a flush makes it durable.
 */
void storage_append(struct storage *storage, const struct entry *entry);
/* The same, but the payload consists of these parts. */
void storage_append_parts(struct storage *storage, struct entry entry, const struct slice *parts,
                          size_t count);

/* Stages an encoded entry from the leader, which the caller has checked with entry_decode. Its
 * index is storage_last_index() + 1. Copies it. */
void storage_append_encoded(struct storage *storage, struct slice encoded);

/* Stages the removal of all entries from index `from` on; from <= storage_last_index(). */
void storage_truncate(struct storage *storage, uint64_t from);

/*
 * Stages a reset: the log restarts at index + 1, after an entry of `term`. Use it after receiving a
 * snapshot whose last entry is not in the log. That snapshot must be the newest one. Once this is
 * durable, the old segments are recycled in the background.
 */
void storage_reset(struct storage *storage, uint64_t index, uint64_t term);

/* Stages term and vote; voted_for 0: no vote in this term. */
void storage_vote(struct storage *storage, uint64_t term, uint64_t voted_for);

/* Flushes everything that is staged under `ticket`, which must be greater than all earlier ones. */
void storage_flush(struct storage *storage, uint64_t ticket);

/*
 * Whether the disk has no space for the log's next segment. Storage tries again from time to time,
 * and immediately when compaction frees a segment. Until then it writes log batches as long as the
 * current segment has room. Votes have their own space, but wait for batches that were flushed
 * before them.
 */
bool storage_is_full(const struct storage *storage);

/* Whether a log segment is being preallocated, which slows the disk's other writes. */
bool storage_is_preallocating(const struct storage *storage);

/* How many bytes of entries the log can still take without new space on the disk. */
uint64_t storage_room(const struct storage *storage);

/* Whether storage_compact up to `index` would free a segment, which could then be recycled as the
 * next segment. */
bool storage_compact_frees(const struct storage *storage, uint64_t index);

/* Whether a log write, including one by recovery, is waiting for disk space for the next
 * segment. */
bool storage_waits_for_space(const struct storage *storage);

/* ---- reading ---- */

/* Returns the encoding of an entry in the cache, borrowed until the next append, truncation or
 * io_run. KV_ERR_NOT_CACHED: the entry is only on the disk. KV_ERR_NOT_FOUND: there is none. */
int storage_get(const struct storage *storage, uint64_t index, struct slice *ret_encoded);

/* Returns the encoding of entry `*index`, which is in the cache, and of the following entries up to
 * `last` that are contiguous with it in memory. Advances `*index` past them. A reference to the
 * owner keeps them valid. */
struct shared_slice storage_run(const struct storage *storage, uint64_t *index, uint64_t last);

/* The encoding of this entry, which is in the cache, stays valid until storage_release. */
void storage_hold(struct storage *storage, uint64_t index);
void storage_release(struct storage *storage);

/* The lowest index for which storage_get returns an entry; storage_last_index() + 1: none. */
uint64_t storage_cached_from(const struct storage *storage);

/*
 * Returns the largest index up to `last` such that the encodings of the entries from `first` to
 * there take at most size_max bytes; at least `first`. For uncached entries it uses an upper bound
 * on their size, so the result may be lower.
 */
uint64_t storage_fit(const struct storage *storage, uint64_t first, uint64_t last,
                     uint64_t size_max);

/* A read of entries, from the cache or the disk. Embedded in a struct of the caller. */
struct storage_read {
    /*
     * With err 0, `entries` holds the encodings of `count` entries (at least 1), beginning with
     * `first`; their checksums are verified. The bytes are only valid during the call. Errors:
     * KV_ERR_DAMAGED, with a sentence that names file and offset; KV_ERR_IO; KV_ERR_NOT_FOUND when
     * a truncation has removed `first` meanwhile.
     */
    void (*on_done)(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *sentence);
    bool skips_cache; /* The entries must be durable. They are then read from the disk. */
};

/* Reads the entries from `first` to `last`, but stops after about size_max bytes. */
void storage_read_start(struct storage *storage, struct storage_read *read, uint64_t first,
                        uint64_t last, uint64_t size_max);

/* ---- compaction ---- */

/* Compacts the log: the entries below `index` are not needed any more. Recycles, in the background,
 * the segments that hold only such entries; the last segment always stays. */
void storage_compact(struct storage *storage, uint64_t index);

/* Returns the bytes that the log takes on the disk from entry `index` on, or 0 if that entry is
 * only in memory. */
uint64_t storage_log_size(const struct storage *storage, uint64_t index);

/* ---- metrics ---- */

struct storage_stats {
    uint64_t writes;  /* writes to the log and to VOTE since the start */
    uint64_t syncs;   /* durable writes and syncs */
    uint64_t entries; /* log entries that were written */
    uint64_t bytes;   /* bytes that were written, with headers and padding */
    uint64_t durable_index;
    uint64_t unwritten_bytes; /* of the entries after `durable_index`; may be too high */
    uint64_t segment_count;
    uint64_t cache_bytes;
    /* Microseconds of each durable write to the log; valid until the storage is closed. */
    const struct histogram *write_durations;
};
void storage_stats(const struct storage *storage, struct storage_stats *ret_stats);

/* Changes the option `cache_size`. The cache shrinks with the next write. */
void storage_resize_cache(struct storage *storage, uint64_t size);

#endif
