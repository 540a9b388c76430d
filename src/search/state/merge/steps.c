#include "search/state/merge/steps.h"

#include "base/hash.h"
#include "search/state/index/engine.h"
#include "search/state/index/hold.h"
#include "search/state/merge/merge.h"
#include "search/state/merge/part.h"
#include "store/commands/arguments.h"

/* One shard may have a tree where another has a plain list, so this hashes the plain list. The
 * index, if this server has it, remembers the result until the catalog changes. */
static uint64_t hash_synonyms(const struct search *search, uint64_t seed)
{
    const struct map *map = &search->store->map;
    const struct catalog_entry entry = {search->name, search->schema->definition};
    const uint64_t key = seed + map_items_digest(map, INDEXES_DATABASE);
    struct search_index *index = engine_find(search->store->search, &entry);
    if (index != NULL && index->synonyms_key == key) {
        return index->synonyms_hash;
    }
    struct buf room = {0};
    const struct slice list = catalog_synonyms(map, search->name, &room);
    const uint64_t hash = list.size == 0 ? seed : hash_bytes_seeded(list.data, list.size, seed);
    buf_done(&room);
    index = engine_find(search->store->search, &entry); /* The search may have paused. */
    if (index != NULL) {
        index->synonyms_key = key;
        index->synonyms_hash = hash;
    }
    return hash;
}

/* Hashes everything that affects how a query is interpreted. The shards' hashes differ while a
 * change is spreading, and their parts must not be merged then. */
static uint64_t hash_definition(const struct search *search)
{
    const struct slice definition = search->schema->definition;
    uint64_t hash = (uint64_t)search->store->map.settings[SETTING_SEARCH_DIALECT].number;
    hash = hash_bytes_seeded(search->name.data, search->name.size, hash);
    return hash_synonyms(search, hash_bytes_seeded(definition.data, definition.size, hash));
}

static void execute_part(struct store *store, struct reader *arguments, struct reply *reply,
                         search_answer *answer, uint64_t step)
{
    struct search search;
    struct part_output part = {.header.slots = store->map.shard.slots};
    const struct slice name = reader_sized(arguments);
    const struct step_arguments added = search_step_take_arguments(step, arguments);
    part.statistics = added.statistics;
    part.choice = added.choice;
    if (added.statistics.size > 0 && !statistics_size_is_valid(added.statistics.size)) {
        (void)fail_syntax(store);
        return;
    }
    if (search_begin(&search, store, name, reply)) {
        search.part = &part;
        part.header.definition = hash_definition(&search);
        (void)buf_extend(&store->page, PART_HEADER_SIZE);
        answer(&search, arguments);
        part.header.total = search.total;
        search_part_set_header(&part.header, &store->page);
    }
    search_done(&search);
}

/* It needs no index, so it also works while this server builds its own. */
static void execute_merge(struct store *store, struct reader *arguments, struct reply *reply,
                          search_answer *answer)
{
    struct search search;
    struct merge merge = {.parts = store->hold->parts};
    struct catalog_entry entry;
    const struct slice name = reader_sized(arguments);
    if (!catalog_find(&store->map, name, &entry)) {
        reply->status = KV_ERR_CONDITION;
        return;
    }
    if (search_begin_without_index(&search, store, name, reply)) {
        search.merge = &merge;
        search.analyzer = analyzer_new(search.schema);
        search.complete_fields = search.schema->field_count;
        bool is_complete = true;
        for (size_t i = 0; i < merge.parts->count; i++) {
            is_complete = is_complete && !merge.parts->at[i].omits_new_text; /* of version 0.8 */
        }
        if (is_complete && hash_definition(&search) == merge.parts->at[0].definition) {
            answer(&search, arguments);
            merge_put_follow_up(&search);
        } else {
            reply->status = KV_ERR_CONDITION;
        }
        analyzer_free(search.analyzer);
    }
    search_done(&search);
}

static bool owns_all_slots(const struct shard_state *shard)
{
    const struct search_parts alone = {.at[0].slots = shard->slots, .count = 1};
    return search_parts_cover_slots(&alone);
}

void search_execute_step(struct store *store, struct reader *arguments, struct reply *reply,
                         search_answer *answer)
{
    const bool has_steps = call_searches_all_shards(store->row->number);
    const uint64_t step = has_steps ? search_step_of(store->random) : SEARCH_WHOLE;
    store->random &= SEARCH_PROTOCOL_MASK;
    if (!store->map.shard.is_set) { /* The first split was cancelled after the search began. */
        (void)fail(store, "TRYAGAIN the cluster has no shards any longer");
    } else if (step == SEARCH_FIRST || step == SEARCH_SCORED || step == SEARCH_CHOSEN) {
        execute_part(store, arguments, reply, answer, step);
    } else if (step == SEARCH_MERGE && store->hold != NULL && store->hold->parts != NULL) {
        execute_merge(store, arguments, reply, answer);
    } else if (owns_all_slots(&store->map.shard)) {
        search_execute_here(store, arguments, reply, answer);
    } else if (has_steps) {
        reply->status = KV_ERR_WRONG_SHARD; /* The first split has overtaken the request. */
    } else {
        (void)fail(store, "ERR FT.PROFILE does not work with shards: use FT.EXPLAIN, or profile "
                          "the query in a cluster without shards");
    }
}
