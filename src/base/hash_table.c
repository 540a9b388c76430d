/*
 * Linear hashing: the bucket of a hash is given by its lowest bits. While the number of buckets is
 * not a power of two, a hash whose bucket does not exist yet drops the highest bit of its bucket
 * number. Adding a bucket splits that lower bucket.
 */
#include "base/hash_table.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/prefetch.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 16 };

void hash_table_done(struct hash_table *table)
{
    free(table->buckets);
    *table = (struct hash_table){0};
}

/* Returns the highest power of two that is not above `number`, which is not 0. */
static size_t highest_bit(size_t number)
{
    return (size_t)1 << (63 - __builtin_clzll((unsigned long long)number));
}

static struct hash_node **bucket_of(const struct hash_table *table, uint64_t hash)
{
    const size_t half = highest_bit(table->bucket_count);
    size_t place = hash & (2 * half - 1);
    if (place >= table->bucket_count) {
        place &= half - 1;
    }
    return &table->buckets[place];
}

/* Adds a bucket, and moves the entries there that belong to it. */
static void grow(struct hash_table *table)
{
    if (table->bucket_count == table->capacity) {
        table->capacity = table->capacity == 0 ? CAPACITY_MIN : 2 * table->capacity;
        table->buckets = memory_grow(table->buckets, table->capacity * sizeof *table->buckets);
    }
    const size_t place = table->bucket_count++;
    table->buckets[place] = NULL;
    if (place == 0) {
        return;
    }
    const size_t bit = highest_bit(place);
    struct hash_node **from = &table->buckets[place - bit];
    while (*from != NULL) {
        struct hash_node *node = *from;
        if ((node->hash & bit) != 0) {
            *from = node->next;
            node->next = table->buckets[place];
            table->buckets[place] = node;
        } else {
            from = &node->next;
        }
    }
}

void hash_table_insert(struct hash_table *table, struct hash_node *node, uint64_t hash)
{
    table->count++;
    if (table->count > table->bucket_count) {
        grow(table);
    }
    struct hash_node **bucket = bucket_of(table, hash);
    node->hash = hash;
    node->next = *bucket;
    *bucket = node;
}

void hash_table_remove(struct hash_table *table, struct hash_node *node)
{
    struct hash_node **at = bucket_of(table, node->hash);
    while (*at != node) {
        CHECK(*at != NULL);
        at = &(*at)->next;
    }
    *at = node->next;
    table->count--;
}

void hash_table_promote(struct hash_table *table, struct hash_node *node)
{
    struct hash_node **bucket = bucket_of(table, node->hash);
    if (*bucket != node) {
        hash_table_remove(table, node);
        table->count++;
        node->next = *bucket;
        *bucket = node;
    }
}

/* Returns the first of these entries with the hash. */
static struct hash_node *search(struct hash_node *node, uint64_t hash)
{
    while (node != NULL && node->hash != hash) {
        node = node->next;
    }
    return node;
}

struct hash_node *hash_table_find(const struct hash_table *table, uint64_t hash)
{
    return table->count == 0 ? NULL : search(*bucket_of(table, hash), hash);
}

void hash_table_prefetch(const struct hash_table *table, const uint64_t hashes[], size_t count)
{
    CHECK(count <= HASH_PREFETCH_MAX);
    if (table->count == 0) {
        return;
    }
    struct hash_node *const *links[2 * HASH_PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        links[i] = bucket_of(table, hashes[i]);
        PREFETCH(links[i]);
        const size_t added = table->bucket_count + i;
        links[count + i] = bucket_of(table, added - highest_bit(added));
    }
    count *= 2;
    while (count > 0) { /* Each round follows one link of every chain. */
        size_t left = 0;
        for (size_t i = 0; i < count; i++) {
            const struct hash_node *node = *links[i];
            if (node != NULL) {
                PREFETCH(node);
                links[left++] = &node->next;
            }
        }
        count = left;
    }
}

struct hash_node *hash_node_next(const struct hash_node *node)
{
    return search(node->next, node->hash);
}
