#include "search/state/merge/part.h"

#include "base/amounts.h"
#include "base/double_bits.h"
#include "base/hash.h"
#include "base/sorter.h"
#include "search/state/execution/plan.h"
#include "search/state/index/index.h"
#include "search/state/merge/foreign_documents.h"

#include <math.h>

enum {
    HIT_WORK = 200,
    /* A page that ends by this row takes one round, unless a KNN has many more candidates. */
    FIRST_PAGE_END_MAX = LIMIT(20, 2),
    FIRST_PAGE_HITS_MAX = LIMIT(100, 2),
    /* Other early pages get this much, which costs less than another round. */
    GUESSED_OFFSET_MAX = 100,
    GUESSED_SIZE = LIMIT(256 * 1024, 64),
};

bool part_is_chosen(const struct search *search, size_t position, uint64_t offset, uint64_t count)
{
    const enum choice_kind kind = choice_kind_of(search->part->choice);
    if (kind == CHOICE_GUESS || kind == CHOICE_GUESS_OR_HOLD) {
        return (offset + count <= FIRST_PAGE_END_MAX && position < FIRST_PAGE_HITS_MAX) ||
               (offset <= GUESSED_OFFSET_MAX &&
                search->store->page.size < PART_HEADER_SIZE + GUESSED_SIZE);
    }
    if (kind != CHOICE_POSITIONS) {
        return true;
    }
    struct reader bits = reader_of(slice_after(search->part->choice, 1));
    const size_t first = reader_u32(&bits);
    const size_t bit = position - first;
    return position >= first && bit / 8 < bits.left && (bits.at[bit / 8] >> bit % 8 & 1) != 0;
}

struct shard_hit part_describe_hit(const struct search *search, size_t hit)
{
    const struct vector_clause *nearest = search->query->nearest;
    struct shard_hit described = {
        .key = search_hit_key(search, hit),
        .score = search->scores == NULL ? (double)NAN : search_hit_score(search, hit),
        .distance = NAN,
        .rank = search->part->ranks[hit],
    };
    if (nearest != NULL) {
        (void)search_hit_distance(search, hit, nearest, &described.distance);
    }
    return described;
}

size_t part_begin_hit(struct search *search, const struct shard_hit *hit)
{
    struct buf *page = &search->store->page;
    const int flags = (isnan(hit->score) ? 0 : HIT_SCORE) |
                      (isnan(hit->distance) ? 0 : HIT_DISTANCE) |
                      (hit->rank.value == 0 && hit->rank.text.size == 0 ? 0 : HIT_RANK) |
                      (hit->is_stub ? HIT_STUB : 0) | (hit->key_rank == 0 ? 0 : HIT_KEY_RANK);
    buf_put_u8(page, (uint8_t)flags);
    buf_put_sized(page, hit->key);
    if ((flags & HIT_SCORE) != 0) {
        buf_put_u64(page, double_to_bits(hit->score));
    }
    if ((flags & HIT_DISTANCE) != 0) {
        buf_put_u64(page, double_to_bits(hit->distance));
    }
    if ((flags & HIT_RANK) != 0) {
        buf_put_u64(page, hit->rank.value);
        buf_put_sized(page, hit->rank.text);
    }
    if ((flags & HIT_KEY_RANK) != 0) {
        buf_put_u32(page, hit->key_rank);
    }
    (void)search_spend(search, HIT_WORK + hit->key.size + hit->rank.text.size);
    buf_put_u32(page, 0);
    return page->size;
}

