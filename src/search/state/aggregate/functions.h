/* The functions of the expression language. */
#ifndef SEARCH_STATE_AGGREGATE_FUNCTIONS_H
#define SEARCH_STATE_AGGREGATE_FUNCTIONS_H

#include "search/state/aggregate/formula.h"

struct function_call {
    struct evaluation *evaluation;
    int variant;
    const struct datum *arguments;
    size_t count;
    struct datum result; /* initially null */
};

enum call_form {
    CALL_PLAIN,
    CALL_EXISTS,     /* The argument may be an absent property. */
    CALL_CASE,       /* The first argument selects which of the others is evaluated. */
    CALL_WITH_TERMS, /* MATCHED_TERMS_PROPERTY is an implicit last argument. */
};

enum { FIRST_IS_STRING = 1, SECOND_IS_STRING = 2, ALL_ARE_STRINGS = 7 };

struct formula_function {
    const char *name;
    unsigned count_min; /* of arguments */
    unsigned count_max;
    bool (*compute)(struct function_call *call);
    int variant;      /* distinguishes functions that share `compute` */
    unsigned strings; /* a bit for each argument that must be a string */
    enum call_form form;
    bool is_local; /* The result depends on a query, or on the server's libraries. */
};

/* Ignores case. Returns NULL if there is no such function. */
const struct formula_function *formula_function_named(struct slice name);

/* Each table ends with an entry that has no name. */
extern const struct formula_function formula_string_functions[];
extern const struct formula_function formula_time_functions[];

#endif
