/*
 * Keeps the graphs of vector indexes in the data directory, so that an index that is rebuilt need
 * not link its vectors again. The files are only a cache: no error stops the server, and they are
 * removed before the log or a snapshot could need their space.
 */
#ifndef NODE_SEARCH_GRAPH_FILES_H
#define NODE_SEARCH_GRAPH_FILES_H

#include <stdbool.h>

struct graph_files;
struct kvapp_node;
struct vector_pool;

struct graph_files *graph_files_new(struct kvapp_node *node, struct vector_pool *pool);

/* Starts or continues to load, save or remove a file. */
void graph_files_step(struct graph_files *files);

/* Releases the pool. Wait until the files are closed, and then free them. */
void graph_files_stop(struct graph_files *files);
bool graph_files_are_closed(const struct graph_files *files);
void graph_files_free(struct graph_files *files);

#endif
