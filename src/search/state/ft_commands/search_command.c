/* FT.SEARCH, the commands that take the same arguments, and FT.PROFILE. */
#include "base/amounts.h"
#include "base/pause.h"
#include "search/state/execution/profile.h"
#include "search/state/ft_commands/answers.h"
#include "search/state/query/explain.h"
#include "search/state/results/results.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

enum { OPTION_WORK = 200 };

static bool take_option(struct search_request *request, struct slice word, struct reader *arguments,
                        struct search_error *error)
{
    if (slice_is_word(word, "limit")) {
        request->offset = (uint64_t)option_take_integer("LIMIT", 0, INT64_MAX, arguments, error);
        request->count = (uint64_t)option_take_integer("LIMIT", 0, INT64_MAX, arguments, error);
        if (request->count == 0 && request->offset > 0) {
            search_error_set(error, "The `offset` of the LIMIT must be 0 when `num` is 0");
        }
    } else if (slice_is_word(word, "return")) {
        if (request->returned.left > 0) {
            search_error_set(error, "RETURN may be given only once");
        }
        request->returned = option_take_list("RETURN", arguments, error);
        request->has_content = request->has_content && request->returned.left > 0;
    } else if (slice_is_word(word, "sortby")) {
        if (request->is_sorted) {
            search_error_set(error, "Multiple SORTBY steps are not allowed; use FT.AGGREGATE to "
                                    "sort by several fields");
        }
        request->is_sorted = true;
        request->sort_name = option_take_value("SORTBY", arguments, error);
        request->is_descending =
            !reader_take_word(arguments, "asc") && reader_take_word(arguments, "desc");
    } else if (slice_is_word(word, "nocontent")) {
        request->has_content = false;
    } else if (slice_is_word(word, "withscores")) {
        request->query.shows_scores = true;
    } else if (slice_is_word(word, "withpayloads")) {
        request->has_payloads = true;
    } else if (slice_is_word(word, "withsortkeys")) {
        request->has_sort_keys = true;
    } else {
        /* The total is always exact, even with WITHOUTCOUNT. */
        return query_options_take(&request->query, word, arguments, error) ||
               query_options_take_filter(&request->query, word, arguments, error) ||
               highlight_options_take(&request->highlight, word, arguments, error) ||
               slice_is_one_of(word, "withcount withoutcount");
    }
    return true;
}

static bool take_options(struct search *search, struct search_request *request,
                         struct reader *arguments)
{
    struct search_error *error = &search->error;
    while (arguments->left > 0 && !search_has_failed(error)) {
        const struct slice word = reader_sized(arguments);
        pause_point(OPTION_WORK);
        if (take_option(request, word, arguments, error)) {
            continue;
        }
        if (slice_is_one_of(word, "explainscore withcursor withrawids")) {
            return search_fail(error, "The option %.*s is not supported", SLICE_ARGS(word));
        }
        return search_fail(error, "Unknown argument `%.*s`", SLICE_ARGS(word));
    }
    return !search_has_failed(error);
}

typedef void answer_function(struct search *search, const struct query *query,
                             const struct search_request *request);

static void answer_query(struct search *search, struct reader *arguments, answer_function *answer)
{
    const struct slice text = reader_sized(arguments);
    struct search_request request = {.count = 10, .has_content = true};
    struct query query = {0};
    if (take_options(search, &request, arguments) &&
        search_parse(search, &query, text, &request.query)) {
        answer(search, &query, &request);
    }
    query_done(&query);
}

static void put_lines(struct buf *page, struct slice text)
{
    const size_t count_at = reply_put_many(page, VALUE_ARRAY, 0);
    size_t count = 0;
    for (size_t begin = 0, at = 0; at <= text.size; at++) {
        pause_point(2);
        if (at == text.size || text.data[at] == '\n') {
            reply_put_bytes(page, slice_of(text.data + begin, at - begin));
            begin = at + 1;
            count++;
        }
    }
    reply_set_count(page, count_at, count);
}

