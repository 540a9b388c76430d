/* As in Redis, the fields of a result begin with the distances and the field of SORTBY, whatever
 * their place in RETURN, and no name appears twice. */
#include "search/state/results/results.h"

#include "base/amounts.h"
#include "base/number.h"
#include "base/pause.h"
#include "search/state/extract.h"
#include "search/state/merge/merge.h"
#include "store/commands/arguments.h"

#include <math.h>

enum { DISTANCE_DIGITS = 12, FIELD_WORK = 100 };

struct column {
    struct slice name;
    const struct vector_clause *vector; /* of a distance; otherwise the locator is used */
    const struct schema_field *field;   /* or NULL */
    struct locator locator;
    bool is_key;
};

struct results {
    struct search *search;
    const struct query *query;
    const struct search_request *request;
    struct buf *page;
    struct hit_order order;
    enum source_form form;
    struct highlighter *highlighter;
    struct arena arena;
    struct column *columns;
    size_t column_count;
    bool opens_keys;
    bool hides_fields;  /* is_hidden may return true */
    size_t field_count; /* of the current result */
};

static const struct vector_clause *find_distance(const struct query *query, struct slice name)
{
    for (size_t i = 0; i < query->vector_count && name.size > 0; i++) {
        if (slice_equal(query->vectors[i]->distance_name, name)) {
            return query->vectors[i];
        }
    }
    return NULL;
}

static bool choose_order(struct results *results)
{
    const struct search_request *request = results->request;
    struct hit_order *order = &results->order;
    if (!request->is_sorted) {
        order->vector = results->query->nearest;
        order->by = order->vector != NULL ? BY_DISTANCE : BY_SCORE;
        return true;
    }
    order->vector = find_distance(results->query, request->sort_name);
    order->field = schema_field_named(results->search->schema, request->sort_name);
    order->by = order->vector != NULL ? BY_DISTANCE : BY_FIELD;
    order->is_descending = request->is_descending;
    return order->vector != NULL || order->field != NULL ||
           search_fail(&results->search->error, "Property `%.*s` not loaded nor in schema",
                       SLICE_ARGS(request->sort_name));
}

static bool has_column(const struct results *results, struct slice name)
{
    for (size_t i = 0; i < results->column_count; i++) {
        if (slice_equal(results->columns[i].name, name)) {
            return true;
        }
    }
    return false;
}

static int column_rank(const struct results *results, const struct column *column)
{
    if (column->vector != NULL) {
        return 0;
    }
    return results->request->is_sorted && slice_equal(column->name, results->request->sort_name)
               ? 1
               : 2;
}

static const struct schema_field *find_text_field(const struct schema *schema,
                                                  struct slice identifier)
{
    for (size_t i = 0; i < schema->field_count; i++) {
        const struct schema_field *field = &schema->fields[i];
        if (field->type == FIELD_TEXT && slice_equal(field->locator.identifier, identifier)) {
            return field;
        }
    }
    return NULL;
}

static void add_column(struct results *results, struct slice identifier, struct slice name)
{
    const struct schema *schema = results->search->schema;
    struct column column = {.name = name, .vector = find_distance(results->query, identifier)};
    if (!search_spend(results->search, results->column_count * (1 + name.size)) ||
        has_column(results, name)) {
        return;
    }
    column.is_key = column.vector == NULL && slice_equal_string(identifier, "__key") &&
                    schema_field_named(schema, identifier) == NULL;
    if (column.vector == NULL && !column.is_key) {
        column.field = schema_field_named(schema, identifier);
        if (column.field == NULL) {
            column.field = find_text_field(schema, identifier); /* for HIGHLIGHT */
        }
        if (column.field == NULL && (!locator_init(&column.locator, schema, identifier) ||
                                     !locator_check(&column.locator, &results->search->error))) {
            path_done(&column.locator.path);
            return;
        }
        results->opens_keys = true;
    }
    size_t at = results->column_count++;
    for (;
         at > 0 && column_rank(results, &results->columns[at - 1]) > column_rank(results, &column);
         at--) {
        results->columns[at] = results->columns[at - 1];
    }
    results->columns[at] = column;
}

