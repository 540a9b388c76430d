/* Parses definitions. Whatever a release accepts here, later ones must parse in the same way. */
#include "search/state/definitions/schema.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "search/state/aggregate/key_filter.h"
#include "search/state/definitions/parser.h"
#include "search/state/words.h"

#include <stdlib.h>

static const struct {
    const char *word;
    unsigned flags;
} flag_words[] = {
    {"async", 0}, /* It allows the index to lag, which is never necessary. */
    {"maxtextfields", SCHEMA_MAXTEXTFIELDS},
    {"nofields", SCHEMA_NOFIELDS},
    {"nofreqs", SCHEMA_NOFREQS},
    {"nohl", SCHEMA_NOHL},
    {"nooffsets", SCHEMA_NOOFFSETS | SCHEMA_NOHL},
};

/* ---- options of the index ---- */

static bool take_list(struct schema_parser *parser, const char *option, uint32_t count_max,
                      struct slice **ret_list, size_t *ret_count)
{
    uint32_t count = 0;
    if (!schema_take_integer(parser, option, 0, count_max, &count)) {
        return false;
    }
    struct slice *list = arena_new(&parser->schema->arena, count, sizeof *list);
    for (uint32_t i = 0; i < count; i++) {
        if (!schema_take_text(parser, option, &list[i])) {
            return false;
        }
    }
    *ret_list = list;
    *ret_count = count;
    return true;
}

static bool take_language(struct schema_parser *parser)
{
    const struct slice name = reader_sized(&parser->words);
    if (parser->rejects_chinese && slice_is_word(name, "chinese")) {
        return search_fail(parser->error, "ERR kvapp does not support LANGUAGE chinese. Separate "
                                          "the words with spaces, and omit the option");
    }
    return language_parse(name, &parser->schema->language) ||
           search_fail(parser->error, "Invalid language `%.*s`", SLICE_ARGS(name));
}

static bool take_option(struct schema_parser *parser)
{
    struct schema *schema = parser->schema;
    const struct slice word = reader_sized(&parser->words);
    unsigned choice = 0;
    for (size_t i = 0; i < sizeof flag_words / sizeof flag_words[0]; i++) {
        if (slice_is_word(word, flag_words[i].word)) {
            schema->flags |= flag_words[i].flags;
            return true;
        }
    }
    if (slice_is_word(word, "on")) {
        const bool is_valid = schema_take_choice(parser, "ON", "HASH JSON", &choice);
        schema->key_type = choice == 0 ? TYPE_HASH : TYPE_JSON;
        return is_valid;
    }
    if (slice_is_word(word, "prefix")) {
        return take_list(parser, "PREFIX", SCHEMA_PREFIXES_MAX, &schema->prefixes,
                         &schema->prefix_count);
    }
    if (slice_is_word(word, "stopwords")) {
        schema->flags |= SCHEMA_STOPWORDS;
        return take_list(parser, "STOPWORDS", SCHEMA_STOP_WORDS_MAX, &schema->stop_words,
                         &schema->stop_word_count);
    }
    if (slice_is_word(word, "filter")) {
        return schema_take_text(parser, "FILTER", &schema->filter_text);
    }
    if (slice_is_word(word, "language")) {
        return take_language(parser);
    }
    if (slice_is_word(word, "language_field")) {
        return schema_take_text(parser, "LANGUAGE_FIELD", &schema->language_field.identifier);
    }
    if (slice_is_word(word, "score")) {
        return schema_take_number(parser, "SCORE", 1, &schema->score);
    }
    if (slice_is_word(word, "score_field")) {
        return schema_take_text(parser, "SCORE_FIELD", &schema->score_field.identifier);
    }
    if (slice_is_word(word, "payload_field")) {
        return schema_take_text(parser, "PAYLOAD_FIELD", &schema->payload_field.identifier);
    }
    if (slice_is_word(word, "indexall")) { /* In Redis, it only speeds up the query "*". */
        return schema_take_choice(parser, "INDEXALL", "ENABLE DISABLE", &choice);
    }
    if (slice_is_word(word, "temporary")) {
        return search_fail(parser->error, "ERR kvapp does not support TEMPORARY. Drop the index "
                                          "with FT.DROPINDEX when it is no longer needed");
    }
    return parser->words.failed
               ? search_fail(parser->error, "No schema found")
               : search_fail(parser->error, "Unknown argument `%.*s`", SLICE_ARGS(word));
}

/* ---- the schema ---- */

static bool take_fields(struct schema_parser *parser)
{
    struct schema *schema = parser->schema;
    const size_t count_max = least(reader_count_sized(parser->words) / 2, SCHEMA_FIELDS_MAX);
    schema->fields = arena_new(&schema->arena, count_max, sizeof *schema->fields);
    while (parser->words.left > 0) {
        struct schema_field field = {.number = (uint32_t)schema->field_count};
        if (!schema_take_field(parser, &field)) {
            return false;
        }
        if (schema->field_count == count_max) {
            return search_fail(parser->error, "Schema is limited to %d fields", SCHEMA_FIELDS_MAX);
        }
        if (schema_field_named(schema, field.name) != NULL) {
            return search_fail(parser->error, "Duplicate field in schema - %.*s",
                               SLICE_ARGS(field.name));
        }
        schema->fields[schema->field_count++] = field;
        if (!schema_parse_locator(parser, &schema->fields[field.number].locator)) {
            return false;
        }
    }
    return schema->field_count > 0 || search_fail(parser->error, "Fields arguments are missing");
}

