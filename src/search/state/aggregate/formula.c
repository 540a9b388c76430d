/* Evaluates formulas. The parser has limited their depth. */
#include "search/state/aggregate/formula.h"

#include "base/portable_math.h"
#include "search/state/aggregate/functions.h"

#include <math.h>
#include <stdckdint.h>

enum { WORK_OPERAND = 40, WORK_CALL = 1000, FEW_ARGUMENTS = 4 };

static bool evaluate(const struct formula *formula, struct evaluation *evaluation,
                     struct datum *ret_result);

void *evaluation_allocate(struct evaluation *evaluation, uint64_t size)
{
    evaluation->computed_size += size;
    if (evaluation->computed_size > FORMULA_COMPUTED_SIZE_MAX) {
        search_error_set(evaluation->error,
                         "The expression builds more than %d bytes of strings for one row; shorten "
                         "them with substr()",
                         FORMULA_COMPUTED_SIZE_MAX);
        return NULL;
    }
    return evaluation->on_cost(evaluation, size, size) ? arena_new(&evaluation->arena, size, 1)
                                                       : NULL;
}

struct slice evaluation_text(const struct evaluation *evaluation, const struct datum *datum,
                             char room[DOUBLE_TEXT_SIZE_MAX])
{
    if (evaluation->rounds_integers && fabs(datum->number) >= 0x1p63) {
        return slice_of(room, number_format_rounded(datum->number, DATUM_SHOWN_DIGITS, room));
    }
    return datum_text(datum, room);
}

static bool raise_integer(__int128 base, __int128 exponent, __int128 *ret_power)
{
    bool fits = exponent >= 0 && exponent <= 64;
    for (*ret_power = 1; fits && exponent > 0; exponent--) {
        fits = !ckd_mul(ret_power, *ret_power, base);
    }
    return fits;
}

/* Returns false if the result is not an integer, or is too large. */
static bool calculate_integer(enum infix infix, __int128 a, __int128 b, __int128 *ret_result)
{
    switch (infix) {
    case INFIX_PLUS:
        return !ckd_add(ret_result, a, b);
    case INFIX_MINUS:
        return !ckd_sub(ret_result, a, b);
    case INFIX_TIMES:
        return !ckd_mul(ret_result, a, b);
    case INFIX_POWER:
        return raise_integer(a, b, ret_result);
    default:
        if (b == 0) {
            return false;
        }
        *ret_result = infix == INFIX_DIVIDE ? a / b : a % b;
        return infix == INFIX_MODULO || a % b == 0;
    }
}

static bool calculate(struct evaluation *evaluation, enum infix infix, struct datum *left,
                      struct datum *right)
{
    if (!datum_make_number(left) || !datum_make_number(right)) {
        return search_fail(evaluation->error, "Could not convert value to a number");
    }
    /* A remainder consists of the last digits alone. */
    if (infix == INFIX_MODULO && !evaluation->is_tolerant &&
        !datum_check_digits(left, evaluation->error)) {
        return false;
    }
    const double a = left->number;
    const double b = right->number;
    const double nearest = infix == INFIX_PLUS     ? a + b
                           : infix == INFIX_MINUS  ? a - b
                           : infix == INFIX_TIMES  ? a * b
                           : infix == INFIX_DIVIDE ? a / b
                           : infix == INFIX_MODULO ? fmod(a, b)
                                                   : portable_pow(a, b);
    __int128 x;
    __int128 y;
    __int128 result;
    const bool is_integer =
        (left->rest != 0 || right->rest != 0 || double_is_large(nearest)) &&
        !evaluation->rounds_integers && exact_to_integer(exact_of_datum(left), &x) &&
        exact_to_integer(exact_of_datum(right), &y) && calculate_integer(infix, x, y, &result);
    *left = is_integer ? datum_exact(exact_of_integer(result)) : datum_number(nearest);
    return infix < INFIX_MODULO || evaluation->on_cost(evaluation, WORK_CALL, 0);
}

static bool compare(struct evaluation *evaluation, enum infix infix, struct datum *left,
                    struct datum *right)
{
    if (left->kind == DATUM_ABSENT || right->kind == DATUM_ABSENT) {
        *left = datum_number(0);
        return true;
    }
    struct datum *other = left->kind == DATUM_NUMBER    ? right
                          : right->kind == DATUM_NUMBER ? left
                                                        : NULL;
    if (other != NULL && other->kind == DATUM_STRING && !datum_make_number(other) &&
        infix != INFIX_EQUAL && infix != INFIX_UNEQUAL) {
        return search_fail(evaluation->error, "Error converting string '%.*s' to number",
                           SLICE_ARGS(other->bytes));
    }
    const bool is_unknown = exact_order_is_unknown(exact_of_datum(left), exact_of_datum(right));
    if (is_unknown && !evaluation->is_tolerant) {
        return search_fail(evaluation->error, TOO_MANY_DIGITS_ERROR, left->number);
    }
    if (is_unknown || evaluation->rounds_integers) {
        left->rest = right->rest = 0;
    }
    const int order = datum_compare(left, right);
    *left = datum_number(isnan(left->number) || isnan(right->number) ? infix == INFIX_UNEQUAL
                         : infix == INFIX_EQUAL                      ? order == 0
                         : infix == INFIX_UNEQUAL                    ? order != 0
                         : infix == INFIX_AT_MOST                    ? order <= 0
                         : infix == INFIX_AT_LEAST                   ? order >= 0
                         : infix == INFIX_LESS                       ? order < 0
                                                                     : order > 0);
    return true;
}

