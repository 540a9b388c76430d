#include "search/state/query/synonym_table.h"

#include "base/arena.h"
#include "base/hash.h"
#include "base/memory.h"
#include "search/state/words.h"

#include <stdlib.h>

enum { NODE_WORK = 500, BYTES_PER_STORED_BYTE = 10 };

struct synonym_table {
    struct arena arena;
    struct hash_table by_term;
    uint64_t digest;
    size_t references;
};

uint64_t synonym_table_memory_for(size_t list_size)
{
    return BYTES_PER_STORED_BYTE * list_size;
}

static void join_group(struct hash_table *groups, struct synonym_node *node)
{
    const struct slice name = node->synonym.group;
    const uint64_t hash = hash_bytes(name.data, name.size);
    for (struct hash_node *at = hash_table_find(groups, hash); at != NULL;
         at = hash_node_next(at)) {
        struct synonym_node *first = CONTAINER_OF(at, struct synonym_node, by_group);
        if (slice_equal(first->synonym.group, name)) {
            node->next = first->next;
            first->next = node;
            return;
        }
    }
    node->next = node;
    hash_table_insert(groups, &node->by_group, hash);
}

struct synonym_table *synonym_table_new(struct slice stored, uint64_t digest)
{
    struct synonym_table *table = memory_new(1, sizeof *table);
    *table = (struct synonym_table){.digest = digest, .references = 1};
    struct hash_table groups = {0};
    struct buf lower = {0};
    struct reader rest = reader_of(stored);
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        struct synonym_node *node = arena_new(&table->arena, 1, sizeof *node);
        buf_clear(&lower);
        words_lowercase(synonym.term, &lower);
        node->synonym =
            (struct synonym){arena_copy(&table->arena, synonym.group),
                             arena_copy(&table->arena, buf_slice(&lower)), synonym.revision_min};
        hash_table_insert(&table->by_term, &node->by_term, hash_bytes(lower.data, lower.size));
        join_group(&groups, node);
        pause_point(NODE_WORK);
    }
    hash_table_done(&groups);
    buf_done(&lower);
    return table;
}

bool synonym_table_ref_if(struct synonym_table *table, uint64_t digest)
{
    if (table == NULL || table->digest != digest) {
        return false;
    }
    table->references++;
    return true;
}

void synonym_table_unref(struct synonym_table *table)
{
    if (table != NULL && --table->references == 0) {
        hash_table_done(&table->by_term);
        arena_done(&table->arena);
        free(table);
    }
}

uint64_t synonym_table_memory(const struct synonym_table *table)
{
    return table == NULL ? 0 : table->arena.memory + table->by_term.capacity * sizeof(void *);
}

const struct synonym_node *synonym_table_next(const struct synonym_table *table, struct slice term,
                                              const struct synonym_node *previous)
{
    struct hash_node *at = previous != NULL
                               ? hash_node_next(&previous->by_term)
                               : hash_table_find(&table->by_term, hash_bytes(term.data, term.size));
    while (at != NULL && !slice_equal(((const struct synonym_node *)at)->synonym.term, term)) {
        at = hash_node_next(at);
    }
    return (const struct synonym_node *)at;
}
