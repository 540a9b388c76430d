/*
 * FT.AGGREGATE, FT.HYBRID and FT.CURSOR. A read whose reply lacks room is executed again, so a
 * cursor opens or advances only once its reply is complete. Scripts and transactions may also be
 * executed again, and on another server, so they cannot read cursors.
 */
#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/pause.h"
#include "search/state/aggregate/aggregation.h"
#include "search/state/aggregate/datum.h"
#include "search/state/aggregate/hybrid_request.h"
#include "search/state/ft_commands/answers.h"
#include "search/state/index/engine.h"
#include "search/state/merge/merge.h"
#include "search/state/results/reply_pairs.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

#include <inttypes.h>

enum { FETCHED_ROWS_MAX = VALUE_SIZE_MAX / 8 }; /* so that their ranks fit into an argument */

/* Some rows from the front of a queue. */
struct row_page {
    struct row_position position; /* after them */
    uint64_t count;
};

/* ---- replies ---- */

static void put_empty_array(struct buf *out, const char *name)
{
    reply_put_status(out, name);
    reply_put_many(out, VALUE_ARRAY, 0);
}

static bool has_room(const struct search *search, size_t size)
{
    if (search->store->page.size + size > search->store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    return search->reply->status == 0;
}

static bool put_row(struct search *search, struct slice row)
{
    struct buf *out = &search->store->page;
    if (!has_room(search, row.size) || !search_spend(search, WORK_KEY + row.size)) {
        return false;
    }
    if (is_resp3(search->store)) {
        reply_put_many(out, VALUE_MAP, 2);
        reply_put_status(out, "extra_attributes");
    }
    datum_copy_bytes(buf_extend(out, row.size), row);
    if (is_resp3(search->store)) {
        put_empty_array(out, "values");
    }
    return true;
}

static struct row_page page_of(const struct row_queue *queue, uint64_t count_max)
{
    struct row_page page = {.position = queue->first};
    for (; page.count < count_max && page.position.block != NULL; page.count++) {
        (void)row_queue_next(&page.position);
        pause_point(PAUSE_COMPARE);
    }
    return page;
}

/* Leaves room for the id of a cursor. */
static bool put_rows(struct search *search, const struct row_queue *queue, uint64_t count,
                     uint64_t total)
{
    struct buf *out = &search->store->page;
    if (is_resp3(search->store)) {
        reply_put_many(out, VALUE_MAP, 5);
        put_empty_array(out, "attributes");
        reply_put_status(out, "format");
        reply_put_status(out, "STRING");
        reply_put_status(out, "results");
        reply_put_many(out, VALUE_ARRAY, count);
    } else {
        reply_put_many(out, VALUE_ARRAY, 1 + count);
        reply_put_integer(out, (int64_t)total);
    }
    struct row_position position = queue->first;
    for (uint64_t i = 0; i < count; i++) {
        if (!put_row(search, row_queue_next(&position))) {
            return false;
        }
    }
    if (is_resp3(search->store)) {
        reply_put_status(out, "total_results");
        reply_put_integer(out, (int64_t)total);
        put_empty_array(out, "warning");
    }
    return has_room(search, VALUE_SIZE_SMALL);
}

/* ---- FT.AGGREGATE ---- */

static uint64_t coverage_of(const struct schema *schema)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < schema->prefix_count; i++) {
        hash = hash_bytes_seeded(schema->prefixes[i].data, schema->prefixes[i].size, hash);
    }
    return hash;
}

static struct cursor *new_cursor(struct search *search, const struct aggregate_plan *plan,
                                 struct aggregate_result *result)
{
    struct store *store = search->store;
    struct cursor *cursor =
        cursors_open(store->search->cursors, search->name, &result->rows, &search->error);
    if (cursor == NULL) {
        return NULL;
    }
    cursor->coverage = coverage_of(search->schema);
    cursor->count = plan->cursor_count;
    cursor->idle_ms_max = plan->idle_ms_max;
    if (result->layout.size > 0 && search->merge != NULL) {
        buf_move(&cursor->layout, &result->layout);
    } else if (result->layout.size > 0) {
        cursor_freeze(cursor, &result->layout, &store->map);
    }
    if (store->notes != NULL && store->hold == NULL) {
        cursors_note_script(store->search->cursors, cursor);
    }
    return cursor;
}

