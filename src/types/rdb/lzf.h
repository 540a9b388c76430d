/*
 * The compression of strings in the RDB format. Debian's liblzf has no static library, and the
 * format is small.
 *
 *     000LLLLL                      the next L + 1 bytes are literals
 *     LLLooooo oooooooo             L + 2 bytes, which begin o + 1 bytes before this place
 *     111ooooo LLLLLLLL oooooooo    the same for L + 9 bytes, so the L above is 1 to 6
 */
#ifndef TYPES_RDB_LZF_H
#define TYPES_RDB_LZF_H

#include "base/bytes.h"

enum {
    LZF_RATIO_MAX = 88, /* Three bytes become 264 at most. */
    LZF_DISTANCE_MAX = 8192,
    LZF_STEP_READ_MAX = 33,
    LZF_STEP_WRITTEN_MAX = 264,
};

/* Writes exactly `size` bytes to `out`. Returns false if the compressed bytes are damaged. */
bool lzf_decompress(struct slice compressed, uint8_t *out, size_t size);

/* Decompresses one run of literals or one match to `out` + `*at`, and advances `*at`. `out` has
 * `size` bytes, and begins with the earlier output. Returns false if the bytes are damaged. */
bool lzf_decompress_step(struct reader *compressed, uint8_t *out, size_t size, size_t *at);

/* Appends `count` zeros in compressed form. */
void lzf_compress_zeros(uint64_t count, struct buf *out);

/* Appends the compressed bytes if they are fewer than `size_max`. Otherwise returns false and
 * appends nothing. */
bool lzf_compress(struct slice bytes, size_t size_max, struct buf *out);

#endif