bool part_end_hit(struct search *search, size_t mark)
{
    struct buf *page = &search->store->page;
    put_u32(page->data + mark - sizeof(uint32_t), (uint32_t)(page->size - mark));
    if (search_is_running(search) && page->size > search->store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    return search_is_running(search);
}

bool part_read_hit(struct reader *body, struct shard_hit *ret_hit)
{
    const uint8_t flags = reader_u8(body);
    struct shard_hit hit = {.key = reader_sized(body), .is_stub = (flags & HIT_STUB) != 0};
    hit.score = (flags & HIT_SCORE) != 0 ? double_from_bits(reader_u64(body)) : (double)NAN;
    hit.distance = (flags & HIT_DISTANCE) != 0 ? double_from_bits(reader_u64(body)) : (double)NAN;
    if ((flags & HIT_RANK) != 0) {
        hit.rank.value = reader_u64(body);
        hit.rank.text = reader_sized(body);
    }
    hit.key_rank = (flags & HIT_KEY_RANK) != 0 ? reader_u32(body) : 0;
    hit.payload = reader_sized(body);
    *ret_hit = hit;
    return !body->failed;
}

/* ---- statistics ---- */

/*
 * The statistics on which scores depend. A hash stands for each term, so that a pattern with many
 * terms fits into a command.
 *
 * Documents may change between the two steps. So a term without statistics uses this shard's
 * count, and each count is capped at the number of documents.
 */

enum {
    TERM_WORK = 1000,
    /* A larger index counts its foreign documents too, since finding them takes too long. */
    RECOUNTED_DOCUMENTS_MAX = 100 * 1000,
};

struct counted_term {
    uint64_t hash;
    const struct term *term;
};

static uint64_t hash_term(const struct term *term)
{
    return hash_bytes_seeded(term->text, term->size, term->space);
}

static int compare_terms(const void *a, const void *b, void *)
{
    return ((const struct counted_term *)a)->hash < ((const struct counted_term *)b)->hash ? -1 : 1;
}

/* The parser limits the depth of the recursion. */
static void collect_terms(struct search *search, const struct plan *plan, struct sorter *terms)
{
    for (size_t i = 0; i < plan->term_count && search_spend(search, TERM_WORK) &&
                       search_reserve(search, sizeof(struct counted_term));
         i++) {
        sorter_add(terms, &(struct counted_term){hash_term(plan->terms[i]), plan->terms[i]});
    }
    for (size_t i = 0; i < plan->child_count && search_is_running(search); i++) {
        if (plan->children[i]->has_terms) {
            collect_terms(search, plan->children[i], terms);
        }
    }
}

void part_put_statistics(struct search *search, const struct plan *plan)
{
    const struct search_index *index = search->index;
    struct buf *page = &search->store->page;
    const bool recounts =
        search_has_foreign_documents(search) && index->document_count <= RECOUNTED_DOCUMENTS_MAX;
    const struct owned_documents owned =
        recounts ? search_count_owned(search)
                 : (struct owned_documents){index->document_count, index->total_length};
    search->part->header.has_statistics = true;
    buf_put_u64(page, owned.count);
    buf_put_u64(page, owned.total_length);

    struct sorter terms;
    sorter_init(&terms, sizeof(struct counted_term), compare_terms, NULL, SIZE_MAX);
    collect_terms(search, plan, &terms);
    sorter_begin(&terms);
    struct counted_term last = {0};
    for (const struct counted_term *next;
         search_is_running(search) && (next = sorter_next(&terms)) != NULL; last = *next) {
        if (last.term == NULL || last.hash != next->hash) {
            buf_put_u64(page, next->hash);
            buf_put_u32(page, recounts ? term_count_owned(search, next->term, UINT32_MAX)
                                       : next->term->documents);
        }
    }
    sorter_done(&terms);
}

uint64_t part_document_count(const struct search *search)
{
    return larger(get_u64(search->part->statistics.data), 1);
}

uint64_t part_total_length(const struct search *search)
{
    return get_u64(search->part->statistics.data + sizeof(uint64_t));
}

uint64_t part_term_documents(const struct search *search, const struct term *term)
{
    const struct slice statistics = search->part->statistics;
    const uint8_t *terms = statistics.data + STATISTICS_HEADER_SIZE;
    const uint64_t hash = hash_term(term);
    uint64_t documents = term->documents;
    size_t low = 0;
    size_t high = (statistics.size - STATISTICS_HEADER_SIZE) / STATISTICS_TERM_SIZE;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const uint8_t *entry = terms + middle * STATISTICS_TERM_SIZE;
        if (get_u64(entry) < hash) {
            low = middle + 1;
        } else if (get_u64(entry) > hash) {
            high = middle;
        } else {
            documents = get_u32(entry + sizeof hash);
            break;
        }
    }
    return least(larger(documents, 1), part_document_count(search));
}