/* As in Redis, only a reply with fewer rows than COUNT ends a cursor. */
static void open_cursor(struct search *search, const struct aggregate_plan *plan,
                        struct aggregate_result *result)
{
    struct store *store = search->store;
    const struct row_page page = page_of(&result->rows, plan->cursor_count);
    reply_put_many(&store->page, VALUE_ARRAY, 2);
    if (!put_rows(search, &result->rows, page.count, result->total)) {
        return;
    }
    row_queue_consume(&result->rows, page.position);
    const struct cursor *cursor =
        page.count < plan->cursor_count ? NULL : new_cursor(search, plan, result);
    reply_put_integer(&store->page, cursor == NULL ? 0 : (int64_t)cursor->id);
}

/* A shard keeps the database from which it has sent stubs. */
static void hold_cursor(struct search *search, const struct aggregate_plan *plan,
                        struct aggregate_result *result)
{
    struct cursor *cursor =
        has_room(search, sizeof(uint64_t)) ? new_cursor(search, plan, result) : NULL;
    if (cursor != NULL) {
        cursor->is_held = true;
        cursor->idle_ms_max = CURSOR_SLACK_MS; /* The first fetch follows immediately. */
        search->part->header.cursor = cursor->id;
    }
}

/* Even the first rows may be stubs, so the coordinator continues with FT.CURSOR READ. */
static void open_remote_cursor(struct search *search, const struct aggregate_plan *plan,
                               struct aggregate_result *result)
{
    const struct search_parts *parts = search->merge->parts;
    struct cursor *cursor = new_cursor(search, plan, result);
    if (cursor == NULL) {
        return;
    }
    cursor->remote = memory_new(1, sizeof *cursor->remote);
    cursor->remote->is_unread = true;
    cursor->remote->is_in_use = true;
    cursor->remote->total = result->total;
    for (size_t shard = 0; shard < parts->count; shard++) {
        cursor->remote->held[shard] =
            (struct held_cursor){shard, parts->at[shard].member, parts->at[shard].cursor};
    }
    follow_up_encode(&(struct follow_up){.cursor = cursor->id}, &search->store->page);
}

void answer_aggregate(struct search *search, struct reader *arguments)
{
    const struct slice text = reader_sized(arguments);
    struct aggregate_plan plan = {0};
    struct query query = {0};
    struct aggregate_result result = {0};
    if (aggregate_plan_parse(&plan, *arguments, &search->error) &&
        search_parse(search, &query, text, &plan.options)) {
        /* A stub refers to a key of this server. */
        result.whole_count = search->merge == NULL ? plan.cursor_count : 0;
        result.whole_memory =
            plan.has_cursor ? cursors_copy_room(search->store->search->cursors) : 0;
        const bool is_done = aggregation_run(search, &query, &plan, &result);
        const bool has_rows = is_done && search->part == NULL;
        const bool has_stubs = is_done && result.layout.size > 0;
        if (has_stubs && search->part != NULL) {
            hold_cursor(search, &plan, &result);
        } else if (has_stubs && search->merge != NULL) {
            open_remote_cursor(search, &plan, &result);
        } else if (has_rows && plan.has_cursor) {
            open_cursor(search, &plan, &result);
        } else if (has_rows) {
            (void)put_rows(search, &result.rows, page_of(&result.rows, UINT64_MAX).count,
                           result.total);
        }
    }
    aggregate_result_done(&result);
    query_done(&query);
    arena_done(&plan.arena);
}

static void execute_aggregate(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_aggregate);
}

/* ---- FT.HYBRID ---- */

