/*
 * Checks phrases and SLOP against the words in a document's record. A phrase must be within one
 * value of its fields. With SLOP, as in Redis, positions continue from one field to the next.
 * Before that, the positions in the postings rule out most documents that lack a phrase.
 */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/prefetch.h"
#include "search/state/index/record.h"

#include <stdlib.h>

enum { VALUE_GAP = 100, RECORD_WORK = 400, COMPARISON_WORK = 10, LISTED_TERMS_MAX = 8 };
enum { PREFETCHED = 32, PREFETCHED_CELLS = 256 };

/* A child of the AND that has words. */
struct part {
    const struct plan *plan;
    /* In order: the latest start of a sequence that ends with this part. Otherwise where the part
     * has last occurred. 0: none yet. */
    uint64_t position;
};

struct window {
    struct search *search;
    const struct clause *clause;
    bool is_phrase;
    struct part *parts;
    size_t count;
    uint64_t work;
    /* the current word */
    uint64_t position;
    uint32_t field;
    uint32_t word;
    uint32_t stem;
};

static bool has_positions(const struct plan *plan)
{
    return plan->has_words && plan->clause->kind != CLAUSE_OPTIONAL;
}

static bool matches_word(struct window *window, const struct plan *plan)
{
    window->work += COMPARISON_WORK;
    if (!has_positions(plan) ||
        (window->is_phrase &&
         !field_set_has(plan->fields != NULL ? plan->fields : plan->clause->fields,
                        window->field))) {
        return false;
    }
    if (plan->term_count > LISTED_TERMS_MAX) {
        const struct term *word = term_at(window->search->index, window->word);
        return term_pattern_matches(&plan->clause->term, term_text(word), &window->work);
    }
    for (size_t i = 0; i < plan->term_count; i++) {
        if (plan->terms[i]->id == window->word || plan->terms[i]->id == window->stem) {
            return true;
        }
    }
    for (size_t i = 0; i < plan->child_count; i++) {
        if (matches_word(window, plan->children[i])) {
            return true;
        }
    }
    return false;
}

/* Whether the parts fit a window that ends with the current word. */
static bool advance(struct window *window)
{
    const bool in_order = window->clause->proximity.in_order;
    uint64_t start = UINT64_MAX;
    for (size_t i = window->count; i-- > 0;) {
        struct part *part = &window->parts[i];
        if (matches_word(window, part->plan)) {
            part->position = in_order && i > 0 ? part[-1].position : window->position;
        }
        start = least(start, part->position);
    }
    return start != 0 && window->position - start < window->count + window->clause->proximity.slop;
}

static bool matches_record(struct window *window, const struct key_record *record)
{
    for (size_t i = 0; i < window->count; i++) {
        window->parts[i].position = 0;
    }
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run.kind != RUN_WORDS) {
            continue;
        }
        window->position += window->is_phrase || run.field == window->field ? VALUE_GAP - 1 : 0;
        window->field = run.field;
        for (size_t i = 0; i < run.count; i++) {
            const bool has_stem = i + 1 < run.count && (run.cells[i + 1] & CELL_IS_STEM) != 0;
            window->position++;
            window->word = run.cells[i];
            i += has_stem;
            window->stem = run.cells[i] & ~CELL_IS_STEM;
            if (window->work > WORK_OWN_MAX) {
                if (!search_spend(window->search, window->work)) {
                    return false;
                }
                window->work = 0;
            }
            if (advance(window)) {
                return true;
            }
        }
    }
    return false;
}

/* Keeps the documents in which a word may be `place` words after the start of the phrase. `starts`
 * has the possible positions of that start for each document. */
__attribute__((noinline)) /* Its large frame must stay out of the recursion. */
static void
rule_out(struct search *search, const struct plan *word, size_t place, struct id_list *ids,
         uint32_t *starts)
{
    enum { FOUND_SHIFT = 16 };
    struct term_join join;
    for (size_t term = 0; term < word->term_count; term++) {
        term_join_begin(&join, word->terms[term], NULL, ids);
        while (term_join_next(search, &join)) {
            for (size_t i = 0; i < join.count; i++) {
                const uint32_t positions = *join.details[i] & POSITIONS_ALL;
                starts[join.positions[i]] |= positions << FOUND_SHIFT;
            }
        }
    }
    const unsigned back = (unsigned)(POSITION_BITS - place % POSITION_BITS);
    size_t count = 0;
    for (size_t i = 0; i < ids->count && spend_each(search, i, COMPARISON_WORK); i++) {
        ids->at[count] = ids->at[i];
        starts[count] = starts[i] & positions_moved(starts[i] >> FOUND_SHIFT, back);
        count += starts[count] != 0;
    }
    ids->count = count;
}

