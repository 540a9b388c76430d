/* Reading a source counts neither as a keyspace hit nor as a use of the key. */
#include "search/state/source.h"

#include "base/amounts.h"
#include "store/commands/operations.h"
#include "store/values/expiry.h"
#include "store/values/string_value.h"
#include "types/json/printer.h"

enum { FIELD_WORK = 200, PRINTED_BYTE_WORK = 12, FEW_FIELDS_MAX = 16 };

void source_init(struct source *source, struct store *store, struct reply *reply)
{
    *source = (struct source){.matcher = {.store = store, .reply = reply}};
}

void source_done(struct source *source)
{
    buf_done(&source->text);
}

bool source_open(struct source *source, enum value_type type, struct slice key)
{
    const struct map *map = &source->matcher.store->map;
    const struct item *item = map_find_stored(map, 0, key, &source->item);
    /* Unlike map_is_expired, this accepts the keys of another shard, so that the contents of an
     * index do not depend on when it has read them: search/state/merge/foreign_documents.h. */
    if (item == NULL || (item->facts.expires_ms != 0 && map_is_past(map, item->facts.expires_ms)) ||
        (item->type & ITEM_TYPE) != type) {
        return false;
    }
    source->key = item->key;
    source->matcher.error = NULL;
    source->is_null = false;
    source->matcher.document.collection = collection_of_item(item, map_expiry_time(map));
    source->matcher.root = type == TYPE_JSON ? document_root(&source->matcher.document) : NULL;
    return true;
}

bool source_match(struct source *source, const struct locator *locator, struct match_sink *sink)
{
    source->matcher.path = locator->path;
    return matcher_run(&source->matcher, sink);
}

bool locator_init(struct locator *locator, const struct schema *schema, struct slice name)
{
    const struct schema_field *field = schema_field_named(schema, name);
    *locator = (struct locator){.identifier = field != NULL ? field->locator.identifier : name};
    if (schema->key_type != TYPE_JSON) {
        return true;
    }
    return (field != NULL || slice_has_prefix(name, slice_of_string("$"))) &&
           path_parse(&locator->path, locator->identifier);
}

bool locator_check(const struct locator *locator, struct search_error *error)
{
    struct path path = locator->path;
    uint64_t work = 0;
    return path.error != NULL || path_check_patterns(&path, REGEX_UNICODE, &work) ||
           search_fail(error, "Invalid JSONPath '%.*s': %s", SLICE_ARGS(locator->identifier),
                       path.error);
}

bool locators_check(const struct schema *schema, struct search_error *error)
{
    for (size_t i = 0; i < schema->field_count; i++) {
        if (!locator_check(&schema->fields[i].locator, error)) {
            return false;
        }
    }
    return locator_check(&schema->language_field, error) &&
           locator_check(&schema->score_field, error) &&
           locator_check(&schema->payload_field, error);
}

/* ---- values as text ---- */

static bool spend(struct source *source, uint64_t work)
{
    source->matcher.document.work += work;
    return matcher_spend(&source->matcher);
}

static bool fail_too_large(struct source *source)
{
    source->matcher.reply->status = KV_ERR_REPLY_TOO_LARGE;
    return false;
}

static bool field_text(struct source *source, const struct element *field, struct slice *ret_text)
{
    const size_t size = element_value_size(field_value(field));
    if (field->is_large && size > source->matcher.store->room) {
        return fail_too_large(source);
    }
    *ret_text = element_value_flatten(field_value(field), &source->text);
    return spend(source, size);
}

struct text_sink {
    struct match_sink sink;
    struct source *source;
    enum source_form form;
    uint64_t count;
    struct slice text;
};

static bool on_match(struct match_sink *sink, const uint8_t *value)
{
    struct text_sink *to = CONTAINER_OF(sink, struct text_sink, sink);
    struct source *source = to->source;
    const size_t before = source->text.size;
    to->count++;
    source->is_null = to->form == SOURCE_FIRST && packed_type(value) == IS_NULL;
    if (to->form == SOURCE_ALL) {
        buf_put_u8(&source->text, to->count == 1 ? '[' : ',');
    } else if (packed_type(value) == IS_STRING) {
        to->text = packed_content(value);
        source->matcher.document.work += to->text.size;
        return false;
    } else if (packed_type(value) == IS_BOOLEAN) {
        to->text = slice_of_string(*value == PACKED_TRUE ? "1" : "0");
        return false;
    }
    const size_t room = minus(source->matcher.store->room, before);
    if (!print_json(&source->matcher.document, value, room, &source->text)) {
        return fail_too_large(source);
    }
    to->text = buf_slice(&source->text);
    return spend(source, PRINTED_BYTE_WORK * (source->text.size - before)) &&
           to->form == SOURCE_ALL;
}

