/* Keeps the postings and the sorted numbers equal to the records. See record.h. */
#include "search/state/index/record.h"

#include "base/amounts.h"
#include "search/state/index/number_queue.h"
#include "search/state/index/terms.h"
#include "search/state/query/query.h"

#include <math.h>

enum {
    CELL_WORK = 12,
    POSTING_WORK = 10,
    UNPOSTING_WORK = 1200,
    NUMBER_WORK = 1500,
    CHUNK_CELLS = 1024, /* between two pause points */
};

/* ---- counting the terms of a document ---- */

struct tally {
    uint32_t term;
    uint32_t detail;   /* without the frequency */
    uint32_t field;    /* in which the term has last occurred */
    uint32_t in_field; /* its frequency there */
    uint32_t before;   /* its frequency in the earlier fields */
};

/* A hash table that is small enough to stay in the CPU cache. */
struct tallies {
    struct tally *at; /* from index 1 on */
    uint32_t count;
    uint32_t *slots; /* indexes in `at`; 0: the slot is free */
    uint32_t mask;
    uint32_t salt;
    uint32_t frequency_max;
};

static bool tallies_init(struct tallies *tallies, struct search_index *index,
                         const struct key_record *record, struct buf *room)
{
    const size_t count = least(record->cell_count, index->terms.end) + 1;
    size_t slots = 16;
    while (slots < (count < 4096 ? 8 : 2) * count) {
        slots *= 2;
    }
    const size_t size = slots * sizeof(uint32_t) + count * sizeof(struct tally);
    if (size > room->capacity && !index_has_room(index, size)) {
        return false;
    }
    buf_clear(room);
    uint32_t *zeroed = memset(buf_extend(room, size), 0, slots * sizeof(uint32_t));
    *tallies = (struct tallies){.at = (struct tally *)(void *)(zeroed + slots),
                                .slots = zeroed,
                                .mask = (uint32_t)(slots - 1),
                                .salt = (uint32_t)index->seed};
    return true;
}

static inline struct tally *tally_of(struct tallies *tallies, uint32_t term, uint32_t field)
{
    uint32_t slot = (uint32_t)((term ^ tallies->salt) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
    for (;; slot++) {
        const uint32_t known = tallies->slots[slot & tallies->mask];
        if (known == 0) {
            tallies->slots[slot & tallies->mask] = ++tallies->count;
            tallies->at[tallies->count] =
                (struct tally){.term = term, .detail = field << POSITION_BITS, .field = field};
            return &tallies->at[tallies->count];
        }
        if (tallies->at[known].term == term) {
            return &tallies->at[known];
        }
    }
}

static void count_terms(struct search_index *index, struct tallies *all, struct value_run run)
{
    struct tallies tallies = *all; /* in registers */
    const bool is_text = run.kind == RUN_WORDS;
    const uint32_t each = is_text ? field_weight(&index->schema->fields[run.field]) : 1;
    uint32_t highest = 0;
    uint32_t position = 1;
    for (size_t i = 0; i < run.count;) {
        const size_t end = least(run.count, i + CHUNK_CELLS);
        index_note_work(index, CELL_WORK * (end - i));
        for (; i < end; i++) {
            struct tally *tally = tally_of(&tallies, run.cells[i] & ~CELL_IS_STEM, run.field);
            if (tally->field != run.field) {
                tally->field = run.field;
                tally->detail |= DETAIL_IN_FURTHER_FIELDS;
                tally->before += tally->in_field;
                tally->in_field = 0;
            }
            position = (run.cells[i] & CELL_IS_STEM) != 0 ? position : positions_moved(position, 1);
            tally->detail |= position;
            tally->in_field = (uint32_t)least(tally->in_field + each, FREQUENCY_MAX);
            highest = (uint32_t)larger(highest, tally->in_field);
        }
    }
    tallies.frequency_max = (uint32_t)larger(tallies.frequency_max, is_text ? highest : 0);
    *all = tallies;
}

uint32_t record_frequency(const struct search_index *index, const struct key_record *record,
                          uint32_t term, const struct field_set *fields)
{
    uint64_t frequency = 0;
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run_is_number(&run) || !field_set_has(fields, run.field)) {
            continue;
        }
        uint64_t count = 0;
        for (size_t i = 0; i < run.count; i++) {
            count += (run.cells[i] & ~CELL_IS_STEM) == term;
        }
        frequency +=
            count * (run.kind == RUN_WORDS ? field_weight(&index->schema->fields[run.field]) : 1);
    }
    return (uint32_t)least(frequency, FREQUENCY_MAX);
}

