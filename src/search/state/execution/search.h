/*
 * One command's use of an index. From search_begin to search_done, the index describes exactly the
 * command's store, and neither of them changes, even if the command pauses. Only search_next_hit
 * and search_end_hits may let the index move on (index/hold.h).
 *
 *     search_begin ─► search_parse ─► search_match ─► [search_sort] ─► read hits ─► search_done
 *
 * A function that returns false has set `error`, or the status of the reply.
 */
#ifndef SEARCH_STATE_EXECUTION_SEARCH_H
#define SEARCH_STATE_EXECUTION_SEARCH_H

#include "search/state/query/request.h"

struct analyzer;
struct id_kernels;
struct merge;
struct part_output;
struct search_index;

/* Documents, by their ids. */
struct id_list {
    uint32_t *at;
    size_t count;
    size_t capacity;
    bool is_unsorted; /* It still has no duplicates. */
};

/* The documents that have matched a vector clause, in the order of their ids. */
struct distances {
    bool are_known;
    struct id_list ids;
    double *at;
};

struct search {
    struct store *store;
    struct reply *reply;
    struct search_error error;
    struct search_index *index;
    struct slice name; /* of the index, even if the command has used an alias */
    const struct schema *schema;
    struct analyzer *analyzer;
    struct source source; /* see search_open_hit */
    uint64_t total;       /* matching documents */
    size_t hit_count;     /* the same, or fewer with `best_count` or after search_sort */
    /* Set it before search_match if only this many hits with the highest scores are needed. */
    uint64_t best_count;
    /* With shards, one of these is set: search/state/merge/steps.h. A merge has no index. */
    struct part_output *part;
    struct merge *merge;

    /* For this directory and shards alone: */
    const struct query *query;
    const struct id_kernels *kernels;
    size_t complete_fields;         /* of the index, at the start */
    struct synonym_table *synonyms; /* or NULL */
    struct profile *profile;        /* or NULL */
    struct arena arena;
    struct id_list matches;
    double *scores;              /* of each match; NULL: all are 0 */
    double *part_scores;         /* fusion.c */
    bool prefers_short_keys;     /* in a tie */
    struct distances *distances; /* for each of query->vectors */
    size_t query_vector_count;
    uint32_t *order;           /* after search_sort, the position of each hit in `matches` */
    struct schema *own_schema; /* without an index */
    bool may_thaw;
    bool revisits_hits;
    bool *wanted_numbers;      /* for each field; NULL: none */
    struct hit_copies *copies; /* NULL: the hits are read from the index */
    uint64_t scratch_size;
    uint64_t work_before; /* store->work.spent at the start */
    uint64_t work_max;
    uint32_t timeout_ms;
};

/* Finds the index, checks the user's permissions, and brings the index up to date. */
bool search_begin(struct search *search, struct store *store, struct slice name,
                  struct reply *reply);

/* The same for a command that needs only the name and the schema. */
bool search_begin_without_index(struct search *search, struct store *store, struct slice name,
                                struct reply *reply);

/* Call it even if search_begin has failed. If `error` is set, it replaces the reply. */
void search_done(struct search *search);

void search_set_timeout(struct search *search, uint32_t timeout_ms);

/* Counts work against the time limit, and may pause. */
bool search_spend(struct search *search, uint64_t work);

/* Returns the CPU time for which an amount of work stands. */
double search_work_ms(uint64_t work);

static inline double search_elapsed_ms(const struct search *search)
{
    return search_work_ms(search->store->work.spent - search->work_before);
}

/* Fails if FT.ALTER has added the field, and the index does not have all its values yet. */
bool search_may_use(struct search *search, const struct schema_field *field);

/* Counts scratch memory, before it is allocated and after it is freed. */
bool search_reserve(struct search *search, uint64_t size);
void search_release(struct search *search, uint64_t size);

/* Returns zeroed memory that lasts until search_done, or NULL. */
void *search_allocate(struct search *search, size_t count, size_t size);

/* As query_parse, within the search's memory. Fills in the default dialect. */
bool search_parse(struct search *search, struct query *query, struct slice text,
                  struct query_options *options);

/* Finds all hits, in an order that differs between servers. The query must outlive their use.
 * A shard that needs the statistics of all shards puts its own into its part instead, and returns
 * false without an error. */
bool search_match(struct search *search, const struct query *query, bool needs_scores);

/* Ties are broken by key, and missing values come last. */
struct hit_order {
    enum { BY_KEY, BY_SCORE, BY_FIELD, BY_DISTANCE } by; /* BY_SCORE has the highest first. */
    const struct schema_field *field;
    const struct vector_clause *vector;
    bool is_descending; /* for BY_FIELD and BY_DISTANCE */
};

/* Sorts the hits, and keeps the first `count`. */
bool search_sort(struct search *search, const struct hit_order *order, uint64_t count);

/* ---- hits.c ---- */

/* Call it before reading each hit. The keys of earlier hits become invalid, and so do those hits,
 * unless search_revisit_hits was called. */
void search_next_hit(struct search *search, size_t hit);

/* Keeps the index frozen until search_done. */
static inline void search_keep_frozen(struct search *search)
{
    search->may_thaw = false;
    search->revisits_hits = true;
}

static inline void search_revisit_hits(struct search *search)
{
    search->revisits_hits = true;
}

/* Makes these keys the hits of a search that has no index. */
void search_use_keys(struct search *search, struct slice keys[], size_t count);

/* Call it after the last hit if much work is left. */
void search_end_hits(struct search *search);

struct slice search_hit_key(const struct search *search, size_t hit);
double search_hit_score(const struct search *search, size_t hit);

/* Returns false if the hit has not matched that clause. */
bool search_hit_distance(const struct search *search, size_t hit,
                         const struct vector_clause *vector, double *ret_distance);

/* Returns the first value of a NUMERIC field without opening the key, or NaN if there is none. Name
 * the field with search_want_numbers before the first hit. */
void search_want_numbers(struct search *search, const struct schema_field *field);
struct exact_number search_hit_number(const struct search *search, size_t hit,
                                      const struct schema_field *field);

/* Opens the hit's key in `source`. */
bool search_open_hit(struct search *search, size_t hit);

#endif
