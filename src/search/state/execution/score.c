/* Scores the matches. Words and tags count, but only in the clauses that a document has matched.
 * A query without words is scored only on demand, which keeps plain filters fast. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/portable_math.h"
#include "search/state/index/record.h"
#include "search/state/merge/part.h"

#include <math.h>
#include <stdlib.h>

enum { SCORE_WORK = 6, RECORD_WORK = 100, LOGARITHM_WORK = 1000 };

/* Trying to score only some matches may be in vain, so they are at most this part of all. */
enum { CANDIDATE_PARTS = LIMIT(3, 1) };

static const double SATURATION_MAX = 2.2; /* k1 + 1 of BM25STD */

static bool is_standard(enum scorer scorer)
{
    return scorer == SCORER_BM25STD || scorer == SCORER_BM25STD_NORM ||
           scorer == SCORER_BM25STD_TANH;
}

static bool uses_all_shards(const struct search *search)
{
    return search->part != NULL && search->part->statistics.size > 0;
}

static uint64_t document_count(const struct search *search)
{
    return uses_all_shards(search) ? part_document_count(search) : search->index->document_count;
}

/* Returns the inverse document frequency. */
static double rarity_of(const struct search *search, const struct term *term)
{
    const double all = (double)document_count(search);
    const double with_term =
        uses_all_shards(search) ? (double)part_term_documents(search, term) : term->documents;
    if (is_standard(search->query->scorer)) {
        return portable_log(1 + (all - with_term + 0.5) / (with_term + 0.5));
    }
    return search->query->scorer == SCORER_DISMAX ? 1 : logb(1 + (all + 1) / with_term);
}

/* Rounds to a multiple of 2^-40. Sums of such numbers do not depend on the order of a pattern's
 * terms, which differs between servers. */
static double round_for_sum(double score)
{
    return (score + 0x1p12) - 0x1p12;
}

static double average_length(const struct search *search)
{
    const uint64_t length =
        uses_all_shards(search) ? part_total_length(search) : search->index->total_length;
    return (double)larger(length, 1) / (double)larger(document_count(search), 1);
}

/* Returns what a term with this frequency adds to a document's score, before its weight. */
static inline double saturate(enum scorer scorer, double frequency, double length, double average)
{
    if (is_standard(scorer)) {
        return frequency * SATURATION_MAX /
               (frequency + 1.2 * 0.25 + 1.2 * 0.75 / average * length);
    }
    if (scorer == SCORER_BM25) { /* Redis has the constant in single precision. */
        return frequency / (frequency + (double)1.2F * (0.5 + 0.5 * average));
    }
    return frequency;
}

/* It is inlined for each case, so that the loops have no other branches. In the first loop, the
 * cache misses overlap. The second one uses vector instructions if the positions are a run. */
__attribute__((always_inline)) static inline void
score_batch(struct search *search, const struct term_join *join, enum scorer scorer, bool rounds,
            bool is_run, double weight, double *scores)
{
    const uint32_t *all_lengths = search->index->lengths;
    const uint32_t *ids = join->ids->at;
    const size_t count = join->count;
    const size_t first = is_run ? join->positions[0] : 0;
    const double average = average_length(search);
    int32_t frequencies[JOIN_BATCH_MAX];
    uint32_t lengths[JOIN_BATCH_MAX];
    for (size_t i = 0; i < count; i++) {
        const uint32_t id = ids[is_run ? first + i : join->positions[i]];
        uint32_t frequency = detail_frequency(*join->details[i]);
        if (__builtin_expect(frequency == DETAIL_FREQUENCY_MAX, 0)) {
            frequency = posting_high_frequency(search, join->term, id);
        }
        frequencies[i] = (int32_t)frequency;
        lengths[i] = all_lengths[id];
    }
    for (size_t i = 0; i < count; i++) {
        double *sum = &scores[is_run ? first + i : join->positions[i]];
        double score = weight * saturate(scorer, frequencies[i], lengths[i], average);
        score = rounds ? round_for_sum(score) : score;
        *sum = scorer == SCORER_DISMAX ? fmax(*sum, score) : *sum + score;
    }
}

static bool has_run(const struct term_join *join)
{
    return join->count > 0 &&
           join->positions[join->count - 1] - join->positions[0] == join->count - 1;
}

/* Its large frame must stay out of the recursion. */
__attribute__((noinline)) static void score_term(struct search *search, const struct plan *plan,
                                                 const struct term *term, const struct id_list *ids,
                                                 double weight, double *scores)
{
    const enum scorer scorer = search->query->scorer;
    const bool rounds = search->query->has_patterns;
    struct term_join join;
    term_join_begin(&join, term, plan->fields, ids);
    weight *= rarity_of(search, term);
    while (term_join_next(search, &join) && search_spend(search, SCORE_WORK * join.count)) {
        if (!is_standard(scorer) || rounds) {
            score_batch(search, &join, scorer, rounds, false, weight, scores);
        } else if (has_run(&join)) {
            score_batch(search, &join, SCORER_BM25STD, false, true, weight, scores);
        } else {
            score_batch(search, &join, SCORER_BM25STD, false, false, weight, scores);
        }
    }
    (void)search_spend(search, LOGARITHM_WORK);
}

