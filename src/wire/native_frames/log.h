/*
 * Requests for committed log entries, which archivers send to any member. The server keeps no state
 * between requests. The byte formats are in log.c.
 *
 *     mark ──► after a linearizable read: a mark, and where the server's log begins
 *     read ──► the next entries, exactly as they are in the log (log/entry.h)
 *
 * Errors are reported by a ClientResponse (wire/native_frames/native.h).
 */
#ifndef WIRE_NATIVE_FRAMES_LOG_H
#define WIRE_NATIVE_FRAMES_LOG_H

#include "kvapp/raft.h"
#include "store/encoding/archive_note.h"
#include "wire/native_frames/frame.h"

enum { LOG_CHUNK_SIZE = 1024 * 1024 /* bytes of entries in a response, unless one is larger */ };

/* A committed state at which a snapshot could be taken: outside a series, with no VOID pending. */
struct log_mark {
    uint64_t cluster_id;
    uint64_t index;
    uint64_t term;
    uint64_t time_ms;  /* the cluster time of the state */
    uint64_t digest;   /* kv_digest of the state */
    uint64_t asked_ms; /* The state has all writes that were acknowledged before this time. */
    /* The members at `index`, with the feature level. Their incarnations tell two clusters with the
     * same id apart. */
    struct raft_membership membership;
};

enum log_action {
    LOG_MARK = 1,
    LOG_READ = 2,
};

struct log_request {
    uint64_t request_id;
    enum log_action action;
    uint64_t first;       /* the first entry that the client wants; at least 1 */
    uint64_t last;        /* read: the last one, which is not after a mark of this server */
    uint64_t incarnation; /* read: from the response with that mark */
    struct slice place;   /* mark: selects the note; empty: the most recent one */
};

/* Only the fields of the request's action are set. */
struct log_response {
    uint64_t request_id;
    enum log_action action;
    /* mark */
    struct log_mark mark;
    uint64_t incarnation;   /* of the server's data directory */
    uint64_t base_index;    /* The server has the entries after this one. */
    uint64_t previous_term; /* of the entry before `first`; 0: unknown */
    uint64_t voided_index; /* the lowest entry that a VOID from `first` to the mark cancels, or 0 */
    struct archive_note note;
    /* read: at least one entry, beginning with `first`; borrowed */
    struct slice entries;
};

/* These follow the rules of native.h. */
void log_request_encode(const struct log_request *request, struct buf *out);
int log_request_decode(struct slice payload, struct log_request *ret_request);
void log_response_encode(const struct log_response *response, struct buf *out);
int log_response_decode(struct slice payload, struct log_response *ret_response);

/* Whether a response cannot be decoded because its cluster has a newer feature level. */
bool log_response_is_too_new(struct slice payload);

/* An entry that identifies a history: its checksum covers its index, term, time and payload. */
struct log_cursor {
    uint64_t cluster_id; /* 0: unknown */
    uint64_t index;      /* 0: before the first entry */
    uint64_t term;       /* 0: unknown */
    uint64_t checksum;   /* 0: unknown, as for the last entry of a base backup */
};

/* Moves the cursor to the last of the encoded entries. Returns 0, or KV_ERR_MALFORMED unless they
 * are whole, undamaged, follow the cursor without a gap, and end at `last` or before. */
int log_cursor_advance(struct log_cursor *cursor, struct slice entries, uint64_t last);

#endif
