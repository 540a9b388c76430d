/*
 * An item is a key with its value and metadata. The tree stores it packed (item_record.h), and
 * readers get a struct item. Its slices point into the tree, and are valid until the next write to
 * the tree.
 */
#ifndef STORE_TREE_ITEM_H
#define STORE_TREE_ITEM_H

#include "base/assert.h"
#include "base/bytes.h"
#include "store/tree/elements.h"
#include "store/values/value_types.h"

/* A key's metadata. store/kv/README.md explains revisions. */
struct item_facts {
    uint64_t create;     /* revision of the write that created the key */
    uint64_t modify;     /* revision of the last write to the key */
    uint64_t version;    /* number of writes to the key since it was created, from 1 on */
    uint64_t expires_ms; /* cluster time; 0: never */
};

enum {
    ITEM_TYPE = 0x1f,      /* the bits of an item's type that have the enum value_type */
    ITEM_HAS_TREES = 0x80, /* The value is large: `value` is a struct item_trees. */
    TYPE_LARGE_STRING = TYPE_STRING | ITEM_HAS_TREES, /* store/values/string_value.h */
};

STATIC_CHECK((int)VALUE_TYPES <= ITEM_TYPE + 1, "snapshots use the other bits of the type");

/* A value outside the tree's nodes. Items share it by counting references. */
struct outside_value {
    uint32_t references;
    uint32_t size;
    uint8_t bytes[];
};

struct item {
    struct slice key;
    struct slice value;
    struct item_facts facts;
    uint64_t fields_ms; /* of a hash: when the first of its fields expires; 0: none does */
    /* Cached digest of key, value and facts, which saves recomputing it on the next write. Only set
     * if the item has trees or a string of at least DIGEST_VALUE_SIZE_MIN bytes. map.c computes
     * it. */
    uint64_t digest;
    struct outside_value *outside; /* has the value; NULL: the value is in the tree */
    uint8_t type;
};

enum { DIGEST_VALUE_SIZE_MIN = 1024 };

/*
 * The value of a large collection. A small one has a run of elements as its value (elements.h). The
 * value owns a reference to each root.
 */
struct item_trees {
    struct elements_node *elements;
    struct elements_node *members; /* of a sorted set or stream; otherwise NULL */
    uint64_t count;
    uint64_t members_count;
    uint64_t memory;
    uint64_t members_memory;
    uint64_t bytes;
    uint64_t members_bytes;
    uint64_t digest;
};

/* Returns when the key or the first of its fields expires, or UINT64_MAX. */
static inline uint64_t item_earliest(const struct item *item)
{
    const uint64_t key_ms = item->facts.expires_ms == 0 ? UINT64_MAX : item->facts.expires_ms;
    return item->fields_ms == 0 || key_ms < item->fields_ms ? key_ms : item->fields_ms;
}

static inline bool item_has_trees(const struct item *item)
{
    return (item->type & ITEM_HAS_TREES) != 0;
}

/* Whether the item has a string of any size. `value` holds the bytes only for TYPE_STRING. */
static inline bool item_is_string(const struct item *item)
{
    return (item->type & ITEM_TYPE) == TYPE_STRING;
}

/* Reads the value of an item that has trees. */
static inline struct item_trees item_trees(const struct item *item)
{
    struct item_trees trees;
    memcpy(&trees, item->value.data, sizeof trees);
    return trees;
}

static inline uint64_t item_trees_weight(const struct item_trees *trees)
{
    return elements_weight(trees->count, trees->bytes) +
           elements_weight(trees->members_count, trees->members_bytes);
}

/* Estimates the memory of an item from its content, so the result is equal on all servers. */
static inline uint64_t item_weight(const struct item *item)
{
    enum { ITEM_WEIGHT = 40 }; /* its record, and its share of the nodes */
    const uint64_t weight = ITEM_WEIGHT + item->key.size + item->value.size;
    if (!item_has_trees(item)) {
        return weight;
    }
    const struct item_trees trees = item_trees(item);
    return weight + item_trees_weight(&trees);
}

/* Returns the memory that an allocation of `size` bytes takes. A slab may round it up by 3% more.
 */
static inline size_t allocation_footprint(size_t size)
{
    /* Slabs and glibc both add one word, and round up to a multiple of 16. */
    size_t rounded = (size + sizeof(size_t) + 15) / 16 * 16;
    return rounded < 32 ? 32 : rounded;
}

/* Returns the memory that the item's value takes, with its trees. */
uint64_t item_value_memory(const struct item *item);

#endif
