/* This server's search indexes, for operators. The functions also work while a command or an update
 * of an index is paused. Their pointers are valid until the caller returns to the event loop. */
#ifndef SEARCH_INDEXER_INDEX_STATUS_H
#define SEARCH_INDEXER_INDEX_STATUS_H

#include "base/bytes.h"

struct kvapp_node;
struct schema;

/* Of one index, or the sums of all. */
struct index_counts {
    uint64_t documents;
    uint64_t memory; /* including the vectors */
    uint64_t vector_memory;
    uint64_t unscanned_keys;
    uint64_t unlinked_vectors;
    uint64_t invalid_keys; /* that cannot be indexed now */
    uint64_t failures;     /* how often a key could not be indexed */
    uint64_t percent;      /* 100 only if it is complete; of all indexes: the lowest value */
};

struct index_view {
    struct search_index *position;
    struct slice name;
    const struct schema *schema;
    bool is_scanning;
    bool is_out_of_memory;
    bool is_quarantined;
    struct index_counts counts;
    /* An example, if there are invalid keys. The reason may quote the key's value. */
    struct slice invalid_key;
    const char *invalid_reason;
};

/* Moves to the next index in the order of names, or from a zeroed view to the first one. Returns
 * false at the end. */
bool view_next_index(const struct kvapp_node *node, struct index_view *view);

/* Whether those are the indexes that view_map, which must exist, defines. A running search delays
 * opening and dropping them. */
bool view_indexes_are_current(const struct kvapp_node *node);

struct search_view {
    uint64_t indexes;
    uint64_t building; /* indexes that are scanning keys or linking vectors */
    uint64_t out_of_memory;
    struct index_counts counts; /* `failures` includes those of dropped indexes. */
    uint64_t waiting_searches;
    uint64_t cursors;
    uint64_t cursor_memory;
};

struct search_view view_search(const struct kvapp_node *node);

/* Appends a name, a key or a reason for a health finding: escaped, and cut after `size_max` bytes
 * of output. */
void index_text_put(struct slice bytes, size_t size_max, struct buf *out);

#endif
