/*
 * Reads the index definitions that RediSearch 2.0 to 8.10 store in an RDB file. Unlike FT.INFO,
 * they include aliases and all options, and belong to the same moment as the keys.
 *
 *     data     when it was saved │ count │ indexes
 *     index    name │ flags │ count │ fields │ rule │ [stop words] │ [synonyms] │ timeout │ aliases
 *     field    name │ has a path │ [path] │ type │ flags │ sorting slot │ options of the type
 *     synonyms count │ for each term: the term │ count │ the names of its groups
 *
 * Options that kvapp lacks are passed on, so that the parser of definitions names them.
 */
#include "tools/indexes/index_commands.h"

#include "base/decimal.h"
#include "base/double_bits.h"
#include "search/state/definitions/synonyms.h"
#include "types/rdb/format.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

/* Versions of the encoding, named after the field that each added. */
enum {
    VERSION_FIRST = 17,
    VERSION_PATHS = 18,
    VERSION_BLOB_SIZE = 20,
    VERSION_MULTIPLE_VECTORS = 21,
    VERSION_COORDINATES = 23,
    VERSION_INDEXALL = 24,
    VERSION_EPSILON = 25, /* and no more hints for allocation */
    VERSION_RERANK = 27,
    VERSION_LAST = 27,
};

enum { HAS_STOP_WORDS = 0x8, HAS_SYNONYMS = 0x100, SKIPS_INITIAL_SCAN = 0x1000 };
enum { TEXT = 1, NUMERIC = 2, GEO = 4, TAG = 8, VECTOR = 16, GEOSHAPE = 32 };
enum { FLAT, HNSW, TIERED, VAMANA };

struct flag_word {
    uint64_t bit;
    const char *word;
};

static const char languages[] =
    "english arabic basque catalan chinese danish dutch finnish french german greek hindi "
    "hungarian italian indonesian irish lithuanian nepali norwegian portuguese romanian russian "
    "spanish swedish tamil turkish armenian serbian yiddish tagalog malay";

/* ---- values ---- */

static void require(struct reader *data, bool condition)
{
    data->failed = data->failed || !condition;
}

static uint64_t take_number(struct reader *data)
{
    require(data, reader_u8(data) == RDB_MODULE_UNSIGNED);
    return data->failed ? 0 : reader_u64(data);
}

static void skip_numbers(struct reader *data, size_t count)
{
    for (; count > 0; count--) {
        (void)take_number(data);
    }
}

/* Bounds a loop by the size of the data. */
static uint64_t take_count(struct reader *data)
{
    const uint64_t count = take_number(data);
    require(data, count <= data->left);
    return data->failed ? 0 : count;
}

static double take_double(struct reader *data)
{
    require(data, reader_u8(data) == RDB_MODULE_DOUBLE);
    const double number = double_from_bits(reader_u64(data));
    require(data, isfinite(number));
    return data->failed ? 0 : number;
}

/* Most strings are stored with a terminating NUL. */
static struct slice take_text(struct reader *data)
{
    require(data, reader_u8(data) == RDB_MODULE_STRING);
    struct slice text = reader_sized(data);
    text.size -= text.size > 0 && text.data[text.size - 1] == '\0';
    return text;
}

static void put_text(struct buf *words, const char *option, struct slice text)
{
    index_put_word(words, option);
    buf_put_sized(words, text);
}

static void put_number(struct buf *words, const char *option, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    put_text(words, option, slice_of_string(text));
}

static void put_double(struct buf *words, const char *option, double number)
{
    uint8_t text[DECIMAL_TEXT_SIZE_MAX];
    put_text(words, option, slice_of(text, decimal_format(number, text)));
}

static void put_flags(struct buf *words, uint64_t flags, const struct flag_word *table)
{
    for (; table->word != NULL; table++) {
        if ((flags & table->bit) != 0) {
            index_put_word(words, table->word);
        }
    }
}

/* Takes a number that selects one of the words in `choices`. */
static void copy_choice(struct reader *data, const char *option, const char *choices,
                        struct buf *words)
{
    struct slice rest = slice_of_string(choices);
    for (uint64_t skipped = take_number(data); skipped > 0 && rest.size > 0; skipped--) {
        (void)text_split(&rest, ' ');
    }
    put_text(words, option, rest.size > 0 ? text_split(&rest, ' ') : slice_of_string("unknown"));
}

