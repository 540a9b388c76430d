/* Resolves the names of properties to columns, and loads their values from hits. */
#include "search/state/aggregate/step.h"

#include "base/memory.h"
#include "base/pause.h"
#include "search/state/aggregate/hybrid_request.h"
#include "search/state/extract.h"

#include <math.h>

enum { PATH_MEMORY_PER_BYTE = 64 };

struct loader {
    struct row_step step;
    size_t column;
    struct property property;
    const struct schema_field *field;
    const struct vector_clause *vector;
    enum hybrid_part part;
    bool is_last;    /* Only the result uses the value. */
    size_t position; /* in the payload of a shard's hit */
    struct buf bytes;
};

typedef bool load_function(struct row_step *step, struct aggregation *aggregation);

/* ---- loaders ---- */

static struct loader *loader_of(struct row_step *step)
{
    return CONTAINER_OF(step, struct loader, step);
}

static bool on_stored(struct row_step *step, struct aggregation *aggregation)
{
    const struct loader *loader = loader_of(step);
    struct search *search = aggregation->search;
    if (loader->is_last && aggregation->makes_stubs) {
        return true;
    }
    const bool is_read = aggregation_open_hit(aggregation) &&
                         property_read(&loader->property, &search->source, aggregation->form,
                                       &aggregation->evaluation, &aggregation->row[loader->column]);
    const char *path_error = search->source.matcher.error;
    return path_error == NULL ? is_read : search_fail(&search->error, "%s", path_error);
}

/* Without LOAD, Redis uses its copy of a SORTABLE field, which is in lower case. */
static bool on_normalized(struct row_step *step, struct aggregation *aggregation)
{
    struct datum *value = &aggregation->row[loader_of(step)->column];
    struct evaluation *evaluation = &aggregation->evaluation;
    if (!on_stored(step, aggregation) ||
        !evaluation->on_cost(evaluation, 4 * value->bytes.size, 2 * value->bytes.size)) {
        return false;
    }
    struct buf lower = {0};
    words_lowercase(value->bytes, &lower);
    value->bytes = buf_slice(&lower);
    const bool fits = evaluation_keep(evaluation, &value->bytes);
    buf_done(&lower);
    return fits;
}

static bool set_number(const struct loader *loader, struct aggregation *aggregation, double number)
{
    const struct datum absent = {.kind = DATUM_ABSENT};
    aggregation->row[loader->column] = isnan(number) ? absent : datum_number(number);
    return true;
}

static bool on_indexed_number(struct row_step *step, struct aggregation *aggregation)
{
    const struct loader *loader = loader_of(step);
    const struct exact_number number =
        search_hit_number(aggregation->search, aggregation->hit, loader->field);
    if (number.rest == REST_UNKNOWN) {
        return on_stored(step, aggregation); /* for its digits */
    }
    (void)set_number(loader, aggregation, number.nearest);
    aggregation->row[loader->column].rest = number.rest;
    return true;
}

static bool on_score(struct row_step *step, struct aggregation *aggregation)
{
    return set_number(loader_of(step), aggregation,
                      search_hit_score(aggregation->search, aggregation->hit));
}

static bool on_part_score(struct row_step *step, struct aggregation *aggregation)
{
    const struct loader *loader = loader_of(step);
    return set_number(loader, aggregation,
                      search_hit_part_score(aggregation->search, aggregation->hit, loader->part));
}

static bool on_distance(struct row_step *step, struct aggregation *aggregation)
{
    const struct loader *loader = loader_of(step);
    double distance;
    const bool exists =
        search_hit_distance(aggregation->search, aggregation->hit, loader->vector, &distance);
    return set_number(loader, aggregation, exists ? distance : (double)NAN);
}

static bool on_key(struct row_step *step, struct aggregation *aggregation)
{
    aggregation->row[loader_of(step)->column] =
        datum_string(search_hit_key(aggregation->search, aggregation->hit));
    return true;
}

static bool on_terms(struct row_step *step, struct aggregation *aggregation)
{
    struct loader *loader = loader_of(step);
    buf_clear(&loader->bytes);
    if (!aggregation_open_hit(aggregation) || !matched_terms_find(aggregation, &loader->bytes)) {
        return false;
    }
    aggregation->row[loader->column] =
        loader->bytes.size == 0 ? datum_null() : datum_list(buf_slice(&loader->bytes));
    return true;
}

static void on_done(struct row_step *step)
{
    property_done(&loader_of(step)->property);
    buf_done(&loader_of(step)->bytes);
}

static bool on_payload(struct row_step *step, struct aggregation *aggregation)
{
    const struct loader *loader = loader_of(step);
    return shard_rows_load(aggregation, loader->position, &aggregation->row[loader->column]);
}

bool loader_reads_document(const struct row_step *step)
{
    return step->on_done == on_done && step->on_row != on_key && step->on_row != on_score &&
           step->on_row != on_part_score;
}

size_t loader_column(struct row_step *loader)
{
    return loader_of(loader)->column;
}

