/*
 * The maintenance of all vector indexes: linking new vectors, sweeping deleted ones, and freeing
 * memory. Searches are correct without it. The node calls these functions outside of pausing work,
 * even while a put or a search is paused.
 */
#ifndef SEARCH_STATE_VECTOR_VECTOR_POOL_H
#define SEARCH_STATE_VECTOR_VECTOR_POOL_H

#include "search/state/vector/vector_index.h"

/* Some milliseconds of work on one graph. */
struct vector_job;

/* Does about a millisecond of work on the main thread, and may return a job in `ret_job`, or else
 * NULL. Returns false if there was nothing to do. */
bool vector_pool_step(struct vector_pool *pool, struct vector_job **ret_job);

/* Any thread may call this. It allocates nothing. */
void vector_job_run(struct vector_job *job);

/* Publishes the job's results if it has run, and frees it. */
void vector_job_finish(struct vector_job *job);

/* Whether an open index has this identity, and enough vectors to need a saved graph. */
bool vector_pool_needs_graph(const struct vector_pool *pool, uint64_t identity);

#endif
