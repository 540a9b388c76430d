/* The free ids form a stack, which is linked through their slots. */
#include "search/state/index/id_table.h"

#include "search/state/index/sorted_list.h"

uint32_t id_table_next_capacity(const struct id_table *table)
{
    const bool has_room = table->first_free != 0 || table->end < table->capacity;
    /* A multiple of 64 suits bitmaps. */
    return has_room ? table->capacity : table->capacity + (table->capacity / 512 + 1) * 64;
}

uint64_t id_table_next_growth(const struct id_table *table)
{
    if (table->end == ID_COUNT_MAX) {
        return UINT64_MAX / 2;
    }
    /* A growing array may have to be copied. */
    const uint64_t slots = id_table_next_capacity(table);
    const uint64_t buckets = table->by_hash.capacity;
    return sizeof(void *) * ((slots > table->capacity ? slots : 0) +
                             (table->by_hash.count == buckets ? 2 * buckets : 0));
}

uint32_t id_table_add(struct id_table *table, struct hash_node *node, uint64_t hash,
                      uint64_t *memory)
{
    const uint32_t capacity = id_table_next_capacity(table);
    if (capacity > table->capacity) {
        table->slots = counted_resize(table->slots, table->capacity * sizeof *table->slots,
                                      capacity * sizeof *table->slots, memory);
        table->capacity = capacity;
    }
    const size_t buckets = table->by_hash.capacity;
    hash_table_insert(&table->by_hash, node, hash);
    *memory += (table->by_hash.capacity - buckets) * sizeof(void *);
    const uint32_t id = table->first_free != 0 ? table->first_free - 1 : table->end++;
    if (table->first_free != 0) {
        table->first_free = (uint32_t)(table->slots[id].next_free / 2);
    }
    table->slots[id].node = node;
    return id;
}

void id_table_remove(struct id_table *table, uint32_t id)
{
    hash_table_remove(&table->by_hash, table->slots[id].node);
    table->slots[id].next_free = 2 * (uintptr_t)table->first_free + 1;
    table->first_free = id + 1;
}

void id_table_done(struct id_table *table, uint64_t *memory)
{
    *memory -= table->by_hash.capacity * sizeof(void *);
    hash_table_done(&table->by_hash);
    (void)counted_resize(table->slots, table->capacity * sizeof *table->slots, 0, memory);
    *table = (struct id_table){0};
}