static double *new_scores(struct search *search, size_t count)
{
    const bool fits =
        search_spend(search, SCORE_WORK * count) && search_reserve(search, count * sizeof(double));
    return fits ? memory_new(count + 1, sizeof(double)) : NULL;
}

struct scoring {
    const struct id_list *ids;
    double *scores; /* of each id */
    double weight;
    bool all_match; /* the plan */
};

static bool add_scores(struct search *search, const struct plan *plan, struct scoring scoring);

/* Scores only the documents that match the plan, and then combines that with their scores. */
static bool score_apart(struct search *search, const struct plan *plan, struct scoring scoring,
                        bool takes_maximum)
{
    struct id_list ids = {0};
    struct scoring part = {.ids = &ids, .weight = scoring.weight, .all_match = true};
    if (ids_append(search, &ids, scoring.ids) && plan_narrow(search, plan, &ids)) {
        part.scores = new_scores(search, ids.count);
    }
    if (part.scores != NULL && add_scores(search, plan, part)) {
        size_t position = 0;
        for (size_t i = 0; i < ids.count && spend_each(search, i, SCORE_WORK); i++) {
            position = ids_seek(scoring.ids, position, ids.at[i]);
            double *sum = &scoring.scores[position];
            *sum = takes_maximum ? fmax(*sum, part.scores[i]) : *sum + part.scores[i];
        }
    }
    free(part.scores);
    search_release(search, ids.count * sizeof(double));
    ids_done(search, &ids);
    return search_is_running(search);
}

static bool add_scores(struct search *search, const struct plan *plan, struct scoring scoring)
{
    const bool is_dismax = search->query->scorer == SCORER_DISMAX;
    scoring.weight = fmin(scoring.weight * plan->clause->weight, 1e100); /* Scores stay finite. */
    scoring.all_match = scoring.all_match && plan->clause->kind == CLAUSE_AND;
    for (size_t i = 0; i < plan->term_count && search_is_running(search); i++) {
        score_term(search, plan, plan->terms[i], scoring.ids, scoring.weight, scoring.scores);
    }
    for (size_t i = 0; i < plan->child_count && search_is_running(search); i++) {
        const struct plan *child = plan->children[i];
        if (!child->has_terms) {
            continue;
        }
        if (is_dismax || (child->clause->kind == CLAUSE_AND && !scoring.all_match)) {
            (void)score_apart(search, child, scoring, is_dismax && plan->clause->kind == CLAUSE_OR);
        } else {
            (void)add_scores(search, child, scoring);
        }
    }
    return search_is_running(search);
}

/* Returns 1 / (1 + differing bits), or 0 unless both payloads have the same size. */
static double compare_payloads(struct search *search, uint32_t id)
{
    const struct slice wanted = search->query->payload;
    const struct locator *locator = &search->schema->payload_field;
    struct slice payload;
    if (wanted.size == 0 || locator->identifier.size == 0 || !search_open_document(search, id) ||
        !source_text(&search->source, locator, SOURCE_FIRST, &payload) ||
        payload.size != wanted.size) {
        return 0;
    }
    double bits = 0;
    for (size_t i = 0; i < wanted.size && spend_each(search, i, 2); i++) {
        bits += __builtin_popcount(wanted.data[i] ^ payload.data[i]);
    }
    return 1 / (1 + bits);
}

/* Applies what depends on the whole document to the sum over its terms. */
static double finish(struct search *search, uint32_t id, double sum)
{
    const struct key_record *record = record_at(search->index, id);
    const double score = sum * record->score;
    switch (search->query->scorer) {
    case SCORER_TFIDF:
        return score / (double)larger(record->frequency_max, 1);
    case SCORER_TFIDF_DOCNORM:
        return score / (double)larger(search->index->lengths[id], 1);
    case SCORER_BM25STD_TANH:
        return 1 - 2 / (portable_pow(M_E, 2 * score / search->query->tanh_factor) + 1);
    case SCORER_DISMAX:
        return sum;
    case SCORER_HAMMING:
        return compare_payloads(search, id);
    case SCORER_DOCSCORE:
        return record->score;
    default:
        return score;
    }
}

static bool finish_all(struct search *search)
{
    const enum scorer scorer = search->query->scorer;
    const uint64_t work = scorer == SCORER_BM25STD_TANH ? LOGARITHM_WORK : RECORD_WORK;
    const size_t count = search->matches.count;
    double highest = 0;
    for (size_t i = 0; i < count && spend_each(search, i, work); i++) {
        search->scores[i] = finish(search, search->matches.at[i], search->scores[i]);
        highest = fmax(highest, search->scores[i]);
    }
    if (search->part != NULL) {
        search->part->header.highest_score = highest; /* The merge divides by that of all shards. */
        return search_is_running(search);
    }
    for (size_t i = 0; scorer == SCORER_BM25STD_NORM && highest > 0 && i < count; i++) {
        search->scores[i] /= highest;
    }
    return search_is_running(search);
}

