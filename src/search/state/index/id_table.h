/* Gives objects dense ids, and finds them by id or by hash. The id of a removed object is reused.
 */
#ifndef SEARCH_STATE_INDEX_ID_TABLE_H
#define SEARCH_STATE_INDEX_ID_TABLE_H

#include "base/hash_table.h"

enum { ID_COUNT_MAX = INT32_MAX };

union id_slot {
    struct hash_node *node;
    uintptr_t next_free; /* twice the previous `first_free`, plus 1, which no pointer is */
};

/* A zeroed struct is empty. */
struct id_table {
    struct hash_table by_hash;
    union id_slot *slots;
    uint32_t end; /* All ids are below it. */
    uint32_t capacity;
    uint32_t first_free; /* an id plus 1; 0: none is free */
};

/* Returns NULL if the id is free. */
static inline struct hash_node *id_table_at(const struct id_table *table, uint32_t id)
{
    return (table->slots[id].next_free & 1) != 0 ? NULL : table->slots[id].node;
}

/* Returns the capacity that the table will have after the next id_table_add. */
uint32_t id_table_next_capacity(const struct id_table *table);

/* Returns about how many bytes that call will allocate, at most. */
uint64_t id_table_next_growth(const struct id_table *table);

uint32_t id_table_add(struct id_table *table, struct hash_node *node, uint64_t hash,
                      uint64_t *memory);

/* The next id_table_add returns the same id. */
void id_table_remove(struct id_table *table, uint32_t id);

/* Does not free the objects. */
void id_table_done(struct id_table *table, uint64_t *memory);

#endif
