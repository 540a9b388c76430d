/*
 * A shard's part of a search. Its body has the hits that can reach the result:
 *
 *     hit    flags u8 │ key, sized │ [HIT_SCORE: f64] │ [HIT_DISTANCE: f64]
 *            │ [HIT_RANK: value u64 │ text, sized] │ [HIT_KEY_RANK: u32] │ payload, sized
 *
 * The payload is what the command needs of the document: a rendered result of FT.SEARCH, or the
 * loaded values of an aggregation. That of a stub has only what decides the place of the hit.
 */
#ifndef SEARCH_STATE_MERGE_PART_H
#define SEARCH_STATE_MERGE_PART_H

#include "search/state/execution/search.h"
#include "search/state/merge/search_parts.h"

struct plan;
struct term;

enum { HIT_SCORE = 1, HIT_DISTANCE = 2, HIT_RANK = 4, HIT_STUB = 8, HIT_KEY_RANK = 16 };

/* What search_sort has compared: first the value, and then the text. */
struct hit_rank {
    uint64_t value;
    struct slice text;
};

struct shard_hit {
    struct slice key;
    double score;    /* NaN: it has none */
    double distance; /* to the vector of a KNN or VSIM; NaN: it has none */
    struct hit_rank rank;
    struct slice payload;
    uint32_t key_rank; /* of a cursor's stub, in the database that the shard holds */
    bool is_stub;
    /* For the merge alone: */
    uint8_t shard;
    bool is_wanted; /* The result needs its contents. */
};

struct part_output {
    struct search_part header;
    struct slice statistics; /* of all shards; empty in the first step */
    struct slice choice;
    struct hit_rank *ranks; /* of each hit, after search_sort */
};

/* ---- hits ---- */

/* Describes a hit after search_sort, without its payload. */
struct shard_hit part_describe_hit(const struct search *search, size_t hit);

/* Whether the hit at this position of the part must not be a stub, if the client has asked for
 * `count` rows after `offset`. */
bool part_is_chosen(const struct search *search, size_t position, uint64_t offset, uint64_t count);

/* The caller appends the payload to store->page between these two calls. */
size_t part_begin_hit(struct search *search, const struct shard_hit *hit);
bool part_end_hit(struct search *search, size_t mark);

/* Returns false if the bytes are malformed. */
bool part_read_hit(struct reader *body, struct shard_hit *ret_hit);

/* ---- statistics ---- */

/* Makes this shard's statistics for the plan's terms the body of the part. */
void part_put_statistics(struct search *search, const struct plan *plan);

/* The documents of all shards: their number, their total length, and how many have a term. */
uint64_t part_document_count(const struct search *search);
uint64_t part_total_length(const struct search *search);
uint64_t part_term_documents(const struct search *search, const struct term *term);

#endif
