/*
 * An intrusive hash table. The entries embed a `struct hash_node`, and the caller compares them.
 * The table grows by one bucket at a time (linear hashing), so no insertion takes long. It never
 * shrinks.
 *
 *     for (struct hash_node *node = hash_table_find(table, hash); node != NULL;
 *          node = hash_node_next(node)) {
 *         struct thing *thing = CONTAINER_OF(node, struct thing, node); // compare it
 *     }
 */
#ifndef BASE_HASH_TABLE_H
#define BASE_HASH_TABLE_H

#include <stddef.h>
#include <stdint.h>

struct hash_node {
    struct hash_node *next; /* in the same bucket */
    uint64_t hash;
};

/* A zeroed struct is an empty table. */
struct hash_table {
    struct hash_node **buckets;
    size_t bucket_count;
    size_t capacity;
    size_t count; /* entries */
};

/* Frees the memory of the table, but not the entries. */
void hash_table_done(struct hash_table *table);

void hash_table_insert(struct hash_table *table, struct hash_node *node, uint64_t hash);

/* Removes an entry, which must be in the table. */
void hash_table_remove(struct hash_table *table, struct hash_node *node);

/* Lets later searches find an entry before the others in its bucket. */
void hash_table_promote(struct hash_table *table, struct hash_node *node);

/* Return the first and the next entry with the hash, or NULL. */
struct hash_node *hash_table_find(const struct hash_table *table, uint64_t hash);
struct hash_node *hash_node_next(const struct hash_node *node);

enum { HASH_PREFETCH_MAX = 32 };

/* Loads what finding and then inserting up to HASH_PREFETCH_MAX hashes will read: their buckets,
 * those that the insertions split, and the entries of both. The cache misses overlap. */
void hash_table_prefetch(const struct hash_table *table, const uint64_t hashes[], size_t count);

#endif
