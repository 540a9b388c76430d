/* The start, the limits and the end of a search. */
#include "search/state/execution/search.h"

#include "base/amounts.h"
#include "search/state/execution/plan.h"
#include "search/state/execution/profile.h"
#include "search/state/index/hold.h"
#include "search/state/merge/foreign_documents.h"
#include "search/state/merge/part.h"
#include "search/state/query/synonym_table.h"
#include "store/commands/arguments.h"

#include <stdlib.h>

enum { SEARCH_WORK_PER_MS = 2 * 1000 * 1000 }; /* as WORK_PER_MS, but also with tiny limits */

void search_set_timeout(struct search *search, uint32_t timeout_ms)
{
    search->timeout_ms = timeout_ms;
    search->work_max = (uint64_t)timeout_ms * SEARCH_WORK_PER_MS;
}

static bool find_entry(struct search *search, struct store *store, struct slice name,
                       struct reply *reply, struct catalog_entry *ret_entry)
{
    *search = (struct search){.store = store, .reply = reply};
    source_init(&search->source, store, reply);
    if (store->search == NULL) {
        return search_fail(&search->error, "ERR a search cannot be part of this kind of request");
    }
    return catalog_require(&store->map, name, &search->error, ret_entry);
}

static bool begin(struct search *search, const struct catalog_entry *entry,
                  const struct schema *schema)
{
    const struct store *store = search->store;
    search->name = entry->name;
    search->schema = schema;
    search->work_before = store->work.spent;
    search_set_timeout(search,
                       query_timeout_of(store->map.settings[SETTING_SEARCH_TIMEOUT].number));
    return catalog_may_read(store->user, schema, &search->error);
}

bool search_begin(struct search *search, struct store *store, struct slice name,
                  struct reply *reply)
{
    struct catalog_entry entry = {0};
    if (!find_entry(search, store, name, reply, &entry)) {
        return false;
    }
    /* A script must not wait for an index that its user may not read. */
    if (store->hold == NULL && store->user.size > 0 &&
        !catalog_may_read_entry(store->user, &entry, &search->error)) {
        return false;
    }
    search->index = engine_acquire(store, &entry, &search->error);
    if (search->index == NULL) {
        /* Errors about the state of an index reveal its size, so the permissions come first. */
        struct search_error refusal = {0};
        if (!catalog_may_read_entry(store->user, &entry, &refusal)) {
            search->error = refusal;
        }
        return false;
    }
    search->analyzer = search->index->analyzer;
    search->kernels = id_kernels_fastest();
    search->complete_fields = search->index->complete_fields;
    search->may_thaw = store->hold != NULL && !store->hold->is_shared;
    return begin(search, &entry, search->index->schema);
}

bool search_begin_without_index(struct search *search, struct store *store, struct slice name,
                                struct reply *reply)
{
    struct catalog_entry entry = {0};
    if (!find_entry(search, store, name, reply, &entry)) {
        return false;
    }
    search->own_schema = schema_new(entry.definition, &search->error);
    return begin(search, &entry, search->own_schema);
}

void search_forget_matches(struct search *search)
{
    for (size_t i = 0; i < search->query_vector_count; i++) {
        ids_done(search, &search->distances[i].ids);
    }
    search_release(search, search->scores == NULL ? 0 : search->matches.count * sizeof(double));
    ids_done(search, &search->matches);
    free(search->scores);
    search->scores = NULL;
    search->order = NULL;
    search->query_vector_count = 0;
}

