/* Parses the first line as an expression of FT.AGGREGATE, and evaluates it on a row that has each
 * kind of value. The property @s is the rest of the input. */
#include "search/state/aggregate/formula.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WORK_MAX = 1000 * 1000 };

struct limited_evaluation {
    struct evaluation evaluation;
    uint64_t work;
};

static bool on_property(struct formula_scope *scope, struct slice name, size_t *ret_column)
{
    static const char initials[] = {'s', 'n', 'm', 'x', 'a'};
    const char *initial = memchr(initials, name.data[0], sizeof initials);
    if (initial == NULL) {
        return search_fail(scope->error, "no such property");
    }
    *ret_column = (size_t)(initial - initials);
    return true;
}

static bool on_cost(struct evaluation *evaluation, uint64_t work, uint64_t size)
{
    struct limited_evaluation *limited =
        CONTAINER_OF(evaluation, struct limited_evaluation, evaluation);
    CHECK(size <= FORMULA_COMPUTED_SIZE_MAX);
    limited->work += work;
    return limited->work <= WORK_MAX || search_fail(evaluation->error, "too much work");
}

static void check_result(const struct datum *result, struct arena *arena)
{
    const size_t size = datum_encoded_size(result);
    uint8_t *bytes = arena_new(arena, size, 1);
    CHECK(datum_encode(result, bytes) == bytes + size);
    struct reader encoded = reader_of(slice_of(bytes, size));
    const struct datum decoded = datum_decode(&encoded);
    CHECK(reader_finished(&encoded) && datum_compare(&decoded, result) == 0);
    char rooms[2][DOUBLE_TEXT_SIZE_MAX];
    CHECK(slice_equal(datum_text(result, rooms[0]), datum_text(&decoded, rooms[1])));
    for (struct reader rest = reader_of(result->bytes);
         result->kind == DATUM_LIST && rest.left > 0;) {
        CHECK(datum_decode(&rest).kind != DATUM_LIST);
    }
}

static void evaluate(const struct formula *formula, struct slice string, bool is_tolerant)
{
    static const uint8_t list[] = {DATUM_STRING, 1, 0, 0, 0, 'a', DATUM_NULL};
    const struct datum row[] = {datum_string(string),
                                datum_number(1.5e9),
                                datum_list(slice_of(list, sizeof list)),
                                datum_null(),
                                {0}};
    struct search_error error = {0};
    struct limited_evaluation limited = {
        .evaluation = {.on_cost = on_cost, .error = &error, .is_tolerant = is_tolerant}};
    struct datum result;
    const bool is_valid = formula_evaluate(formula, &limited.evaluation, row, &result);
    CHECK(is_valid != search_has_failed(&error));
    if (is_valid) {
        check_result(&result, &limited.evaluation.arena);
    }
    arena_done(&limited.evaluation.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size == 0 ? NULL : memchr(data, '\n', size);
    const struct slice text = slice_of(data, newline == NULL ? size : (size_t)(newline - data));
    const struct slice string =
        newline == NULL ? text : slice_of(newline + 1, size - text.size - 1);
    struct arena arena = {0};
    struct search_error error = {0};
    struct formula_scope scope = {.on_property = on_property, .arena = &arena, .error = &error};
    const struct formula *formula = formula_parse(&scope, text);
    CHECK((formula == NULL) == search_has_failed(&error));
    if (formula != NULL) {
        evaluate(formula, string, false);
        evaluate(formula, string, true);
    }
    arena_done(&arena);
    return 0;
}
