/* Reads fields and the values of options. The errors begin as those of Redis do. */
#include "search/state/definitions/parser.h"

#include "base/number.h"
#include "store/users/selector.h"

bool schema_take_text(struct schema_parser *parser, const char *option, struct slice *ret_text)
{
    *ret_text = reader_sized(&parser->words);
    return !parser->words.failed ||
           search_fail(parser->error, "Bad arguments for %s: a value is missing", option);
}

bool schema_take_integer(struct schema_parser *parser, const char *option, uint32_t low,
                         uint32_t high, uint32_t *ret_number)
{
    double number; /* Some client libraries write an integer as 16.0. */
    if (!number_parse_double(reader_sized(&parser->words), &number) || number < low ||
        number > high || number > (uint32_t)number) {
        return search_fail(parser->error, "Bad arguments for %s: expected an integer from %u to %u",
                           option, low, high);
    }
    *ret_number = (uint32_t)number;
    return true;
}

bool schema_take_number(struct schema_parser *parser, const char *option, double high,
                        double *ret_number)
{
    double number;
    if (!number_parse_double(reader_sized(&parser->words), &number) || number < 0 ||
        number > high) {
        return search_fail(parser->error, "Bad arguments for %s: expected a number from 0 to %.0f",
                           option, high);
    }
    *ret_number = number;
    return true;
}

bool schema_take_choice(struct schema_parser *parser, const char *option, const char *choices,
                        unsigned *ret_choice)
{
    const struct slice word = reader_sized(&parser->words);
    const char *rest = choices;
    struct slice choice;
    for (unsigned i = 0; slice_next_word(&rest, &choice); i++) {
        if (access_is_same_word(word, choice)) {
            *ret_choice = i;
            return true;
        }
    }
    return search_fail(parser->error, "Bad arguments for %s: expected one of %s, but got `%.*s`",
                       option, choices, SLICE_ARGS(word));
}

bool schema_parse_locator(struct schema_parser *parser, struct locator *locator)
{
    if (parser->schema->key_type != TYPE_JSON || locator->identifier.size == 0) {
        return true;
    }
    const bool is_valid = path_parse(&locator->path, locator->identifier);
    parser->schema->has_patterns |= locator->path.pattern_count > 0;
    return is_valid || search_fail(parser->error, "Invalid JSONPath '%.*s': %s",
                                   SLICE_ARGS(locator->identifier), locator->path.error);
}

/* ---- fields ---- */

/*
 * Parses one field of a schema:
 *
 *     identifier [AS name] type {option of the type} {SORTABLE [UNF] │ NOINDEX}
 *
 * Nothing separates fields, and a field may be named like an option or a type. A word in the order
 * above is an option, as in Redis. An option out of that order is accepted too, unless it can be
 * the start of the next field.
 */

enum { WEIGHT_MAX = 1000 * 1000, EPSILON_MAX = 1000 * 1000, VECTOR_WORDS_MAX = 64 };

enum {
    FOR_TAG = 1 << FIELD_TAG,
    FOR_TEXT = 1 << FIELD_TEXT,
    FOR_SCALARS = FOR_TAG | FOR_TEXT | 1 << FIELD_NUMERIC | 1 << FIELD_GEO,
    FOR_ALL = FOR_SCALARS | 1 << FIELD_VECTOR,
    LAST_FLAGS = FIELD_SORTABLE | FIELD_NOINDEX,
};

static const struct {
    const char *word;
    unsigned flag;
    unsigned types;
} flag_words[] = {
    {"casesensitive", FIELD_CASESENSITIVE, FOR_TAG},
    {"indexempty", FIELD_INDEXEMPTY, FOR_TAG | FOR_TEXT},
    {"indexmissing", FIELD_INDEXMISSING, FOR_ALL},
    {"noindex", FIELD_NOINDEX, FOR_SCALARS},
    {"nostem", FIELD_NOSTEM, FOR_TEXT},
    {"sortable", FIELD_SORTABLE, FOR_SCALARS},
    {"unf", FIELD_UNF, FOR_SCALARS},
    {"withsuffixtrie", FIELD_WITHSUFFIXTRIE, FOR_TAG | FOR_TEXT},
};

