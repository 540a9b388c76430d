#include "store/tree/large_element.h"

#include "base/pause.h"
#include "store/tree/elements_node.h"

/* Keys and values are packed alike, so this need not know whether the elements have values. */
bool large_elements_next(struct slice *packed, struct large_element *ret_large)
{
    const uint8_t *end = slice_end(*packed);
    for (const uint8_t *at = packed->data; at < end;) {
        const bool is_large = part_is_large(at);
        at = element_skip(at, 1, false);
        if (is_large) {
            *ret_large = large_element_read(slice_of(at - sizeof *ret_large, sizeof *ret_large));
            *packed = slice_of(at, (size_t)(end - at));
            return true;
        }
    }
    return false;
}

uint64_t large_elements_size(const struct elements *elements)
{
    if (elements->root == NULL) {
        return 0;
    }
    uint64_t size = 0;
    struct elements_place place;
    elements_seek(elements, 0, &place);
    do {
        pause_point(PAUSE_ELEMENTS_SEARCH);
        struct slice leaf = elements_leaf_bytes(elements, &place);
        const bool has_handles = (place.nodes[place.leaf]->holds & HOLDS_LARGE) != 0;
        for (struct large_element large; has_handles && large_elements_next(&leaf, &large);) {
            size += large.size;
        }
    } while (elements_next_leaf(&place));
    return size;
}

bool large_elements_may_end(const struct elements *elements)
{
    const struct elements_node *node = elements->root;
    while (node != NULL && node->level > 0) {
        node = inner_of(node)->children[node->count - 1];
    }
    return node != NULL && (node->holds & HOLDS_LARGE) != 0;
}

void large_element_add(struct elements *elements, struct slice handle)
{
    const struct large_element large = large_element_read(handle);
    elements_share(large.root);
    elements->memory += large.memory;
    elements->bytes += large_element_weight(&large);
}

void large_elements_remove(struct elements *elements, struct slice packed)
{
    struct elements_garbage own = {0};
    for (struct large_element large; large_elements_next(&packed, &large);) {
        elements->memory -= large.memory;
        elements->bytes -= large_element_weight(&large);
        elements_drop(large.root, elements->garbage != NULL ? elements->garbage : &own);
    }
    size_t nodes = SIZE_MAX;
    (void)elements_free_step(&own, &nodes);
}

void large_elements_share(struct slice leaf)
{
    for (struct large_element large; large_elements_next(&leaf, &large);) {
        elements_share(large.root);
    }
}

void large_elements_drop(struct slice leaf, struct elements_garbage *garbage)
{
    for (struct large_element large; large_elements_next(&leaf, &large);) {
        elements_drop(large.root, garbage);
    }
}
