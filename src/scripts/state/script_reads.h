/* The keys that a script has read, which `kvapp undo` and client-side caching need. */
#ifndef SCRIPTS_STATE_SCRIPT_READS_H
#define SCRIPTS_STATE_SCRIPT_READS_H

#include "base/bytes.h"
#include "redis/state/handlers.h"

/* ---- for `kvapp undo` ---- */

/*
 * The keys that the running script or transaction has read. Only its effects are logged, so without
 * this `kvapp undo` would take GET and SET for a deliberate overwrite (store/encoding/origin.h).
 *
 * A command reads its keys if it is not a write, if it returns their content as INCR or LPOP does,
 * or if it is a write that is not logged, such as a SETNX that fails. The guard of WATCH is a read.
 * Keys are remembered by their hashes. Any doubt counts as a read.
 */

/* A zeroed struct has no keys. */
struct script_reads {
    uint64_t *hashes; /* a table with open addressing; 0: a free slot */
    size_t capacity;  /* a power of two */
    size_t count;
    bool has_all; /* There were too many keys, or a command such as SCAN has seen unnamed ones. */
};

void script_reads_clear(struct script_reads *reads);
void script_reads_done(struct script_reads *reads);

/* Notes the executed commands of one request, which are encoded as in a batch. Returns whether one
 * of them writes a key that was read before. `is_logged`: the request has effects. */
bool script_reads_note(struct script_reads *reads, struct slice commands, bool is_logged);

/* ---- for client-side caching ---- */

/*
 * Only the leader sees the keys, but the client's server sends the invalidations. So with
 * SCRIPT_REPORTS_READS, the leader appends a report to the script's reply, which the client's
 * server removes:
 *
 *     reply in RESP │ each key: database u8, size u32, bytes │ size of the keys u32 │ 0 u8
 *
 * A reply in RESP ends with a line break, so the last byte tells whether there is a report. There
 * is none if the keys are unknown or too many. Any write may then outdate the reply.
 */

/* A zeroed struct is ready for use. Free `keys` at the end. */
struct script_tracking {
    bool is_on;           /* The running script needs a report, and can still get one. */
    size_t reported_size; /* of the earlier scripts of its transaction, which share a limit */
    struct buf keys;
    size_t declared_size; /* `keys` begins with declared ones, which need no report. */
    uint32_t recent[128]; /* by a key's hash, its offset in `keys` plus 1; to skip most repeats */
};

/* The client's server tracks the declared keys itself. */
void script_tracking_begin(struct script_tracking *tracking, bool is_on, uint8_t database,
                           const struct slice *declared, size_t declared_count);

/* Notes a request of the script. As in Redis, only read-only commands count. */
void script_tracking_note(struct script_tracking *tracking, uint8_t database,
                          const struct command_row *row, const struct resp_request *request);

/* Appends the report, unless the reply would then be larger than `size_max`. */
void script_tracking_end(struct script_tracking *tracking, size_t size_max, struct buf *reply);

/* Removes the report from a script's reply, and returns its keys. Their `data` is NULL if there is
 * no report. */
struct slice script_tracking_take(struct slice *reply);

#endif
