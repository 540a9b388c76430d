#include "tools/indexes/index_commands.h"

#include "search/state/definitions/schema.h"
#include "search/state/definitions/synonyms.h"
#include "search/state/words.h"

bool index_list_next(struct slice *list, struct index_command *ret_command)
{
    if (list->size == 0) {
        return false;
    }
    struct reader rest = reader_of(*list);
    struct index_command command = {.words = reader_sized(&rest)};
    command.arguments = reader_of(command.words);
    command.verb = reader_sized(&command.arguments);
    command.name = reader_sized(&command.arguments);
    *list = slice_of(rest.at, rest.left);
    *ret_command = command;
    return true;
}

bool index_list_find(struct slice list, const struct index_command *wanted,
                     struct index_command *ret_command)
{
    for (struct index_command command; index_list_next(&list, &command);) {
        if (slice_equal(command.verb, wanted->verb) && slice_equal(command.name, wanted->name)) {
            *ret_command = command;
            return true;
        }
    }
    return false;
}

/* Adds a command, and frees its buffer. */
static void add_words(struct buf *list, struct buf *words)
{
    buf_put_sized(list, buf_slice(words));
    buf_done(words);
}

static struct buf begin_words(const char *verb, struct slice name)
{
    struct buf words = {0};
    index_put_word(&words, verb);
    buf_put_sized(&words, name);
    return words;
}

void index_list_add(struct buf *list, const char *verb, struct slice name, struct slice arguments)
{
    struct buf words = begin_words(verb, name);
    buf_append_slice(&words, arguments);
    add_words(list, &words);
}

void index_list_add_alias(struct buf *list, struct slice alias, struct slice index)
{
    struct buf words = begin_words("FT.ALIASUPDATE", alias);
    buf_put_sized(&words, index);
    add_words(list, &words);
}

void index_list_add_removal(struct buf *list, enum catalog_kind kind, struct slice name)
{
    static const char *const verbs[] = {[CATALOG_INDEX] = "FT._DROPINDEXIFX",
                                        [CATALOG_ALIAS] = "FT._ALIASDELIFX",
                                        [CATALOG_SYNONYMS] = "FT._SYNREPLACE"};
    index_list_add(list, verbs[kind], name, slice_of(NULL, 0));
}

void index_list_add_request(struct buf *list, struct response request)
{
    struct buf words = {0};
    while (request.type == '*' && request.text.size > 0) {
        buf_put_sized(&words, response_next(&request).text);
    }
    add_words(list, &words);
}

static bool are_words(struct reader words)
{
    while (words.left > 0 && !words.failed) {
        (void)reader_sized(&words);
    }
    return !words.failed;
}

/* Only FT.ALTER changes a definition, and it appends its fields. */
static bool add_definition(struct buf *list, const struct catalog_entry *entry,
                           size_t previous_size, bool is_streamed)
{
    struct reader added = reader_of(entry->definition);
    (void)reader_bytes(&added, previous_size > 0 ? previous_size : sizeof(uint64_t));
    if (!are_words(added)) {
        return false;
    }
    struct buf words = {0};
    if (previous_size == 0) {
        catalog_put_command(CATALOG_INDEX, entry, is_streamed, &words);
    } else {
        words = begin_words("FT.ALTER", entry->name);
        index_put_word(&words, "SCHEMA");
        index_put_word(&words, "ADD");
        buf_append(&words, added.at, added.left);
    }
    add_words(list, &words);
    return true;
}

/* A streamed record that has revisions comes from FT.SYNUPDATE, so it only adds synonyms. */
static bool add_synonyms(struct buf *list, const struct catalog_entry *entry, size_t previous_size,
                         bool is_streamed)
{
    struct reader rest = reader_of(entry->definition);
    bool only_adds = previous_size > 0;
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        only_adds = only_adds || (is_streamed && synonym.revision_min != 0);
    }
    if (rest.failed) {
        return false;
    }
    struct buf pairs = {0};
    if (only_adds) {
        catalog_list_commands(CATALOG_SYNONYMS, entry, true, list);
    } else {
        synonym_list_put_pairs(entry->definition, &pairs);
        index_list_add_synonyms(list, entry->name, buf_slice(&pairs));
    }
    buf_done(&pairs);
    return true;
}

