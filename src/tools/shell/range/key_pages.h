/*
 * Iterates over the keys of a range, page by page. In a sharded cluster, it merges the pages of all
 * shards, so the keys are in order. It stops at the first shard that fails.
 */
#ifndef TOOLS_SHELL_RANGE_KEY_PAGES_H
#define TOOLS_SHELL_RANGE_KEY_PAGES_H

#include "tools/shell/commands.h"

/* The keys of one shard, or of a cluster without shards. */
struct key_source {
    struct kvapp_client *client; /* NULL: the selected keyspace */
    struct kvapp_reply page;     /* Its data are in `bytes`. */
    struct buf bytes;
    struct buf start; /* of the next page; empty before the first one */
    size_t cursor;
};

struct key_pages {
    struct cli *cli;
    struct kvapp_range range;
    struct output_list *list; /* gets the age of each page; may be NULL */
    struct key_source sources[SHARDS_MAX];
    size_t count;
    int status;
    bool is_interrupted;
    struct buf omitted; /* of a scan: a key that it does not return, escaped; empty: none */
};

void key_pages_init(struct key_pages *pages, struct cli *cli, const struct kvapp_range *range,
                    struct output_list *list);
void key_pages_done(struct key_pages *pages);

/* Returns false at the end, or after an error. `wanted` is how many more keys the caller needs at
 * most. The item is valid until the next call. */
bool key_pages_next(struct key_pages *pages, uint64_t wanted, struct kvapp_item *ret_item);

#endif
