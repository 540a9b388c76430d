/*
 * The calls of an archiver: fetch committed log entries, and tell the cluster how far they are
 * stored. They wait like the calls of kvapp/client.h, kvapp_client_error explains their errors, and
 * they need the permissions of a backup. They are not public, because they expose the log's format.
 *
 *     client_log_mark ─► client_note_archive ─► base backup     (a new chain)
 *     client_log_fetch ─► store ─► client_note_archive ─► ...   (each interval)
 */
#ifndef CLIENT_LOG_H
#define CLIENT_LOG_H

#include "kvapp/client.h"
#include "wire/native_frames/log.h"

/* The caller zeroes this struct, sets the first three fields, and keeps it between calls. */
struct log_fetch {
    const char *place; /* selects `note`; NULL: the most recent note */
    /* The last entry that the caller has. Its known fields are checked against the server's log,
     * and the others are filled in if possible. It moves with each chunk that is accepted. */
    struct log_cursor after;
    /*
     * Receives whole entries with verified checksums, from after.index + 1 to last->index: about
     * LOG_CHUNK_SIZE bytes at most, and never more than APPEND_SIZE_MAX. They are borrowed. It may
     * block, and may use the client. Returns false to reject the chunk and end the fetch.
     */
    bool (*on_entries)(struct log_fetch *fetch, struct slice entries,
                       const struct log_cursor *last);

    /* These are set before the first chunk, and again when another server takes over. */
    struct log_mark mark;     /* where the fetch ends */
    struct archive_note note; /* the cluster's note at the mark; chain 0: there is none */
    /* The lowest entry that a VOID among the entries of this call cancels; 0: none. If it is not
     * after a mark or base that is already archived (--even-if-applied), begin a new chain. */
    uint64_t voided_index;

    size_t unreached_count;        /* with KV_ERR_NOT_FOUND: servers that could not be asked */
    char server[ADDRESS_SIZE_MAX]; /* served the last call, and is asked first */
};

/*
 * Fetches the entries from after.index + 1 up to a fresh mark, which includes every write that was
 * acknowledged before the call. Prefers a follower, and continues at another member if a server
 * fails or lacks the entries. Returns 0 when after.index is mark.index, or:
 *
 *     KV_ERR_NOT_FOUND  No member that replied still has the next entry: the archive has a gap. If
 *                       unreached_count is not 0, a later call may still succeed.
 *     KV_ERR_MISMATCH   `after` belongs to another history: the cluster was restored or recreated.
 *     KV_ERR_STOPPED    on_entries returned false, or the call was interrupted.
 *     KV_ERR_LOGIN, KV_ERR_FORBIDDEN, KV_ERR_TIMEOUT, KV_ERR_CONNECTION
 *
 * Chunks that were accepted remain valid after any error. `mark` and `note` are also set after the
 * first two errors.
 */
int client_log_fetch(struct kvapp_client *client, struct log_fetch *fetch);

/* Only sets `mark` and `note`. It ignores `after` and `on_entries`. */
int client_log_mark(struct kvapp_client *client, struct log_fetch *fetch);

/*
 * Logs the note for `place`; note->place is ignored. Call it only for what is durably stored, and
 * at least every ARCHIVE_NOTE_MS or interval. A note with a lower position in the same chain has no
 * effect, so repeating it is safe. To start a chain, note the index of a mark without a range, so
 * that the log is retained while the base backup is stored. Returns 0, or:
 *
 *     KV_ERR_FULL     The cluster's disks or memory are full: continue, and note again later.
 *
 * or another error of kvapp_call.
 */
int client_note_archive(struct kvapp_client *client, const char *place,
                        const struct archive_note *note);

#endif
