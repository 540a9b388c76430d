/*
 * The compression of strings in the RDB format. Debian's liblzf has no static library, and the
 * format is small.
 *
 *     000LLLLL                      the next L + 1 bytes are literals
 *     LLLooooo oooooooo             L + 2 bytes, which begin o + 1 bytes before this place
 *     111ooooo LLLLLLLL oooooooo    the same for L + 9 bytes, so the L above is 1 to 6
 */
#ifndef STATE_RDB_LZF_H
#define STATE_RDB_LZF_H

#include "base/bytes.h"

enum { LZF_RATIO_MAX = 88 }; /* Three bytes become 264 at most. */

/* Writes exactly `size` bytes to `out`. Returns false if the compressed bytes are damaged. */
bool lzf_decompress(struct slice compressed, uint8_t *out, size_t size);

/* Appends the compressed bytes if they are fewer than `size_max`. Otherwise returns false and
 * appends nothing. */
bool lzf_compress(struct slice bytes, size_t size_max, struct buf *out);

#endif
