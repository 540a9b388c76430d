/*
 * Keeps what is expensive to rebuild in the data directory: search indexes, and the graphs of their
 * vectors. The files are only a cache: no error stops the server, and they are removed before the
 * log or a snapshot could need their space.
 */
#ifndef SEARCH_INDEXER_CACHE_FILES_H
#define SEARCH_INDEXER_CACHE_FILES_H

#include "log/data_dir.h"
#include "search/state/cache_status.h"

struct cache_files;
struct kvapp_node;
struct search_engine;

/* A load or a save. */
struct cache_transfer {
    void *state; /* NULL: there is none */
    uint64_t identity;
};

/* What the files of one kind contain. cache_kinds.c has the two kinds. */
struct cache_kind {
    const char *content; /* for the log, as are the next two */
    const char *when_useless;
    const char *when_unsaved;
    enum data_file_kind file_kind;
    struct file_name (*name)(uint64_t identity);
    const char *write_name;
    size_t block_size_max;

    struct cache_transfer (*begin_load)(struct search_engine *engine);
    enum cache_status (*step_load)(void *load);
    size_t (*take_block)(void *load, struct slice bytes); /* returns how many it has consumed */
    void (*end_load)(void *load);

    struct cache_transfer (*begin_save)(struct search_engine *engine, uint64_t size_max);
    enum cache_status (*next_block)(void *save, struct buf *block);
    void (*end_save)(void *save, bool is_stored);

    bool (*is_needed)(const struct search_engine *engine, uint64_t identity);
    void (*forget)(struct search_engine *engine, uint64_t identity);
};

extern const struct cache_kind cache_of_graphs, cache_of_indexes;

struct cache_files *cache_files_new(struct kvapp_node *node, const struct cache_kind *kind);

/* Starts or continues to load, save or remove a file. */
void cache_files_step(struct cache_files *files);

/* The second function knows all files once the first one has returned true. */
bool cache_files_are_listed(const struct cache_files *files);
bool cache_files_have(const struct cache_files *files, uint64_t identity);

/* Releases the engine. Wait until the files are closed, and then free them. */
void cache_files_stop(struct cache_files *files);
bool cache_files_are_closed(const struct cache_files *files);
void cache_files_free(struct cache_files *files);

#endif