void loader_use_payload(struct row_step *loader, size_t position)
{
    loader->on_row = on_payload;
    loader_of(loader)->position = position;
}

static struct loader *add_loader(struct aggregation *aggregation, struct slice name,
                                 load_function *on_row)
{
    struct loader *loader = aggregation_allocate(aggregation, sizeof *loader);
    if (loader == NULL || !column_add(aggregation, name, &loader->column)) {
        return NULL;
    }
    loader->step = (struct row_step){.on_row = on_row, .on_done = on_done};
    aggregation->columns[loader->column].loader = &loader->step;
    return loader;
}

static bool add_stored(struct aggregation *aggregation, struct slice path, struct slice name,
                       load_function *on_row)
{
    const struct schema *schema = aggregation->search->schema;
    struct loader *loader = add_loader(aggregation, name, on_row);
    if (loader == NULL || !aggregation_reserve(aggregation, PATH_MEMORY_PER_BYTE * path.size)) {
        return false;
    }
    property_init(&loader->property, schema, path);
    if (!locator_check(&loader->property.locator, &aggregation->search->error)) {
        return false;
    }
    loader->field = schema_field_named(schema, path);
    if (loader->property.kind == PROPERTY_KEY) {
        loader->step.on_row = on_key;
    } else if (loader->property.kind == PROPERTY_NUMBER &&
               (loader->field->flags & FIELD_NOINDEX) == 0) {
        loader->step.on_row = on_indexed_number;
        search_want_numbers(aggregation->search, loader->field);
    }
    if (loader->step.on_row == on_stored || loader->step.on_row == on_key) {
        aggregation->columns[loader->column].path = path;
    }
    return !aggregation_has_failed(aggregation);
}

bool column_add_stored(struct aggregation *aggregation, struct slice path, struct slice name)
{
    return add_stored(aggregation, path, name, on_stored);
}

static bool is_hybrid_score(const struct aggregation *aggregation, struct slice path)
{
    return aggregation->hybrid != NULL && slice_equal_string(path, "__score");
}

/* ---- names ---- */

struct slice column_name_of(struct slice argument)
{
    return argument.size > 0 && argument.data[0] == '@' ? slice_after(argument, 1) : argument;
}

bool column_find(const struct aggregation *aggregation, struct slice name, size_t *ret_column)
{
    for (size_t i = aggregation->first_column; i < aggregation->column_count; i++) {
        if (slice_equal(aggregation->columns[i].name, name)) {
            *ret_column = i;
            return true;
        }
        pause_point(4 + name.size / 16);
    }
    return false;
}

bool column_add(struct aggregation *aggregation, struct slice name, size_t *ret_column)
{
    struct search_error *error = &aggregation->search->error;
    size_t column;
    if (aggregation->column_count == COLUMNS_MAX || name.size > COLUMN_NAME_SIZE_MAX) {
        return search_fail(
            error, "An aggregation can have at most %d properties, with names of at most %d bytes",
            COLUMNS_MAX, COLUMN_NAME_SIZE_MAX);
    }
    if (column_find(aggregation, name, &column)) {
        return search_fail(error, "Property `%.*s` specified more than once", SLICE_ARGS(name));
    }
    aggregation->columns =
        memory_make_room(aggregation->columns, aggregation->column_count,
                         &aggregation->column_capacity, sizeof(struct row_column));
    *ret_column = aggregation->column_count++;
    aggregation->columns[*ret_column] = (struct row_column){.name = name};
    return true;
}

void column_load(struct aggregation *aggregation, size_t column)
{
    if (aggregation->columns[column].loader != NULL) {
        aggregation_add_step(aggregation, aggregation->columns[column].loader);
        aggregation->columns[column].loader = NULL;
    }
}

void column_load_last(struct aggregation *aggregation, size_t column)
{
    const struct row_column *last = &aggregation->columns[column];
    if (last->loader != NULL) {
        loader_of(last->loader)->is_last = last->path.size > 0;
    }
    column_load(aggregation, column);
}

void column_drop_loader(struct aggregation *aggregation, size_t column)
{
    aggregation->columns[column].path = slice_of(NULL, 0);
    if (aggregation->columns[column].loader != NULL) {
        on_done(aggregation->columns[column].loader);
        aggregation->columns[column].loader = NULL;
    }
}

/* Returns false without an error if the property needs LOAD. */
static bool add_implicit(struct aggregation *aggregation, struct slice name,
                         enum implicit_load implicit)
{
    const bool is_score = is_hybrid_score(aggregation, name);
    if (is_score || slice_equal_string(name, MATCHED_TERMS_PROPERTY)) {
        const struct loader *loader = add_loader(aggregation, name, is_score ? on_score : on_terms);
        if (loader != NULL) {
            aggregation->columns[loader->column].is_hidden = true;
        }
        return loader != NULL;
    }
    const struct schema *schema = aggregation->search->schema;
    const struct schema_field *field = schema_field_named(schema, name);
    const bool is_hash = schema->key_type == TYPE_HASH;
    if ((aggregation->loads_all && (is_hash || field != NULL)) ||
        slice_equal_string(name, "__key")) {
        return add_stored(aggregation, name, name, on_stored);
    }
    if (field == NULL || (implicit == LOADS_SORTABLE && (field->flags & FIELD_SORTABLE) == 0)) {
        return false;
    }
    return add_stored(aggregation, name, name,
                      is_hash && field_sorts_in_lowercase(field) ? on_normalized : on_stored);
}

