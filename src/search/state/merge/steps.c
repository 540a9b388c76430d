#include "search/state/merge/steps.h"

#include "base/hash.h"
#include "search/state/index/hold.h"
#include "search/state/merge/merge.h"
#include "search/state/merge/part.h"
#include "store/commands/arguments.h"

/* Hashes everything that affects how a query is interpreted. The shards' hashes differ while a
 * change is spreading, and their parts must not be merged then. */
static uint64_t hash_definition(const struct search *search)
{
    const struct map *map = &search->store->map;
    struct catalog_entry synonyms = {0};
    (void)catalog_get(map, CATALOG_SYNONYMS, search->name, &synonyms);
    const struct slice texts[] = {search->name, search->schema->definition, synonyms.definition};
    uint64_t hash = (uint64_t)map->settings[SETTING_SEARCH_DIALECT].number;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        hash = texts[i].size == 0 ? hash : hash_bytes_seeded(texts[i].data, texts[i].size, hash);
    }
    return hash;
}

static struct slice take_last_argument(struct reader *arguments)
{
    struct slice last = {0};
    size_t size_before = 0;
    for (struct reader rest = *arguments; rest.left > 0 && !rest.failed;) {
        size_before = arguments->left - rest.left;
        last = reader_sized(&rest);
    }
    arguments->left = size_before;
    return last;
}

static void execute_part(struct store *store, struct reader *arguments, struct reply *reply,
                         search_answer *answer, bool is_scored)
{
    struct search search;
    struct part_output part = {.header.slots = store->map.shard.slots};
    const struct slice name = reader_sized(arguments);
    if (is_scored) {
        part.statistics = take_last_argument(arguments);
        if (!statistics_size_is_valid(part.statistics.size)) {
            (void)fail_syntax(store);
            return;
        }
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
    } else if (step == SEARCH_FIRST || step == SEARCH_SCORED) {
        execute_part(store, arguments, reply, answer, step == SEARCH_SCORED);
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
