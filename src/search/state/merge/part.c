#include "search/state/merge/part.h"

#include "base/double_bits.h"
#include "search/state/execution/plan.h"

#include <math.h>

enum { HIT_WORK = 200 };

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
                      (hit->rank.value == 0 && hit->rank.text.size == 0 ? 0 : HIT_RANK);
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
    struct shard_hit hit = {.key = reader_sized(body)};
    hit.score = (flags & HIT_SCORE) != 0 ? double_from_bits(reader_u64(body)) : (double)NAN;
    hit.distance = (flags & HIT_DISTANCE) != 0 ? double_from_bits(reader_u64(body)) : (double)NAN;
    if ((flags & HIT_RANK) != 0) {
        hit.rank.value = reader_u64(body);
        hit.rank.text = reader_sized(body);
    }
    hit.payload = reader_sized(body);
    *ret_hit = hit;
    return !body->failed;
}
