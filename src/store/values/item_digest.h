/*
 * The digest of an item covers its key, its facts and its whole value. Hashing a long string for
 * each SETBIT or EXPIRE would cost far more than the write, so it is done once for each log entry:
 *
 *     write that keeps the value in place ──► provisional digest ──end of the entry──► real digest
 *
 * A provisional digest leaves out the value, but still changes with each write. A fork keeps its
 * provisional digests, because no other server compares them.
 */
#ifndef STORE_VALUES_ITEM_DIGEST_H
#define STORE_VALUES_ITEM_DIGEST_H

#include "base/hash.h"
#include "store/values/collection.h"
#include "store/values/map.h"

/* With `recompute`, a collection's digest is computed from all of its elements. */
static inline uint64_t item_digest_compute(const struct item *item, bool recompute)
{
    /* The seeds differ, so that an item and a session with the same bytes have different digests.
     */
    const uint64_t seed_item = 0x6974656d00000000;
    uint8_t facts[32];
    put_u64(facts, item->facts.create);
    put_u64(facts + 8, item->facts.modify);
    put_u64(facts + 16, item->facts.version);
    put_u64(facts + 24, item->facts.expires_ms);
    struct slice value = item->value;
    uint8_t content[16];
    if (item->type != TYPE_STRING) {
        /* A collection contributes the digest of its elements, regardless of its storage form. */
        put_u64(content, item->type & ITEM_TYPE);
        put_u64(content + 8, recompute ? collection_digest_recompute(item->type, value)
                                       : collection_digest(item->type, value));
        value = slice_of(content, sizeof content);
    }
    return hash_chain(facts, item->key, value, seed_item);
}

/* Whether the item, which may be NULL, has a string that is edited in place and hashed later. */
static inline bool item_is_long_string(const struct item *item)
{
    return item != NULL && item->type == TYPE_STRING && item->value.size >= DIGEST_VALUE_SIZE_MIN;
}

/* Whether the item is a long string whose stored digest covers its current value. */
bool item_digest_covers_string(const struct item *item);

/* Returns the digest for an item that is about to be stored at the place, and whose value is
 * already in the map. */
uint64_t item_digest_defer(struct map *map, const struct item_place *place,
                           const struct item *item);

/* Replaces all provisional digests. No savepoint may exist. */
void item_digests_settle(struct map *map);

#endif
