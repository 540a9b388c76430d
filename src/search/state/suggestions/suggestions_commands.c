/* FT.SUGADD, FT.SUGDEL, FT.SUGGET and FT.SUGLEN. Errors that Redis has, too, have its texts. */
#include "base/number.h"
#include "search/state/suggestions/completion.h"
#include "search/state/suggestions/suggestions_kind.h"
#include "store/commands/call.h"
#include "types/effects/verbatim.h"

enum {
    ADD_OPTIONS_MAX = 3, /* words. Redis, which may be a replica, rejects more. */
    DEFAULT_COUNT = 5,
};

constexpr double TRIM_RATIO = 10;

static bool check_text(struct store *store, struct slice text, const char *noun)
{
    return suggestion_text_fits(text) ||
           fail_with(store, "ERR a %s may have at most %d characters and %d bytes", noun,
                     SUGGESTION_LENGTH_MAX, SUGGESTION_SIZE_MAX);
}

/* ---- FT.SUGADD and FT.SUGDEL ---- */

struct addition {
    struct suggestion suggestion;
    bool is_increment;
};

static bool parse_addition(struct store *store, struct reader *arguments,
                           struct addition *ret_addition)
{
    struct addition addition = {.suggestion.text = reader_sized(arguments)};
    const struct slice score_text = reader_sized(arguments);
    if (reader_count_sized(*arguments) > ADD_OPTIONS_MAX) {
        (void)fail_arity(store);
        return false;
    }
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (slice_is_word(word, "incr")) {
            addition.is_increment = true;
        } else if (!slice_is_word(word, "payload")) {
            return fail_with(store, "ERR Unknown argument `%.*s`", SLICE_ARGS(word));
        } else if (arguments->left == 0) {
            return fail(store, "ERR Invalid payload: Expected an argument, but none provided");
        } else {
            addition.suggestion.payload = reader_sized(arguments);
        }
    }
    double score;
    if (!number_parse_double(score_text, &score)) {
        return fail(store, "ERR invalid score");
    }
    addition.suggestion.score = suggestion_score(score);
    *ret_addition = addition;
    return check_text(store, addition.suggestion.text, "suggestion");
}

static void execute_add(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct addition addition;
    struct collection dictionary;
    if (!parse_addition(store, arguments, &addition) ||
        !open_collection(store, key, TYPE_SUGGESTIONS, &dictionary)) {
        return;
    }
    struct suggestion *new = &addition.suggestion;
    if (new->text.size == 0) { /* Redis ignores it, too. */
        reply_put_integer(&store->page, (int64_t)collection_length(&dictionary));
        return;
    }
    struct suggestion old = {0};
    (void)suggestions_get(&dictionary, new->text, &old);
    if (addition.is_increment) {
        new->score = suggestion_score((double)(old.score + new->score));
    }
    if (new->payload.size == 0) {
        new->payload = old.payload;
    }
    uint64_t reads = 0;
    suggestions_put(&dictionary, new, &reads);
    note_suggestion_work(store, reads, old.payload);
    reply_put_integer(&store->page, (int64_t)collection_length(&dictionary));
    collection_close(&store->map, &dictionary);
}

static void execute_delete(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection dictionary;
    if (!open_collection(store, reader_sized(arguments), TYPE_SUGGESTIONS, &dictionary)) {
        return;
    }
    const struct slice text = reader_sized(arguments);
    struct suggestion old;
    const bool exists = suggestion_text_fits(text) && suggestions_get(&dictionary, text, &old);
    if (exists) {
        uint64_t reads = 0;
        suggestions_remove(&dictionary, text, &reads);
        note_suggestion_work(store, reads, old.payload);
        collection_close(&store->map, &dictionary);
    }
    reply_put_integer(&store->page, exists);
}

/* ---- FT.SUGGET ---- */

struct lookup {
    int64_t count_max;
    bool is_fuzzy;
    bool has_scores;
    bool has_payloads;
    bool is_trimmed;
};

