/*
 * Runs the search engine (search/state/index/engine.h) in the server's turn: gives it slices of
 * time and a limit on its memory, and slows writes down when it falls behind.
 */
#ifndef SEARCH_INDEXER_INDEXER_H
#define SEARCH_INDEXER_INDEXER_H

#include "search/indexer/searches.h"

struct cache_files;
struct kvapp_node;

struct indexer {
    size_t backlog_max;        /* With more dirty keys than this, no entry is applied. */
    uint64_t short_since_ms;   /* Scans have had no room since then; 0: they have room. */
    uint64_t retry_ms;         /* when an index that did not fit may be scanned again */
    uint64_t report_ms;        /* when to log the progress of a scan */
    struct cache_files *files; /* NULL before the first turn */
    struct searches searches;
};

/* Also creates the search engine. */
void indexer_init(struct kvapp_node *node, uint64_t seed);
void indexer_done(struct kvapp_node *node);

/* Call it in each turn, between applying entries and serving reads. */
void indexer_step(struct kvapp_node *node);

bool indexer_delays_apply(const struct kvapp_node *node);
uint64_t indexer_cursors_memory(const struct kvapp_node *node);

/* Whether a member lacks indexes that it has had before a restart, or before a snapshot has
 * replaced its state. The others probably have them. Only the leader knows this of other members.
 */
bool indexer_is_rebuilding(const struct kvapp_node *node, uint64_t id);

/* Ends the use of files. Wait until they are closed before indexer_done. */
void indexer_stop(struct kvapp_node *node);
bool indexer_is_closed(const struct kvapp_node *node);

#endif
