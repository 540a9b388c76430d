/*
 * Changes the containers of a document (document.h). The functions modify the tree when they are
 * given a large container, which must therefore be a copy. A new value may have any size, and must
 * not point into the tree.
 *
 * A function with `out` appends the value that replaces the container, which the caller then stores
 * in the container's parent.
 */
#ifndef TYPES_JSON_DOCUMENT_WRITE_H
#define TYPES_JSON_DOCUMENT_WRITE_H

#include "types/json/document.h"

/* Call this before the first change, which adds up to `growth` bytes. A container takes many times
 * more memory once it is large, so one write splits only a few that it has pushed over the limit.
 * The next writes to the others split those. */
void document_begin_write(struct document *document, uint64_t growth);

/* Stores the root. The caller has dropped the old one, or has reused its large container. */
void document_put_root(struct document *document, const uint8_t *root);

/* Replaces the whole content. */
void document_replace(struct document *document, const uint8_t *root);

/* Removes the elements of a value that is no longer part of the document. */
void document_drop(struct document *document, const uint8_t *value);

/* Appends a new value, with the `context` of edit_child; or nothing, to remove the child. */
typedef void child_function(void *context, const uint8_t *value, struct buf *out);

/* Replaces a child with what `edit` makes of it. The large container must have no chunks. */
void large_edit_child(struct document *document, const uint8_t *large, uint64_t position,
                      child_function *edit, void *context);

/* Returns the next of some ascending positions, or false after the last one. */
typedef bool position_function(void *context, uint64_t *ret_position);

/* As large_edit_child, for any large container and each position that `next` returns. */
void large_edit_children(struct document *document, const uint8_t *large, position_function *next,
                         child_function *edit, void *context);

/* Adds a member to a large object, which lacks its name. The value directly follows the name. */
void large_add_member(struct document *document, const uint8_t *large, const uint8_t *name);

/* Call this after the three functions above, which may leave the container empty. */
void large_finish(struct document *document, const uint8_t *large, struct buf *out);

/* As large_add_member, for any object. */
void object_add(struct document *document, const uint8_t *object, const uint8_t *name,
                struct buf *out);

/* Inserts `count` packed values before the element with this index, or at the end if there is none.
 */
void array_insert(struct document *document, const uint8_t *array, uint64_t index,
                  struct slice values, uint64_t count, struct buf *out);

/* Removes the elements with the indexes from `first` up to, but not including, `end`. */
void array_remove(struct document *document, const uint8_t *array, uint64_t first, uint64_t end,
                  struct buf *out);

/* ---- for chunks.c ---- */

/* Stores a child, which may become large. `name` is NULL, or directly precedes the value. */
void document_put_child(struct document *document, struct slice key, const uint8_t *name,
                        const uint8_t *value);

/* Counts the work of changing an element of this size. */
void document_count_change(struct document *document, size_t size);

#endif
