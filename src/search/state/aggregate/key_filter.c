/* As in Redis, a filter rejects a key for which its evaluation fails. */
#include "search/state/aggregate/key_filter.h"

#include "base/memory.h"
#include "search/state/aggregate/property.h"
#include "store/commands/operations.h"

#include <stdlib.h>

enum { FILTER_PROPERTIES_MAX = 64 };

struct expression {
    struct arena arena;
    const struct formula *formula;
    struct property *properties[FILTER_PROPERTIES_MAX];
    size_t property_count;
};

struct filter_scope {
    struct formula_scope scope;
    const struct schema *schema;
    struct expression *filter;
    struct slice names[FILTER_PROPERTIES_MAX];
};

struct filter_evaluation {
    struct evaluation evaluation;
    struct matcher *matcher;
};

static bool on_property(struct formula_scope *base, struct slice name, size_t *ret_column)
{
    struct filter_scope *scope = CONTAINER_OF(base, struct filter_scope, scope);
    struct expression *filter = scope->filter;
    size_t column = 0;
    while (column < filter->property_count && !slice_equal(scope->names[column], name)) {
        column++;
    }
    if (column == FILTER_PROPERTIES_MAX) {
        return search_fail(base->error, "The FILTER of an index can use at most %d properties",
                           FILTER_PROPERTIES_MAX);
    }
    if (column == filter->property_count) {
        scope->names[filter->property_count++] = name;
        filter->properties[column] = arena_new(&filter->arena, 1, sizeof(struct property));
        property_init(filter->properties[column], scope->schema, name);
    }
    *ret_column = column;
    return true;
}

struct expression *key_filter_new(const struct schema *schema, struct search_error *error)
{
    struct expression *filter = memory_new(1, sizeof *filter);
    struct filter_scope scope = {
        .scope = {on_property, &filter->arena, error, .is_replicated = true},
        .schema = schema,
        .filter = filter,
    };
    filter->formula = formula_parse(&scope.scope, schema->filter_text);
    if (filter->formula == NULL) {
        key_filter_free(filter);
        return NULL;
    }
    return filter;
}

void key_filter_free(struct expression *filter)
{
    if (filter == NULL) {
        return;
    }
    for (size_t i = 0; i < filter->property_count; i++) {
        property_done(filter->properties[i]);
    }
    arena_done(&filter->arena);
    free(filter);
}

static bool on_cost(struct evaluation *evaluation, uint64_t work, uint64_t)
{
    struct matcher *matcher =
        CONTAINER_OF(evaluation, struct filter_evaluation, evaluation)->matcher;
    return spend_work(matcher->store, work, matcher->reply);
}

bool key_filter_accepts(const struct expression *filter, struct source *source,
                        bool rounds_integers)
{
    struct search_error ignored = {0};
    struct filter_evaluation context = {
        .evaluation = {.on_cost = on_cost,
                       .error = &ignored,
                       .is_tolerant = true,
                       .rounds_integers = rounds_integers},
        .matcher = &source->matcher,
    };
    struct evaluation *evaluation = &context.evaluation;
    struct datum row[FILTER_PROPERTIES_MAX];
    bool is_loaded = true;
    for (size_t i = 0; is_loaded && i < filter->property_count; i++) {
        is_loaded = property_read(filter->properties[i], source, SOURCE_FIRST, evaluation, &row[i]);
    }
    struct datum result;
    const bool accepts = is_loaded && formula_evaluate(filter->formula, evaluation, row, &result) &&
                         datum_is_true(&result);
    arena_done(&evaluation->arena);
    return accepts;
}