static void choose_columns(struct results *results)
{
    const struct query *query = results->query;
    struct search_error *error = &results->search->error;
    struct reader names = results->request->returned;
    const size_t count = names.left > 0 ? reader_count_sized(names) : query->vector_count + 1;
    if (count > RETURNED_FIELDS_MAX) {
        search_error_set(error, "RETURN has more than %d arguments; omit it to get all fields",
                         RETURNED_FIELDS_MAX);
        return;
    }
    results->columns = arena_new(&results->arena, count, sizeof *results->columns);
    if (names.left == 0) {
        results->opens_keys = true;
        for (size_t i = 0; i < query->vector_count; i++) {
            const struct slice name = query->vectors[i]->distance_name;
            if (name.size > 0) {
                add_column(results, name, name);
            }
        }
        if (results->order.field != NULL) {
            add_column(results, results->order.field->name, results->order.field->name);
        }
    }
    while (names.left > 0) {
        const struct slice identifier = reader_sized(&names);
        add_column(results, identifier,
                   reader_take_word(&names, "as") ? option_take_value("RETURN", &names, error)
                                                  : identifier);
    }
}

static bool may_continue(const struct results *results)
{
    return results->search->reply->status == 0 && !search_has_failed(&results->search->error);
}

static bool has_room(struct results *results, size_t size)
{
    struct search *search = results->search;
    if (may_continue(results) && results->page->size + size > search->store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    return may_continue(results) && search_spend(search, FIELD_WORK + size / PAUSE_COPIED_BYTES);
}

static void put_bytes(struct results *results, struct slice bytes)
{
    if (has_room(results, bytes.size)) {
        reply_put_bytes(results->page, bytes);
    }
}

static void put_field(struct results *results, const struct schema_field *field, struct slice name,
                      struct slice value)
{
    results->field_count++;
    if (results->highlighter != NULL && field != NULL && field->type == FIELD_TEXT) {
        put_bytes(results, name);
        highlighter_put(results->highlighter, field, value);
    } else if (has_room(results, name.size + value.size)) {
        reply_put_bytes(results->page, name);
        reply_put_bytes(results->page, value);
    }
}

static bool is_hidden(const struct schema *schema, struct slice name)
{
    return name.size > 0 && (slice_equal(name, schema->payload_field.identifier) ||
                             slice_equal(name, schema->score_field.identifier) ||
                             slice_equal(name, schema->language_field.identifier));
}

static bool on_field(void *context, struct slice name, struct slice value)
{
    struct results *results = context;
    const struct schema *schema = results->search->schema;
    if (!has_column(results, name) && !(results->hides_fields && is_hidden(schema, name))) {
        put_field(results, results->highlighter == NULL ? NULL : find_text_field(schema, name),
                  name, value);
    }
    return may_continue(results);
}

static void put_content(struct results *results, size_t hit)
{
    struct search *search = results->search;
    const size_t count_at = reply_put_many(results->page, VALUE_MAP, 0);
    results->field_count = 0;
    for (size_t i = 0; i < results->column_count && has_room(results, 0); i++) {
        const struct column *column = &results->columns[i];
        double distance;
        if (column->is_key) {
            put_field(results, NULL, column->name, search_hit_key(search, hit));
        } else if (column->vector == NULL) {
            const struct locator *locator =
                column->field != NULL ? &column->field->locator : &column->locator;
            struct slice value;
            if (!source_text(&search->source, locator, results->form, &value)) {
                if (search->source.matcher.error != NULL) {
                    search_error_set(&search->error, "%s", search->source.matcher.error);
                }
                continue;
            }
            if (search->source.is_null) {
                results->field_count++;
                put_bytes(results, column->name);
                reply_put_null(results->page);
            } else {
                put_field(results, column->field, column->name, value);
            }
        } else if (search_hit_distance(search, hit, column->vector, &distance)) {
            char text[DOUBLE_TEXT_SIZE_MAX];
            const size_t size = number_format_rounded(distance, DISTANCE_DIGITS, text);
            put_field(results, NULL, column->name, slice_of(text, size));
        }
    }
    if (results->request->returned.left == 0) {
        source_each_field(&search->source, search->schema, results->form, on_field, results);
    }
    reply_set_count(results->page, count_at, results->field_count);
}

static void put_payload(struct results *results)
{
    const struct locator *locator = &results->search->schema->payload_field;
    struct slice payload;
    if (locator->identifier.size > 0 &&
        source_text(&results->search->source, locator, SOURCE_FIRST, &payload)) {
        put_bytes(results, payload);
    } else {
        reply_put_null(results->page);
    }
}

/* A sort key is "#" and a number, "$" and a string, or null. */
static void put_sort_key(struct results *results, size_t hit)
{
    struct search *search = results->search;
    const struct schema_field *field = results->order.field;
    struct extraction extraction = {0};
    struct buf key = {0};
    struct slice text;
    struct exact_number number = exact_of_double(NAN);
    if (field == NULL) {
        if (results->request->is_sorted) {
            (void)search_hit_distance(search, hit, results->order.vector, &number.nearest);
        }
    } else if (field->type == FIELD_NUMERIC) {
        number = search_hit_number(search, hit, field);
    } else if (extract_sort_text(&extraction, &search->source, field, &text) &&
               has_room(results, text.size)) {
        buf_put_u8(&key, '$');
        if (field_sorts_in_lowercase(field)) {
            words_lowercase(text, &key);
        } else {
            buf_append_slice(&key, text);
        }
    }
    if (!isnan(number.nearest)) {
        char room[DOUBLE_TEXT_SIZE_MAX];
        text =
            double_is_large(number.nearest) ? exact_integer_text(number, room) : (struct slice){0};
        if (text.size == 0) {
            text = slice_of(room, number_format_double(number.nearest, room));
        }
        buf_put_u8(&key, '#');
        buf_append_slice(&key, text);
    }
    if (key.size > 0) {
        put_bytes(results, buf_slice(&key));
    } else {
        reply_put_null(results->page);
    }
    buf_done(&key);
    extraction_done(&extraction);
}

/* RESP3 has a map for each result, and RESP2 has only its values. */
static void put_label(struct results *results, const char *label)
{
    if (is_resp3(results->search->store)) {
        reply_put_status(results->page, label);
    }
}

static void put_empty_array(struct results *results, const char *label)
{
    reply_put_status(results->page, label);
    reply_put_many(results->page, VALUE_ARRAY, 0);
}

static size_t count_parts(const struct search_request *request)
{
    return (size_t)1 + request->query.shows_scores + request->has_payloads +
           request->has_sort_keys + request->has_content;
}

/* Puts what follows the key and the score. */
static void put_document(struct results *results, size_t hit)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    if (results->opens_keys && !search_open_hit(search, hit)) {
        return;
    }
    if (request->has_payloads) {
        put_label(results, "payload");
        put_payload(results);
    }
    if (request->has_sort_keys) {
        put_label(results, "sortkey");
        put_sort_key(results, hit);
    }
    if (request->has_content) {
        put_label(results, "extra_attributes");
        put_content(results, hit);
    }
    if (is_resp3(search->store)) {
        put_empty_array(results, "values");
    }
}