bool index_list_add_record(struct buf *list, struct slice record, bool is_streamed)
{
    struct reader reader = reader_of(record);
    const struct slice key = reader_sized(&reader);
    const size_t previous_size = reader_u32(&reader);
    const bool is_new = previous_size == 0 && reader.left > 0;
    if (reader.failed || key.size == 0 || (!is_streamed && !is_new) ||
        key.data[0] < CATALOG_INDEX || key.data[0] > CATALOG_SYNONYMS) {
        return false;
    }
    const struct catalog_entry entry = {catalog_name_of(key), slice_of(reader.at, reader.left)};
    if (entry.definition.size == 0) {
        index_list_add_removal(list, (enum catalog_kind)key.data[0], entry.name);
    } else if (key.data[0] == CATALOG_ALIAS) {
        index_list_add_alias(list, entry.name, entry.definition);
    } else if (key.data[0] == CATALOG_SYNONYMS) {
        return add_synonyms(list, &entry, previous_size, is_streamed);
    } else {
        return add_definition(list, &entry, previous_size, is_streamed);
    }
    return true;
}

void index_lose_coverage(struct slice name, struct losses *losses)
{
    if (losses != NULL) {
        (void)losses_add(losses, LOSS_COVERAGE, name,
                         "it or a synonym has SKIPINITIALSCAN, but the copy also covers the older "
                         "keys. Create it again without that option, or after the copy has begun");
    }
}

void index_record_find_loss(struct slice record, struct losses *losses)
{
    struct reader reader = reader_of(record);
    const struct slice key = reader_sized(&reader);
    (void)reader_u32(&reader);
    const uint8_t kind = key.size == 0 ? 0 : key.data[0];
    bool skips = kind == CATALOG_INDEX && reader_u64(&reader) != 0;
    for (struct synonym synonym; kind == CATALOG_SYNONYMS && synonyms_next(&reader, &synonym);) {
        skips = skips || synonym.revision_min != 0;
    }
    if (skips) {
        index_lose_coverage(catalog_name_of(key), losses);
    }
}

struct slice index_command_index(const struct index_command *command)
{
    struct reader arguments = command->arguments;
    return slice_is_one_of(command->verb, "ft.aliasupdate ft.aliasadd ft._aliasaddifnx")
               ? reader_sized(&arguments)
               : command->name;
}

enum catalog_kind index_command_kind(const struct index_command *command)
{
    return index_command_is_alias(command)      ? CATALOG_ALIAS
           : index_command_is_synonyms(command) ? CATALOG_SYNONYMS
                                                : CATALOG_INDEX;
}

const char *index_command_noun(const struct index_command *command)
{
    static const char *const nouns[] = {
        [CATALOG_INDEX] = "index", [CATALOG_ALIAS] = "alias", [CATALOG_SYNONYMS] = "synonym list"};
    return nouns[index_command_kind(command)];
}

void index_command_put_request(const struct index_command *command, struct buf *out)
{
    struct reader words = reader_of(command->words);
    request_begin(out, reader_count_sized(words));
    while (words.left > 0) {
        request_add(out, reader_sized(&words));
    }
}

/* ---- comparing ---- */

/* Compares parsed definitions, because Redis does not keep the words of FT.CREATE. */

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

/* ---- synonyms ---- */

/* Converts between the one FT._SYNREPLACE that a list has for an index, and the forms of Redis. */