static bool parse_queries(struct search *search, const struct aggregate_plan *plan,
                          struct query queries[HYBRID_PARTS])
{
    const struct hybrid_request *request = plan->hybrid;
    struct query_options options = plan->options;
    options.dialect = options.dialect < 2 ? 2 : options.dialect;
    if (request->text_options.scorer != SCORER_BM25STD) {
        options.scorer = request->text_options.scorer;
    }
    if (!search_parse(search, &queries[HYBRID_TEXT], request->texts[HYBRID_TEXT], &options)) {
        return false;
    }
    if (queries[HYBRID_TEXT].vector_count > 0) {
        return search_fail(&search->error,
                           "Vector expressions are not allowed in FT.HYBRID SEARCH");
    }
    options.vector = &request->vector;
    return search_parse(search, &queries[HYBRID_VECTOR], request->texts[HYBRID_VECTOR], &options);
}

static void put_hybrid_rows(struct search *search, const struct aggregate_result *result)
{
    struct buf *out = &search->store->page;
    const uint64_t count = page_of(&result->rows, UINT64_MAX).count;
    struct reply_pairs pairs = pairs_begin(out);
    pairs_put_count(&pairs, "total_results", result->total);
    (void)reply_put_many(pairs_add(&pairs, "results"), VALUE_ARRAY, count);
    struct row_position position = result->rows.first;
    for (uint64_t i = 0; i < count; i++) {
        const struct slice row = row_queue_next(&position);
        if (!has_room(search, row.size) || !search_spend(search, WORK_KEY + row.size)) {
            return;
        }
        datum_copy_bytes(buf_extend(out, row.size), row);
    }
    (void)reply_put_many(pairs_add(&pairs, "warnings"), VALUE_ARRAY, 0);
    reply_put_double(pairs_add(&pairs, "execution_time"), search_elapsed_ms(search));
}

/* As in Redis, WITHCURSOR returns a cursor for each query, with its keys and scores. */
static void open_hybrid_cursors(struct search *search, const struct aggregate_plan *plan,
                                const struct query queries[HYBRID_PARTS])
{
    static const char *const names[] = {"SEARCH", "VSIM"};
    const struct hybrid_request plain = {
        .fusion = {FUSION_LINEAR, .weights = {1, 1}, .window = plan->hybrid->fusion.window}};
    const struct aggregate_plan without_steps = {.hybrid = &plain, .has_cursor = true};
    struct aggregate_result results[HYBRID_PARTS] = {0};
    struct cursor *cursors[HYBRID_PARTS] = {0};
    bool is_done = true;
    search_keep_frozen(search); /* The second query needs the index again. */
    for (size_t part = 0; is_done && part < HYBRID_PARTS; part++) {
        const struct query *one[HYBRID_PARTS] = {0};
        one[part] = &queries[part];
        is_done = search_fuse(search, one, &plain.fusion) &&
                  aggregation_run(search, queries, &without_steps, &results[part]);
    }
    struct reply_pairs pairs = pairs_begin(&search->store->page);
    for (size_t part = 0; part < HYBRID_PARTS; part++) {
        cursors[part] = is_done ? new_cursor(search, plan, &results[part]) : NULL;
        is_done = cursors[part] != NULL;
        pairs_put_count(&pairs, names[part], is_done ? cursors[part]->id : 0);
        aggregate_result_done(&results[part]);
    }
}

void answer_hybrid(struct search *search, struct reader *arguments)
{
    struct hybrid_request request;
    struct aggregate_plan plan = {.hybrid = &request};
    struct query queries[HYBRID_PARTS] = {0};
    const struct query *const both[] = {&queries[HYBRID_TEXT], &queries[HYBRID_VECTOR]};
    struct aggregate_result result = {0};
    if (hybrid_request_parse(&request, arguments, &search->error) &&
        aggregate_plan_parse(&plan, *arguments, &search->error) &&
        parse_queries(search, &plan, queries)) {
        if (plan.has_cursor && search->part == NULL) {
            open_hybrid_cursors(search, &plan, queries);
        } else if (search_fuse(search, both, &request.fusion) &&
                   aggregation_run(search, both[HYBRID_TEXT], &plan, &result) &&
                   search->part == NULL) {
            put_hybrid_rows(search, &result);
        }
    }
    aggregate_result_done(&result);
    query_done(&queries[HYBRID_TEXT]);
    query_done(&queries[HYBRID_VECTOR]);
    arena_done(&plan.arena);
    buf_done(&request.vector_options);
}

