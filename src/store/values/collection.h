/*
 * Collections: values that consist of elements. This is what the commands of hashes, sets, sorted
 * sets, lists and streams share.
 *
 *     hash         elements: fields with their values, in the order of the fields
 *     set          elements: members, in order
 *     list         elements: in the order of the list
 *     sorted set   elements: score (8 bytes, sorted_set.h) and member together, in this order
 *                  members: each member with its score; unused while the set is small
 *     stream       elements: blocks of entries, by id
 *                  members: records of all other kinds (stream.h)
 *     large string elements: its size and its blocks; commands use string_value.h
 *
 * A key exists as long as its collection has elements; a stream exists until it is deleted. A
 * command works like this:
 *
 *     struct collection hash;
 *     if (!collection_open(map, key, TYPE_HASH, &hash)) {
 *         return;                                           the key has another type
 *     }
 *     struct elements_place place;
 *     if (elements_find(&hash.elements, field, &place)) {
 *         elements_remove(&hash.elements, &place);
 *     }
 *     collection_close(map, &hash);
 *
 * A command must decide whether it is rejected, and whether its reply fits, before it changes
 * anything. If nothing was changed, collection_close may be omitted.
 */
#ifndef STORE_VALUES_COLLECTION_H
#define STORE_VALUES_COLLECTION_H

#include "store/tree/elements.h"
#include "store/tree/item.h"

struct items;
struct items_loader;
struct map;

struct collection {
    enum value_type type;
    struct slice key; /* borrowed from the caller */
    struct elements elements;
    struct elements members; /* of a sorted set or stream */
    uint64_t expired_ms; /* of a hash: fields that expire at or before this time count as absent; 0:
                            there are none (expiry.h) */
};

/*
 * Opens the collection of a key in the selected database to read it. It is empty if the key does
 * not exist. Returns false if the key has a value of another type. Counts a keyspace hit or miss.
 */
bool collection_read(struct map *map, struct slice key, enum value_type type,
                     struct collection *ret_collection);

/* The same for a command that may change the collection. The elements may be changed until
 * collection_close. Several collections may be open, but not the same one twice. */
bool collection_open(struct map *map, struct slice key, enum value_type type,
                     struct collection *ret_collection);

/* Returns an empty collection. A command that replaces its destination fills one, sets its key,
 * deletes that key and then closes the collection. */
struct collection collection_new(enum value_type type);

/* Stores a changed collection, with a new revision of its key. Deletes the key if the collection is
 * empty, unless it is a stream. */
void collection_close(struct map *map, struct collection *collection);

/* The same for a new collection whose key does not exist. Also sets the expiry (0: never). */
void collection_create(struct map *map, struct collection *collection, uint64_t expires_ms);

/* Returns what the elements of a new collection add to item_weight. */
uint64_t collection_weight(const struct collection *collection);

/* Frees a new collection (collection_new) that is not stored after all. */
void collection_discard(struct map *map, struct collection *collection);

/* Stores a new collection in place of the key's value, of whatever type, and returns how many
 * elements it has. Deletes the key if there are none. */
uint64_t collection_replace(struct map *map, struct collection *collection);

/* Prefetches the memory that a search for these elements of a large hash or set will read. The key
 * may also be missing or have another type. */
void collection_prefetch(const struct items *items, struct slice key, const struct slice elements[],
                         size_t count);

/* Call this before each element of a command with many. It prefetches PREFETCH_MAX elements at a
 * time. `rest` has the unread arguments, `width` per element, and `done` elements precede them. */
void collection_prefetch_ahead(const struct collection *collection, struct reader rest,
                               size_t width, size_t done);

/* Returns the number of elements, including expired ones that are still stored. */
uint64_t collection_length(const struct collection *collection);

/* ---- for map.c and snapshots ---- */

/* Whether `members` has data of its own: SECOND_TREE_STORED in value_kind.h. */
bool collection_stores_members(const struct collection *collection);

/* Returns the digest of a collection's elements. `type` and `value` are those of its item. */
uint64_t collection_digest(unsigned type, struct slice value);

/* The same, computed from all elements. */
uint64_t collection_digest_recompute(unsigned type, struct slice value);

/* Asserts the invariants of an item's trees. */
void collection_check(const struct item *item);

/* Returns the collection of an item, for reading at this cluster time. */
struct collection collection_of_item(const struct item *item, uint64_t time_ms);

/* Returns the elements of a hash, set or sorted set in the order of their keys. The exception is a
 * small sorted set, whose elements are ordered by score. */
const struct elements *collection_by_key(const struct collection *collection);

/* Adds elements to the end of a collection that is being loaded, or of a stream's members. Returns
 * false if they are damaged or out of order. */
bool collection_append_run(struct collection *collection, struct slice run, bool to_members);

/* The same for one large element, whose last part is empty in the run. Shares its `blocks`. */
bool collection_append_large(struct collection *collection, struct slice run, bool to_members,
                             const struct elements *blocks);

/* Stores a collection that was loaded, with these facts, or frees it if `map` is NULL. Returns
 * false if it is damaged, in which case it is freed too. */
bool collection_load_end(struct map *map, struct items_loader *loader,
                         struct collection *collection, struct slice key,
                         const struct item_facts *facts);

#endif