static bool parse_count_max(struct store *store, struct reader *arguments, int64_t *ret_count)
{
    if (arguments->left == 0) {
        return fail(store, "ERR MAX: Expected an argument, but none provided");
    }
    return parse_count(store, reader_sized(arguments), 1, "ERR MAX must be a positive integer",
                       ret_count);
}

static bool parse_lookup(struct store *store, struct reader *arguments, struct lookup *ret_lookup)
{
    struct lookup lookup = {.count_max = DEFAULT_COUNT};
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (!slice_is_one_of(word, "fuzzy max optimize trim withpayloads withscores")) {
            return fail_with(store, "ERR Unrecognized argument: %.*s", SLICE_ARGS(word));
        }
        if (slice_is_word(word, "max") && !parse_count_max(store, arguments, &lookup.count_max)) {
            return false;
        }
        lookup.is_fuzzy |= slice_is_word(word, "fuzzy");
        lookup.has_scores |= slice_is_word(word, "withscores");
        lookup.has_payloads |= slice_is_word(word, "withpayloads");
        lookup.is_trimmed |= slice_is_word(word, "trim");
    }
    *ret_lookup = lookup;
    return true;
}

static void put_match(struct buf *page, const struct lookup *lookup, const struct suggestion *match)
{
    reply_put_bytes(page, match->text);
    if (lookup->has_scores) {
        reply_put_double(page, (double)match->score);
    }
    if (lookup->has_payloads && match->payload.size > 0) {
        reply_put_bytes(page, match->payload);
    } else if (lookup->has_payloads) {
        reply_put_null(page);
    }
}

static void execute_get(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice prefix = reader_sized(arguments);
    struct lookup lookup;
    struct collection dictionary;
    if (!check_text(store, prefix, "prefix") || !parse_lookup(store, arguments, &lookup) ||
        !read_collection(store, key, TYPE_SUGGESTIONS, &dictionary)) {
        return;
    }
    struct completion completion = {.store = store, .reply = reply, .dictionary = &dictionary};
    completion_begin(&completion, prefix, lookup.is_fuzzy);
    const size_t mark = reply_open(store, VALUE_ARRAY);
    int64_t count = 0;
    float best = 0;
    struct suggestion match;
    for (; count < lookup.count_max && !reply_is_too_large(store) &&
           completion_next(&completion, &match);
         count++) {
        best = count == 0 ? match.score : best;
        if (lookup.is_trimmed && best > 0 && (double)match.score < (double)best / TRIM_RATIO) {
            break;
        }
        put_match(&store->page, &lookup, &match);
    }
    reply_close(store, mark, (size_t)count * (1U + lookup.has_scores + lookup.has_payloads));
    completion_done(&completion);
}

/* ---- the rows ---- */

#define ROW_DEFAULTS .group = "suggestion", .categories = "search"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("ft.sugadd"),
     .number = 5401,
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "1.0.0",
     .complexity = "O(log N), N suggestions",
     .summary = "Adds a suggestion to an autocomplete dictionary, or changes its score",
     .syntax = "key string score:double [INCR] [PAYLOAD payload]",
     .execute = ON_SERVER(execute_add),
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("ft.sugdel"),
     .number = 5402,
     .arity = 3,
     .flags = ROW_WRITES,
     .key_uses = {"RW delete"},
     .since = "1.0.0",
     .complexity = "O(log N), N suggestions",
     .summary = "Removes a suggestion from an autocomplete dictionary",
     .syntax = "key string",
     .execute = ON_SERVER(execute_delete),
     .traits = IS_REMOVAL,
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("ft.sugget"),
     .number = 5403,
     .arity = -3,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(M log N), M results and N suggestions",
     .summary = "Returns the best suggestions that begin with a prefix",
     .syntax = "key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max:integer] [TRIM]",
     .execute = ON_SERVER(execute_get)},
    {.name = WITH_DEFAULTS("ft.suglen"),
     .number = 5404,
     .arity = 2,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of suggestions in an autocomplete dictionary",
     .syntax = "key",
     .execute = ON_SERVER(execute_element_count),
     .variant = TYPE_SUGGESTIONS},
};

const struct command_rows suggestion_rows = COMMAND_ROWS(rows);
