/*
 * How an item is packed: as an element (elements.h) with the key, and a record as its value.
 *
 *     marks u8 │ modify │ [REWRITTEN: create, version] │ [EXPIRES: expires_ms u64]
 *     │ [TYPE_OF_FIELDS: fields_ms u64] │ [TYPE_FOLLOWS: type u8] │ value
 *
 * Revisions and versions have four bytes, or eight in a WIDE record. Most keys were written once
 * and never expire, so their record takes five bytes besides the value.
 *
 * A string of more than INSIDE_MAX bytes, and each collection, is outside (struct outside_value),
 * so that a write to another item of the leaf copies little. The record then has its address,
 * followed by the item's digest if the item has trees or a string of DIGEST_VALUE_SIZE_MIN bytes.
 */
#ifndef STORE_TREE_ITEM_RECORD_H
#define STORE_TREE_ITEM_RECORD_H

#include "store/tree/elements_node.h"
#include "store/tree/item.h"

enum {
    RECORD_TYPE = 0x07, /* the type if it is below these two codes: */
    TYPE_OF_FIELDS = 6, /* a hash, some of whose fields expire */
    TYPE_FOLLOWS = 7,   /* a later type, whose number takes another byte */
    RECORD_REWRITTEN = 0x08,
    RECORD_EXPIRES = 0x10,
    RECORD_OUTSIDE = 0x20,
    RECORD_WIDE = 0x40,
    RECORD_HAS_TREES = ITEM_HAS_TREES,

    INSIDE_MAX = 256,
    RECORD_SIZE_MAX = 1 + 5 * 8 + INSIDE_MAX,
};

/* Packs an item and returns the size. For an outside value, the record stores only the address, and
 * the caller must add the reference. */
size_t record_write(const struct item *item, uint8_t out[RECORD_SIZE_MAX]);

/* Unpacks an element into an item. */
void record_read(const struct element *element, struct item *ret_item);

/* Whether the value of the record is outside. */
static inline bool record_is_outside(struct slice record)
{
    return (record.data[0] & RECORD_OUTSIDE) != 0;
}

/* Whether the key expires, or some of its fields. */
static inline bool record_expires(struct slice record)
{
    return (record.data[0] & RECORD_EXPIRES) != 0 ||
           (record.data[0] & RECORD_TYPE) == TYPE_OF_FIELDS;
}

/* Returns when the key or the first of its fields expires, or UINT64_MAX. */
uint64_t record_expiry(struct slice record);

/* Returns the bits of enum node_holds that a leaf with this record needs. */
static inline uint8_t record_holds(struct slice record)
{
    return (uint8_t)((record_is_outside(record) ? HOLDS_OUTSIDE : 0) |
                     (record_expires(record) ? HOLDS_EXPIRIES : 0));
}

/* Drops a reference to an outside value. Dropping the last reference frees the value and drops its
 * trees. */
void outside_drop(struct outside_value *outside, bool has_trees, struct elements_garbage *garbage);

/* Returns where a record in an unshared leaf has the address of its outside value, or NULL. */
uint8_t *record_outside_link(struct slice record);

/* ---- operations on all records of a leaf ---- */

/* Adds a reference to each outside value. */
void records_share(struct slice leaf);
/* Drops the leaf's reference to each outside value. */
void records_drop(struct slice leaf, struct elements_garbage *garbage);

#endif