bool column_use(struct aggregation *aggregation, struct slice name, enum implicit_load implicit,
                size_t *ret_column)
{
    size_t column = aggregation->column_count;
    if (!search_spend(aggregation->search, (8 + name.size / 8) * aggregation->column_count)) {
        return false;
    }
    if (column_find(aggregation, name, &column) ||
        (!aggregation->is_grouped && add_implicit(aggregation, name, implicit))) {
        enum column_need *need = &aggregation->columns[column].need;
        if (!aggregation->adds_shard_filter && *need != NEEDED_BEFORE_PAGE) {
            *need = aggregation->shard_end == NULL ? NEEDED_BEFORE_PAGE : NEEDED_AFTER_PAGE;
        }
        column_load(aggregation, column);
        *ret_column = column;
        return true;
    }
    if (!aggregation_has_failed(aggregation)) {
        search_error_set(
            &aggregation->search->error, "Property `%.*s` not loaded nor in %s", SLICE_ARGS(name),
            implicit == LOADS_SORTABLE || aggregation->is_grouped ? "pipeline" : "schema");
    }
    return false;
}

bool columns_add_of_query(struct aggregation *aggregation, bool adds_scores)
{
    for (size_t i = 0; i < aggregation->query->vector_count; i++) {
        const struct vector_clause *vector = aggregation->query->vectors[i];
        if (vector->distance_name.size > 0) {
            struct loader *loader = add_loader(aggregation, vector->distance_name, on_distance);
            if (loader == NULL) {
                return false;
            }
            loader->vector = vector;
        }
    }
    return !adds_scores || add_loader(aggregation, slice_of_string("__score"), on_score) != NULL;
}

/* Unless LOAD names the columns, a row has the key and the score. */
bool columns_add_of_hybrid(struct aggregation *aggregation, const struct planned_step *steps)
{
    const struct hybrid_request *hybrid = aggregation->hybrid;
    const struct slice key = slice_of_string("__key");
    while (steps != NULL && steps->kind != PLANNED_LOAD) {
        steps = steps->next;
    }
    const struct slice score = hybrid->score_name.size > 0 || steps != NULL
                                   ? hybrid->score_name
                                   : slice_of_string("__score");
    if ((steps == NULL && !column_add_stored(aggregation, key, key)) ||
        (score.size > 0 && add_loader(aggregation, score, on_score) == NULL)) {
        return false;
    }
    for (enum hybrid_part part = 0; part < HYBRID_PARTS; part++) {
        if (hybrid->part_names[part].size > 0) {
            struct loader *loader =
                add_loader(aggregation, hybrid->part_names[part], on_part_score);
            if (loader == NULL) {
                return false;
            }
            loader->part = part;
        }
    }
    return true;
}

/* LOAD after an implicit use of a SORTABLE field restores its original case. */
static void load_again(struct aggregation *aggregation, size_t column)
{
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        if (step->on_row == on_normalized && loader_of(step)->column == column &&
            aggregation->columns[column].loader == NULL) {
            struct loader *loader = arena_new(&aggregation->arena, 1, sizeof *loader);
            *loader = (struct loader){{.on_row = on_stored, .on_done = on_done}, .column = column};
            property_init(&loader->property, aggregation->search->schema,
                          aggregation->columns[column].name);
            aggregation->columns[column].loader = &loader->step;
        }
    }
}

bool columns_add_loaded(struct aggregation *aggregation, const struct planned_step *planned)
{
    struct search *search = aggregation->search;
    if (aggregation->is_grouped) {
        return search_fail(&search->error, "LOAD cannot be applied after projectors or reducers");
    }
    aggregation->loads_all = aggregation->loads_all || planned->kind == PLANNED_LOAD_ALL;
    for (struct reader list = planned->list; list.left > 0;) {
        const struct slice path = column_name_of(reader_sized(&list));
        const struct slice name = reader_take_word(&list, "as") ? reader_sized(&list) : path;
        if (list.failed) {
            return search_fail(&search->error, "LOAD path AS name - must be accompanied with NAME");
        }
        if (!search_spend(search,
                          WORK_ELEMENT + (16 + name.size / 8) * aggregation->column_count)) {
            return false;
        }
        size_t column;
        if (column_find(aggregation, name, &column)) {
            load_again(aggregation, column);
            aggregation->columns[column].is_hidden &= !is_hybrid_score(aggregation, name);
        } else if (is_hybrid_score(aggregation, path)
                       ? add_loader(aggregation, name, on_score) == NULL
                       : !column_add_stored(aggregation, path, name)) {
            return false;
        }
    }
    return true;
}
