/*
 * The bytes of a snapshot file.
 *
 *     header ─ chunk 0: the membership ─ chunk 1 ─ chunk 2 ─ ... ─ end
 *
 *     header, 512 bytes:
 *      0        8     12      16   24         32    40   48     56
 *      ├────────┼─────┼───────┼────┼──────────┼─────┼────┼──────┤
 *      │checksum│magic│version│salt│cluster id│index│term│digest│ zeros to the sector
 *      └────────┴─────┴───────┴────┴──────────┴─────┴────┴──────┘
 *     chunk:
 *      0        8     12   16       24       28          32
 *      ├────────┼─────┼────┼────────┼────────┼───────────┼─────────────────────┐
 *      │checksum│magic│zero│sequence│raw size│stored size│ stored bytes (zstd) │
 *      └────────┴─────┴────┴────────┴────────┴───────────┴─────────────────────┘
 *     end:
 *      0        8     12   16     24        32
 *      ├────────┼─────┼────┼──────┼─────────┤
 *      │checksum│magic│zero│chunks│raw bytes│
 *      └────────┴─────┴────┴──────┴─────────┘
 *
 * A checksum covers the rest of its record. The checksums of chunks and of the end record are
 * seeded with the file's random salt plus their offset, so that a chunk from another file or
 * another offset is not accepted.
 *
 * A backup that etcdctl has saved has a trailer after the end record: zeros to a multiple of 512
 * bytes, then the SHA-256 of all that. Readers skip the SHA-256, since the checksums cover the same
 * bytes.
 */
#ifndef LOG_SNAPSHOT_FORMAT_H
#define LOG_SNAPSHOT_FORMAT_H

#include "base/bytes.h"
#include "log/layout.h"

enum {
    SNAPSHOT_HEADER_SIZE = SECTOR_SIZE,
    SNAPSHOT_CHUNK_HEADER_SIZE = 32,
    SNAPSHOT_STORED_SIZE_MAX =
        2 * 1024 * 1024 + 16 * 1024, /* if compression makes a chunk longer */
    SNAPSHOT_SIZE_MIN = SNAPSHOT_HEADER_SIZE + 2 * SNAPSHOT_CHUNK_HEADER_SIZE,
    SNAPSHOT_TRAILER_SUM_SIZE = 32,
};

/* Returns the offset of the trailer's SHA-256, for a snapshot of this size. */
static inline uint64_t snapshot_padded_size(uint64_t size)
{
    return (size + SECTOR_SIZE - 1) / SECTOR_SIZE * SECTOR_SIZE;
}

#define SNAPSHOT_WRITE_NAME "snapshot.tmp"
#define SNAPSHOT_RECEIVE_NAME "snapshot.part"
#define SNAPSHOT_DISCARD_NAME "discard.tmp" /* see snapshot_discard.c */

struct snapshot_header {
    uint64_t salt;
    uint64_t cluster_id;
    uint64_t index;
    uint64_t term;
    uint64_t digest;
};

/* Whether a file that begins with these bytes is a snapshot, maybe a damaged one. */
bool snapshot_header_is_one(struct slice bytes);
void snapshot_header_encode(const struct snapshot_header *header, uint8_t at[SNAPSHOT_HEADER_SIZE]);
/* Returns 0, KV_ERR_DAMAGED or KV_ERR_VERSION. */
int snapshot_header_decode(const uint8_t at[SNAPSHOT_HEADER_SIZE],
                           struct snapshot_header *ret_header);

/* The position of a chunk, which seeds its checksum. */
struct snapshot_place {
    uint64_t salt;
    uint64_t offset;
};

struct snapshot_chunk {
    bool end;
    uint64_t sequence; /* in the end record: number of chunks */
    uint64_t raw_size; /* in the end record: sum of the raw sizes of all chunks */
    uint32_t stored_size;
};

/* Writes the chunk header at `at`. The `chunk->stored_size` stored bytes must already follow it. */
void snapshot_chunk_encode(const struct snapshot_chunk *chunk, struct snapshot_place place,
                           uint8_t *at);

/* Decodes the header. Its sizes are within their limits, but cannot be trusted until
 * snapshot_chunk_check succeeds. Returns 0 or KV_ERR_MALFORMED. */
int snapshot_chunk_decode(const uint8_t at[SNAPSHOT_CHUNK_HEADER_SIZE],
                          struct snapshot_chunk *ret_chunk);

/* Whether the checksum of a chunk, over its header and stored bytes, is right. */
bool snapshot_chunk_check(const uint8_t *at, uint32_t stored_size, struct snapshot_place place);

struct ZSTD_CCtx_s;

/* Compresses at most SNAPSHOT_CHUNK_SIZE_MAX bytes, and appends them as a chunk with its header. */
void snapshot_chunk_compress(struct ZSTD_CCtx_s *compressor, struct slice raw, uint64_t sequence,
                             struct snapshot_place place, struct buf *out);

/* Replaces the content of `ret_raw` with the decompressed bytes. Returns false if they are not
 * exactly `raw_size` bytes. */
bool snapshot_chunk_decompress(struct slice stored, uint64_t raw_size, struct buf *ret_raw);

#endif