static void put_hit(struct results *results, size_t hit)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    search_next_hit(search, hit);
    if (is_resp3(search->store)) {
        reply_put_many(results->page, VALUE_MAP, count_parts(request) + 1);
    }
    put_label(results, "id");
    put_bytes(results, search_hit_key(search, hit));
    if (request->query.shows_scores) {
        put_label(results, "score");
        reply_put_double(results->page, search_hit_score(search, hit));
    }
    if (search->merge == NULL) {
        put_document(results, hit);
    } else if (has_room(results, merge_payload(search, hit).size)) {
        buf_append_slice(results->page, merge_payload(search, hit));
    }
}

/* A shard sends all hits of a KNN, because any of them may be among the k nearest of all shards. If
 * they are sorted by ascending distance, hits after the requested page need no content. */
static void put_part(struct results *results)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    const uint64_t end = request->offset + request->count;
    const bool keeps_order =
        results->order.vector == results->query->nearest && !results->order.is_descending;
    for (size_t hit = 0; end > 0 && hit < search->hit_count && may_continue(results); hit++) {
        search_next_hit(search, hit);
        const bool may_be_shown = hit < end || !keeps_order;
        struct shard_hit described = part_describe_hit(search, hit);
        described.is_stub = may_be_shown && results->opens_keys &&
                            !part_is_chosen(search, hit, request->offset, request->count);
        const size_t mark = part_begin_hit(search, &described);
        if (may_be_shown && !described.is_stub) {
            put_document(results, hit);
        }
        (void)part_end_hit(search, mark);
    }
}

