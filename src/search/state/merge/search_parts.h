/*
 * What the shards exchange for a search. The client's server, the coordinator, sends the client's
 * command to all shards, and each replies with a part. The coordinator then executes the command
 * once more, to merge the parts.
 *
 *     SEARCH_FIRST ─► parts with hits ─────────────────────────────────────┬─► SEARCH_MERGE
 *                  └► parts with statistics ─► SEARCH_SCORED ─► with hits ─┘
 *
 *     part          VALUE_BYTES u8 │ size u32 │ has_statistics u8 │ omits_new_text u8
 *                   │ definition u64 │ total u64 │ highest_score f64 │ slots │ body
 *     statistics    documents u64 │ length u64 │ in ascending order: term's hash u64, documents u32
 *
 * search/state/merge/part.h has the format of hits.
 */
#ifndef SEARCH_STATE_MERGE_SEARCH_PARTS_H
#define SEARCH_STATE_MERGE_SEARCH_PARTS_H

#include "base/limits.h"
#include "base/slots.h"
#include "store/slots/scope.h"

/* ---- dropping an index with its documents: src/search/fan_out/drops.c ---- */

/* The arguments of its first step (command_is_deletion_step) are: index DD version user. */
struct deletion {
    uint64_t version;  /* of the users and indexes; any other one gives KV_ERR_CONDITION */
    struct slice user; /* whom the log records; empty: the default user */
};

/* The version is 0 if the arguments are malformed. */
struct deletion deletion_of(struct slice arguments);

/* ---- parts ---- */

enum {
    PART_SLOTS_SIZE = SLOTS / 8,
    PART_HEADER_SIZE = 1 + 4 + 2 + 3 * 8 + PART_SLOTS_SIZE,
    STATISTICS_HEADER_SIZE = 2 * 8,
    STATISTICS_TERM_SIZE = 8 + 4,
};

struct search_part {
    bool has_statistics; /* The body has statistics instead of hits. */
    bool omits_new_text;
    uint64_t definition;  /* a hash of everything besides the documents that affects the result */
    uint64_t total;       /* matches */
    double highest_score; /* before SCORER_BM25STD_NORM divides by it */
    const uint8_t *slots; /* a bit for each that the shard owned in the state that it has read */
    struct slice body;
};

/* The input of SEARCH_MERGE. */
struct search_parts {
    struct search_part at[SHARDS_MAX];
    size_t count;
};

/* Fills the first PART_HEADER_SIZE bytes of `encoded`, which the body follows. */
void search_part_set_header(const struct search_part *part, struct buf *encoded);

/* Returns false if the bytes are malformed. The part borrows them. */
bool search_part_decode(struct slice bytes, struct search_part *ret_part);

/* Whether each slot is in exactly one part. */
bool search_parts_cover_slots(const struct search_parts *parts);

/* Whether all parts have the same definition and the same kind of body. */
bool search_parts_agree(const struct search_parts *parts);

static inline bool statistics_size_is_valid(size_t size)
{
    return size >= STATISTICS_HEADER_SIZE &&
           (size - STATISTICS_HEADER_SIZE) % STATISTICS_TERM_SIZE == 0;
}

/* Appends the sum of the parts' statistics. Returns false once `out` exceeds `size_max` bytes. */
bool search_parts_add_statistics(const struct search_parts *parts, size_t size_max,
                                 struct buf *out);

#endif
