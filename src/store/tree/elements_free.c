/* Counts the references to trees, and frees their nodes in steps. */
#include "base/assert.h"
#include "base/memory.h"
#include "store/tree/elements_node.h"
#include "store/tree/item_record.h"
#include "store/tree/large_element.h"

#include <stdlib.h>

void elements_share(struct elements_node *root)
{
    if (root != NULL) {
        root->references++;
    }
}

bool elements_is_shared(const struct elements *elements)
{
    return elements->root != NULL && elements->root->references > 1;
}

/* Makes room for another node. While this waits for memory, others may free the garbage. */
static void garbage_grow(struct elements_garbage *garbage)
{
    const size_t capacity = garbage->capacity == 0 ? INNER_SLOTS : 2 * garbage->capacity;
    struct elements_node **nodes = memory_grow(NULL, capacity * sizeof nodes[0]);
    if (capacity <= garbage->capacity) {
        free(nodes);
        return;
    }
    if (garbage->count > 0) {
        memcpy(nodes, garbage->nodes, garbage->count * sizeof nodes[0]);
    }
    free(garbage->nodes);
    garbage->nodes = nodes;
    garbage->capacity = capacity;
}

void elements_drop(struct elements_node *root, struct elements_garbage *garbage)
{
    if (root == NULL) {
        return;
    }
    CHECK(root->references > 0);
    root->references--;
    if (root->references > 0) {
        return;
    }
    while (garbage->count == garbage->capacity) {
        garbage_grow(garbage);
    }
    garbage->nodes[garbage->count++] = root;
}

void elements_drop_before(const struct elements_place *place, struct elements_garbage *garbage)
{
    for (unsigned depth = 0; depth < place->leaf && place->nodes[depth]->references == 1; depth++) {
        struct elements_inner *inner = inner_of(place->nodes[depth]);
        for (unsigned slot = 0; slot < place->slots[depth]; slot++) {
            elements_drop(inner->children[slot], garbage);
            inner->children[slot] = NULL;
        }
    }
}

static void free_node(struct elements_node *node, struct elements_garbage *garbage)
{
    for (size_t i = 0; node->level > 0 && i < node->count; i++) {
        elements_drop(inner_of(node)->children[i], garbage);
    }
    if ((node->holds & HOLDS_OUTSIDE) != 0) {
        records_drop(slice_of(leaf_of(node)->bytes, leaf_of(node)->size), garbage);
    } else if ((node->holds & HOLDS_LARGE) != 0) {
        large_elements_drop(slice_of(leaf_of(node)->bytes, leaf_of(node)->size), garbage);
    }
    elements_node_free(node);
}

void elements_drop_eagerly(struct elements_node *root, struct elements_garbage *garbage)
{
    if (root != NULL && root->references == 1) {
        free_node(root, garbage);
    } else {
        elements_drop(root, garbage);
    }
}

bool elements_free_step(struct elements_garbage *garbage, size_t *nodes)
{
    while (garbage->count > 0 && *nodes > 0) {
        free_node(garbage->nodes[--garbage->count], garbage);
        (*nodes)--;
    }
    if (garbage->count > 0) {
        return false;
    }
    free(garbage->nodes);
    *garbage = (struct elements_garbage){0};
    return true;
}

void elements_release(struct elements_node *root)
{
    struct elements_garbage garbage = {0};
    size_t nodes = SIZE_MAX;
    elements_drop_eagerly(root, &garbage);
    (void)elements_free_step(&garbage, &nodes);
}
