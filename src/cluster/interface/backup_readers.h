/* Lets a front read snapshots for backups, and the log for archives. */
#ifndef CLUSTER_INTERFACE_BACKUP_READERS_H
#define CLUSTER_INTERFACE_BACKUP_READERS_H

#include "log/snapshot.h"
#include "log/storage.h"
#include "wire/native_frames/log.h"

struct kvapp_node;
struct snapshot_reader;

/* ---- snapshots ---- */

/*
 * Reads a snapshot of everything applied so far.
 *
 *     begin ─► open, until it returns true ─► on_done ─► read ─► on_done ─► ... ─► close
 */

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

/* ---- log marks and committed entries: wire/native_frames/log.h ---- */

/*
 * Fills in the response to LOG_MARK from the present state, except for `asked_ms`. Call it when a
 * linearizable read has ended. Returns false if the applied index cannot be a mark: try again in a
 * later turn.
 */
bool log_reader_mark(struct kvapp_node *node, const struct log_request *request,
                     struct log_response *ret_response);

/* Starts a LOG_READ, which cannot be cancelled. Returns 0, and read->on_done follows; or an error
 * with a static sentence. */
int log_reader_start(struct kvapp_node *node, const struct log_request *request,
                     struct storage_read *read, const char **ret_sentence);

#endif
