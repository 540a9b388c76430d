/*
 * Cursors of SCAN, HSCAN, SSCAN and ZSCAN. A cursor is a number that tells any server where a scan
 * goes on, also after a restart, and no server remembers it.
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
 * These are 53 bits, because clients in JavaScript and Lua lose the others. Keys may come and go
 * meanwhile. The prefix is found as long as one key has it, and a page ends where many do. If none
 * is left, the scan begins again: it may return a key twice, as in Redis, but it misses none that
 * was there all the time.
 *
 * A long key has so many prefixes that some would match the hash by chance. So a prefix of more
 * than SHORT_KEY_SIZE_MAX bytes is only found where two neighbours diverge, or as a whole key.
 */
#ifndef STATE_VALUES_SCAN_CURSOR_H
#define STATE_VALUES_SCAN_CURSOR_H

#include "base/bytes.h"

struct map;

/* What a scan goes through. */
struct scanned {
    uint8_t database;
    bool has_target;     /* false: the keys of the database */
    struct slice target; /* the key of a collection */
};

/* The functions below take NULL in place of a map that cannot be read now. A scan may then begin
 * again. */

/* Returns how many keys a page should look at besides those that the client wants, so that there is
 * a choice where it ends. */
uint32_t scan_cursor_spare(uint64_t wanted);

/* Writes the position that a cursor stands for, which is empty for the beginning. */
void scan_cursor_find(const struct map *map, const struct scanned *scanned, uint64_t cursor,
                      struct buf *ret_position);

/*
 * Chooses the end of a page that began at `from` and whose last key is `last`. At most `spare` keys
 * of the page are behind the end. Writes the position, which is behind `from`, and returns its
 * cursor, which is not 0.
 */
uint64_t scan_cursor_choose(const struct map *map, const struct scanned *scanned, struct slice from,
                            struct slice last, uint32_t spare, struct buf *ret_position);

#endif