static void put_explanation(struct search *search, const struct query *query,
                            void put(struct buf *page, struct slice text))
{
    struct store *store = search->store;
    struct buf text = {0};
    const size_t size_max = least(store->room, QUERY_SIZE_MAX);
    query_explain(query, search->schema, size_max, &text);
    put(&store->page, buf_slice(&text));
    if (text.size > size_max || store->page.size > store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    buf_done(&text);
}

static void on_explain(struct search *search, const struct query *query,
                       const struct search_request *)
{
    put_explanation(search, query, reply_put_bytes);
}

static void on_explain_lines(struct search *search, const struct query *query,
                             const struct search_request *)
{
    put_explanation(search, query, put_lines);
}

static void answer_search(struct search *search, struct reader *arguments)
{
    answer_query(search, arguments, results_put);
}

static void answer_explain(struct search *search, struct reader *arguments)
{
    answer_query(search, arguments,
                 search->store->row->variant != 0 ? on_explain_lines : on_explain);
}

static void answer_profile(struct search *search, struct reader *arguments)
{
    struct buf *out = &search->store->page;
    search_answer *answer = reader_take_word(arguments, "search")      ? answer_search
                            : reader_take_word(arguments, "aggregate") ? answer_aggregate
                            : reader_take_word(arguments, "hybrid")    ? answer_hybrid
                                                                       : NULL;
    profile_begin(search, reader_take_word(arguments, "limited"));
    if (answer == NULL || !reader_take_word(arguments, "query")) {
        search_error_set(&search->error, "ERR the syntax is FT.PROFILE index {SEARCH | AGGREGATE | "
                                         "HYBRID} [LIMITED] QUERY argument...");
        return;
    }
    const bool has_names = is_resp3(search->store);
    (void)reply_put_many(out, has_names ? VALUE_MAP : VALUE_ARRAY, 2);
    if (has_names) {
        reply_put_status(out, "Results");
    }
    answer(search, arguments);
    if (has_names) {
        reply_put_status(out, "Profile");
    }
    profile_put(search);
}

static void execute_search(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_search);
}

static void execute_explain(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute_here(store, arguments, reply, answer_explain);
}

static void execute_profile(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_profile);
}

#define ROW_DEFAULTS .group = "search"
#define LIKE_EXPLAIN                                                                               \
    .arity = -3, .flags = ROW_READS, .traits = READS_INDEX | USES_USER | USES_PROTOCOL,            \
    .complexity = "O(N) for N clauses",                                                            \
    .syntax = "index:string query [PARAMS count {name value}...] [DIALECT dialect]",               \
    .execute = ON_SERVER(execute_explain)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("ft.explain"),
     .number = 4701,
     .since = "8.0.0",
     .summary = "Shows how a query is parsed",
     LIKE_EXPLAIN},
    {.name = WITH_DEFAULTS("ft.explaincli"),
     .number = 4702,
     .since = "8.0.0",
     .summary = "Shows how a query is parsed, as an array of lines",
     .variant = 1,
     LIKE_EXPLAIN},
    {.name = WITH_DEFAULTS("ft.profile"),
     .number = 4703,
     .arity = -5,
     .flags = ROW_READS,
     .traits = READS_INDEX | USES_USER | USES_PROTOCOL,
     .since = "8.0.0",
     .complexity = "That of the query",
     .summary = "Executes a query, and shows the matches and the work of each clause",
     .syntax = "index:string {SEARCH | AGGREGATE | HYBRID} [LIMITED] QUERY query [argument...]",
     .execute = ON_SERVER(execute_profile)},
    {.name = WITH_DEFAULTS("ft.search"),
     .number = 4700,
     .arity = -3,
     .flags = ROW_READS,
     .traits = READS_INDEX | USES_USER | USES_PROTOCOL,
     .since = "8.0.0",
     .complexity = "O(N) for N matches",
     .summary = "Returns the documents of an index that match a query",
     .syntax =
         "index:string query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES] [WITHPAYLOADS] "
         "[WITHSORTKEYS] [FILTER field min max] [GEOFILTER field longitude latitude radius unit] "
         "[INKEYS count document...] [INFIELDS count field...] [RETURN count identifier...] "
         "[SUMMARIZE [FIELDS count field...] [FRAGS count] [LEN length] [SEPARATOR separator]] "
         "[HIGHLIGHT [FIELDS count field...] [TAGS open close]] [SLOP slop] [INORDER] [LANGUAGE "
         "language] [SCORER scorer] [SORTBY field [ASC | DESC]] [LIMIT offset count] [TIMEOUT "
         "milliseconds] [PARAMS count {name value}...] [DIALECT dialect]",
     .execute = ON_SERVER(execute_search)},
};

const struct command_rows search_rows = COMMAND_ROWS(rows);
