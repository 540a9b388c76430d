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
#ifndef STORE_EXECUTOR_OUTLINE_H
#define STORE_EXECUTOR_OUTLINE_H

#include "store/commands/store.h"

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