void search_done(struct search *search)
{
    struct store *store = search->store;
    search_forget_matches(search);
    synonym_table_unref(search->synonyms);
    arena_done(&search->arena);
    source_done(&search->source);
    schema_free(search->own_schema);
    if (search->index != NULL) {
        engine_release(store, search->index);
    }
    if (search_has_failed(&search->error)) {
        search->reply->status = 0;
        buf_clear(&store->page);
        reply_put_error(&store->page, search->error.text);
    } else if (search->reply->status == 0 && store->page.size > store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
}

bool search_may_use(struct search *search, const struct schema_field *field)
{
    if (field->number >= search->complete_fields && search_is_running(search)) {
        engine_fail_unscanned(search->store, search->index, &search->error);
    }
    return search_is_running(search);
}

/* ---- limits ---- */

double search_work_ms(uint64_t work)
{
    return (double)work / (double)SEARCH_WORK_PER_MS;
}

bool search_spend(struct search *search, uint64_t work)
{
    struct store *store = search->store;
    if (!search_is_running(search)) {
        return false;
    }
    const uint64_t spent = store->work.spent - search->work_before + work;
    if (spent <= search->work_max) {
        return spend_work(store, work, search->reply);
    }
    return search_fail(&search->error,
                       "Timeout limit was reached: the query needs more than %u ms; narrow it, or "
                       "raise its TIMEOUT",
                       search->timeout_ms);
}

bool search_reserve(struct search *search, uint64_t size)
{
    if (search->reply->status == 0 && !scratch_fits(search->store, search->scratch_size + size)) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    search->scratch_size += size;
    return search_is_running(search);
}

void search_release(struct search *search, uint64_t size)
{
    search->scratch_size = minus(search->scratch_size, size);
}

void *search_allocate(struct search *search, size_t count, size_t size)
{
    return search_reserve(search, count * size) ? arena_new(&search->arena, count, size) : NULL;
}

/* ---- queries ---- */

/* Hashing the synonyms for each query would take too long, so the catalog's digest names them. */
static bool find_synonyms(struct search *search)
{
    const struct map *map = &search->store->map;
    const uint64_t digest = map_items_digest(map, INDEXES_DATABASE);
    struct search_index *index = search->index;
    const size_t size = catalog_synonyms_size(map, search->name);
    if (search->synonyms != NULL || size == 0) {
        return true;
    }
    if (synonym_table_ref_if(index->synonyms, digest)) {
        search->synonyms = index->synonyms;
    } else if (search_reserve(search, size + synonym_table_memory_for(size))) {
        struct buf room = {0};
        search->synonyms = synonym_table_new(catalog_synonyms(map, search->name, &room), digest);
        buf_done(&room);
        search_release(search, size);
        synonym_table_unref(index->synonyms);
        index->synonyms = synonym_table_ref_if(search->synonyms, digest) ? search->synonyms : NULL;
    }
    return search->synonyms != NULL;
}

bool search_parse(struct search *search, struct query *query, struct slice text,
                  struct query_options *options)
{
    enum { TEXT_COPIES = 3 };
    if (options->dialect == 0) {
        options->dialect = (unsigned)search->store->map.settings[SETTING_SEARCH_DIALECT].number;
    }
    if (search->merge == NULL && !find_synonyms(search)) {
        return false;
    }
    options->synonyms = search->synonyms;
    const uint64_t clauses = least((text.size + options->keys.left) / 2, QUERY_CLAUSES_MAX);
    const uint64_t size = clauses * sizeof(struct clause) +
                          TEXT_COPIES * least(text.size + options->parameters.left, QUERY_SIZE_MAX);
    const bool is_parsed =
        search_reserve(search, size) &&
        query_parse(query, text, options, search->schema, search->analyzer, &search->error);
    search_release(search, size);
    return is_parsed && search_reserve(search, query->arena.memory);
}

bool select_owned(struct search *search, const struct plan *plan, struct id_list *ids)
{
    return plan_select(search, plan, ids) &&
           (!search_has_foreign_documents(search) || ids_keep_owned(search, ids));
}

bool search_match(struct search *search, const struct query *query, bool needs_scores)
{
    search->query = query;
    search->distances = arena_new(&search->arena, query->vector_count, sizeof *search->distances);
    search->query_vector_count = query->vector_count;
    if (query->timeout_ms != 0) {
        search_set_timeout(search, query->timeout_ms);
    }
    const struct plan *plan = plan_new(search, query->root);
    if (plan == NULL ||
        (query->nearest != NULL && !search_may_use(search, query->nearest->field))) {
        return false;
    }
    if (needs_scores && search->part != NULL && search->part->statistics.size == 0 &&
        scores_need_statistics(search, plan)) {
        part_put_statistics(search, plan);
        return false;
    }
    uint64_t work_before = search->store->work.spent;
    bool is_done = query->nearest != NULL ? select_nearest(search, plan)
                                          : select_owned(search, plan, &search->matches);
    search->total = search->matches.count;
    search->hit_count = search->matches.count;
    profile_note_plan(search, plan, work_before);
    if (is_done && needs_scores) {
        work_before = search->store->work.spent;
        is_done = score_matches(search, plan);
        profile_note_stage(search, STAGE_SCORE, work_before, search->total);
    }
    return is_done && search_is_running(search);
}
