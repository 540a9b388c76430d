/*
 * What the files of a data directory have in common: the units in which they are laid out, their
 * magic numbers, and the sizes of batches and segments.
 *
 * A disk writes whole physical sectors. If the power fails during a write, the whole sector may be
 * lost, with everything that was stored there before. The first layout assumes sectors of 512
 * bytes. In the sector layout no later write shares a physical sector with stored data.
 */
#ifndef LOG_LAYOUT_H
#define LOG_LAYOUT_H

#include "base/limits.h"
#include "log/entry.h"

enum {
    SECTOR_SIZE = 512, /* the unit of the formats; the first layout assumes it for the disk */
    /* Limits for the physical sector size that a disk reports. A disk that reports 512 is treated
       like one with 4096, because many such disks, especially virtual ones, are backed by larger
       sectors, and the kernel writes whole pages. */
    DISK_SECTOR_SIZE_MIN = 4096,
    DISK_SECTOR_SIZE_MAX = 64 * 1024,
    BATCH_SIZE_MAX = 4 * 1024 * 1024,   /* bytes of a log batch, with header and padding */
    SEGMENT_SIZE_MIN = 4 * SECTOR_SIZE, /* room for the header and some batches */
    SEGMENT_SECTORS_MIN = 8, /* minimum number of sectors in a segment of the sector layout */
    LAYOUT_VERSION = 5,
    SECTOR_LAYOUT_VERSION = 6, /* version of segment headers in the sector layout */
    SENTENCE_SIZE = 1024,      /* bytes of an error message about a file */
};

/* "KVid", "KVvo", "KVsg", "KVba", "KVsn", "KVsc", "KVse" as little-endian numbers. */
#define IDENTITY_MAGIC UINT32_C(0x6469564b)
#define VOTE_MAGIC UINT32_C(0x6f76564b)
#define SEGMENT_MAGIC UINT32_C(0x6773564b)
#define BATCH_MAGIC UINT32_C(0x6162564b)
#define SNAPSHOT_MAGIC UINT32_C(0x6e73564b)
#define SNAPSHOT_CHUNK_MAGIC UINT32_C(0x6373564b)
#define SNAPSHOT_END_MAGIC UINT32_C(0x6573564b)

STATIC_CHECK(BATCH_SIZE_MAX % DISK_SECTOR_SIZE_MAX == 0, "batches fill sectors");
STATIC_CHECK(BATCH_SIZE_MAX > ENTRY_PAYLOAD_MAX + ENTRY_HEADER_SIZE + 2 * DISK_SECTOR_SIZE_MAX,
             "the largest entry fits a batch");

/* Rounds up to the next multiple of `unit`, which is a power of two. */
static inline uint64_t round_up_to(uint64_t size, uint64_t unit)
{
    return (size + unit - 1) & ~(unit - 1);
}

static inline uint64_t sector_round_up(uint64_t size)
{
    return round_up_to(size, SECTOR_SIZE);
}

static inline uint64_t sector_round_down(uint64_t size)
{
    return size / SECTOR_SIZE * SECTOR_SIZE;
}

#endif