static void execute_hybrid(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_hybrid);
}

/* ---- FT.CURSOR ---- */

static void read_cursor(struct search *search, struct cursor *cursor, uint64_t count)
{
    struct store *store = search->store;
    struct remote_values *remote = cursor->remote;
    count = remote == NULL ? count : least(count, FETCHED_ROWS_MAX);
    const struct row_page page = page_of(&cursor->rows, count);
    if (remote != NULL && !(remote->is_fetched && remote->asked_count == page.count)) {
        remote_values_forget_fetched(remote);
        remote->asked_count = page.count;
        remote->is_in_use = true;
        aggregation_put_follow_up(search, cursor, page.count);
        return;
    }
    const uint64_t total = remote != NULL && remote->is_unread ? remote->total : page.count;
    const bool has_stubs = cursor->layout.size > 0;
    struct aggregate_result whole = {0};
    reply_put_many(&store->page, VALUE_ARRAY, 2);
    const bool is_put =
        (!has_stubs || aggregation_complete(search, cursor, page.count, &whole)) &&
        put_rows(search, has_stubs ? &whole.rows : &cursor->rows, page.count, total);
    aggregate_result_done(&whole);
    if (!is_put) {
        return;
    }
    reply_put_integer(&store->page, page.count < count ? 0 : (int64_t)cursor->id);
    row_queue_consume(&cursor->rows, page.position);
    cursor->count = count;
    if (remote != NULL) {
        remote->is_unread = false;
        remote->is_in_use = false;
        remote_values_forget_fetched(remote);
    }
    if (page.count < count) {
        cursors_close(store->search->cursors, cursor);
    }
}

/* The user's permissions were checked for the present index, which may have replaced the one that
 * the rows came from. */
static struct cursor *find_cursor(struct search *search, uint64_t id, bool is_held)
{
    struct cursor *cursor = cursors_use(search->store->search->cursors, search->name, id);
    return cursor != NULL && cursor->is_held == is_held &&
                   cursor->coverage == coverage_of(search->schema)
               ? cursor
               : NULL;
}

static void read_held_cursor(struct search *search, struct slice choice)
{
    struct reader ranks = reader_of(choice);
    const bool has_keys = reader_u8(&ranks) == CHOICE_KEYS;
    struct cursor *cursor = has_keys ? find_cursor(search, reader_u64(&ranks), true) : NULL;
    if (cursor == NULL) {
        search_error_set(&search->error,
                         "Cursor not found in a shard. A server keeps its part of a cursor "
                         "until it restarts, or until writes need its memory. Send FT.AGGREGATE "
                         "again");
        return;
    }
    /* This matters only if the coordinator cannot close it. */
    cursor->idle_ms_max = CURSOR_IDLE_MS_MAX + CURSOR_SLACK_MS;
    aggregation_put_held(search, cursor, ranks);
}

static bool use_cursor(struct search *search, bool reads, uint64_t step, struct reader *arguments)
{
    struct search_error *error = &search->error;
    struct cursors *cursors = search->store->search->cursors;
    uint64_t id;
    if (!number_parse_digits(reader_sized(arguments), &id)) {
        return search_fail(error, "Bad cursor ID");
    }
    const bool has_count = reads && reader_take_word(arguments, "count");
    const int64_t count =
        has_count ? option_take_integer("COUNT", 0, INT64_MAX, arguments, error) : 0;
    if (arguments->left > 0 || search_has_failed(error)) {
        return search_fail(error, "ERR syntax error");
    }
    struct cursor *cursor = find_cursor(search, id, false);
    if (cursor == NULL) {
        return search_fail(error,
                           "%s, id: %" PRIu64
                           ". A cursor exists only on the server that has opened it, "
                           "until its last row or MAXIDLE, or until writes need its memory. Send "
                           "FT.AGGREGATE again",
                           reads ? "Cursor not found" : "Cursor does not exist", id);
    }
    if (reads && cursor->remote != NULL && step != SEARCH_MERGE) {
        return search_fail(error,
                           "ERR with shards, a batch cannot read this cursor: send FT.CURSOR "
                           "on its own");
    }
    if (reads) {
        read_cursor(search, cursor, count > 0 ? (uint64_t)count : cursor->count);
    } else {
        cursors_close(cursors, cursor);
        reply_put_ok(&search->store->page);
    }
    return true;
}