/* ---- posting ---- */

static bool post_terms(struct search_index *index, const struct tallies *tallies, uint32_t id)
{
    for (size_t i = 1; i <= tallies->count && index_has_room(index, 0);) {
        const size_t end = least(tallies->count + 1, i + CHUNK_CELLS);
        index_note_work(index, POSTING_WORK * (end - i));
        index->posting_count += end - i;
        for (; i < end; i++) {
            const struct tally *tally = &tallies->at[i];
            const uint32_t frequency =
                (uint32_t)least(tally->before + tally->in_field, DETAIL_FREQUENCY_MAX);
            const uint32_t detail = frequency << DETAIL_FREQUENCY_SHIFT | tally->detail;
            term_post(index, (struct new_posting){tally->term, id, detail});
        }
    }
    return index_has_room(index, 0);
}

static bool add_rests(struct search_index *index, struct field_index *field)
{
    const size_t size = index->column_capacity * sizeof *field->rests;
    if (!index_has_room(index, size)) {
        return false;
    }
    field->rests = memset(counted_resize(NULL, 0, size, &index->memory), 0, size);
    return true;
}

static bool post_number(struct search_index *index, uint32_t id, const struct value_run *run)
{
    struct field_index *field = &index->fields[run->field];
    const struct exact_number number = run_number(run);
    if (number.rest != 0 && field->rests == NULL && !add_rests(index, field)) {
        return false;
    }
    const struct number_entry entry = number_entry_of(number, id);
    const bool is_first = isnan(field->column[id]);
    if (!is_first || !number_queue_add(index, run->field, entry)) {
        sorted_list_add(&field->sorted, 2, entry.at, &index->memory);
    }
    if (!is_first) {
        field->further_values++;
    } else {
        field->column[id] = number.nearest;
        if (field->rests != NULL) {
            field->rests[id] = number.rest;
        }
    }
    index->posting_count++;
    index_note_work(index, NUMBER_WORK);
    return index_has_room(index, 0);
}

bool record_post(struct search_index *index, struct key_record *record,
                 struct record_scratch *scratch)
{
    struct tallies tallies;
    if (!tallies_init(&tallies, index, record, &scratch->tallies)) {
        return false;
    }
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run_is_number(&run)) {
            if (!post_number(index, record->id, &run)) {
                return false;
            }
        } else if (run.kind != RUN_WORDS || !scratch->keeps_words) {
            count_terms(index, &tallies, run);
        }
    }
    if (scratch->keeps_words) {
        tallies.frequency_max = scratch->kept_frequency_max;
    } else {
        index->lengths[record->id] = (uint32_t)least(scratch->length, UINT32_MAX);
        index->total_length += index->lengths[record->id];
    }
    record->frequency_max = tallies.frequency_max & FREQUENCY_MAX;
    return post_terms(index, &tallies, record->id);
}

static void unpost_number(struct search_index *index, uint32_t id, const struct value_run *run)
{
    struct field_index *field = &index->fields[run->field];
    sorted_list_remove(&field->sorted, 2, number_entry_of(run_number(run), id).at, &index->memory);
    number_queue_note_removal(field->queue);
    field->further_values -= isnan(field->column[id]) ? 1 : 0;
    field->column[id] = NAN;
    index->posting_count--;
    index_note_work(index, NUMBER_WORK);
}

void record_unpost(struct search_index *index, const struct key_record *record, bool keeps_words)
{
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run_is_number(&run)) {
            unpost_number(index, record->id, &run);
            continue;
        }
        for (size_t i = 0; i < run.count && !(keeps_words && run.kind == RUN_WORDS); i++) {
            /* An earlier cell may have freed the term. */
            struct term *term = term_at(index, run.cells[i] & ~CELL_IS_STEM);
            if (term != NULL) {
                term_unpost(index, term, record->id);
            }
            index_note_work(index, UNPOSTING_WORK);
        }
    }
    index->total_length -= keeps_words ? 0 : index->lengths[record->id];
}
