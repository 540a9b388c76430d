/* Intersects a list of documents with the postings of a term, one block at a time. A batch spans
 * many blocks if matches are rare, so that the cache misses for their details overlap. The
 * functions are declared in plan.h. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "search/state/index/record.h"

enum { BLOCK_WORK = 200, ID_WORK = 6, RECORD_WORK = 400, BATCH_WORK = 64 * BLOCK_WORK };

/* A list with less than this part of a term's documents is joined with the term's bitmap. */
enum { SPARSE_PARTS = LIMIT(8, 1) };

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
    const bool is_sparse = ids->count < term->documents / SPARSE_PARTS;
    join->bitmap = is_sparse ? postings_bitmap(&term->postings) : NULL;
    join->block = 0;
    join->prefetched = 0;
    join->next = 0;
}

/* When a term is scored, the list has all its documents, and often few others. Sets their positions
 * in the list, or returns false if that is not so. */
static bool find_all(struct id_run wanted, uint32_t first, const struct posting_block *block)
{
    const uint32_t *ids = wanted.ids;
    const uint32_t *posted = block->ids;
    const uint32_t count = block->count;
    if (wanted.count < count || wanted.count > count + count / 4 ||
        ids[wanted.count - 1] != block->last) { /* That id bounds the loops. */
        return false;
    }
    if (wanted.count == count) {
        for (uint32_t i = 0; i < count; i++) {
            wanted.positions[i] = first + i;
        }
        return memcmp(ids, posted, count * sizeof *ids) == 0;
    }
    for (size_t i = 0, at = 0; i < count; i++, at++) {
        for (; ids[at] != posted[i]; at++) {
            if (ids[at] > posted[i]) {
                return false;
            }
        }
        wanted.positions[i] = first + (uint32_t)at;
    }
    return true;
}

static size_t rank_in_bitmap(const struct search *search, const struct term_join *join,
                             struct id_run wanted, const struct posting_block *block,
                             uint32_t *places)
{
    const uint32_t start = block == join->term->postings.blocks ? 0 : block[-1].last + 1;
    return search->kernels->rank(wanted, join->bitmap->words, start, places);
}

/* Intersects a block with the next ids, of which the first is not beyond it. Returns the work. */
static uint64_t join_block(const struct search *search, struct term_join *join,
                           const struct posting_block *block)
{
    const uint32_t first = (uint32_t)join->next;
    join->next = ids_seek(join->ids, first, block->last + 1);
    uint32_t places[POSTING_BLOCK_COUNT_MAX];
    const struct id_run wanted = {join->ids->at + first, join->next - first,
                                  join->positions + join->count};
    const struct id_run posted = {block->ids, block->count, places};
    const uint32_t *details = posting_details(block);
    const uint32_t **found = join->details + join->count;
    size_t count = posted.count;
    if (find_all(wanted, first, block)) {
        for (size_t i = 0; i < count; i++) {
            found[i] = details + i;
        }
    } else {
        count = wanted.count >= posted.count ? search->kernels->intersect(posted, wanted)
                : join->bitmap == NULL       ? search->kernels->intersect(wanted, posted)
                                             : rank_in_bitmap(search, join, wanted, block, places);
        for (size_t i = 0; i < count; i++) {
            wanted.positions[i] += first;
            found[i] = details + places[i];
        }
    }
    join->count += count;
    return BLOCK_WORK + ID_WORK * least(wanted.count, 4 * posted.count);
}

static void keep_fields(struct search *search, struct term_join *join)
{
    size_t count = 0;
    for (size_t i = 0; i < join->count; i++) {
        join->positions[count] = join->positions[i];
        join->details[count] = join->details[i];
        count += posting_is_in(search, join->term, join->ids->at[join->positions[i]],
                               *join->details[i], join->fields);
    }
    join->count = count;
}

bool term_join_next(struct search *search, struct term_join *join)
{
    const struct postings *postings = &join->term->postings;
    const bool reads_most_blocks =
        join->bitmap == NULL && join->ids->count >= postings->block_count;
    uint64_t work = 0;
    join->count = 0;
    while (join->count < POSTING_BLOCK_COUNT_MAX && work < BATCH_WORK &&
           join->next < join->ids->count) {
        join->block = postings_seek(postings, join->block, join->ids->at[join->next]);
        if (join->block == postings->block_count) {
            break;
        }
        if (reads_most_blocks) {
            postings_prefetch(postings, join->block, &join->prefetched);
        }
        work += join_block(search, join, &postings_blocks(postings)[join->block++]);
    }
    if (join->fields != NULL) {
        keep_fields(search, join);
    }
    return work > 0 && search_spend(search, work);
}
