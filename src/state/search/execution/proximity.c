/*
 * Checks phrases and SLOP against the words in a document's record. A phrase must be within one
 * value of its fields. With SLOP, as in Redis, positions continue from one field to the next.
 */
#include "state/search/execution/plan.h"

#include "base/amounts.h"
#include "state/search/index/record.h"

enum { VALUE_GAP = 100, RECORD_WORK = 400, COMPARISON_WORK = 10, LISTED_TERMS_MAX = 8 };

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
        (window->is_phrase && !field_set_has(plan->clause->fields, window->field))) {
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
    window->work += RECORD_WORK;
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
        size_t count = 0;
        for (size_t i = 0; i < ids->count && search_is_running(search); i++) {
            ids->at[count] = ids->at[i];
            count += matches_record(&window, record_at(search->index, ids->at[i]));
        }
        ids->count = count;
    }
    return search_is_running(search);
}
