/*
 * Changes a chunked array (chunks.h), for document_write.c. A change rewrites the chunks that it
 * touches and the branches above them. An array that has become empty has no nodes.
 */
#ifndef TYPES_JSON_CHUNKS_WRITE_H
#define TYPES_JSON_CHUNKS_WRITE_H

#include "types/json/document_write.h"

/* Stores the values of a packed array above PACKED_CONTAINER_SIZE_MAX under a new id. */
void chunks_create(struct document *document, uint64_t id, struct slice values);

/* Inserts `count` values at an index, which is at most the array's length. */
void chunks_insert(struct document *document, uint64_t id, uint64_t index, struct slice values,
                   uint64_t count);

/* As array_remove. The caller has dropped the large containers among these values. */
void chunks_remove(struct document *document, uint64_t id, uint64_t first, uint64_t end);

/* As large_edit_children. Stores each chunk once, however many of its values change. */
void chunks_edit(struct document *document, uint64_t id, position_function *next,
                 child_function *edit, void *context);

#endif
