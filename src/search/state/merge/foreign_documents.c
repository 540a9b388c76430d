#include "search/state/merge/foreign_documents.h"

#include "base/mutation.h"
#include "search/state/execution/plan.h"
#include "search/state/index/record.h"

enum { SLOT_WORK = 200 };

static bool is_owned(struct search *search, uint32_t id)
{
    const struct slice key = record_key(record_at(search->index, id));
    return search_spend(search, SLOT_WORK + key.size) &&
           (shard_state_owns_key(&search->store->map.shard, key) || MUTATION(search_foreign_keys));
}

bool ids_keep_owned(struct search *search, struct id_list *ids)
{
    size_t count = 0;
    for (size_t i = 0; i < ids->count && search_is_running(search); i++) {
        ids->at[count] = ids->at[i];
        count += is_owned(search, ids->at[i]);
    }
    ids->count = count;
    return search_is_running(search);
}

struct owned_documents search_count_owned(struct search *search)
{
    const struct search_index *index = search->index;
    struct owned_documents owned = {0};
    for (uint32_t id = 0; id < index->records.end && spend_each(search, id, 1); id++) {
        const struct key_record *record = record_at(index, id);
        if (record != NULL && record->result == EXTRACT_DOCUMENT && is_owned(search, id)) {
            owned.count++;
            owned.total_length += index->lengths[id];
        }
    }
    return owned;
}

uint32_t term_count_owned(struct search *search, const struct term *term, uint32_t count_max)
{
    const struct posting_block *blocks = postings_blocks(&term->postings);
    uint32_t count = 0;
    for (const struct posting_block *block = blocks;
         block < blocks + term->postings.block_count && search_is_running(search); block++) {
        for (size_t i = 0; i < block->count; i++) {
            count += is_owned(search, block->ids[i]);
            if (count == count_max) {
                return count;
            }
        }
    }
    return count;
}