static void put_hits(struct results *results)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    const size_t count = least(request->count, minus(search->hit_count, request->offset));
    if (is_resp3(search->store)) {
        reply_put_many(results->page, VALUE_MAP, 5);
        put_empty_array(results, "attributes");
        put_label(results, "format");
        reply_put_status(results->page, "STRING");
        put_label(results, "results");
        reply_put_many(results->page, VALUE_ARRAY, count);
    } else {
        reply_put_many(results->page, VALUE_ARRAY, 1 + count * count_parts(request));
        reply_put_integer(results->page, (int64_t)search->total);
    }
    for (size_t i = 0; i < count && may_continue(results); i++) {
        put_hit(results, request->offset + i);
    }
    if (is_resp3(search->store)) {
        put_label(results, "total_results");
        reply_put_integer(results->page, (int64_t)search->total);
        put_empty_array(results, "warning");
    }
    (void)has_room(results, 0);
}

static void prepare_content(struct results *results)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    const struct schema *schema = search->schema;
    results->hides_fields = schema->payload_field.identifier.size > 0 ||
                            schema->score_field.identifier.size > 0 ||
                            schema->language_field.identifier.size > 0;
    choose_columns(results);
    results->highlighter = highlighter_new(search, results->query, &request->highlight,
                                           query_language(&request->query, schema));
    /* Tags and cuts would break the JSON text of a document or an array. */
    if (results->highlighter != NULL && schema->key_type == TYPE_JSON &&
        (request->returned.left == 0 || results->form == SOURCE_ALL)) {
        search_error_set(&search->error, "HIGHLIGHT/SUMMARIZE on JSON indexes requires RETURN with "
                                         "explicit field names, and dialect 1 or 2");
    }
}

static bool merge_page(struct results *results)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    if (!merge_hits(search, results->query, results->order.is_descending,
                    request->offset + request->count)) {
        return false;
    }
    for (size_t hit = request->offset; hit < search->hit_count; hit++) {
        (void)merge_want(search, hit);
        pause_point(2);
    }
    return merge_has_contents(search);
}

static bool find_hits(struct results *results)
{
    struct search *search = results->search;
    const struct search_request *request = results->request;
    const struct schema_field *sorted = results->order.field;
    const uint64_t end = request->offset + request->count;
    if (search->merge != NULL) {
        return merge_page(results);
    }
    const bool needs_scores =
        request->count > 0 && (request->query.shows_scores || results->order.by == BY_SCORE);
    const bool sends_all = search->part != NULL && results->query->nearest != NULL;
    search->best_count = results->order.by == BY_SCORE && results->query->nearest == NULL ? end : 0;
    if (!search_match(search, results->query, needs_scores) ||
        (request->count > 0 &&
         !search_sort(search, &results->order, sends_all ? UINT64_MAX : end))) {
        return false;
    }
    if (request->has_sort_keys && sorted != NULL && sorted->type == FIELD_NUMERIC) {
        search_want_numbers(search, sorted);
    }
    return true;
}

void results_put(struct search *search, const struct query *query,
                 const struct search_request *request)
{
    struct results results = {
        .search = search,
        .query = query,
        .request = request,
        .page = &search->store->page,
        .form = request->query.dialect >= 3 ? SOURCE_ALL : SOURCE_FIRST,
        .opens_keys = request->has_payloads || request->has_sort_keys,
    };
    if (choose_order(&results) && request->has_content && search->merge == NULL) {
        prepare_content(&results);
    }
    if (may_continue(&results) && find_hits(&results)) {
        (search->part != NULL ? put_part : put_hits)(&results);
    }
    for (size_t i = 0; i < results.column_count; i++) {
        path_done(&results.columns[i].locator.path);
    }
    arena_done(&results.arena);
    highlighter_free(results.highlighter);
}
