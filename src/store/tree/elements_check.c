/* Checks the invariants of a tree of elements, independently of the code that maintains them. */
#include "base/assert.h"
#include "store/tree/elements.h"
#include "store/tree/elements_node.h"
#include "store/tree/large_element.h"

/* Asserts the invariants of a leaf, whose first key comes after the last one before it. Returns the
 * number of its elements. */
static uint64_t check_leaf(const struct elements *elements, const struct elements_leaf *leaf,
                           struct element *last, bool *has_last)
{
    const uint8_t *at = leaf->bytes;
    uint64_t count = 0;
    for (; at < leaf->bytes + leaf->size; count++) {
        struct element element;
        at = element_read(at, elements->has_values, &element);
        CHECK(!elements->is_sorted || !*has_last || slice_compare(last->key, element.key) < 0);
        *last = element;
        *has_last = true;
    }
    CHECK(at == leaf->bytes + leaf->size);
    CHECK(leaf->size <= RUN_SIZE_MAX || count == 1 ||
          (elements->has_values && !elements->has_items && leaf->size <= WIDE_LEAF_SIZE_MAX &&
           count <= WIDE_LEAF_COUNT_MAX));
    CHECK(count == leaf->node.count);
    for (size_t i = 0; i < WAYPOINTS && leaf_has_waypoints(leaf); i++) {
        const size_t index = leaf_trailer(leaf)->indexes[i];
        CHECK(index <= count && (i == 0 || index >= leaf_trailer(leaf)->indexes[i - 1]));
        CHECK(leaf->bytes + leaf_trailer(leaf)->offsets[i] ==
              element_skip(leaf->bytes, index, elements->has_values));
    }
    return count;
}

void elements_check(const struct elements *elements)
{
    struct elements_place place;
    struct element last;
    bool has_last = false;
    if (elements->root == NULL) {
        return;
    }
    uint64_t count = 0;
    uint64_t memory = 0;
    uint64_t bytes = 0;
    elements_seek(elements, 0, &place);
    unsigned entered = 0; /* the first depth whose node has not been checked */
    do {
        for (unsigned depth = entered; depth <= place.leaf; depth++) {
            const struct elements_node *node = place.nodes[depth];
            CHECK(node->references > 0);
            CHECK(((node->holds & HOLDS_ITEMS) != 0) == elements->has_items);
            CHECK(node->level + depth == elements->root->level);
            CHECK(node->count > 0 || elements->count == 0);
            memory += elements_node_footprint(node);
            for (unsigned i = 0; node->level > 0 && i < node->count; i++) {
                const struct elements_node *child = inner_of(node)->children[i];
                CHECK(inner_of(node)->counts[i] == node_elements(child));
                CHECK(has_earliest(node) ? inner_of(node)->earliest[i] == node_earliest(child)
                                         : !has_earliest(child));
            }
        }
        count += check_leaf(elements, leaf_of(place.nodes[place.leaf]), &last, &has_last);
        bytes += leaf_of(place.nodes[place.leaf])->size;
        struct slice packed = elements_leaf_bytes(elements, &place);
        for (struct large_element large; large_elements_next(&packed, &large);) {
            CHECK((place.nodes[place.leaf]->holds & HOLDS_LARGE) != 0);
            CHECK(large.root->references > 0);
            memory += large.memory;
            bytes += large_element_weight(&large);
        }
        entered = place.leaf;
        while (entered > 0 && place.slots[entered - 1] + 1u == place.nodes[entered - 1]->count) {
            entered--;
        }
    } while (elements_next_leaf(&place));
    CHECK(count == elements->count);
    CHECK(memory == elements->memory);
    CHECK(bytes == elements->bytes);
    CHECK(!elements->has_digest || elements->digest == elements_digest(elements));
}
