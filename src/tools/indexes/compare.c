/* Compares parsed definitions, because Redis does not keep the words of FT.CREATE. */
#include "tools/indexes/index_commands.h"

#include "search/state/definitions/schema.h"
#include "search/state/definitions/synonym_list.h"
#include "search/state/words.h"

bool index_command_is_supported(const struct index_command *command, struct search_error *error)
{
    struct buf list = {0};
    if (index_command_is_synonyms(command)) {
        (void)synonym_list_from_pairs(command->arguments, &list, error);
    } else if (slice_is_one_of(command->verb, "ft.create ft._createifnx")) {
        schema_free(schema_define(command->arguments, 0, error));
    }
    buf_done(&list);
    return !search_has_failed(error);
}

static bool fields_agree(const struct schema_field *a, const struct schema_field *b)
{
    return slice_equal(a->locator.identifier, b->locator.identifier) &&
           slice_equal(a->name, b->name) && a->type == b->type && a->flags == b->flags &&
           a->separator == b->separator && (float)a->weight == (float)b->weight &&
           a->vector.type == b->vector.type && a->vector.metric == b->vector.metric &&
           a->vector.dimensions == b->vector.dimensions &&
           a->vector.has_graph == b->vector.has_graph && a->vector.m == b->vector.m &&
           a->vector.ef_construction == b->vector.ef_construction;
}

/* Redis keeps stop words in lower case, and in its own order. */
static bool has_stop_words_of(const struct schema *schema, const struct schema *other)
{
    struct buf wanted = {0};
    struct buf word = {0};
    bool is_found = true;
    for (size_t i = 0; is_found && i < other->stop_word_count; i++) {
        buf_clear(&wanted);
        words_lowercase(other->stop_words[i], &wanted);
        is_found = false;
        for (size_t j = 0; !is_found && j < schema->stop_word_count; j++) {
            buf_clear(&word);
            words_lowercase(schema->stop_words[j], &word);
            is_found = slice_equal(buf_slice(&word), buf_slice(&wanted));
        }
    }
    buf_done(&wanted);
    buf_done(&word);
    return is_found;
}

static bool schemas_agree(const struct schema *a, const struct schema *b)
{
    const unsigned ignored = SCHEMA_MAXTEXTFIELDS; /* Redis sets it when it needs it. */
    bool agree = a->key_type == b->key_type && (a->flags | ignored) == (b->flags | ignored) &&
                 a->prefix_count == b->prefix_count && a->field_count == b->field_count &&
                 slice_equal(a->filter_text, b->filter_text) && a->language == b->language &&
                 (float)a->score == (float)b->score &&
                 slice_equal(a->language_field.identifier, b->language_field.identifier) &&
                 slice_equal(a->score_field.identifier, b->score_field.identifier) &&
                 slice_equal(a->payload_field.identifier, b->payload_field.identifier);
    for (size_t i = 0; agree && i < a->prefix_count; i++) {
        agree = slice_equal(a->prefixes[i], b->prefixes[i]);
    }
    for (size_t i = 0; agree && i < a->field_count; i++) {
        agree = fields_agree(&a->fields[i], &b->fields[i]);
    }
    return agree && has_stop_words_of(a, b) && has_stop_words_of(b, a);
}

bool index_commands_agree(const struct index_command *first, const struct index_command *second)
{
    if (index_command_is_alias(first)) {
        return slice_equal(first->words, second->words);
    }
    if (index_command_is_synonyms(first)) {
        return index_synonyms_agree(first, second);
    }
    struct schema *a = schema_define(first->arguments, 0, &(struct search_error){0});
    struct schema *b = schema_define(second->arguments, 0, &(struct search_error){0});
    const bool agree = a != NULL && b != NULL && schemas_agree(a, b);
    schema_free(a);
    schema_free(b);
    return agree;
}
