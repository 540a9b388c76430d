/* A JSON value keeps its type. A hash field is a string, unless the schema declares it NUMERIC. */
#include "search/state/aggregate/property.h"

enum { WORK_PROPERTY = 300 };

struct first_match {
    struct match_sink sink;
    struct datum datum;
    bool is_container;
};

void property_init(struct property *property, const struct schema *schema, struct slice name)
{
    *property = (struct property){0};
    if (slice_equal_string(name, "__key")) {
        property->kind = PROPERTY_KEY;
    } else if (locator_init(&property->locator, schema, name)) {
        const struct schema_field *field = schema_field_named(schema, name);
        property->kind = schema->key_type == TYPE_JSON                   ? PROPERTY_JSON
                         : field != NULL && field->type == FIELD_NUMERIC ? PROPERTY_NUMBER
                                                                         : PROPERTY_TEXT;
    }
}

void property_done(struct property *property)
{
    path_done(&property->locator.path);
}

bool evaluation_keep(struct evaluation *evaluation, struct slice *bytes)
{
    if (bytes->size == 0) {
        *bytes = slice_of_string("");
        return true;
    }
    if (!evaluation->on_cost(evaluation, bytes->size, bytes->size)) {
        return false;
    }
    uint8_t *copy = arena_new(&evaluation->arena, bytes->size, 1);
    datum_copy_bytes(copy, *bytes);
    bytes->data = copy;
    return true;
}

static bool on_first_match(struct match_sink *sink, const uint8_t *value)
{
    struct first_match *match = CONTAINER_OF(sink, struct first_match, sink);
    const enum packed_type type = packed_type(value);
    match->is_container = packed_is_container(value);
    match->datum = packed_is_number(value) ? datum_exact(exact_of_json(value))
                   : type == IS_BOOLEAN    ? datum_number(*value == PACKED_TRUE)
                   : type == IS_STRING     ? datum_string(packed_content(value))
                                           : datum_null();
    return false;
}

static struct datum read_text(const struct property *property, struct source *source)
{
    struct slice text;
    if (!source_text(source, &property->locator, SOURCE_FIRST, &text)) {
        return (struct datum){.kind = DATUM_ABSENT};
    }
    double number;
    const bool is_number = property->kind == PROPERTY_NUMBER && number_parse_double(text, &number);
    return is_number ? datum_parsed(text, number) : datum_string(text);
}

bool property_read(const struct property *property, struct source *source, enum source_form form,
                   struct evaluation *evaluation, struct datum *ret_datum)
{
    struct datum datum = {.kind = DATUM_ABSENT};
    if (property->kind == PROPERTY_KEY) {
        datum = datum_string(source->key);
    } else if (property->kind == PROPERTY_JSON) {
        struct first_match match = {.sink.on_match = on_first_match};
        if (!source_match(source, &property->locator, &match.sink)) {
            return false;
        }
        datum = match.is_container ? read_text(property, source) : match.datum;
    } else if (property->kind != PROPERTY_NOTHING) {
        datum = read_text(property, source);
    }
    if (evaluation->rounds_integers) {
        datum.shown.size = 0;
    }
    if (!evaluation_keep(evaluation, &datum.bytes) ||
        (datum.shown.size > 0 && !evaluation_keep(evaluation, &datum.shown))) {
        return false;
    }
    if (form == SOURCE_ALL && property->kind == PROPERTY_JSON && datum.kind != DATUM_ABSENT &&
        source_text(source, &property->locator, form, &datum.shown) &&
        !evaluation_keep(evaluation, &datum.shown)) {
        return false;
    }
    *ret_datum = datum;
    return source->matcher.reply->status == 0 && evaluation->on_cost(evaluation, WORK_PROPERTY, 0);
}