/* Combines the value of a chain so far with its next operand. */
static bool combine(const struct formula *operand, struct evaluation *evaluation,
                    struct datum *left)
{
    const enum infix infix = operand->infix;
    if (infix == INFIX_OR || infix == INFIX_AND) {
        const bool is_decided = datum_is_true(left) == (infix == INFIX_OR);
        if (!(is_decided ? evaluation->on_cost(evaluation, WORK_OPERAND, 0)
                         : evaluate(operand, evaluation, left))) {
            return false;
        }
        *left = datum_number(datum_is_true(left));
        return true;
    }
    struct datum right;
    return evaluate(operand, evaluation, &right) &&
           (infix >= INFIX_PLUS ? calculate(evaluation, infix, left, &right)
                                : compare(evaluation, infix, left, &right));
}

static bool call_function(const struct formula *formula, struct evaluation *evaluation,
                          struct datum *ret_result)
{
    const struct formula_function *function = formula->call.function;
    struct datum few[FEW_ARGUMENTS];
    struct datum *arguments =
        formula->call.count <= FEW_ARGUMENTS
            ? few
            : evaluation_allocate(evaluation, formula->call.count * sizeof *arguments);
    if (arguments == NULL) {
        return false;
    }
    struct function_call call = {.evaluation = evaluation,
                                 .variant = function->variant,
                                 .arguments = arguments,
                                 .result = datum_null()};
    for (const struct formula *operand = formula->operand; operand != NULL;
         operand = operand->next) {
        if (!evaluate(operand, evaluation, &arguments[call.count])) {
            return false;
        }
        const bool needs_string =
            call.count < FEW_ARGUMENTS && (function->strings >> call.count & 1) != 0;
        if (needs_string && arguments[call.count].kind != DATUM_STRING) {
            return search_fail(evaluation->error,
                               "Invalid type for argument %zu in function '%s': expected a string",
                               call.count, function->name);
        }
        call.count++;
    }
    if (!evaluation->on_cost(evaluation, WORK_CALL, 0) || !function->compute(&call)) {
        return false;
    }
    *ret_result = call.result;
    return true;
}

static bool evaluate_call(const struct formula *formula, struct evaluation *evaluation,
                          struct datum *ret_result)
{
    const struct formula *first = formula->operand;
    const enum call_form form = formula->call.function->form;
    if (form == CALL_EXISTS && first->kind == FORMULA_PROPERTY) {
        *ret_result = datum_number(datum_has_value(&evaluation->row[first->property.column]));
        return true;
    }
    if (form == CALL_CASE) {
        struct datum condition;
        return evaluate(first, evaluation, &condition) &&
               evaluate(datum_is_true(&condition) ? first->next : first->next->next, evaluation,
                        ret_result);
    }
    return call_function(formula, evaluation, ret_result);
}

static bool evaluate(const struct formula *formula, struct evaluation *evaluation,
                     struct datum *ret_result)
{
    struct datum result = {0};
    bool is_valid = true;
    switch (formula->kind) {
    case FORMULA_CONSTANT:
        result = formula->constant;
        break;
    case FORMULA_PROPERTY:
        result = evaluation->row[formula->property.column];
        if (result.kind == DATUM_ABSENT && !evaluation->is_tolerant) {
            return search_fail(evaluation->error,
                               "Could not find the value for a parameter name, consider using "
                               "EXISTS if applicable for %.*s",
                               SLICE_ARGS(formula->property.name));
        }
        break;
    case FORMULA_NOT:
        is_valid = evaluate(formula->operand, evaluation, &result);
        result = datum_number(!datum_is_true(&result));
        break;
    case FORMULA_CALL:
        is_valid = evaluate_call(formula, evaluation, &result);
        break;
    case FORMULA_CHAIN:
        is_valid = evaluate(formula->operand, evaluation, &result);
        for (const struct formula *next = formula->operand->next; is_valid && next != NULL;
             next = next->next) {
            is_valid = combine(next, evaluation, &result);
        }
        break;
    }
    result.rest = evaluation->rounds_integers ? 0 : result.rest;
    *ret_result = result;
    /* The cost includes the enclosing operator's or function's pass over the result. */
    return is_valid && evaluation->on_cost(evaluation, WORK_OPERAND + 2 * result.bytes.size, 0);
}

bool formula_evaluate(const struct formula *formula, struct evaluation *evaluation,
                      const struct datum *row, struct datum *ret_result)
{
    evaluation->row = row;
    evaluation->computed_size = 0;
    return evaluate(formula, evaluation, ret_result);
}