static void execute_cursor(struct store *store, struct reader *arguments, struct reply *reply)
{
    const uint64_t step = search_step_of(store->random);
    const struct step_arguments added = search_step_take_arguments(step, arguments);
    const struct slice action = reader_sized(arguments);
    store->random &= SEARCH_PROTOCOL_MASK;
    if (!slice_is_one_of(action, "read del")) {
        (void)fail(store, "ERR Unknown subcommand of FT.CURSOR; use READ or DEL");
        return;
    }
    struct search search = {0};
    const bool has_begun =
        search_begin_without_index(&search, store, reader_sized(arguments), reply);
    if (has_begun && step == SEARCH_CHOSEN) {
        read_held_cursor(&search, added.choice);
    } else if (has_begun) {
        (void)use_cursor(&search, slice_is_word(action, "read"), step, arguments);
    }
    search_done(&search);
}

#define ROW_DEFAULTS .group = "search"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("ft.aggregate"),
     .number = 4800,
     .arity = -3,
     .flags = ROW_READS,
     .traits = READS_INDEX | USES_USER | USES_PROTOCOL,
     .since = "8.0.0",
     .complexity = "O(n log n) for n matches",
     .summary = "Transforms, groups and sorts the documents that match a query",
     .syntax = "index:string query [VERBATIM] [ADDSCORES] [LOAD count identifier...] "
               "[APPLY expression AS name] [FILTER expression] "
               "[GROUPBY count property... [REDUCE function count argument... [AS name]]] "
               "[SORTBY count {property [ASC | DESC]}... [MAX count]] [LIMIT offset count] "
               "[WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] [SCORER scorer] "
               "[TIMEOUT milliseconds] [PARAMS count {name value}...] [DIALECT dialect]",
     .execute = ON_SERVER(execute_aggregate)},
    {.name = WITH_DEFAULTS("ft.cursor"),
     .number = 4801,
     .arity = -4,
     .flags = ROW_READS | ROW_NOSCRIPT | ROW_NO_MULTI,
     .traits = READS_INDEX | READS_CURSOR | USES_USER | USES_PROTOCOL,
     .since = "8.0.0",
     .complexity = "O(n) for n rows",
     .summary = "Returns the next rows of an aggregation, or closes its cursor",
     .syntax = "{READ | DEL} index:string cursor [COUNT count]",
     .execute = ON_SERVER(execute_cursor)},
    {.name = WITH_DEFAULTS("ft.hybrid"),
     .number = 4802,
     .arity = -7,
     .flags = ROW_READS,
     .traits = READS_INDEX | USES_USER | USES_PROTOCOL,
     .since = "8.4.0",
     .complexity = "That of both queries",
     .summary = "Ranks documents by a text query and a vector query together",
     .syntax = "index:string SEARCH query [SCORER scorer] [YIELD_SCORE_AS name] VSIM field vector "
               "[KNN count K k [EF_RUNTIME ef] | RANGE count RADIUS radius [EPSILON epsilon]] "
               "[FILTER query] [YIELD_SCORE_AS name] "
               "[COMBINE {RRF | LINEAR} count [CONSTANT constant] [ALPHA alpha] [BETA beta] "
               "[WINDOW window] [YIELD_SCORE_AS name]] [LOAD count identifier...] "
               "[APPLY expression AS name] [FILTER expression] "
               "[GROUPBY count property... [REDUCE function count argument... [AS name]]] "
               "[SORTBY count {property [ASC | DESC]}...] [LIMIT offset count] "
               "[TIMEOUT milliseconds] [PARAMS count {name value}...]",
     .execute = ON_SERVER(execute_hybrid)},
};

const struct command_rows aggregate_rows = COMMAND_ROWS(rows);
