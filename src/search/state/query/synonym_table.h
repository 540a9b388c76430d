/* The synonyms of an index, prepared for queries. A query word also matches the other terms of its
 * groups, so the index need not change when they do. Searches share a table by references. */
#ifndef SEARCH_STATE_QUERY_SYNONYM_TABLE_H
#define SEARCH_STATE_QUERY_SYNONYM_TABLE_H

#include "base/hash_table.h"
#include "search/state/definitions/synonyms.h"

struct synonym_table;

/* One term of one group. */
struct synonym_node {
    struct hash_node by_term;
    struct hash_node by_group; /* only in the first node of a group */
    struct synonym synonym;    /* with the term in lower case */
    struct synonym_node *next; /* in the group, which is a ring */
};

/* Returns at least the bytes that a table takes for a synonym list of this size. */
uint64_t synonym_table_memory_for(size_t list_size);

/* `digest` identifies the value. The table has one reference. May pause. */
struct synonym_table *synonym_table_new(struct slice stored, uint64_t digest);

/* Adds a reference and returns true if the table has this digest. These three take NULL. */
bool synonym_table_ref_if(struct synonym_table *table, uint64_t digest);
void synonym_table_unref(struct synonym_table *table);
uint64_t synonym_table_memory(const struct synonym_table *table);

/* Returns the first node of a term, or the one after `previous`; or NULL. */
const struct synonym_node *synonym_table_next(const struct synonym_table *table, struct slice term,
                                              const struct synonym_node *previous);

#endif
