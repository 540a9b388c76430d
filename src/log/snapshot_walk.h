/*
 * Reads a snapshot file from the beginning and checks every byte.
 *
 *     step ─► open ─► size ─► read ──ready──► step ─► header, chunk 0 ─► chunk ─► chunk ─► end
 *       └───────────── needs more of the file: read ──ready──► step again
 *
 * A step returns the next part of the file, or starts a read, after which `on_ready` is called and
 * the caller repeats the step. So chunks that are already in memory do not need a turn of the loop
 * each.
 */
#ifndef LOG_SNAPSHOT_WALK_H
#define LOG_SNAPSHOT_WALK_H

#include "base/trace.h"
#include "io/io.h"
#include "log/read_retry.h"
#include "log/snapshot_format.h"

enum snapshot_step {
    SNAPSHOT_WAIT,  /* a read was started: call again after `on_ready` */
    SNAPSHOT_CHUNK, /* the next chunk is in walk->chunk, walk->stored and walk->raw */
    SNAPSHOT_END,   /* the complete file was read and is undamaged */
    SNAPSHOT_BAD,   /* an error: see walk->err, and walk->what at walk->offset */
};

struct snapshot_walk {
    struct io *io;
    const char *path;
    uint64_t cluster_id; /* the cluster whose snapshot it must be; 0: accept any */
    uint64_t index; /* the index in the file's name, which the header must repeat; 0: accept any */
    void (*on_ready)(struct snapshot_walk *walk);
    bool is_backup; /* set by the caller: the file may have a trailer */
    bool busy;
    struct io_file_op op;
    struct read_retry read;
    struct io_file *file;
    uint64_t size;   /* size of the file */
    uint64_t offset; /* everything before this offset is undamaged */
    struct buf window;
    uint64_t window_offset;

    int err; /* KV_ERR_DAMAGED, KV_ERR_VERSION, KV_ERR_MISMATCH (another cluster's), KV_ERR_IO */
    const char *what;
    int64_t io_result; /* result of the operation that failed; 0: none failed */

    bool has_header;
    bool has_membership; /* header and membership were read */
    struct snapshot_header header;
    struct buf membership;
    uint64_t sequence; /* sequence number of the next chunk */
    uint64_t raw_size; /* bytes of the chunks so far, uncompressed */
    struct snapshot_chunk chunk;
    struct slice stored; /* the chunk's compressed bytes, valid until the next step */
    bool decompresses;   /* set by the caller, to get the decompressed chunk in `raw` */
    struct buf raw;
    struct milestones milestones; /* set by the caller, to report progress */
};

/* Takes ownership of `path`. The first step opens the file. */
void snapshot_walk_init(struct snapshot_walk *walk, struct io *io, char *path, uint64_t cluster_id,
                        void (*on_ready)(struct snapshot_walk *walk));
/* Accepts a zeroed struct; it must not be busy. */
void snapshot_walk_done(struct snapshot_walk *walk);
/* Ends the reading, but keeps what was found: header, membership, sizes and the error. */
void snapshot_walk_close(struct snapshot_walk *walk);

enum snapshot_step snapshot_walk_step(struct snapshot_walk *walk);

/* Decodes the header and the membership from the first bytes of a snapshot, without I/O. Returns
 * false if they are incomplete or damaged. */
bool snapshot_decode_start(struct slice bytes, struct buf *membership,
                           struct snapshot_header *ret_header);

#endif
