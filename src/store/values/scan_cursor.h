/*
 * Cursors of SCAN, HSCAN, SSCAN and ZSCAN. A cursor is a number that tells any server where to
 * continue a scan, even after a restart. Servers keep no state for it.
 *
 * A scan goes through sorted keys. Its position is the shortest text that separates the keys that
 * it has returned from the next one, and the cursor describes this text:
 *
 *     returned    ... order:1097   order:1098
 *     next                                    order:11   ...
 *     position    "order:11" = the prefix "order:1", which both neighbours have, and the byte "1"
 *
 *     cursor      how many keys follow: where to look for a key with the prefix │ 20 bits
 *                 size of the prefix, modulo 32                                 │  5 bits
 *                 the byte after it                                             │  8 bits
 *                 hash of the prefix                                            │ 20 bits
 *
 * A cursor has 53 bits, because JavaScript and Lua clients would lose any more. Keys may be added
 * and removed during a scan. The prefix is found as long as one key still has it, so a page ends at
 * a prefix that many keys share. If no such key is left, the scan restarts. As in Redis, it may
 * return a key twice, but never misses a key that existed throughout the scan.
 *
 * In a scan of all shards, the cursors of shards 1 to 15 also have that number. It takes five bits
 * of the first field, so the search looks at more keys.
 *
 * A long key has so many prefixes that some would match the hash by chance. So a prefix of more
 * than SHORT_KEY_SIZE_MAX bytes is only found where two neighbours diverge, or as a whole key.
 */
#ifndef STORE_VALUES_SCAN_CURSOR_H
#define STORE_VALUES_SCAN_CURSOR_H

#include "base/bytes.h"

struct map;

/* The database or collection that is scanned. */
struct scanned {
    uint8_t database;
    bool has_target;     /* false: the keys of the database */
    struct slice target; /* the key of a collection */
    uint8_t shard;       /* for the cursor */
};

/* Returns the shard that a cursor is for, and the cursor with which a shard's scan begins. */
unsigned scan_cursor_shard(uint64_t cursor);
uint64_t scan_cursor_first_of(unsigned shard);

/* The functions below accept NULL if the map cannot be read right now. The scan may then
 * restart. */

/* Returns how many extra keys a page should read beyond those requested, so that scan_cursor_choose
 * has several ends to choose from. */
uint32_t scan_cursor_spare(uint64_t wanted);

/* Writes the position that a cursor stands for, which is empty for the beginning. */
void scan_cursor_find(const struct map *map, const struct scanned *scanned, uint64_t cursor,
                      struct buf *ret_position);

/*
 * Chooses the end of a page that began at `from` and whose last key is `last`. At most `spare` keys
 * of the page come after the end. Writes the position, which is after `from`, and returns its
 * cursor, which is not 0.
 */
uint64_t scan_cursor_choose(const struct map *map, const struct scanned *scanned, struct slice from,
                            struct slice last, uint32_t spare, struct buf *ret_position);

#endif