static void copy_list(struct reader *data, const char *option, struct buf *words)
{
    uint64_t count = take_count(data);
    put_number(words, option, count);
    for (; count > 0; count--) {
        buf_put_sized(words, take_text(data));
    }
}

/* ---- fields ---- */

static void copy_graph(struct reader *data, unsigned version, struct buf *words)
{
    enum { EF_RUNTIME_DEFAULT = 10 }; /* of Redis. kvapp has its own. */
    skip_numbers(data, version < VERSION_EPSILON);
    put_number(words, "M", take_number(data));
    put_number(words, "EF_CONSTRUCTION", take_number(data));
    const uint64_t ef_runtime = take_number(data);
    if (ef_runtime != EF_RUNTIME_DEFAULT) {
        put_number(words, "EF_RUNTIME", ef_runtime);
    }
    const double epsilon = version >= VERSION_EPSILON ? take_double(data) : 0;
    if (epsilon > 0) {
        put_double(words, "EPSILON", epsilon);
    }
    skip_numbers(data, version >= VERSION_RERANK);
}

static void copy_vector(struct reader *data, unsigned version, struct buf *words)
{
    enum { VAMANA_PARAMETERS = 5, FLAT_HINTS = 2 };
    struct buf parameters = {0};
    skip_numbers(data, version >= VERSION_BLOB_SIZE);
    uint64_t algorithm = take_number(data);
    if (algorithm == TIERED) {
        algorithm = take_number(data);
        skip_numbers(data, 1); /* a threshold for background work */
    }
    copy_choice(data, "TYPE", "FLOAT32 FLOAT64 BFLOAT16 FLOAT16 INT8 UINT8", &parameters);
    put_number(&parameters, "DIM", take_number(data));
    copy_choice(data, "DISTANCE_METRIC", "L2 IP COSINE", &parameters);
    skip_numbers(data, version >= VERSION_MULTIPLE_VECTORS);
    if (algorithm == HNSW) {
        copy_graph(data, version, &parameters);
    } else if (algorithm == VAMANA) {
        skip_numbers(data, VAMANA_PARAMETERS);
        (void)take_double(data);
    } else {
        require(data, algorithm == FLAT);
        skip_numbers(data, version < VERSION_EPSILON ? FLAT_HINTS : 0);
    }
    put_number(words,
               algorithm == HNSW   ? "HNSW"
               : algorithm == FLAT ? "FLAT"
                                   : "SVS-VAMANA",
               reader_count_sized(reader_of(buf_slice(&parameters))));
    buf_append_slice(words, buf_slice(&parameters));
    buf_done(&parameters);
}

static void copy_tag(struct reader *data, struct buf *words)
{
    if ((take_number(data) & 1) != 0) {
        index_put_word(words, "CASESENSITIVE");
    }
    const struct slice separator = take_text(data);
    if (separator.size > 0) {
        put_text(words, "SEPARATOR", separator);
    }
}

static void copy_field(struct reader *data, unsigned version, struct buf *words)
{
    static const struct flag_word types[] = {
        {TEXT, "TEXT"},     {NUMERIC, "NUMERIC"},   {GEO, "GEO"}, {TAG, "TAG"},
        {VECTOR, "VECTOR"}, {GEOSHAPE, "GEOSHAPE"}, {0, NULL}};
    static const struct flag_word options[] = {
        {0x2, "NOSTEM"},       {0x8, "PHONETIC"},       {0x40, "WITHSUFFIXTRIE"},
        {0x100, "INDEXEMPTY"}, {0x200, "INDEXMISSING"}, {0x1, "SORTABLE"},
        {0x20, "UNF"},         {0x4, "NOINDEX"},        {0, NULL}};
    const struct slice name = take_text(data);
    buf_put_sized(words,
                  version >= VERSION_PATHS && take_number(data) != 0 ? take_text(data) : name);
    put_text(words, "AS", name);
    const uint64_t type = take_number(data);
    const uint64_t flags = take_number(data);
    skip_numbers(data, 1);
    put_flags(words, type, types);
    if (type == TEXT) {
        skip_numbers(data, 1); /* the field's id */
        put_double(words, "WEIGHT", take_double(data));
    } else if (type == TAG) {
        copy_tag(data, words);
    } else if (type == VECTOR) {
        copy_vector(data, version, words);
    } else if (type == GEOSHAPE) {
        skip_numbers(data, version >= VERSION_COORDINATES);
    } else {
        require(data, type == NUMERIC || type == GEO);
    }
    put_flags(words, flags, options);
}

