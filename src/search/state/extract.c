/* A hash field has one value. In JSON, each match of the path is a value, and so is each element of
 * a matching array. */
#include "search/state/extract.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "search/state/aggregate/key_filter.h"
#include "search/state/words.h"
#include "store/values/expiry.h"
#include "store/values/string_value.h"
#include "types/sorted_set/geo/points.h"

#include <math.h>
#include <stdlib.h>

enum {
    VALUES_SIZE_MAX = 64 * 1024 * 1024, /* of the indexed values of one document */
    VALUE_OVERHEAD = 32,
    VALUE_WORK = 200,
    COMPONENT_WORK = 20,
    QUOTED_SIZE_MAX = 64,
};

struct extractor {
    struct match_sink sink;
    struct extraction *out;
    struct source *source;
    const struct schema_field *field;
    bool has_match;
    uint64_t size; /* of the values so far */
};

/* Counts a value of `size` bytes, of which `copied` need memory. */
static bool admit(struct extractor *extractor, size_t size, size_t copied)
{
    struct extraction *out = extractor->out;
    struct matcher *matcher = &extractor->source->matcher;
    extractor->size += VALUE_OVERHEAD + size;
    if (extractor->size > VALUES_SIZE_MAX) {
        return search_fail(&out->error, "The indexed values of the key exceed %d MiB",
                           VALUES_SIZE_MAX >> 20);
    }
    const uint64_t memory = out->copies.memory + 2 * (copied + out->count * sizeof *out->values);
    if (!scratch_fits(matcher->store, memory)) {
        matcher->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    matcher->document.work += VALUE_WORK + size / 4;
    return matcher_spend(matcher);
}

static bool add(struct extractor *extractor, struct field_value value)
{
    struct extraction *out = extractor->out;
    out->values = memory_make_room(out->values, out->count, &out->capacity, sizeof value);
    value.field = extractor->field->number;
    out->values[out->count++] = value;
    return true;
}

static bool fail_value(struct extractor *extractor, const char *what, struct slice text)
{
    text.size = least(text.size, QUOTED_SIZE_MAX);
    return search_fail(&extractor->out->error, "Invalid %s value: '%.*s'", what, SLICE_ARGS(text));
}

static bool parse_number(struct slice text, double *ret_number)
{
    return text.size > 0 && number_parse_double_loosely(text, ret_number) && !isnan(*ret_number);
}

/* Parses "longitude,latitude". A space may replace or follow the comma. */
static bool add_position(struct extractor *extractor, struct slice text)
{
    size_t at = 0;
    while (at < least(text.size, FLOAT_TEXT_SIZE_MAX) && text.data[at] != ',' &&
           text.data[at] != ' ') {
        at++;
    }
    struct geo_point point;
    if (at == text.size || !parse_number(slice_of(text.data, at), &point.longitude) ||
        !parse_number(slice_of(text.data + at + 1, text.size - at - 1), &point.latitude) ||
        !geo_point_is_valid(&point)) {
        return fail_value(extractor, "geo", text);
    }
    return add(extractor, (struct field_value){.position = {point.longitude, point.latitude}});
}

static bool add_blob(struct extractor *extractor, struct slice blob)
{
    const struct vector_options *options = &extractor->field->vector;
    if (blob.size != vector_size(options)) {
        return search_fail(&extractor->out->error,
                           "Could not add vector with blob size %zu (expected size %zu)", blob.size,
                           vector_size(options));
    }
    if (!extractor->out->trusts_vectors && !vector_is_valid(options, blob)) {
        return search_fail(&extractor->out->error, "The vector contains NaN or infinity");
    }
    return add(extractor, (struct field_value){.bytes = blob});
}

static bool add_string(struct extractor *extractor, struct slice text)
{
    double number;
    switch (extractor->field->type) {
    case FIELD_NUMERIC:
        if (!parse_number(text, &number)) {
            return fail_value(extractor, "numeric", text);
        }
        return add(extractor, (struct field_value){.number = exact_of_text(text, number)});
    case FIELD_GEO:
        return add_position(extractor, text);
    case FIELD_VECTOR:
        return add_blob(extractor, text);
    default:
        return add(extractor, (struct field_value){.bytes = text});
    }
}

static void read_hash_field(struct extractor *extractor)
{
    struct source *source = extractor->source;
    struct element field;
    if (!field_find(source_collection(source), extractor->field->locator.identifier, &field)) {
        return;
    }
    extractor->has_match = true;
    const size_t size = element_value_size(field_value(&field));
    if (admit(extractor, size, field.is_large ? size : 0)) {
        const struct slice text = element_value_flatten(field_value(&field), &source->text);
        (void)add_string(extractor,
                         field.is_large ? arena_copy(&extractor->out->copies, text) : text);
    }
}

/* ---- JSON ---- */

static bool fail_type(struct extractor *extractor)
{
    static const char *const expected[] = {
        [FIELD_TAG] = "a string or a boolean",
        [FIELD_NUMERIC] = "a number",
        [FIELD_TEXT] = "a string",
        [FIELD_GEO] = "a string",
        [FIELD_VECTOR] = "an array of numbers that fit its TYPE",
    };
    return search_fail(&extractor->out->error, "Invalid JSON type: the field `%.*s` needs %s",
                       SLICE_ARGS(extractor->field->name), expected[extractor->field->type]);
}

static bool add_json_scalar(struct extractor *extractor, const uint8_t *value)
{
    const enum field_type type = extractor->field->type;
    const bool is_string = packed_type(value) == IS_STRING;
    if (!admit(extractor, is_string ? packed_content(value).size : 0, 0)) {
        return false;
    }
    if (is_string && type != FIELD_NUMERIC && type != FIELD_VECTOR) {
        return add_string(extractor, packed_content(value));
    }
    if (packed_is_number(value) && type == FIELD_NUMERIC) {
        return add(extractor, (struct field_value){.number = exact_of_json(value)});
    }
    if (packed_type(value) == IS_BOOLEAN && type == FIELD_TAG) {
        return add_string(extractor, slice_of_string(*value == PACKED_TRUE ? "true" : "false"));
    }
    return packed_type(value) == IS_NULL || fail_type(extractor);
}

static bool add_json_vector(struct extractor *extractor, struct children *children)
{
    const struct vector_options *options = &extractor->field->vector;
    const size_t size = vector_size(options);
    children->document->work += (uint64_t)COMPONENT_WORK * options->dimensions;
    if (!admit(extractor, size, size)) {
        return false;
    }
    uint8_t *blob = arena_new(&extractor->out->copies, size, 1);
    struct child child;
    size_t count = 0;
    for (; count < options->dimensions && children_next(children, &child); count++) {
        if (!packed_is_number(child.value) ||
            !vector_set(options->type, blob, count, packed_double_of(child.value))) {
            return fail_type(extractor);
        }
    }
    if (count < options->dimensions || children_next(children, &child)) {
        return search_fail(&extractor->out->error, "Invalid vector length. Expected %u, got %zu",
                           options->dimensions,
                           (size_t)container_length(children->document, children->container));
    }
    return add_blob(extractor, slice_of(blob, size));
}

static bool on_match(struct match_sink *sink, const uint8_t *value)
{
    struct extractor *extractor = CONTAINER_OF(sink, struct extractor, sink);
    extractor->has_match = true;
    if (packed_type(value) != IS_ARRAY) {
        return add_json_scalar(extractor, value);
    }
    struct children children;
    children_begin(&children, &extractor->source->matcher.document, value, 0);
    if (extractor->field->type == FIELD_VECTOR) {
        return add_json_vector(extractor, &children);
    }
    for (struct child child; children_next(&children, &child);) {
        if (!add_json_scalar(extractor, child.value)) {
            return false;
        }
    }
    return true;
}

/* ---- documents ---- */

static struct extractor begin(struct extraction *extraction, struct source *source)
{
    arena_done(&extraction->copies);
    extraction->count = 0;
    extraction->error.text[0] = '\0';
    return (struct extractor){.sink.on_match = on_match, .out = extraction, .source = source};
}

static bool read_field(struct extractor *extractor, const struct schema_field *field)
{
    struct matcher *matcher = &extractor->source->matcher;
    extractor->field = field;
    extractor->has_match = false;
    extractor->out->failed_field = field->number;
    matcher->document.work += VALUE_WORK;
    if (matcher->root == NULL) {
        read_hash_field(extractor);
    } else if (!source_match(extractor->source, &field->locator, &extractor->sink) &&
               matcher->error != NULL) {
        search_error_set(&extractor->out->error, "%s",
                         matcher->error == too_many_matches_error
                             ? "The path has too many matches"
                             : "The path has an invalid regular expression");
    }
    return matcher_spend(matcher) && !search_has_failed(&extractor->out->error);
}

bool extract_field(struct extraction *extraction, struct source *source,
                   const struct schema_field *field)
{
    struct extractor extractor = begin(extraction, source);
    return read_field(&extractor, field);
}

bool extract_vectors(struct extraction *extraction, struct source *source,
                     const struct schema *schema, struct slice key)
{
    struct extractor extractor = begin(extraction, source);
    bool is_open = false;
    for (size_t i = 0; i < schema->field_count; i++) {
        if (schema->fields[i].type == FIELD_VECTOR) {
            is_open = is_open || source_open(source, schema->key_type, key);
            if (!is_open || !read_field(&extractor, &schema->fields[i])) {
                return false;
            }
        }
    }
    return true;
}

bool extract_sort_text(struct extraction *extraction, struct source *source,
                       const struct schema_field *field, struct slice *ret_text)
{
    struct schema_field as_tag = *field;
    as_tag.type = FIELD_TAG;
    if (!extract_field(extraction, source, &as_tag) || extraction->count == 0) {
        return false;
    }
    *ret_text = extraction->values[0].bytes;
    return true;
}

/* Finds the next expiry. Returns false if all fields of a hash have expired. */
static bool find_expiry(struct extraction *extraction, struct source *source)
{
    struct item item = source->item;
    bool has_field = true;
    if (item.fields_ms != 0 && map_is_past(&source->matcher.store->map, item.fields_ms)) {
        const struct collection *hash = source_collection(source);
        struct elements_place place;
        has_field = false;
        item.fields_ms = UINT64_MAX;
        elements_seek(&hash->elements, 0, &place);
        for (struct element field; elements_next(&hash->elements, &place, &field);) {
            source->matcher.document.work += WORK_ELEMENT_READ;
            pause_point(PAUSE_COMPARE);
            has_field = has_field || field_exists(hash, &field);
            if (field.expires_ms > hash->expired_ms) {
                item.fields_ms = least(item.fields_ms, field.expires_ms);
            }
        }
    }
    extraction->expires_ms = item_earliest(&item);
    return has_field;
}

/* Returns the value of LANGUAGE_FIELD or SCORE_FIELD, or NULL if it is absent or invalid. */
static const struct field_value *read_setting(struct extraction *extraction, struct source *source,
                                              const struct locator *locator, enum field_type type)
{
    if (locator->identifier.size == 0) {
        return NULL;
    }
    const struct schema_field field = {
        .locator = *locator, .name = locator->identifier, .type = type};
    const bool is_valid = extract_field(extraction, source, &field);
    return is_valid && extraction->count > 0 ? extraction->values : NULL;
}

enum extract_result extract_document(struct extraction *extraction, struct source *source,
                                     const struct schema *schema, struct slice key)
{
    extraction->expires_ms = UINT64_MAX;
    if (!schema_has_prefix(schema, key) || !source_open(source, schema->key_type, key) ||
        source->item.facts.modify < schema->revision_min || !find_expiry(extraction, source) ||
        (schema->filter != NULL &&
         !key_filter_accepts(schema->filter, source, extraction->rounds_integers))) {
        return EXTRACT_NOT_COVERED;
    }
    const struct field_value *value =
        read_setting(extraction, source, &schema->language_field, FIELD_TEXT);
    if (value == NULL || !language_parse(value->bytes, &extraction->language)) {
        extraction->language = schema->language;
    }
    value = read_setting(extraction, source, &schema->score_field, FIELD_NUMERIC);
    extraction->score =
        value != NULL && fabs(value->number.nearest) < 1e38 ? value->number.nearest : schema->score;

    struct extractor extractor = begin(extraction, source);
    for (size_t i = 0; i < schema->field_count; i++) {
        if (!read_field(&extractor, &schema->fields[i])) {
            return EXTRACT_INVALID;
        }
        if (!extractor.has_match && (schema->fields[i].flags & FIELD_INDEXMISSING) != 0) {
            (void)add(&extractor, (struct field_value){.is_missing = true});
        }
    }
    return EXTRACT_DOCUMENT;
}

void extraction_done(struct extraction *extraction)
{
    free(extraction->values);
    arena_done(&extraction->copies);
    *extraction = (struct extraction){0};
}
