#include "base/log_terms.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "kvapp/err.h"

#include <stdlib.h>
#include <string.h>

enum { RUNS_FIRST = 64 };

void log_terms_reset(struct log_terms *terms, struct log_position base)
{
    terms->base = base;
    terms->count = 0;
    terms->last = base.index;
}

void log_terms_done(struct log_terms *terms)
{
    free(terms->runs);
    *terms = (struct log_terms){.runs = NULL};
}

int log_terms_reserve(struct log_terms *terms, size_t more)
{
    if (terms->count + more <= terms->capacity) {
        return 0;
    }
    size_t capacity = terms->capacity == 0 ? RUNS_FIRST : terms->capacity;
    while (capacity < terms->count + more) {
        capacity *= 2;
    }
    struct log_terms_run *runs = realloc(terms->runs, capacity * sizeof *runs);
    if (runs == NULL) {
        return KV_ERR_NO_MEMORY;
    }
    terms->runs = runs;
    terms->capacity = capacity;
    return 0;
}

bool log_terms_append(struct log_terms *terms, uint64_t term, uint64_t count)
{
    CHECK(count > 0);
    uint64_t last_term = terms->count == 0 ? terms->base.term : terms->runs[terms->count - 1].term;
    if (term < last_term) {
        return false;
    }
    if (term > last_term || terms->count == 0) {
        if (log_terms_reserve(terms, 1) != 0) {
            memory_exhausted("the table of log terms");
        }
        terms->runs[terms->count++] =
            (struct log_terms_run){.first = terms->last + 1, .term = term};
    }
    terms->last += count;
    return true;
}

size_t log_terms_runs_until(const struct log_terms *terms, uint64_t index)
{
    /* Most callers ask for the newest entries. */
    if (terms->count > 0 && terms->runs[terms->count - 1].first <= index) {
        return terms->count;
    }
    size_t low = 0;
    size_t high = terms->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (terms->runs[middle].first <= index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t log_terms_run_last(const struct log_terms *terms, size_t position)
{
    CHECK(position < terms->count);
    return position + 1 < terms->count ? terms->runs[position + 1].first - 1 : terms->last;
}

uint64_t log_terms_at(const struct log_terms *terms, uint64_t index)
{
    if (index < terms->base.index || index > terms->last) {
        return 0;
    }
    if (index == terms->base.index) {
        return terms->base.term;
    }
    size_t count = log_terms_runs_until(terms, index);
    CHECK(count > 0);
    return terms->runs[count - 1].term;
}

void log_terms_truncate(struct log_terms *terms, uint64_t from)
{
    CHECK(from > terms->base.index);
    if (from > terms->last) {
        return;
    }
    terms->last = from - 1;
    terms->count = log_terms_runs_until(terms, terms->last);
}

void log_terms_compact(struct log_terms *terms, uint64_t index)
{
    CHECK(index >= terms->base.index && index <= terms->last);
    terms->base = (struct log_position){.index = index, .term = log_terms_at(terms, index)};
    if (index == terms->last) {
        terms->count = 0;
        return;
    }
    /* The first entry that stays may be in the middle of its run. */
    size_t first = log_terms_runs_until(terms, index + 1) - 1;
    terms->count -= first;
    memmove(terms->runs, terms->runs + first, terms->count * sizeof *terms->runs);
    terms->runs[0].first = index + 1;
}

uint64_t log_terms_first_difference(const struct log_terms *terms, uint64_t first, uint64_t last,
                                    uint64_t term)
{
    CHECK(first > 0);
    uint64_t index = first;
    if (index < terms->base.index) {
        index = terms->base.index <= last ? terms->base.index : last + 1;
    }
    while (index <= last && index <= terms->last && log_terms_at(terms, index) == term) {
        size_t count = log_terms_runs_until(terms, index);
        uint64_t run_last = count == 0 ? terms->base.index : log_terms_run_last(terms, count - 1);
        index = (run_last < last ? run_last : last) + 1;
    }
    return index;
}

uint64_t log_terms_match_bound(const struct log_terms *terms, uint64_t index, uint64_t term)
{
    index = least(index, terms->last);
    if (index < terms->base.index) {
        return index;
    }
    size_t count = log_terms_runs_until(terms, index);
    if (count > 0 && terms->runs[count - 1].term <= term) {
        return index;
    }
    while (count > 0 && terms->runs[count - 1].term > term) {
        count--;
    }
    if (count > 0) {
        return log_terms_run_last(terms, count - 1);
    }
    return terms->base.term <= term ? terms->base.index : terms->base.index - 1;
}