/* ---- vectors ---- */

static bool take_vector_tuning(struct schema_parser *parser, struct vector_options *vector)
{
    const struct slice name = reader_sized(&parser->words);
    if (slice_is_one_of(name, "initial_cap block_size")) {
        uint32_t unused; /* These are only hints for allocation. */
        return schema_take_integer(parser, "INITIAL_CAP or BLOCK_SIZE", 0, UINT32_MAX, &unused);
    }
    if (vector->has_graph && slice_is_word(name, "m")) {
        return schema_take_integer(parser, "M", 2, VECTOR_M_MAX, &vector->m);
    }
    if (vector->has_graph && slice_is_word(name, "ef_construction")) {
        return schema_take_integer(parser, "EF_CONSTRUCTION", 1, VECTOR_EF_MAX,
                                   &vector->ef_construction);
    }
    if (vector->has_graph && slice_is_word(name, "ef_runtime")) {
        return schema_take_integer(parser, "EF_RUNTIME", 1, VECTOR_EF_MAX, &vector->ef_runtime);
    }
    if (vector->has_graph && slice_is_word(name, "epsilon")) {
        return schema_take_number(parser, "EPSILON", EPSILON_MAX, &vector->epsilon);
    }
    return search_fail(parser->error, "Bad arguments for algorithm %s: %.*s",
                       vector->has_graph ? "HNSW" : "FLAT", SLICE_ARGS(name));
}

static bool take_vector_parameters(struct schema_parser *parser, uint32_t count,
                                   struct vector_options *vector)
{
    enum { MISSING = 100 };
    unsigned type = MISSING;
    unsigned metric = MISSING;
    for (uint32_t i = 0; i < count && !search_has_failed(parser->error); i++) {
        if (reader_take_word(&parser->words, "type")) {
            (void)schema_take_choice(parser, "TYPE", VECTOR_TYPE_NAMES, &type);
        } else if (reader_take_word(&parser->words, "distance_metric")) {
            (void)schema_take_choice(parser, "DISTANCE_METRIC", VECTOR_METRIC_NAMES, &metric);
        } else if (reader_take_word(&parser->words, "dim")) {
            (void)schema_take_integer(parser, "DIM", 1, VECTOR_DIMENSIONS_MAX, &vector->dimensions);
        } else {
            (void)take_vector_tuning(parser, vector);
        }
    }
    if (type == MISSING || metric == MISSING || vector->dimensions == 0) {
        return search_fail(parser->error, "Missing mandatory parameter: a VECTOR field needs TYPE, "
                                          "DIM and DISTANCE_METRIC");
    }
    vector->type = (enum vector_type)type;
    vector->metric = (enum vector_metric)metric;
    return !search_has_failed(parser->error);
}

static bool take_vector(struct schema_parser *parser, struct vector_options *vector)
{
    unsigned algorithm = 0;
    uint32_t count = 0;
    if (reader_take_word(&parser->words, "svs-vamana")) {
        return search_fail(parser->error, "ERR kvapp does not support SVS-VAMANA. Use HNSW");
    }
    if (!schema_take_choice(parser, "vector similarity algorithm", "FLAT HNSW", &algorithm) ||
        !schema_take_integer(parser, "the number of vector parameters", 0, VECTOR_WORDS_MAX,
                             &count)) {
        return false;
    }
    if (count % 2 != 0 || count > reader_count_sized(parser->words)) {
        return search_fail(parser->error, "Bad number of arguments for vector similarity index: "
                                          "count both the names and the values");
    }
    *vector = (struct vector_options){
        .has_graph = algorithm == 1, .m = 16, .ef_construction = 200, .epsilon = 0.01};
    return take_vector_parameters(parser, count / 2, vector);
}

/* ---- options ---- */

static bool may_start_field(struct reader words)
{
    (void)reader_sized(&words);
    return slice_is_one_of(reader_sized(&words), "as tag numeric text geo vector geoshape");
}

