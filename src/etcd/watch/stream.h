/*
 * One call of Watch, which carries any number of watches.
 *
 * The revision in a response header guarantees that the watch has received every event up to that
 * revision, because clients resume after it when they reconnect. So all events of a revision are in
 * one message, and progress notifications are sent only for watches that have caught up.
 */
#ifndef ETCD_WATCH_STREAM_H
#define ETCD_WATCH_STREAM_H

#include "etcd/services.h"

enum watch_response_field {
    WATCH_ID = 2,
    WATCH_CREATED,
    WATCH_CANCELED,
    WATCH_COMPACT_REVISION,
    WATCH_CANCEL_REASON,
    WATCH_FRAGMENT,
};

struct watch {
    struct indexed_range range;
    struct watch_stream *stream;
    struct hash_node node;   /* in stream->by_id */
    struct list link;        /* in stream->all */
    struct list behind_link; /* in stream->behind, while `next` is not 0 */
    int64_t id;
    int64_t start;           /* The client wants no earlier revision. */
    int64_t next;            /* the first revision that may have events to send; 0: there is none */
    int64_t last;            /* the last such revision */
    uint64_t rights_version; /* of the users for which the watch was last checked */
    bool reads_all_changes;  /* Searching its range does not pay off until it has caught up. */
    bool omits_puts;
    bool omits_deletes;
    bool with_prev_kv;
    bool may_fragment;
    bool wants_progress;
    bool has_sent; /* It has sent events since the last progress notification was due. */
    uint8_t range_bytes[];
};

/* A revision with more events than one step may send. Nothing else is sent meanwhile. */
struct long_revision {
    struct watch *watch; /* The revision is watch->next. NULL: no long revision is being sent */
    int64_t compacted;   /* etcd_compacted when it began */
    uint64_t sub;        /* the change to continue with */
    size_t size;         /* of the events so far, while the message is measured */
    bool is_measured;
};

struct watch_stream {
    struct etcd_call *call; /* NULL before the first request */
    struct etcd_watches *watches;
    struct list link;       /* in watches->streams */
    struct list ready_link; /* in watches->ready */
    struct list all;
    struct list behind;
    struct hash_table by_id;
    int64_t next_id;
    struct long_revision long_revision;
    bool owes_progress;
    size_t unchecked; /* how many watches at the front of `all` need watch_check_rights */

    /* Queued requests, each prefixed with its size. A new watch must start after every write that
     * was acknowledged before its request, so it waits until this server is known to have applied
     * those writes. */
    struct buf requests;
    size_t confirmed;  /* bytes at the start of `requests` that need not wait any more */
    size_t confirming; /* bytes that the read under way will confirm; 0: no read is under way */
};

/* ---- stream.c ---- */

void watch_stream_step(struct watch_stream *stream, const struct map *map);
void watch_stream_notify_progress(struct watch_stream *stream);
/* Makes the stream check the permissions of all its watches in its next steps. */
void watch_stream_recheck(struct watch_stream *stream);
/* Ends the stream and returns false if its client has lost the permission for the watch. */
bool watch_check_rights(struct watch *watch);
/* Tells the client that the watch has ended, and frees it. `compacted` is 0 unless a compaction is
 * the cause. */
void watch_cancel(struct watch *watch, int64_t revision, int64_t compacted);

/* ---- events.c ---- */

/* Sends the next events of the stream's first watch that is behind. Returns false if the watch has
 * to wait for a later turn. */
bool watch_send_events(struct watch_stream *stream, const struct map *map);

#endif
