/*
 * Lets a front read a snapshot of everything applied so far, for a backup.
 *
 *     begin ─► open, until it returns true ─► on_done ─► read ─► on_done ─► ... ─► close
 */
#ifndef CLUSTER_INTERFACE_SNAPSHOT_READER_H
#define CLUSTER_INTERFACE_SNAPSHOT_READER_H

#include "log/snapshot.h"

struct kvapp_node;
struct snapshot_reader;

/* Receives the bytes of a read, or no bytes once the file has been opened. KV_ERR_FULL: the
 * snapshot could not be written. */
typedef void snapshot_reader_done(struct snapshot_reader *reader, int err, struct slice bytes,
                                  const char *sentence);

struct snapshot_reader {
    struct kvapp_node *node; /* NULL: it has not begun */
    snapshot_reader_done *on_done;
    uint64_t index;     /* The snapshot should contain this entry. */
    uint64_t index_min; /* If no snapshot can be written, one with this entry will do. */
    struct storage_snapshot_file file; /* file.offer describes it once it is open */
};

/* Asks for the snapshot. Call it when a linearizable read has ended. */
void snapshot_reader_begin(struct snapshot_reader *reader, struct kvapp_node *node,
                           snapshot_reader_done *on_done);

/* Returns false while the snapshot is being written. Otherwise on_done follows, or was called. */
bool snapshot_reader_open(struct snapshot_reader *reader);

/* Reads at most `size` bytes. `offset` is below the size of the file. */
void snapshot_reader_read(struct snapshot_reader *reader, uint64_t offset, size_t size);

/* May be called in any state. */
void snapshot_reader_close(struct snapshot_reader *reader);

#endif
