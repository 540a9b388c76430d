/*
 * Executes a query, one set of documents at a time. A plan is a clause whose terms have been looked
 * up, with an estimate of its matches. It can be used in two ways:
 *
 *     plan_select    reads all its matches from the index
 *     plan_narrow    keeps those of some documents that match, in time proportional to their number
 *
 * An AND selects with its rarest child and narrows with the others, so a selective query does not
 * slow down as the index grows. Functions fail as described in search.h.
 */
#ifndef SEARCH_STATE_EXECUTION_PLAN_H
#define SEARCH_STATE_EXECUTION_PLAN_H

#include "search/state/execution/search.h"
#include "search/state/index/id_kernels.h"
#include "search/state/index/terms.h"

struct geo_area;

struct plan_cost {
    uint64_t work;
    uint64_t matches;
};

struct plan {
    const struct clause *clause;
    uint64_t estimate;      /* at least the number of matches */
    struct plan **children; /* in the order of the query */
    size_t child_count;
    const struct term **terms; /* of a WORD, TAG or MISSING, of which any one must occur */
    size_t term_count;
    const struct field_set *fields;  /* in which they count; NULL: all */
    struct plan_cost *cost;          /* for a profile; or NULL */
    struct sorted_place (*spans)[2]; /* of a RANGE or CIRCLE: where its numbers begin and end */
    size_t span_count;
    /* The inclusive bounds of a RANGE. An excluded one has moved by 1 in its rest. */
    struct exact_number low;
    struct exact_number high;
    const struct geo_area *area;
    bool has_words;       /* that are not negated */
    bool has_terms;       /* words or tags that are not negated */
    bool yields_distance; /* It is or contains a VECTOR_RANGE whose distance has a name. */
};

/* Whether the plan can be skipped: it matches all documents and yields no distances. */
static inline bool plan_is_trivial(const struct plan *plan)
{
    return plan->clause->kind == CLAUSE_ALL ||
           (plan->clause->kind == CLAUSE_OPTIONAL && !plan->yields_distance);
}

/* ---- search.c ---- */

static inline bool search_is_running(const struct search *search)
{
    return search->reply->status == 0 && !search_has_failed(&search->error);
}

/* Frees the results of search_match, so that another query can run. */
void search_forget_matches(struct search *search);

/* As plan_select, but without the documents of other shards. */
bool select_owned(struct search *search, const struct plan *plan, struct id_list *ids);

bool search_open_document(struct search *search, uint32_t id);

/* Prefetches the keys of up to PREFETCH_MAX documents that are about to be opened. */
void search_prefetch(const struct search *search, const uint32_t ids[], size_t count);

/* ---- id_list.c ---- */

/* Makes room for `count` more ids. */
bool ids_reserve(struct search *search, struct id_list *ids, size_t count);
bool ids_append(struct search *search, struct id_list *ids, const struct id_list *more);
void ids_done(struct search *search, struct id_list *ids);

/* Sorts an unsorted list, and removes its duplicates. */
bool ids_sort(struct search *search, struct id_list *ids);

/* Fills an empty list with all documents. */
bool ids_select_all(struct search *search, struct id_list *ids);

/* Keeps the ids that `other` has, or else those that it lacks. Both lists are sorted. */
bool ids_keep(struct search *search, struct id_list *ids, const struct id_list *other,
              bool if_present);

/* Returns the first position from `from` on whose id is not less than `id`. */
static inline size_t ids_seek(const struct id_list *ids, size_t from, uint32_t id)
{
    return id_run_seek(ids->at, ids->count, from, id);
}

enum { SPENDING_INTERVAL = 256 };

/* For the `step`th iteration of a loop: spends the work of many iterations at intervals. */
static inline bool spend_each(struct search *search, size_t step, uint64_t work)
{
    return (step + 1) % SPENDING_INTERVAL != 0 || search_spend(search, SPENDING_INTERVAL * work);
}

/* ---- plan.c and select.c ---- */

struct plan *plan_new(struct search *search, const struct clause *clause);

/* `ids` must be empty. The caller frees it, even after a failure. */
bool plan_select(struct search *search, const struct plan *plan, struct id_list *ids);

/* A sorted list stays sorted. */
bool plan_narrow(struct search *search, const struct plan *plan, struct id_list *ids);

/* ---- join.c ---- */

enum { JOIN_BATCH_MAX = 2 * POSTING_BLOCK_COUNT_MAX };

/* Walks through the documents of a sorted list that have a term in one of the fields. */
struct term_join {
    const struct term *term;
    const struct field_set *fields;
    const struct id_list *ids;
    const struct id_bitmap *bitmap; /* of the term, if it is used instead of the blocks' ids */
    uint32_t block;                 /* the next one */
    uint32_t prefetched;            /* for postings_prefetch */
    size_t next;                    /* in `ids` */
    /* The current batch, which may be empty: */
    size_t count;
    uint32_t positions[JOIN_BATCH_MAX]; /* in `ids` */
    const uint32_t *details[JOIN_BATCH_MAX];
};

void term_join_begin(struct term_join *join, const struct term *term,
                     const struct field_set *fields, const struct id_list *ids);

/* Finds the next batch. Returns false at the end, or if the search has failed. */
bool term_join_next(struct search *search, struct term_join *join);

/* Whether the document of a posting has the term in one of the fields. */
bool posting_is_in(struct search *search, const struct term *term, uint32_t id, uint32_t detail,
                   const struct field_set *fields);

/* Returns the frequency for which DETAIL_FREQUENCY_MAX stands. */
uint32_t posting_high_frequency(struct search *search, const struct term *term, uint32_t id);

/* ---- the files of special clauses ---- */

/* Keeps the documents in which the words of an AND are near enough to each other. */
bool narrow_by_proximity(struct search *search, const struct plan *plan, struct id_list *ids);

struct distances *distances_of(const struct search *search, const struct vector_clause *vector);
bool narrow_by_distance(struct search *search, const struct vector_clause *vector,
                        struct id_list *ids);

/* These two set `matches` for a KNN query, and `scores`. */
bool select_nearest(struct search *search, const struct plan *filter);
bool score_matches(struct search *search, const struct plan *plan);

/* Whether the score of a document depends on the other documents. */
bool scores_need_statistics(const struct search *search, const struct plan *plan);

#endif
