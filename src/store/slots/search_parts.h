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
#ifndef STORE_SLOTS_SEARCH_PARTS_H
#define STORE_SLOTS_SEARCH_PARTS_H

#include "base/limits.h"
#include "base/slots.h"
#include "store/commands/call_numbers.h"
#include "store/encoding/command_row.h"

/* ---- commands ---- */

/* Whether a call needs the documents of all shards: FT.SEARCH, FT.AGGREGATE, FT.HYBRID, FT.INFO and
 * FT.TAGVALS. */
static inline bool call_searches_all_shards(int64_t number)
{
    return number == 4700 || number == 4800 || number == 4802 || number == 4900 || number == 4901;
}

static inline bool command_searches_all_shards(const struct command *command)
{
    return command->operation == OPERATION_READ_CALL && call_searches_all_shards(command->number);
}

/* Whether the row is one of index_definition_rows, which use only the catalog of indexes. */
static inline bool row_is_of_catalog(const struct command_row *row)
{
    return row->number / CALLS_PER_BLOCK == INDEX_DEFINITION_CALLS;
}

static inline bool row_changes_catalog(const struct command_row *row)
{
    return row_is_of_catalog(row) && (row->flags & ROW_WRITES) != 0;
}

/* A call has its step in `last`, above the version of the client's protocol. */
enum search_step {
    SEARCH_WHOLE, /* the command of a client */
    SEARCH_FIRST,
    SEARCH_SCORED, /* The statistics of all shards are an additional last argument. */
    SEARCH_MERGE,  /* Its status is KV_ERR_CONDITION if the server has another definition. */
};

enum { SEARCH_STEP_SHIFT = 8, SEARCH_PROTOCOL_MASK = (1 << SEARCH_STEP_SHIFT) - 1 };

static inline uint64_t search_step_of(uint64_t last)
{
    return last >> SEARCH_STEP_SHIFT;
}

/* ---- dropping an index with its documents: src/search/fan_out/drops.c ---- */

/* Whether it is a client's FT.DROPINDEX with DD, or its FT.DROP without KEEPDOCS. */
bool command_drops_documents(const struct command *command);

/* Whether it is the SEARCH_FIRST of such a command, which deletes one shard's documents and keeps
 * the index. Its reply is a part without a body. */
bool command_is_deletion_step(const struct command *command);

/* The arguments of that step are: index DD version user. */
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
