/*
 * A chunked array: a large array (document.h) whose values share elements, so that a small value
 * needs no key of its own. A rank in the document's tree is then no index. So the array is a B-tree
 * that counts values, and each of its nodes is an element:
 *
 *     key                       value
 *     2 * id u40 │ number u64   a chunk: consecutive packed values
 *                               or a branch: links to consecutive nodes
 *     link                      PACKED_LINK │ the node's number u64 │ the values below it u64
 *
 * The root is a branch, and all chunks are equally far below it. No node is empty, and only a chunk
 * with a single value may exceed NODE_SIZE_MAX. The order of the numbers has no meaning.
 */
#ifndef TYPES_JSON_CHUNKS_H
#define TYPES_JSON_CHUNKS_H

#include "base/amounts.h"
#include "types/json/document.h"
#include "types/json/document_write.h"

enum {
    ROOT_NODE = 0,
    NODE_SIZE_MAX = LIMIT(960, 72), /* With its key, a full node fills a leaf of the tree. */
};

STATIC_CHECK(NODE_SIZE_MAX >= 4 * PACKED_LINK_SIZE, "both halves of a branch have several links");
STATIC_CHECK((int)NODE_SIZE_MAX < (int)PACKED_CONTAINER_SIZE_MAX,
             "a container that must become large has a chunk of its own");

struct chunk {
    struct slice values;
    uint64_t first; /* the index of the first one */
    uint64_t count;
    uint64_t number; /* of its node */
};

/* Finds the chunk that has the value with this index. Returns false if there is no such value. */
bool chunks_find(struct document *document, uint64_t id, uint64_t index, struct chunk *ret_chunk);

/* Estimates the bytes of the keys and links for `count` values, which have `size` bytes in all. */
static inline uint64_t chunks_overhead(uint64_t count, uint64_t size)
{
    enum { NODE_OVERHEAD = 1 + CHILD_KEY_SIZE + 5 + PACKED_LINK_SIZE };
    return NODE_OVERHEAD * least(count, size / (NODE_SIZE_MAX / 2));
}

/* ---- nodes ---- */

struct link {
    uint64_t number;
    uint64_t count;
};

/* Returns the bytes of a node, which are empty if it does not exist. */
struct slice chunks_node(struct document *document, uint64_t id, uint64_t number);

static inline bool node_is_branch(struct slice node)
{
    return node.size >= PACKED_LINK_SIZE && *node.data == PACKED_LINK;
}

static inline struct link link_at(struct slice links, size_t index)
{
    const uint8_t *link = links.data + index * PACKED_LINK_SIZE;
    return (struct link){.number = get_u64(link + 1), .count = get_u64(link + 9)};
}

/* Returns the number of values below some links. */
uint64_t branch_count(struct slice links);

/* ---- changes ---- */

/*
 * Changes a chunked array, for document_write.c. A change rewrites the chunks that it
 * touches and the branches above them. An array that has become empty has no nodes.
 */

/* Stores the values of a packed array above PACKED_CONTAINER_SIZE_MAX under a new id. */
void chunks_create(struct document *document, uint64_t id, struct slice values);

/* Inserts `count` values at an index, which is at most the array's length. */
void chunks_insert(struct document *document, uint64_t id, uint64_t index, struct slice values,
                   uint64_t count);

/* As array_remove. The caller has dropped the large containers among these values. */
void chunks_remove(struct document *document, uint64_t id, uint64_t first, uint64_t end);

/* As large_edit_children. Stores each chunk once, however many of its values change. */
void chunks_edit(struct document *document, uint64_t id, position_function *next,
                 child_function *edit, void *context);

#endif
