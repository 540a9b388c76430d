/*
 * What the shards exchange for a search. The client's server, the coordinator, sends the client's
 * command to all shards, and each replies with a part. The coordinator then executes the command
 * once more, to merge the parts.
 *
 *     SEARCH_FIRST ─► parts with hits ─────────────────────────────────────┬─► SEARCH_MERGE
 *                  └► parts with statistics ─► SEARCH_SCORED ─► with hits ─┘
 *
 * SEARCH_CHOSEN replaces either step, except with version 0.8. It has two more arguments: the
 * statistics, which may be empty, and a choice of the hits that need their contents. The other hits
 * are stubs. A merge that needs the contents of a stub replies with a follow-up instead:
 *
 * - For a page, those shards execute the search again, and their new parts replace the old ones. So
 *   each part is from one state. Writes may shift the page, so the choice has a margin around it,
 *   which grows with each round.
 * - For a cursor, each shard holds a frozen database, from which every FT.CURSOR READ fetches.
 *
 *     part          VALUE_BYTES u8 │ size u32 │ flags u8 │ omits_new_text u8 │ definition u64
 *                   │ total u64 │ highest_score f64 │ slots │ body │ [PART_CURSOR: its id u64]
 *     statistics    documents u64 │ length u64 │ in ascending order: term's hash u64, documents u32
 *     choice        kind u8 │ CHOICE_POSITIONS: first u32, a bit for each hit from there on
 *                           │ CHOICE_KEYS: the held cursor's id u64, the rank of each key u32
 *     follow-up     VALUE_BYTES u8 │ size u32 │ cursor u64
 *                   │ for each shard: member u64 │ choice, sized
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

/* ---- steps ---- */

enum choice_kind {
    CHOICE_ALL,
    CHOICE_GUESS,         /* those that a first page needs, or a few more if they are small */
    CHOICE_GUESS_OR_HOLD, /* The shard may also hold a cursor. */
    CHOICE_POSITIONS,
    CHOICE_KEYS, /* for FT.CURSOR */
};

/* What a shard's step adds to the client's arguments. Either may be empty. */
struct step_arguments {
    struct slice statistics; /* of all shards */
    struct slice choice;
};

static inline enum choice_kind choice_kind_of(struct slice choice)
{
    return choice.size == 0 ? CHOICE_ALL : (enum choice_kind)choice.data[0];
}

/* FT.SEARCH, FT.AGGREGATE and FT.HYBRID */
static inline bool command_takes_choice(const struct command *command)
{
    return command_searches_all_shards(command) &&
           command->number / CALLS_PER_BLOCK != INDEX_INFO_CALLS;
}

/* Replaces `out` with a shard's step of the command, or with its merge if `added` is NULL. */
void search_step_encode(struct command command, const struct step_arguments *added,
                        struct buf *out);

/* Removes the step's own arguments from the end. */
struct step_arguments search_step_take_arguments(uint64_t step, struct reader *arguments);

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
    uint64_t cursor; /* The shard holds it for the stubs in the body; 0: none. */
    uint64_t member; /* that has sent the part, which the coordinator notes; 0: the coordinator */
};

/* The input of SEARCH_MERGE. */
struct search_parts {
    struct search_part at[SHARDS_MAX];
    size_t count;
    unsigned follow_up_count; /* so far */
};

/* Completes `encoded`, which has PART_HEADER_SIZE unused bytes and then the body. */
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

/* ---- follow-ups ---- */

struct follow_up {
    uint64_t cursor; /* of the coordinator, which this follow-up opens or reads; 0: for a page */
    size_t count;
    struct {
        uint64_t member;     /* that holds the cursor; 0: any, or this server in its own shard */
        struct slice choice; /* empty: the shard is not asked */
    } at[SHARDS_MAX];
};

/* Replaces `out`, to which the choices must not refer. */
void follow_up_encode(const struct follow_up *follow_up, struct buf *out);

/* Returns false if a merge's reply is for the client. The follow-up borrows the bytes. */
bool follow_up_decode(struct slice reply, struct follow_up *ret_follow_up);

#endif
