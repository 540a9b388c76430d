/* The start, the limits and the end of a search. */
#include "state/search/execution/search.h"

#include "base/amounts.h"
#include "state/commands/arguments.h"
#include "state/search/execution/plan.h"
#include "state/search/index/hold.h"

#include <stdlib.h>

enum { SEARCH_WORK_PER_MS = 2 * 1000 * 1000 }; /* as WORK_PER_MS, but also with tiny limits */

static void set_timeout(struct search *search, uint32_t timeout_ms)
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
    set_timeout(search, query_timeout_of(store->map.settings[SETTING_SEARCH_TIMEOUT].number));
    return catalog_may_read(store->user, schema, &search->error);
}

bool search_begin(struct search *search, struct store *store, struct slice name,
                  struct reply *reply)
{
    struct catalog_entry entry = {0};
    if (!find_entry(search, store, name, reply, &entry)) {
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

void search_done(struct search *search)
{
    struct store *store = search->store;
    for (size_t i = 0; search->distances != NULL && i < search->query_vector_count; i++) {
        ids_done(search, &search->distances[i].ids);
    }
    ids_done(search, &search->matches);
    free(search->scores);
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

/* ---- limits ---- */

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

bool search_parse(struct search *search, struct query *query, struct slice text,
                  struct query_options *options)
{
    enum { TEXT_COPIES = 3 };
    if (options->dialect == 0) {
        options->dialect = (unsigned)search->store->map.settings[SETTING_SEARCH_DIALECT].number;
    }
    const uint64_t clauses = least((text.size + options->keys.left) / 2, QUERY_CLAUSES_MAX);
    const uint64_t size = clauses * sizeof(struct clause) +
                          TEXT_COPIES * least(text.size + options->parameters.left, QUERY_SIZE_MAX);
    const bool is_parsed =
        search_reserve(search, size) &&
        query_parse(query, text, options, search->schema, search->analyzer, &search->error);
    search_release(search, size);
    return is_parsed && search_reserve(search, query->arena.memory);
}

bool search_match(struct search *search, const struct query *query, bool needs_scores)
{
    search->query = query;
    search->query_vector_count = query->vector_count;
    search->distances = arena_new(&search->arena, query->vector_count, sizeof *search->distances);
    if (query->timeout_ms != 0) {
        set_timeout(search, query->timeout_ms);
    }
    const struct plan *plan = plan_new(search, query->root);
    if (plan == NULL) {
        return false;
    }
    const bool has_matched = query->nearest != NULL ? select_nearest(search, plan)
                                                    : plan_select(search, plan, &search->matches);
    search->total = search->matches.count;
    search->hit_count = search->matches.count;
    return has_matched && (!needs_scores || score_matches(search, plan));
}