bool source_text(struct source *source, const struct locator *locator, enum source_form form,
                 struct slice *ret_text)
{
    if (source->matcher.root == NULL) {
        struct element field;
        return spend(source, FIELD_WORK) &&
               field_find(source_collection(source), locator->identifier, &field) &&
               field_text(source, &field, ret_text);
    }
    struct text_sink to = {.sink.on_match = on_match, .source = source, .form = form};
    buf_clear(&source->text);
    const bool is_complete = source_match(source, locator, &to.sink);
    if (source->matcher.error == too_many_matches_error) {
        source->matcher.reply->status = KV_ERR_TOO_MUCH_WORK;
    }
    if (!is_complete || to.count == 0) {
        return false;
    }
    if (form == SOURCE_ALL) {
        buf_put_u8(&source->text, ']');
        to.text = buf_slice(&source->text);
    }
    *ret_text = to.text;
    return true;
}

/* Whether one of the first `count` fields of the schema reads this hash field. */
static bool is_among(const struct schema *schema, size_t count, struct slice name)
{
    for (size_t i = 0; i < count; i++) {
        if (slice_equal(schema->fields[i].locator.identifier, name)) {
            return true;
        }
    }
    return false;
}

/* Decodes a hash of at most FEW_FIELDS_MAX fields once, instead of searching it for each field. */
static void each_of_few_fields(struct source *source, const struct schema *schema, size_t count,
                               source_field_function *on_field, void *context)
{
    const struct collection *hash = source_collection(source);
    struct element fields[FEW_FIELDS_MAX];
    struct elements_place place;
    unsigned pending = 0; /* a bit for each of `fields` */
    elements_seek(&hash->elements, 0, &place);
    for (size_t i = 0; i < count && elements_next(&hash->elements, &place, &fields[i]); i++) {
        pending |= (unsigned)field_exists(hash, &fields[i]) << i;
    }
    source->matcher.document.work += count * (FIELD_WORK + 10 * schema->field_count);
    /* The last round takes the fields that are not in the schema. */
    for (size_t round = 0; pending != 0; round++) {
        const struct slice *name =
            round < schema->field_count ? &schema->fields[round].locator.identifier : NULL;
        for (unsigned bits = pending; bits != 0; bits &= bits - 1) {
            const int i = __builtin_ctz(bits);
            if (name != NULL &&
                (name->size != fields[i].key.size || !slice_equal(*name, fields[i].key))) {
                continue;
            }
            struct slice text;
            if (!field_text(source, &fields[i], &text) || !on_field(context, fields[i].key, text)) {
                return;
            }
            pending &= ~(1U << i);
        }
    }
}

void source_each_field(struct source *source, const struct schema *schema, enum source_form form,
                       source_field_function *on_field, void *context)
{
    struct slice text;
    if (schema->key_type == TYPE_JSON) {
        const struct locator root = {.identifier = slice_of_string("$")};
        if (source_text(source, &root, form, &text)) {
            (void)on_field(context, root.identifier, text);
        }
        return;
    }
    const struct collection *hash = source_collection(source);
    uint64_t left = collection_length(hash);
    if (left <= FEW_FIELDS_MAX) {
        each_of_few_fields(source, schema, left, on_field, context);
        return;
    }
    for (size_t i = 0; i < schema->field_count; i++) {
        const struct locator *locator = &schema->fields[i].locator;
        if (!source_text(source, locator, form, &text) ||
            is_among(schema, i, locator->identifier)) {
            continue;
        }
        if (!on_field(context, locator->identifier, text) || --left == 0) {
            return;
        }
    }
    struct elements_place place;
    struct element field;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &field) &&
           spend(source, FIELD_WORK + 10 * schema->field_count)) {
        if (field_exists(hash, &field) && !is_among(schema, schema->field_count, field.key) &&
            (!field_text(source, &field, &text) || !on_field(context, field.key, text))) {
            return;
        }
    }
}