static bool parse(struct schema_parser *parser)
{
    struct schema *schema = parser->schema;
    schema->revision_min = reader_u64(&parser->words);
    schema->flags = schema->revision_min != 0 ? SCHEMA_SKIPINITIALSCAN : 0;
    while (!reader_take_word(&parser->words, "schema")) {
        if (!take_option(parser)) {
            return false;
        }
    }
    if (schema->prefix_count == 0) {
        schema->prefixes = arena_new(&schema->arena, 1, sizeof *schema->prefixes);
        schema->prefixes[schema->prefix_count++] = slice_of_string("");
    }
    if (!take_fields(parser) || !schema_parse_locator(parser, &schema->language_field) ||
        !schema_parse_locator(parser, &schema->score_field) ||
        !schema_parse_locator(parser, &schema->payload_field)) {
        return false;
    }
    if (schema->filter_text.size == 0) {
        return true;
    }
    schema->filter = key_filter_new(schema, parser->error);
    return schema->filter != NULL;
}

static bool size_fits(size_t size, struct search_error *error)
{
    return size <= DEFINITION_SIZE_MAX ||
           search_fail(error, "ERR the definition of an index is limited to %d bytes",
                       DEFINITION_SIZE_MAX);
}

static struct schema *empty_schema(void)
{
    struct schema *schema = memory_new(1, sizeof *schema);
    *schema = (struct schema){.key_type = TYPE_HASH, .language = LANGUAGE_DEFAULT, .score = 1};
    return schema;
}

struct schema *schema_new(struct slice definition, struct search_error *error)
{
    if (!size_fits(definition.size, error)) {
        return NULL;
    }
    struct schema *schema = empty_schema();
    schema->definition = arena_copy(&schema->arena, definition);
    struct schema_parser parser = {schema, reader_of(schema->definition), error, false};
    if (!parse(&parser)) {
        schema_free(schema);
        return NULL;
    }
    return schema;
}

static struct schema *define(struct reader arguments, uint64_t revision, bool rejects_chinese,
                             struct search_error *error)
{
    if (!size_fits(arguments.left, error)) {
        return NULL;
    }
    struct schema_parser parser = {empty_schema(), arguments, error, rejects_chinese};
    struct buf definition = {0};
    buf_put_u64(&definition, 0);
    for (; !search_has_failed(error) && !reader_take_word(&parser.words, "schema");
         arguments = parser.words) {
        if (reader_take_word(&parser.words, "skipinitialscan")) {
            put_u64(definition.data, revision);
        } else if (take_option(&parser)) {
            buf_append(&definition, arguments.at, arguments.left - parser.words.left);
        }
    }
    buf_append(&definition, arguments.at, arguments.left);
    struct schema *schema =
        search_has_failed(error) ? NULL : schema_new(buf_slice(&definition), error);
    schema_free(parser.schema);
    buf_done(&definition);
    return schema;
}

struct schema *schema_define(struct reader arguments, uint64_t revision, struct search_error *error)
{
    return define(arguments, revision, false, error);
}

struct schema *schema_define_older(struct reader arguments, uint64_t revision,
                                   struct search_error *error)
{
    return define(arguments, revision, true, error);
}

/* Whether an extended definition still has a field that starts where the old one has ended. */
static bool keeps_last_field(const struct schema *schema, struct slice extended)
{
    const uint8_t *identifier = schema->fields[schema->field_count - 1].locator.identifier.data;
    struct search_error error = {0};
    struct schema_parser parser = {empty_schema(), reader_of(extended), &error, false};
    (void)reader_bytes(&parser.words,
                       (size_t)(identifier - schema->definition.data) - sizeof(uint32_t));
    (void)schema_take_field(&parser, &(struct schema_field){0});
    schema_free(parser.schema);
    return parser.words.left == extended.size - schema->definition.size;
}

struct schema *schema_extend(const struct schema *schema, struct reader fields,
                             struct search_error *error)
{
    if (!size_fits(fields.left, error)) {
        return NULL;
    }
    struct schema *extended = NULL;
    struct buf definition = {0};
    struct reader old = reader_of(schema->definition);
    (void)reader_u64(&old);
    buf_put_u64(&definition, 0);
    buf_append(&definition, old.at, old.left);
    buf_append(&definition, fields.at, fields.left);
    if (keeps_last_field(schema, buf_slice(&definition))) {
        extended = schema_new(buf_slice(&definition), error);
    } else {
        search_error_set(error,
                         "ERR the first added field is named like an option or a type, which is "
                         "ambiguous after the index's last field. Add another field first");
    }
    buf_done(&definition);
    return extended;
}

void schema_free(struct schema *schema)
{
    if (schema == NULL) {
        return;
    }
    key_filter_free(schema->filter);
    for (size_t i = 0; i < schema->field_count; i++) {
        path_done(&schema->fields[i].locator.path);
    }
    path_done(&schema->language_field.path);
    path_done(&schema->score_field.path);
    path_done(&schema->payload_field.path);
    arena_done(&schema->arena);
    free(schema);
}

const struct schema_field *schema_field_named(const struct schema *schema, struct slice name)
{
    for (size_t i = 0; i < schema->field_count; i++) {
        if (slice_equal(schema->fields[i].name, name)) {
            return &schema->fields[i];
        }
    }
    return NULL;
}

bool schema_has_prefix(const struct schema *schema, struct slice key)
{
    for (size_t i = 0; i < schema->prefix_count; i++) {
        if (slice_has_prefix(key, schema->prefixes[i])) {
            return true;
        }
    }
    return false;
}