/* "*" counts as a term that occurs once in each document. */
static void score_without_terms(struct search *search, bool is_wildcard)
{
    const struct search_index *index = search->index;
    const double average = average_length(search);
    for (size_t i = 0; i < search->matches.count && spend_each(search, i, SCORE_WORK); i++) {
        const double length = index->lengths[search->matches.at[i]];
        search->scores[i] = is_wildcard ? saturate(search->query->scorer, 1, length, average) : 1;
    }
}

/* ---- skipping the matches that cannot be among the best ---- */

/* Returns more than a word or tag of an OR adds to any document's BM25STD score. */
static double score_bound(struct search *search, const struct plan *plan, const struct plan *word)
{
    double rarities = 0;
    for (size_t i = 0; i < word->term_count && search_spend(search, LOGARITHM_WORK); i++) {
        rarities += fmax(rarity_of(search, word->terms[i]), 0);
    }
    const double bound = plan->clause->weight * word->clause->weight * rarities * SATURATION_MAX;
    return bound * 1.001 + 1e-6; /* The margin covers all rounding. */
}

/* Makes `others` an OR of all children but the one with the most matches, which it returns. Returns
 * NULL if the search has failed. */
static const struct plan *split_off_commonest(struct search *search, const struct plan *plan,
                                              struct plan *others)
{
    *others = (struct plan){.clause = plan->clause,
                            .children = search_allocate(search, plan->child_count, sizeof(void *))};
    if (others->children == NULL) {
        return NULL;
    }
    struct plan *commonest = plan->children[0];
    for (size_t i = 1; i < plan->child_count; i++) {
        struct plan *other = plan->children[i];
        if (other->estimate > commonest->estimate) {
            other = commonest;
            commonest = plan->children[i];
        }
        others->children[others->child_count++] = other;
        others->estimate += other->estimate;
    }
    return commonest;
}

/* Most matches of an OR often have only its commonest word, which scores little. If enough of the
 * other matches score more than that word can, they become the hits, and this returns true. */
static bool score_only_best(struct search *search, const struct plan *plan)
{
    struct plan others;
    const struct plan *word = search->best_count > 0 && plan->clause->kind == CLAUSE_OR
                                  ? split_off_commonest(search, plan, &others)
                                  : NULL;
    if (word == NULL || word->term_count == 0 || others.estimate < search->best_count ||
        others.estimate > search->matches.count / CANDIDATE_PARTS) {
        return false;
    }
    struct id_list ids = {0};
    double *scores = select_owned(search, &others, &ids) ? new_scores(search, ids.count) : NULL;
    uint64_t better = 0;
    if (scores != NULL && add_scores(search, plan, (struct scoring){&ids, scores, 1, true})) {
        const double bound = score_bound(search, plan, word);
        for (size_t i = 0; i < ids.count && spend_each(search, i, 1); i++) {
            better += scores[i] > bound;
        }
    }
    if (better < search->best_count) {
        free(scores);
        search_release(search, scores == NULL ? 0 : ids.count * sizeof(double));
        ids_done(search, &ids);
        return false;
    }
    ids_done(search, &search->matches);
    search->matches = ids;
    search->scores = scores;
    search->hit_count = ids.count;
    return true;
}

/* ---- all matches ---- */

static bool scores_terms(const struct search *search, const struct plan *plan)
{
    return plan->has_words || (plan->has_terms && search->query->ranks_filters);
}

static bool scores_wildcard(const struct search *search, const struct plan *plan)
{
    return search->query->ranks_filters && plan->clause->kind == CLAUSE_ALL &&
           search->query->nearest == NULL;
}

bool scores_need_statistics(const struct search *search, const struct plan *plan)
{
    const enum scorer scorer = search->query->scorer;
    return scorer != SCORER_DISMAX && scorer != SCORER_DOCSCORE && scorer != SCORER_HAMMING &&
           (scores_terms(search, plan) || scores_wildcard(search, plan));
}

bool score_matches(struct search *search, const struct plan *plan)
{
    const enum scorer scorer = search->query->scorer;
    const bool has_own_scores = search->schema->score_field.identifier.size > 0;
    const bool has_terms = scores_terms(search, plan);
    const bool is_wildcard = scores_wildcard(search, plan);
    if (!has_terms && !is_wildcard && !has_own_scores && scorer != SCORER_DOCSCORE &&
        scorer != SCORER_HAMMING) {
        return true;
    }
    const bool is_plain = scorer == SCORER_BM25STD && !has_own_scores && search->schema->score == 1;
    if (is_plain && has_terms && score_only_best(search, plan)) {
        return search_is_running(search);
    }
    if (ids_sort(search, &search->matches)) {
        search->scores = new_scores(search, search->matches.count);
    }
    const struct scoring scoring = {&search->matches, search->scores, 1, true};
    if (search->scores == NULL || (has_terms && !add_scores(search, plan, scoring))) {
        return false;
    }
    if (!has_terms) {
        score_without_terms(search, is_wildcard);
    }
    return is_plain ? search_is_running(search) : finish_all(search);
}
