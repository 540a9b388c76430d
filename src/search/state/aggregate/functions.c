/* Numeric and general functions. They use only those parts of libm whose results IEEE 754 fixes. */
#include "search/state/aggregate/functions.h"

#include "base/portable_math.h"
#include "types/sorted_set/geo/points.h"

#include <math.h>

enum { MATH_ABS, MATH_CEIL, MATH_EXP, MATH_FLOOR, MATH_LOG, MATH_LOG2, MATH_SQRT };

static double exponential(double x)
{
    return portable_pow(M_E, x);
}

static double binary_logarithm(double x)
{
    int exponent;
    const bool is_power_of_two = frexp(x, &exponent) == 0.5;
    return is_power_of_two ? exponent - 1 : portable_log(x) / M_LN2;
}

static bool compute_math(struct function_call *call)
{
    double (*const operations[])(double) = {
        [MATH_ABS] = fabs,    [MATH_CEIL] = ceil,        [MATH_EXP] = exponential,
        [MATH_FLOOR] = floor, [MATH_LOG] = portable_log, [MATH_LOG2] = binary_logarithm,
        [MATH_SQRT] = sqrt,
    };
    struct datum x = call->arguments[0];
    const bool rounds = call->variant == MATH_CEIL || call->variant == MATH_FLOOR;
    if (!datum_make_number(&x)) {
        call->result = datum_number((double)NAN);
    } else if (x.rest != 0 && x.rest != REST_UNKNOWN && (rounds || call->variant == MATH_ABS)) {
        const struct exact_number integer = exact_of_datum(&x);
        call->result = datum_exact(rounds || x.number > 0 ? integer : exact_negated(integer));
    } else {
        call->result = datum_number(operations[call->variant](x.number));
    }
    return true;
}

/* Accepts "longitude,latitude", with a comma or spaces between them. */
static bool parse_position(struct slice text, struct geo_point *ret_point)
{
    for (size_t at = 1; at + 1 < text.size && at < FLOAT_TEXT_SIZE_MAX; at++) {
        if (text.data[at] == ',' || text.data[at] == ' ') {
            const struct slice rest = slice_of(text.data + at + 1, text.size - at - 1);
            return number_parse_double_loosely(slice_of(text.data, at), &ret_point->longitude) &&
                   number_parse_double_loosely(rest, &ret_point->latitude);
        }
    }
    return false;
}

/* A point is two numbers or one string. */
static bool take_point(const struct function_call *call, size_t *at, struct geo_point *ret_point)
{
    if (*at == call->count) {
        return false;
    }
    const struct datum *first = &call->arguments[(*at)++];
    const bool is_point =
        datum_to_number(first, &ret_point->longitude)
            ? *at < call->count && datum_to_number(&call->arguments[(*at)++], &ret_point->latitude)
            : first->kind == DATUM_STRING && parse_position(first->bytes, ret_point);
    return is_point && fabs(ret_point->longitude) <= 180 && fabs(ret_point->latitude) <= 90;
}

static bool compute_distance(struct function_call *call)
{
    struct geo_point from;
    struct geo_point to;
    size_t at = 0;
    const bool is_valid =
        take_point(call, &at, &from) && take_point(call, &at, &to) && at == call->count;
    call->result =
        datum_number(is_valid ? round(geo_distance(&from, &to) * 100) / 100 : (double)NAN);
    return true;
}

static bool compute_exists(struct function_call *call)
{
    call->result = datum_number(datum_has_value(&call->arguments[0]));
    return true;
}

static bool compute_to_number(struct function_call *call)
{
    char room[DOUBLE_TEXT_SIZE_MAX];
    call->result = call->arguments[0];
    if (call->result.rest != REST_UNKNOWN) {
        call->result.shown.size = 0;
    }
    return datum_make_number(&call->result) ||
           search_fail(call->evaluation->error, "to_number: cannot convert string '%.*s'",
                       SLICE_ARGS(datum_text(&call->arguments[0], room)));
}

static bool compute_matched_terms(struct function_call *call)
{
    const struct slice terms = call->arguments[call->count - 1].bytes;
    if (call->arguments[call->count - 1].kind != DATUM_LIST) {
        return true;
    }
    double limit = 0;
    const bool has_limit = datum_to_number(&call->arguments[0], &limit) && limit >= 1;
    struct reader rest = reader_of(terms);
    for (unsigned count = 1; rest.left > 0 && (!has_limit || count <= limit); count++) {
        (void)datum_decode(&rest);
    }
    call->result = datum_list(slice_of(terms.data, terms.size - rest.left));
    return true;
}

static const struct formula_function general_functions[] = {
    {"abs", 1, 1, compute_math, .variant = MATH_ABS},
    {"case", 3, 3, .form = CALL_CASE},
    {"ceil", 1, 1, compute_math, .variant = MATH_CEIL},
    {"exists", 1, 1, compute_exists, .form = CALL_EXISTS},
    {"exp", 1, 1, compute_math, .variant = MATH_EXP},
    {"floor", 1, 1, compute_math, .variant = MATH_FLOOR},
    {"geodistance", 2, 4, .compute = compute_distance},
    {"log", 1, 1, compute_math, .variant = MATH_LOG},
    {"log2", 1, 1, compute_math, .variant = MATH_LOG2},
    {"matched_terms", 0, 1, compute_matched_terms, .form = CALL_WITH_TERMS, .is_local = true},
    {"sqrt", 1, 1, compute_math, .variant = MATH_SQRT},
    {"to_number", 1, 1, .compute = compute_to_number},
    {0},
};

const struct formula_function *formula_function_named(struct slice name)
{
    const struct formula_function *const tables[] = {general_functions, formula_string_functions,
                                                     formula_time_functions};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        for (const struct formula_function *entry = tables[i]; entry->name != NULL; entry++) {
            if (slice_is_word(name, entry->name)) {
                return entry;
            }
        }
    }
    return NULL;
}
