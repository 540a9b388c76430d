/*
 * A backup is a snapshot that the leader takes on request. The client fetches the snapshot file
 * block by block. A backup belongs to the connection on which it was started, and a connection has
 * one at a time.
 *
 *     BackupRequest   request_id u64 │ action u32 │ size u32 │ offset u64
 *     BackupResponse  request_id u64 │ index u64 │ term u64 │ file_size u64 │ offset u64
 *                     │ bytes (size u32, bytes)
 *
 *     begin ──► the leader confirms that it leads and takes a snapshot of everything committed
 *     read  ──► a block of the file; until the file is ready, a response with file_size 0
 *     end   ──► the server closes the file
 *
 * Errors are reported by a ClientResponse. A server that does not lead replies to `begin` with a
 * LeaderRedirect (wire/native_frames/native.h).
 */
#ifndef WIRE_NATIVE_FRAMES_BACKUP_H
#define WIRE_NATIVE_FRAMES_BACKUP_H

#include "wire/native_frames/frame.h"

enum { BACKUP_BLOCK_SIZE_MAX = 256 * 1024 };

enum backup_action {
    BACKUP_BEGIN = 0, /* replaces an earlier backup of the connection */
    BACKUP_READ = 1,
    BACKUP_END = 2,
    BACKUP_ACTION_COUNT,
};

struct backup_request {
    uint64_t request_id;
    enum backup_action action;
    uint32_t size;   /* bytes to read: at least 1, at most BACKUP_BLOCK_SIZE_MAX */
    uint64_t offset; /* offset of a read */
};

/* While the snapshot is being taken, and in the response to BACKUP_END, all fields but the request
 * id are zero. */
struct backup_response {
    uint64_t request_id;
    uint64_t index; /* index of the last entry that the snapshot covers */
    uint64_t term;  /* term of that entry */
    uint64_t file_size;
    uint64_t offset; /* where `bytes` begin in the file; only the last block is short */
    struct slice bytes;
};

/* These follow the rules of native.h. */
void backup_request_encode(const struct backup_request *request, struct buf *out);
int backup_request_decode(struct slice payload, struct backup_request *ret_request);
void backup_response_encode(const struct backup_response *response, struct buf *out);
int backup_response_decode(struct slice payload, struct backup_response *ret_response);

#endif
