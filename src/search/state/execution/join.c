/* Intersects a list of documents with the postings of a term, one block at a time. The functions
 * are declared in plan.h. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "base/prefetch.h"
#include "search/state/index/record.h"

enum { BLOCK_WORK = 200, ID_WORK = 6, RECORD_WORK = 400, CACHE_LINE_IDS = 16 };

/* Blocks are scattered. Touching the start of a far one gets its page translated in time. */
enum { FAR_BLOCKS = 4, FIRST_IDS = 3 * CACHE_LINE_IDS };

static uint32_t count_in_record(struct search *search, const struct term *term, uint32_t id,
                                const struct field_set *fields)
{
    const struct key_record *record = record_at(search->index, id);
    (void)search_spend(search, RECORD_WORK + record->cell_count);
    return record_frequency(search->index, record, term->id, fields);
}

bool posting_is_in(struct search *search, const struct term *term, uint32_t id, uint32_t detail,
                   const struct field_set *fields)
{
    return field_set_has(fields, detail_field(detail)) ||
           ((detail & DETAIL_IN_FURTHER_FIELDS) != 0 &&
            count_in_record(search, term, id, fields) > 0);
}

uint32_t posting_high_frequency(struct search *search, const struct term *term, uint32_t id)
{
    return count_in_record(search, term, id, NULL);
}

void term_join_begin(struct term_join *join, const struct term *term,
                     const struct field_set *fields, const struct id_list *ids)
{
    join->term = term;
    join->fields = fields;
    join->ids = ids;
    join->block = 0;
    join->next = 0;
}

/* When a term is scored, the list has all its documents, and often few others. Returns false if
 * that is not so. */
static bool find_all(struct term_join *join, const struct posting_block *block, size_t first)
{
    const uint32_t *ids = join->ids->at;
    const uint32_t *posted = block->ids;
    const uint32_t count = block->count;
    if (ids[join->next - 1] != block->last) { /* That id bounds the loops. */
        return false;
    }
    size_t at = first;
    for (uint32_t i = 0; i < count; i++, at++) {
        for (; ids[at] != posted[i]; at++) {
            if (ids[at] > posted[i]) {
                return false;
            }
        }
        join->positions[i] = (uint32_t)at;
        join->places[i] = i;
    }
    join->count = count;
    return true;
}

/* Intersects a block with the next ids, of which at least one is not beyond it. */
static void join_block(const struct search *search, struct term_join *join,
                       const struct posting_block *block)
{
    const size_t first = join->next;
    join->next = ids_seek(join->ids, first, block->last + 1);
    const struct id_run wanted = {join->ids->at + first, join->next - first, join->positions};
    const struct id_run posted = {block->ids, block->count, join->places};
    if (wanted.count >= posted.count && wanted.count <= posted.count + posted.count / 4 &&
        find_all(join, block, first)) {
        return;
    }
    join->count = wanted.count < posted.count ? search->kernels->intersect(wanted, posted)
                                              : search->kernels->intersect(posted, wanted);
    for (size_t i = 0; i < join->count; i++) {
        join->positions[i] += (uint32_t)first;
    }
}

static void keep_fields(struct search *search, struct term_join *join)
{
    size_t count = 0;
    for (size_t i = 0; i < join->count; i++) {
        join->positions[count] = join->positions[i];
        join->places[count] = join->places[i];
        count += posting_is_in(search, join->term, join->ids->at[join->positions[i]],
                               join->details[join->places[i]], join->fields);
    }
    join->count = count;
}

static void prefetch_ids(const struct posting_block *block, size_t count)
{
    for (size_t i = 0; i < count; i += CACHE_LINE_IDS) {
        PREFETCH(block->ids + i, 0, 2);
    }
}

bool term_join_next(struct search *search, struct term_join *join)
{
    const struct postings *postings = &join->term->postings;
    const struct posting_block *blocks = postings_blocks(postings);
    if (join->next == join->ids->count) {
        return false;
    }
    join->block = postings_seek(postings, join->block, join->ids->at[join->next]);
    if (join->block == postings->block_count) {
        return false;
    }
    const struct posting_block *block = &blocks[join->block++];
    if (join->block + FAR_BLOCKS <= postings->block_count &&
        join->ids->count / 4 >= postings->block_count) {
        prefetch_ids(&block[FAR_BLOCKS], FIRST_IDS);
        prefetch_ids(&block[1], block[1].count);
    }
    const size_t first = join->next;
    join_block(search, join, block);
    join->details = posting_details(block);
    if (join->fields != NULL) {
        keep_fields(search, join);
    }
    return search_spend(search, BLOCK_WORK + ID_WORK * least(join->next - first, 4 * block->count));
}