/* ---- indexes ---- */

static void copy_rule(struct reader *data, unsigned version, struct buf *words)
{
    static const char *const optional[] = {"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD",
                                           "PAYLOAD_FIELD"};
    put_text(words, "ON", take_text(data));
    copy_list(data, "PREFIX", words);
    for (size_t i = 0; i < sizeof optional / sizeof optional[0]; i++) {
        if (take_number(data) != 0) {
            put_text(words, optional[i], take_text(data));
        }
    }
    put_double(words, "SCORE", take_double(data));
    copy_choice(data, "LANGUAGE", languages, words);
    skip_numbers(data, version >= VERSION_INDEXALL);
}

static void add_synonyms(struct reader *data, struct slice index, struct buf *list)
{
    struct buf pairs = {0};
    for (uint64_t terms = take_count(data); terms > 0 && !data->failed; terms--) {
        const struct slice term = take_text(data);
        for (uint64_t groups = take_count(data); groups > 0 && !data->failed; groups--) {
            const struct slice group = take_text(data);
            /* A term is repeated for each group. More pairs would be refused anyway. */
            if (pairs.size <= SYNONYM_LIST_SIZE_MAX) {
                buf_put_sized(&pairs, group);
                buf_put_sized(&pairs, term);
            }
        }
    }
    if (pairs.size > 0) {
        index_list_add_synonyms(list, index, buf_slice(&pairs));
    }
    buf_done(&pairs);
}

static void add_index(struct reader *data, unsigned version, struct buf *list,
                      struct losses *losses)
{
    static const struct flag_word if_set[] = {
        {0x80, "MAXTEXTFIELDS"}, {0x200, "TEMPORARY"}, {0, NULL}};
    static const struct flag_word if_clear[] = {
        {0x1, "NOOFFSETS"}, {0x2, "NOFIELDS"}, {0x10, "NOFREQS"}, {0x40, "NOHL"}, {0, NULL}};
    const struct slice name = take_text(data);
    const uint64_t flags = take_number(data);
    struct buf fields = {0};
    struct buf words = {0};
    for (uint64_t count = take_count(data); count > 0 && !data->failed; count--) {
        copy_field(data, version, &fields);
    }
    copy_rule(data, version, &words);
    put_flags(&words, flags, if_set);
    put_flags(&words, ~flags, if_clear);
    if ((flags & HAS_STOP_WORDS) != 0) {
        copy_list(data, "STOPWORDS", &words);
    }
    index_put_word(&words, "SCHEMA");
    buf_append_slice(&words, buf_slice(&fields));
    index_list_add(list, "FT.CREATE", name, buf_slice(&words));
    buf_done(&fields);
    buf_done(&words);
    if ((flags & SKIPS_INITIAL_SCAN) != 0 && !data->failed) {
        index_lose_coverage(name, losses);
    }
    if ((flags & HAS_SYNONYMS) != 0) {
        add_synonyms(data, name, list);
    }
    skip_numbers(data, 1);
    for (uint64_t count = take_count(data); count > 0 && !data->failed; count--) {
        index_list_add_alias(list, take_text(data), name);
    }
}

bool index_list_add_rdb(struct buf *list, unsigned version, struct slice fields,
                        struct losses *losses)
{
    const size_t size_before = list->size;
    struct reader data = reader_of(fields);
    skip_numbers(&data, 1);
    uint64_t count = take_count(&data);
    require(&data, count == 0 || (version >= VERSION_FIRST && version <= VERSION_LAST));
    for (; count > 0 && !data.failed; count--) {
        add_index(&data, version, list, losses);
    }
    require(&data, data.left == 0);
    list->size = data.failed ? size_before : list->size;
    return !data.failed;
}
