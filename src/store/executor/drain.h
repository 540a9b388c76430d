/*
 * A drain lets a command produce a reply of any size in little memory. The command writes values to
 * store->page as usual, and calls reply_is_too_large between them. With a drain, that call empties
 * the page whenever it holds a chunk, instead of enforcing store->room.
 *
 *     kind       each chunk is              used for
 *     DISCARD    dropped                    a write, whose reply is produced later or not at all
 *     PROBE      the end of the command     a read, to learn whether it would exceed another limit
 *     MEASURE    dropped                    finding the counts that STREAM has to send in advance
 *     STREAM     passed to a callback       the reply to a client: continuation.h
 */
#ifndef STORE_EXECUTOR_DRAIN_H
#define STORE_EXECUTOR_DRAIN_H

#include "store/commands/store.h"
#include "store/encoding/reply_value.h"

enum { DRAIN_CHUNK_SIZE = LIMIT(64 * 1024, 256) };

/* The value of store->room with a drain. It keeps the length of an array within 32 bits. */
static const size_t DRAIN_ROOM = LIMIT((size_t)1 << 34, 256 * 1024);

enum drain_kind { DRAIN_DISCARD, DRAIN_PROBE, DRAIN_MEASURE, DRAIN_STREAM };

struct outline;

struct drain {
    enum drain_kind kind;
    /* Is called before the page is emptied, and returns false to stop the command; or NULL. */
    bool (*on_chunk)(struct drain *drain);
    struct outline *outline; /* for a write to fill in: see below; or NULL */
    bool is_reply_only;      /* The write has been executed, so it must stop at result_fits. */
    bool has_result;         /* The command has called result_fits. */
    bool has_overflowed;     /* The reply is larger than a chunk. */
    bool has_stopped;        /* The command was told to stop. */
    size_t kept_size;        /* DISCARD keeps the first chunk, which effects/verbatim.c may read. */
    size_t drained_size;
    size_t open_count;      /* arrays between reply_open and reply_close */
    struct buf late_counts; /* from MEASURE: the lengths of the arrays that span chunks */
};

/* Empties the page if it holds a chunk. Returns false if the command must stop. */
bool drain_page(struct store *store);

/* Writes the lengths that `measured` has found into the arrays that begin in the page. */
void drain_fill_counts(struct store *store, const struct drain *measured);

/* Whether a command that returns many values must stop, because its reply exceeds the room or is no
 * longer needed. Call it only between two values: it may empty the page, and may pause. */
static inline bool reply_is_too_large(struct store *store)
{
    return store->drain == NULL ? store->page.size > store->room : !drain_page(store);
}

/* The same for a loop that only writes the reply, which can also stop if the reply is discarded. */
static inline bool reply_is_finished(struct store *store)
{
    return reply_is_too_large(store) || (store->drain != NULL && store->drain->kept_size > 0);
}

/* Begins an array, set or map whose length is not known yet, and returns a mark for reply_close.
 * Prefer reply_put_many, because streaming such a reply executes the command twice. */
size_t reply_open(struct store *store, enum reply_value_kind kind);
void reply_close(struct store *store, size_t mark, size_t count);

/* Whether XREAD and similar commands may return fewer entries than requested to fit the room.
 * Otherwise they fail with KV_ERR_REPLY_TOO_LARGE, and can be executed again with a drain. */
static inline bool reply_may_be_cut(const struct store *store)
{
    return store->drain == NULL && store->budget.replies == REPLIES_BOUNDED &&
           (store->notes == NULL || store->budget.work_max == 0);
}

/* ---- outlines ---- */

/*
 * Some writes change a value while they return parts of it, such as XREADGROUP and HGETDEL. Their
 * reply cannot be computed later without repeating the changes. So while such a write executes, it
 * leaves an *outline*: its reply, with a reference in place of each stored element.
 *
 *     outline_begin ──► for each element: outline_open ──► write it to the page ──► outline_close
 *
 * These three do nothing unless a continuation (continuation.h) wants the outline. They never
 * change the page, so the write has the same effect on servers that keep no reply.
 */

/* Writes the element that a reference names to the page. The key has its value from before the
 * write. */
typedef void outline_function(struct store *store, struct slice key, struct slice name);

enum { OUTLINE_DEPTH_MAX = 2 };

struct outline {
    outline_function *put; /* NULL: the command leaves no outline */
    struct buf text;       /* the reply without the elements */
    /* For each element: bytes of text before it u32 │ 1 and the key, or 0 for the same key u8 │
     * name. Key and name have their size in front. */
    struct buf references;
    struct slice key;                 /* of the last reference */
    size_t referred_size;             /* of `text` at the last reference */
    size_t page_size;                 /* The outline covers this many bytes of the page. */
    size_t counts[OUTLINE_DEPTH_MAX]; /* where `text` has the lengths of the open arrays */
};

/* ---- for commands ---- */

/* Call it before writing the reply. */
void outline_begin(struct store *store, outline_function *put);

/* Call these before and after writing an element to the page, without draining it in between. */
void outline_open(struct store *store);
void outline_close(struct store *store, struct slice key, struct slice name);

/* ---- for the executor ---- */

/* Returns the outline of the running command after adding the rest of the page to it, or NULL if
 * the command leaves none. */
struct outline *outline_update(struct store *store);

/* Writes the reply of an outline, and drains the page like a command. */
void outline_render(struct store *store, outline_function *put, struct slice text,
                    struct slice references);

/* Makes the outline empty. */
void outline_done(struct outline *outline);

#endif