static void narrow_by_positions(const struct window *window, struct id_list *ids)
{
    struct search *search = window->search;
    const size_t size = (ids->count + 1) * sizeof(uint32_t);
    if (!ids_sort(search, ids) || !search_reserve(search, size)) {
        return;
    }
    uint32_t *starts = memory_grow(NULL, size);
    for (size_t i = 0; i < ids->count; i++) {
        starts[i] = POSITIONS_ALL;
    }
    for (size_t i = 0; i < window->count && search_is_running(search); i++) {
        const struct plan *part = window->parts[i].plan;
        if (part->clause->kind == CLAUSE_WORD && part->term_count <= LISTED_TERMS_MAX) {
            rule_out(search, part, i, ids, starts);
        }
    }
    free(starts);
    search_release(search, size);
}

/* Whether a document lacks the first word of a phrase right before the second one. That is much
 * quicker to find out than where a phrase is. */
static bool lacks_first_pair(struct window *window, const struct key_record *record)
{
    const struct plan *first = window->parts[0].plan;
    const struct plan *second = window->parts[1].plan;
    if (!window->is_phrase || first->term_count != 1 || second->term_count != 1) {
        return false;
    }
    const uint32_t *cells = record->cells;
    const uint32_t one = first->terms[0]->id;
    const uint32_t other = second->terms[0]->id;
    (void)search_spend(window->search, record->cell_count);
    for (size_t i = 0; i + 1 < record->cell_count; i++) {
        if ((cells[i] & ~CELL_IS_STEM) != one) {
            continue;
        }
        for (size_t next = i + 1; next < least(i + 4, record->cell_count); next++) {
            if ((cells[next] & ~CELL_IS_STEM) == other) { /* Stems may be between them. */
                return false;
            }
        }
    }
    return true;
}

/* The cache misses within each of these loops overlap. */
static void prefetch_records(const struct search_index *index, const uint32_t ids[], size_t count)
{
    for (size_t i = 0; i < count; i++) {
        PREFETCH(&index->records.slots[ids[i]]);
    }
    for (size_t i = 0; i < count; i++) {
        PREFETCH(&record_at(index, ids[i])->cell_count);
    }
    for (size_t i = 0; i < count; i++) {
        const struct key_record *record = record_at(index, ids[i]);
        const size_t end = least(record->cell_count, PREFETCHED_CELLS);
        for (size_t cell = 0; cell < end; cell += CACHE_LINE / sizeof *record->cells) {
            PREFETCH(&record->cells[cell]);
        }
    }
}

bool narrow_by_proximity(struct search *search, const struct plan *plan, struct id_list *ids)
{
    struct window window = {
        .search = search,
        .clause = plan->clause,
        .is_phrase = plan->clause->proximity.in_order && plan->clause->proximity.slop == 0,
        .parts = search_allocate(search, plan->child_count, sizeof(struct part)),
    };
    for (size_t i = 0; window.parts != NULL && i < plan->child_count; i++) {
        if (has_positions(plan->children[i])) {
            window.parts[window.count++].plan = plan->children[i];
        }
    }
    if (window.count > 1) {
        if (window.is_phrase) {
            narrow_by_positions(&window, ids);
        }
        size_t count = 0;
        for (size_t i = 0; i < ids->count && search_spend(search, RECORD_WORK); i++) {
            if (i % PREFETCHED == 0) {
                prefetch_records(search->index, ids->at + i, least(ids->count - i, PREFETCHED));
            }
            const struct key_record *record = record_at(search->index, ids->at[i]);
            ids->at[count] = ids->at[i];
            count += !lacks_first_pair(&window, record) && matches_record(&window, record);
        }
        ids->count = count;
    }
    return search_is_running(search);
}