void index_list_add_synonyms(struct buf *list, struct slice index, struct slice pairs)
{
    /* Equal synonyms get equal words. Those that exceed a limit stay as they are, and are reported
     * later. */
    struct buf stored = {0};
    struct buf sorted = {0};
    if (synonym_list_from_pairs(reader_of(pairs), &stored, &(struct search_error){0})) {
        synonym_list_put_pairs(buf_slice(&stored), &sorted);
        pairs = buf_slice(&sorted);
    }
    index_list_add(list, "FT._SYNREPLACE", index, pairs);
    buf_done(&stored);
    buf_done(&sorted);
}

void index_list_add_dump(struct buf *list, struct slice index, struct response dump)
{
    struct buf pairs = {0};
    while (dump.type == '*' && dump.text.size > 0) {
        const struct slice term = response_next(&dump).text;
        for (struct response groups = response_next(&dump);
             groups.type == '*' && groups.text.size > 0;) {
            buf_put_sized(&pairs, response_next(&groups).text);
            buf_put_sized(&pairs, term);
        }
    }
    if (pairs.size > 0) {
        index_list_add_synonyms(list, index, buf_slice(&pairs));
    }
    buf_done(&pairs);
}

/* Takes the first request if it is an FT.SYNUPDATE of the index, and appends its pairs. */
static bool take_update(struct response *requests, struct slice index, struct buf *pairs)
{
    struct response rest = *requests;
    struct response request = response_next(&rest);
    if (request.type != '*' || !slice_is_word(response_next(&request).text, "ft.synupdate") ||
        !slice_equal(response_next(&request).text, index)) {
        return false;
    }
    const struct slice group = response_next(&request).text;
    for (bool is_first = true; request.text.size > 0; is_first = false) {
        const struct slice term = response_next(&request).text;
        if (!is_first || !slice_is_word(term, "skipinitialscan")) {
            buf_put_sized(pairs, group);
            buf_put_sized(pairs, term);
        }
    }
    *requests = rest;
    return true;
}

void index_list_add_requests(struct buf *list, struct response requests)
{
    struct buf pairs = {0};
    while (requests.text.size > 0) {
        struct response rest = requests;
        struct response first = response_next(&rest);
        (void)response_next(&first);
        const struct slice name = response_next(&first).text;
        buf_clear(&pairs);
        while (requests.text.size > 0 && take_update(&requests, name, &pairs)) {
        }
        if (pairs.size > 0) {
            index_list_add_synonyms(list, name, buf_slice(&pairs));
        } else {
            index_list_add_request(list, response_next(&requests));
        }
    }
    buf_done(&pairs);
}

void index_list_add_portable(struct buf *list, const struct index_command *command)
{
    struct buf stored = {0};
    if (!index_command_is_synonyms(command)) {
        buf_put_sized(list, command->words);
    } else if (synonym_list_from_pairs(command->arguments, &stored, &(struct search_error){0})) {
        synonym_list_put_commands(buf_slice(&stored), command->name, false, list);
    }
    buf_done(&stored);
}

/* Redis converts all letters to lower case, but kvapp only those of ASCII. */
static bool fold(struct reader pairs, struct buf *stored)
{
    struct buf folded = {0};
    struct buf term = {0};
    while (pairs.left > 0 && !pairs.failed) {
        buf_put_sized(&folded, reader_sized(&pairs));
        buf_clear(&term);
        words_lowercase(reader_sized(&pairs), &term);
        buf_put_sized(&folded, buf_slice(&term));
    }
    const bool is_valid =
        synonym_list_from_pairs(reader_of(buf_slice(&folded)), stored, &(struct search_error){0});
    buf_done(&folded);
    buf_done(&term);
    return is_valid;
}

bool index_synonyms_agree(const struct index_command *first, const struct index_command *second)
{
    struct buf a = {0};
    struct buf b = {0};
    const bool agree = fold(first->arguments, &a) && fold(second->arguments, &b) &&
                       slice_equal(buf_slice(&a), buf_slice(&b));
    buf_done(&a);
    buf_done(&b);
    return agree;
}
