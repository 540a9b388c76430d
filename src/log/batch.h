/*
 * A log batch: the entries that one disk write adds to the log. It starts at a sector boundary and
 * fills whole sectors, so that a torn write never touches a batch that was synced before. The
 * segment says how large the sectors are.
 *
 *      0        8     12      16    20    24       32          40      48            56      64
 *      ├────────┼─────┼───────┼─────┼─────┼────────┼───────────┼───────┼─────────────┼───────┤
 *      │checksum│magic│version│size │count│sequence│first index│segment│vote sequence│binding│
 *      └────────┴─────┴───────┴─────┴─────┴────────┴───────────┴───────┴─────────────┴───────┘
 *      64            72    76
 *      ├─────────────┼─────┼────┐
 *      │previous term│flags│zero│
 *      └─────────────┴─────┴────┘
 *      then `size` bytes of `count` entries in the encoding of entry.h, then zeros to the sector.
 *
 * The header's checksum is seeded with the segment's salt and the batch's offset. So bytes from
 * another place, from earlier use of the file, or from a payload are never mistaken for a batch.
 * The binding combines the checksums of the entries, so that header and entries of two different
 * writes to one place are not mistaken for one batch either.
 *
 * A batch replaces everything from its first index on. An empty batch is a truncation, unless it
 * begins after the last index. In that case it is the first half of an end marker: it changes
 * nothing, but its sequence proves that every earlier batch was synced. A batch with the flag
 * `reset` (1) replaces the whole log, which restarts at any first index.
 *
 * Every batch has the term of the entry before its first one, because that entry may have been
 * removed by compaction.
 */
#ifndef LOG_BATCH_H
#define LOG_BATCH_H

#include "base/bytes.h"

enum { BATCH_HEADER_SIZE = 80 };

struct batch {
    uint32_t size;          /* bytes of the entries */
    uint32_t count;         /* number of entries */
    uint64_t sequence;      /* number of the batch, one more than that of the previous batch */
    uint64_t first_index;   /* index of the first entry; without entries: the first index that is
                               removed */
    uint64_t segment;       /* number of the segment */
    uint64_t vote_sequence; /* sequence of the newest synced VOTE record at the time of writing */
    uint64_t binding;       /* the entries' checksums combined, see batch_bind */
    uint64_t previous_term; /* term of entry first_index - 1; 0 when there is no such entry */
    bool reset;             /* the batch replaces the whole log */
    uint32_t sector_size;   /* sector size of the segment; not stored in the batch */
};

/* The position of a batch, which determines the seed of its checksum and its padding. */
struct batch_place {
    uint64_t salt;
    uint64_t offset;
    uint32_t sector_size;
};

/* Returns the size of the batch on the disk, with padding. */
uint64_t batch_disk_size(const struct batch *batch);

/* Adds an entry's checksum to a binding, which begins with 0. */
uint64_t batch_bind(uint64_t binding, uint64_t entry_checksum);

void batch_encode(const struct batch *batch, struct batch_place place,
                  uint8_t at[BATCH_HEADER_SIZE]);

/*
 * Returns 0 when `at` begins with the header of a batch that was written at this place. Otherwise
 * KV_ERR_CHECKSUM, or KV_ERR_VERSION for a valid header of another version.
 */
int batch_decode(const uint8_t at[BATCH_HEADER_SIZE], struct batch_place place,
                 struct batch *ret_batch);

/* Checks that `entries` are undamaged and belong to the header. Returns 0 or KV_ERR_CHECKSUM. */
int batch_check(const struct batch *batch, struct slice entries);

#endif