static bool is_in_order(const struct schema_field *field, unsigned flag)
{
    return flag == FIELD_UNF ? (field->flags & FIELD_SORTABLE) != 0
                             : (flag & LAST_FLAGS) != 0 || (field->flags & LAST_FLAGS) == 0;
}

static bool take_separator(struct schema_parser *parser, struct schema_field *field)
{
    const struct slice text = reader_sized(&parser->words);
    if (text.size != 1) {
        return search_fail(parser->error, "Tag separator must be a single character. Got `%.*s`",
                           SLICE_ARGS(text));
    }
    field->separator = text.data[0];
    return true;
}

/* Returns false after the field's last option, or with an error. */
static bool take_option(struct schema_parser *parser, struct schema_field *field)
{
    const bool is_ambiguous = may_start_field(parser->words);
    for (size_t i = 0; i < sizeof flag_words / sizeof flag_words[0]; i++) {
        if ((flag_words[i].types >> field->type & 1) != 0 &&
            (!is_ambiguous || is_in_order(field, flag_words[i].flag)) &&
            reader_take_word(&parser->words, flag_words[i].word)) {
            field->flags |= flag_words[i].flag;
            return true;
        }
    }
    if (is_ambiguous) {
        return false;
    }
    if (field->type == FIELD_TEXT && reader_take_word(&parser->words, "weight")) {
        return schema_take_number(parser, "WEIGHT", WEIGHT_MAX, &field->weight);
    }
    if (field->type == FIELD_TEXT && reader_take_word(&parser->words, "phonetic")) {
        return search_fail(parser->error, "ERR kvapp does not support PHONETIC. Use a fuzzy query, "
                                          "such as %%word%%");
    }
    return field->type == FIELD_TAG && reader_take_word(&parser->words, "separator") &&
           take_separator(parser, field);
}

static bool take_type(struct schema_parser *parser, struct schema_field *field)
{
    static const char *const names[] = {[FIELD_TAG] = "tag",
                                        [FIELD_NUMERIC] = "numeric",
                                        [FIELD_TEXT] = "text",
                                        [FIELD_GEO] = "geo",
                                        [FIELD_VECTOR] = "vector"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (reader_take_word(&parser->words, names[i])) {
            field->type = (enum field_type)i;
            return field->type != FIELD_VECTOR || take_vector(parser, &field->vector);
        }
    }
    if (reader_take_word(&parser->words, "geoshape")) {
        return search_fail(parser->error,
                           "ERR kvapp does not support GEOSHAPE. Use GEO for points");
    }
    return search_fail(parser->error, "Invalid field type for field `%.*s`",
                       SLICE_ARGS(field->name));
}

bool schema_take_field(struct schema_parser *parser, struct schema_field *field)
{
    const bool is_json = parser->schema->key_type == TYPE_JSON;
    field->name = field->locator.identifier = reader_sized(&parser->words);
    if (reader_take_word(&parser->words, "as") && !schema_take_text(parser, "AS", &field->name)) {
        return false;
    }
    if (field->name.size == 0 || field->locator.identifier.size == 0) {
        return search_fail(parser->error, "ERR the name of a field must not be empty");
    }
    if (!take_type(parser, field)) {
        return false;
    }
    field->weight = 1;
    field->separator = field->type == FIELD_TAG && !is_json ? ',' : 0;
    while (take_option(parser, field)) {
    }
    if ((field->flags & FIELD_NOINDEX) != 0 && (field->flags & FIELD_INDEXMISSING) != 0) {
        return search_fail(parser->error,
                           "Field `%.*s` cannot be defined with both `NOINDEX` and `INDEXMISSING`",
                           SLICE_ARGS(field->name));
    }
    /* Redis never normalizes these values for sorting. */
    if ((field->flags & FIELD_SORTABLE) != 0 &&
        (is_json || field->type == FIELD_NUMERIC || (field->flags & FIELD_CASESENSITIVE) != 0)) {
        field->flags |= FIELD_UNF;
    }
    return !search_has_failed(parser->error);
}
