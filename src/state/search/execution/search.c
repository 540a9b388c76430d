/* The limits of a search, and access to its hits. */
#include "state/search/execution/search.h"

#include "base/amounts.h"
#include "state/commands/arguments.h"
#include "state/search/execution/plan.h"
#include "state/search/index/engine.h"
#include "state/search/index/record.h"

#include <stdlib.h>

enum {
    SEARCH_WORK_PER_MS = 2 * 1000 * 1000, /* as WORK_PER_MS, but also with tiny limits */
    OPEN_WORK = 2000,
    PREFETCHED_HITS = 10,
};

static void set_timeout(struct search *search, uint32_t timeout_ms)
{
    search->timeout_ms = timeout_ms;
    search->work_max = (uint64_t)timeout_ms * SEARCH_WORK_PER_MS;
    if (search->store->notes == NULL) {
        search->work_max = least(search->work_max, search->store->search->blocking_work);
    }
}

/* Errors about the state of an index reveal its size, so the permissions come first. */
static void check_permissions_first(struct search *search, const struct catalog_entry *entry)
{
    struct search_error error = {0};
    struct schema *schema = schema_new(entry->definition, &error);
    if (!catalog_may_read(search->store, schema, &error)) {
        search->error = error;
        search->store->awaits_index = false;
    }
    schema_free(schema);
}

static bool begin(struct search *search, struct store *store, struct slice name,
                  struct reply *reply, bool must_be_current)
{
    *search = (struct search){.store = store, .reply = reply};
    source_init(&search->source, store, reply);
    struct catalog_entry entry;
    if (store->search == NULL) {
        return search_fail(&search->error, "ERR a search cannot be part of this kind of request");
    }
    if (!catalog_require(&store->map, name, &search->error, &entry)) {
        return false;
    }
    search->index = engine_acquire(store, &entry, must_be_current, &search->error);
    if (search->index == NULL) {
        check_permissions_first(search, &entry);
        return false;
    }
    search->name = search->index->name;
    search->schema = search->index->schema;
    search->analyzer = search->index->analyzer;
    search->work_before = store->work.spent;
    const int64_t timeout_ms = store->map.settings[SETTING_SEARCH_TIMEOUT].number;
    set_timeout(search, timeout_ms == 0 ? UINT32_MAX : (uint32_t)timeout_ms);
    return catalog_may_read(store, search->schema, &search->error);
}

bool search_begin(struct search *search, struct store *store, struct slice name,
                  struct reply *reply)
{
    return begin(search, store, name, reply, true);
}

bool search_begin_incomplete(struct search *search, struct store *store, struct slice name,
                             struct reply *reply)
{
    return begin(search, store, name, reply, false);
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
    if (search->index != NULL) {
        engine_release(store->search, search->index);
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
    store->search->is_slow = spent <= (uint64_t)search->timeout_ms * SEARCH_WORK_PER_MS;
    store->awaits_index = store->search->is_slow;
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

/* ---- hits ---- */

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

static size_t position_of(const struct search *search, size_t hit)
{
    return search->order == NULL ? hit : search->order[hit];
}

static uint32_t id_of(const struct search *search, size_t hit)
{
    return search->matches.at[position_of(search, hit)];
}

struct slice search_hit_key(const struct search *search, size_t hit)
{
    return record_key(record_at(search->index, id_of(search, hit)));
}

double search_hit_score(const struct search *search, size_t hit)
{
    return search->scores == NULL ? 0 : search->scores[position_of(search, hit)];
}

bool search_hit_distance(const struct search *search, size_t hit,
                         const struct vector_clause *vector, double *ret_distance)
{
    const struct distances *distances = distances_of(search, vector);
    const uint32_t id = id_of(search, hit);
    const size_t position = ids_seek(&distances->ids, 0, id);
    if (position == distances->ids.count || distances->ids.at[position] != id) {
        return false;
    }
    *ret_distance = distances->at[position];
    return true;
}

double search_hit_number(const struct search *search, size_t hit, const struct schema_field *field)
{
    return search->index->fields[field->number].column[id_of(search, hit)];
}

bool search_open_document(struct search *search, uint32_t id)
{
    const struct slice key = record_key(record_at(search->index, id));
    return search_spend(search, OPEN_WORK) &&
           (source_open(&search->source, search->schema->key_type, key) ||
            search_fail(&search->error, "ERR the index has a key that does not exist"));
}

void search_prefetch(const struct search *search, const uint32_t ids[], size_t count)
{
    struct slice keys[PREFETCH_MAX];
    if (count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        keys[i] = record_key(record_at(search->index, ids[i]));
        __builtin_prefetch(keys[i].data);
    }
    elements_prefetch(&search->store->map.databases[0].items.elements, keys, count);
}

/* Hits are opened in order, so the cache misses of the next few can overlap. */
static void prefetch_hits(const struct search *search, size_t first)
{
    uint32_t ids[PREFETCHED_HITS] = {0};
    const size_t end = search->order == NULL ? search->matches.count : search->hit_count;
    const size_t count = least(minus(end, first), PREFETCHED_HITS);
    for (size_t i = 0; i < count; i++) {
        ids[i] = id_of(search, first + i);
    }
    search_prefetch(search, ids, count);
}

bool search_open_hit(struct search *search, size_t hit)
{
    if (hit % PREFETCHED_HITS == 0) {
        prefetch_hits(search, hit);
    }
    return search_open_document(search, id_of(search, hit));
}
