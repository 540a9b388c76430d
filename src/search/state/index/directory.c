#include "search/state/index/directory.h"

#include "base/sorter.h"
#include "search/state/index/engine.h"

static int compare_prefixes(const void *first, const void *second, void *context)
{
    const struct prefix_node *a = first;
    const struct prefix_node *b = second;
    const int order = slice_compare(a->prefix, b->prefix);
    (void)context;
    return order != 0 ? order : a->position < b->position ? -1 : 1;
}

/* Returns the node or its nearest ancestor with which the text begins. */
static const struct prefix_node *climb(const struct prefix_node *node, struct slice text)
{
    while (node != NULL && !slice_has_prefix(text, node->prefix)) {
        node = node->parent;
    }
    return node;
}

void directory_fill(struct index_directory *directory, const struct list *indexes)
{
    struct index_directory filled = {0};
    struct sorter sorter;
    sorter_init(&sorter, sizeof(struct prefix_node), compare_prefixes, NULL, SIZE_MAX);
    ENGINE_FOR_EACH (index, indexes) {
        for (size_t i = 0; i < index->schema->prefix_count; i++) {
            const struct slice prefix = arena_copy(&filled.arena, index->schema->prefixes[i]);
            sorter_add(&sorter, &(struct prefix_node){.head = ordered_of_text(prefix, 0),
                                                      .prefix = prefix,
                                                      .position = (uint32_t)filled.count});
        }
        filled.count++;
    }
    filled.indexes = arena_new(&filled.arena, filled.count, sizeof(struct search_index *));
    filled.prefixes = arena_new(&filled.arena, sorter.count, sizeof *filled.prefixes);
    size_t position = 0;
    ENGINE_FOR_EACH (index, indexes) {
        filled.indexes[position++] = index;
    }
    sorter_begin(&sorter);
    const struct prefix_node *last = NULL;
    for (const struct prefix_node *next; (next = sorter_next(&sorter)) != NULL;) {
        struct prefix_node *node = &filled.prefixes[filled.prefix_count++];
        *node = *next;
        node->parent = climb(last, node->prefix);
        last = node;
    }
    sorter_done(&sorter);
    *directory = filled;
}

void directory_clear(struct index_directory *directory)
{
    arena_done(&directory->arena);
    *directory = (struct index_directory){0};
}

struct search_index **directory_find(const struct index_directory *directory, struct slice name)
{
    for (size_t low = 0, high = directory->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = slice_compare(directory->indexes[middle]->name, name);
        if (order == 0) {
            return &directory->indexes[middle];
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    return NULL;
}

const struct prefix_node *directory_match(const struct index_directory *directory, struct slice key)
{
    const uint64_t head = ordered_of_text(key, 0);
    const struct prefix_node *last = directory->prefixes; /* that does not follow the key */
    for (size_t count = directory->prefix_count; count > 1; count -= count / 2) {
        const struct prefix_node *middle = last + count / 2;
        const bool follows =
            middle->head == head ? slice_compare(middle->prefix, key) > 0 : middle->head > head;
        last = follows ? last : middle;
    }
    return directory->prefix_count == 0 ? NULL : climb(last, key);
}
