#include "types/json/chunks.h"

bool chunks_find(struct document *document, uint64_t id, uint64_t index, struct chunk *ret_chunk)
{
    uint64_t within = index;
    struct link link = {0};
    struct slice node = chunks_node(document, id, ROOT_NODE);
    while (node_is_branch(node)) {
        link = link_at(node, branch_find(node, &within));
        node = chunks_node(document, id, link.number);
    }
    if (within >= link.count) {
        return false;
    }
    *ret_chunk = (struct chunk){
        .values = node, .first = index - within, .count = link.count, .number = link.number};
    return true;
}

struct slice chunks_node(struct document *document, uint64_t id, uint64_t number)
{
    uint8_t key[CHILD_KEY_SIZE];
    struct slice node;
    document->work += SEEK_WORK;
    return elements_get(&document->collection.elements, lookup_key(document, id, number, key),
                        &node)
               ? node
               : slice_of("", 0);
}

uint64_t branch_count(struct slice links)
{
    uint64_t count = 0;
    for (size_t i = 0; i < links.size / PACKED_LINK_SIZE; i++) {
        count += link_at(links, i).count;
    }
    return count;
}

size_t branch_find(struct slice links, uint64_t *index)
{
    const size_t last = links.size / PACKED_LINK_SIZE - 1;
    uint64_t left = *index;
    size_t at = 0;
    for (; at < last && left >= link_at(links, at).count; at++) {
        left -= link_at(links, at).count;
    }
    *index = left;
    return at;
}
