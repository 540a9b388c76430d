/* Checks the options as far as possible without the schema. Lists stay in the arguments. */
#include "search/state/query/request.h"

#include "base/number.h"

#include <inttypes.h>

struct slice option_take_value(const char *name, struct reader *arguments,
                               struct search_error *error)
{
    const struct slice value = reader_sized(arguments);
    if (arguments->failed) {
        search_error_set(error, "Bad arguments for %s: Expected an argument, but none provided",
                         name);
    }
    return value;
}

int64_t option_take_integer(const char *name, int64_t low, int64_t high, struct reader *arguments,
                            struct search_error *error)
{
    int64_t value;
    if (number_parse(option_take_value(name, arguments, error), &value) && value >= low &&
        value <= high) {
        return value;
    }
    search_error_set(error,
                     "Bad arguments for %s: Expected an integer from %" PRId64 " to %" PRId64, name,
                     low, high);
    return low;
}

static struct reader take_values(const char *name, int64_t count, struct reader *arguments,
                                 struct search_error *error)
{
    struct reader list = *arguments;
    for (; count > 0 && !arguments->failed; count--) {
        (void)option_take_value(name, arguments, error);
    }
    list.left = arguments->failed ? 0 : list.left - arguments->left;
    return list;
}

struct reader option_take_list(const char *name, struct reader *arguments,
                               struct search_error *error)
{
    const int64_t count = option_take_integer(name, 0, QUERY_CLAUSES_MAX, arguments, error);
    return take_values(name, count, arguments, error);
}

static void take_parameters(struct query_options *options, struct reader *arguments,
                            struct search_error *error)
{
    if (options->parameters.left > 0) {
        search_error_set(error,
                         "Multiple PARAMS are not allowed. Parameters can be defined only once");
    }
    const int64_t count =
        option_take_integer("PARAMS", 2, INT64_C(2) * QUERY_PARAMETERS_MAX, arguments, error);
    if (count % 2 != 0) {
        search_error_set(error, "Parameters must be specified in PARAM VALUE pairs");
    }
    options->parameters = take_values("PARAMS", count, arguments, error);
}

static enum scorer take_scorer(struct reader *arguments, struct search_error *error)
{
    static const char *const names[] = {
        [SCORER_BM25STD] = "bm25std",
        [SCORER_BM25STD_NORM] = "bm25std.norm",
        [SCORER_BM25STD_TANH] = "bm25std.tanh",
        [SCORER_BM25] = "bm25",
        [SCORER_TFIDF] = "tfidf",
        [SCORER_TFIDF_DOCNORM] = "tfidf.docnorm",
        [SCORER_DISMAX] = "dismax",
        [SCORER_DOCSCORE] = "docscore",
        [SCORER_HAMMING] = "hamming",
    };
    const struct slice name = option_take_value("SCORER", arguments, error);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_is_word(name, names[i])) {
            return (enum scorer)i;
        }
    }
    search_error_set(error, "No such scorer %.*s", SLICE_ARGS(name));
    return SCORER_BM25STD;
}

bool query_options_take(struct query_options *options, struct slice word, struct reader *arguments,
                        struct search_error *error)
{
    if (slice_is_word(word, "dialect")) {
        options->dialect = (unsigned)option_take_integer("DIALECT", 1, 4, arguments, error);
    } else if (slice_is_word(word, "params")) {
        take_parameters(options, arguments, error);
    } else if (slice_is_word(word, "scorer")) {
        options->scorer = take_scorer(arguments, error);
    } else if (slice_is_word(word, "bm25std_tanh_factor")) {
        options->tanh_factor =
            (uint32_t)option_take_integer("BM25STD_TANH_FACTOR", 1, 10000, arguments, error);
    } else if (slice_is_word(word, "payload")) {
        options->payload = option_take_value("PAYLOAD", arguments, error);
    } else if (slice_is_word(word, "timeout")) {
        const int64_t ms = option_take_integer("TIMEOUT", 0, INT64_MAX, arguments, error);
        options->timeout_ms = query_timeout_of(ms);
    } else if (slice_is_word(word, "verbatim")) {
        options->is_verbatim = true;
    } else if (slice_is_word(word, "nostopwords")) {
        options->keeps_stop_words = true;
    } else if (slice_is_word(word, "inorder")) {
        options->in_order = true;
    } else if (slice_is_word(word, "slop")) {
        const int64_t slop = option_take_integer("SLOP", -1, SLOP_UNLIMITED, arguments, error);
        options->has_slop = slop >= 0;
        options->slop = (uint32_t)slop;
    } else if (slice_is_word(word, "language")) {
        const struct slice name = option_take_value("LANGUAGE", arguments, error);
        options->has_language = language_parse(name, &options->language);
        if (!options->has_language) {
            search_error_set(error, "No such language %.*s", SLICE_ARGS(name));
        }
    } else if (slice_is_word(word, "inkeys")) {
        options->has_keys = true;
        options->keys = option_take_list("INKEYS", arguments, error);
    } else if (slice_is_word(word, "infields")) {
        options->fields = option_take_list("INFIELDS", arguments, error);
    } else if (slice_is_word(word, "expander")) { /* Stems and synonyms are always used. */
        const struct slice name = option_take_value("EXPANDER", arguments, error);
        if (!slice_is_one_of(name, "synonym default")) {
            search_error_set(error, "The option EXPANDER %.*s is not supported", SLICE_ARGS(name));
        }
    } else if (slice_is_word(word, "format")) {
        const struct slice name = option_take_value("FORMAT", arguments, error);
        if (!slice_is_word(name, "string")) {
            search_error_set(error, "FORMAT %.*s is not supported; use FORMAT STRING",
                             SLICE_ARGS(name));
        }
    } else {
        return false;
    }
    return true;
}

bool query_options_take_filter(struct query_options *options, struct slice word,
                               struct reader *arguments, struct search_error *error)
{
    const bool is_range = slice_is_word(word, "filter");
    if (!is_range && !slice_is_word(word, "geofilter")) {
        return false;
    }
    if (options->filter_count == QUERY_FILTERS_MAX) {
        search_error_set(
            error, "There are more than %d FILTER and GEOFILTER options; move them into the query",
            QUERY_FILTERS_MAX);
    } else {
        options->filters[options->filter_count++] =
            take_values(is_range ? "FILTER" : "GEOFILTER", is_range ? 3 : 5, arguments, error);
    }
    return true;
}
