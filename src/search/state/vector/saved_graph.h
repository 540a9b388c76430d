/*
 * Saves and loads the links of a graph, one block at a time. Records are matched by their
 * fingerprints, so a stale graph still serves the vectors that have not changed. Between two calls,
 * the index may be changed, searched or dropped. docs/reference/data-directory.md has the format.
 */
#ifndef SEARCH_STATE_VECTOR_SAVED_GRAPH_H
#define SEARCH_STATE_VECTOR_SAVED_GRAPH_H

#include "base/limits.h"
#include "search/state/cache_status.h"
#include "search/state/vector/vector_index.h"

enum {
    GRAPH_BLOCK_SIZE = LIMIT(192 * 1024, 256), /* A block ends with the record that reaches this. */
    GRAPH_BLOCK_SIZE_MAX = GRAPH_BLOCK_SIZE + 40 * 1024,
};

/* A save or a load. Its index gets no jobs meanwhile. */
struct graph_transfer;

/* Begins to save a graph that has changed enough, and takes at most `size_max` bytes. Returns NULL
 * if there is none. */
struct graph_transfer *graph_save_begin(struct vector_pool *pool, uint64_t size_max);

/* Replaces `block` with the next one. Returns false at the end. */
bool graph_save_next(struct graph_transfer *save, struct buf *block);

/* Notes that all blocks were stored. */
void graph_save_confirm(struct graph_transfer *save);

/* Notes that the saved graph with this identity no longer exists. */
void graph_save_forget(struct vector_pool *pool, uint64_t identity);

/* Begins to load the graph of an index whose scan has ended. Returns NULL if no index waits. */
struct graph_transfer *graph_load_begin(struct vector_pool *pool);

/* Does about a millisecond of work. After CACHE_FAILED, the index is linked from scratch. */
enum cache_status graph_load_step(struct graph_transfer *load);

/* Takes the next GRAPH_BLOCK_SIZE_MAX bytes of the file, or as many as could be read. Returns how
 * many of them it has consumed. */
size_t graph_load_block(struct graph_transfer *load, struct slice bytes);

uint64_t graph_transfer_identity(const struct graph_transfer *transfer);

/* A load that has taken a block must run to its end, unless the pool gets no further jobs. */
void graph_transfer_free(struct graph_transfer *transfer);

#endif
