#include "types/sorted_set/sorted_set_reply.h"

#include "store/executor/copies.h"

#include "base/assert.h"

void put_member(struct store *store, const struct element *element)
{
    reply_put_bytes(&store->page, sorted_set_decode(element).member);
}

void put_member_and_score(struct store *store, const struct element *element)
{
    const struct scored_member member = sorted_set_decode(element);
    reply_put_bytes(&store->page, member.member);
    note_new_work(store, WORK_ELEMENT / 2); /* for formatting the score */
    reply_put_double(&store->page, member.score);
}

void put_member_pair(struct store *store, const struct element *element)
{
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    put_member_and_score(store, element);
}

void put_rank_range(struct store *store, const struct collection *set,
                    const struct rank_range *range, put_element_function *put)
{
    struct elements_walk walk;
    struct element element;
    elements_walk_begin(&set->elements, range->is_reverse ? range->end : range->first,
                        range->is_reverse, &walk);
    for (uint64_t left = rank_range_count(range); left > 0 && !reply_is_finished(store); left--) {
        CHECK(elements_walk_next(&walk, &element));
        put(store, &element);
    }
}

bool remove_rank_range(struct store *store, struct collection *set, const struct rank_range *range,
                       struct reply *reply)
{
    const uint64_t count = rank_range_count(range);
    if (!spend_work(store, count * WORK_ELEMENT, reply) ||
        !copies_fit(store, &set->members, count, reply)) {
        return false;
    }
    if (count > 0) {
        note_new_work(store, 2 * element_bytes_work(&set->elements, count));
        sorted_set_remove_range(set, range->first, count);
        collection_close(&store->map, set);
    }
    return true;
}

void store_sorted_set(struct store *store, struct slice key, struct collection *set)
{
    set->key = key;
    replace_collection(store, set);
}
