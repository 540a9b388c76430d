/* Maintains the vector indexes of a server: runs their jobs on a worker thread, which starts with
 * the first job, and keeps their graphs in files (cache_files.h). No reply waits for any of this.
 */
#ifndef SEARCH_INDEXER_LINKER_H
#define SEARCH_INDEXER_LINKER_H

struct kvapp_node;

/* Call it once a turn, after the indexer. The first call creates node->linker. */
void linker_step(struct kvapp_node *node);

/* Stops the worker. The search engine may be freed afterwards. */
void linker_stop(struct kvapp_node *node);

/* After linker_stop: whether the last file operation has completed. */
bool linker_is_closed(const struct kvapp_node *node);

void linker_done(struct kvapp_node *node);

#endif
