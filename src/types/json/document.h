/*
 * A JSON document, stored in one `elements` tree. A small document is a single packed value
 * (packed.h). A container above PACKED_CONTAINER_SIZE_MAX becomes *large*: it gets an id, and each
 * of its children becomes an element. So an update copies a bounded number of bytes.
 *
 *     key                              value
 *     empty                            the root
 *     2 * id u40     │ position u64    a child: [its name, as a packed string] │ its value
 *     2 * id + 1 u40 │ name            the position of an object's child u64
 *
 * Numbers in keys are big-endian. Positions have gaps, so an insertion rarely moves other children,
 * and an array index is a rank in the tree. A packed container contains no large one. A large one
 * stays large until it is empty, and a packed one may become large a few writes late. The layout
 * depends only on the commands that built the document, so it is equal on all servers.
 *
 * From LEVEL_CAPACITY on, writes use the *compact layout*: their numbers are compact (packed.h),
 * and an array that becomes large is stored in chunks (chunks.h). What is already stored keeps its
 * form, so a document may have both, and a write of either level can change both.
 *
 * The functions on containers take all forms, and also packed values outside a document.
 */
#ifndef TYPES_JSON_DOCUMENT_H
#define TYPES_JSON_DOCUMENT_H

#include "store/values/collection.h"
#include "types/json/packed.h"

struct document {
    struct collection collection;
    bool is_compact;      /* only during a write: whether it uses the compact layout */
    uint64_t next_id;     /* the same */
    uint64_t split_until; /* the same: see document_begin_write */
    uint64_t work;        /* that these functions have done (work_budget.h); the caller resets it */
    struct buf *trail;    /* If set, gets the keys of the children and nodes that are looked up. */
};

/* Returns NULL if the key does not exist. Like all values, the root is valid until a write. */
const uint8_t *document_root(const struct document *document);

/* Returns the bytes of all elements. */
static inline uint64_t document_size(const struct document *document)
{
    const struct elements *tree = &document->collection.elements;
    return tree->root != NULL ? tree->bytes : tree->run.size;
}

/* ---- reading containers ---- */

struct child {
    const uint8_t *name; /* a packed string, directly before the value; NULL in an array */
    const uint8_t *value;
    uint64_t
        position; /* in a packed container, the child's offset; in a chunked array, its index */
};

struct children {
    struct document *document;
    const uint8_t *container;
    const uint8_t *at; /* in a packed container or a chunk */
    const uint8_t *end;
    uint64_t index;              /* in a chunked array */
    struct elements_place place; /* in any other large container */
};

/* Begins with the child at this index, which in a large container is at most their number. */
void children_begin(struct children *children, struct document *document, const uint8_t *container,
                    uint64_t index);

/* Returns false at the end. */
bool children_next(struct children *children, struct child *ret_child);

uint64_t container_length(struct document *document, const uint8_t *container);

/* Returns false if the object has no such member. */
bool object_find(struct document *document, const uint8_t *object, struct slice name,
                 struct child *ret_child);

/* Returns the child of a container at a position that it has. */
struct child container_child(struct document *document, const uint8_t *container,
                             uint64_t position);

/* Returns about how many bytes a value takes, with all that it contains. */
uint64_t document_value_size(struct document *document, const uint8_t *value);

/* Whether a loaded document keeps the invariants above. */
bool document_is_sound(const struct collection *collection);

/* ---- for the files that implement the layout ---- */

enum { KEY_PREFIX_SIZE = 5, CHILD_KEY_SIZE = 13 };

enum {
    SKIP_WORK = 8,   /* to skip a packed value */
    SEEK_WORK = 400, /* to find an element */
};

static inline uint64_t container_id(const uint8_t *large)
{
    return get_u64(large + 1);
}

/* Returns a child's key, which is stored in `room`. */
struct slice child_key(uint64_t id, uint64_t position, uint8_t room[CHILD_KEY_SIZE]);

/* As child_key, for a lookup. Adds the key to the document's trail, unless that is full. */
struct slice lookup_key(struct document *document, uint64_t id, uint64_t position,
                        uint8_t room[CHILD_KEY_SIZE]);

/* Appends the key under which an object stores the position of a name. */
void name_key(uint64_t id, struct slice name, struct buf *out);

/* Returns the number with which a key begins. */
uint64_t key_prefix(struct slice key);

/* Returns the position with which a child's key ends. */
static inline uint64_t key_position(struct slice key)
{
    return __builtin_bswap64(get_u64(key.data + KEY_PREFIX_SIZE));
}

/* Returns the number of elements before those of this container. */
uint64_t container_rank(struct document *document, uint64_t id);

/* Returns the number of its children, given that rank. */
uint64_t container_count(struct document *document, uint64_t id, uint64_t rank);

#endif
