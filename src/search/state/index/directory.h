/* Finds the indexes of a server by their names, and by the keys that they may cover, in logarithmic
 * time. It is built anew when the catalog changes. */
#ifndef SEARCH_STATE_INDEX_DIRECTORY_H
#define SEARCH_STATE_INDEX_DIRECTORY_H

#include "search/state/index/index.h"

/* The prefixes are sorted, and form a tree. */
struct prefix_node {
    uint64_t head; /* ordered_of_text */
    struct slice prefix;
    uint32_t position;                /* of its index */
    const struct prefix_node *parent; /* the last earlier prefix with which this one begins */
};

/* A zeroed struct is empty. */
struct index_directory {
    struct arena arena;
    struct search_index **indexes; /* in the order of their names */
    size_t count;
    struct prefix_node *prefixes;
    size_t prefix_count;
};

/* Fills an empty directory from a list that is in the order of names. May pause. */
void directory_fill(struct index_directory *directory, const struct list *indexes);
void directory_clear(struct index_directory *directory);

/* Returns NULL if there is no such index. */
struct search_index **directory_find(const struct index_directory *directory, struct slice name);

/* Returns the longest prefix of a key, whose ancestors are all the others; or NULL. */
const struct prefix_node *directory_match(const struct index_directory *directory,
                                          struct slice key);

#endif
