/*
 * The expression language of APPLY and FILTER. A formula is the syntax tree of an expression.
 * Operators, from the loosest to the tightest:
 *
 *     ||      &&      !      == != < <= > >=      + -      * / %      ^      a sign
 *
 * Operands are numbers, quoted strings, NULL, @properties and calls of functions (functions.h).
 */
#ifndef SEARCH_STATE_AGGREGATE_FORMULA_H
#define SEARCH_STATE_AGGREGATE_FORMULA_H

#include "base/arena.h"
#include "search/state/aggregate/datum.h"
#include "search/state/error.h"

enum {
    FORMULA_SIZE_MAX = 64 * 1024, /* of its text */
    FORMULA_DEPTH_MAX = 128,
    FORMULA_COMPUTED_SIZE_MAX = 16 * 1024 * 1024, /* of all strings that one evaluation builds */
};

enum formula_kind { FORMULA_CONSTANT, FORMULA_PROPERTY, FORMULA_NOT, FORMULA_CALL, FORMULA_CHAIN };

enum infix {
    INFIX_OR,
    INFIX_AND,
    INFIX_EQUAL,
    INFIX_UNEQUAL,
    INFIX_AT_MOST,
    INFIX_AT_LEAST,
    INFIX_LESS,
    INFIX_GREATER,
    INFIX_PLUS,
    INFIX_MINUS,
    INFIX_TIMES,
    INFIX_DIVIDE,
    INFIX_MODULO,
    INFIX_POWER,
    INFIX_NONE,
};

/* A CHAIN combines its operands from left to right, so a long sum does not make a deep tree. */
struct formula {
    enum formula_kind kind;
    enum infix infix;        /* before this operand of a CHAIN */
    struct formula *operand; /* the first one */
    struct formula *next;
    union {
        struct datum constant;
        struct {
            struct slice name;
            size_t column;
        } property;
        struct {
            const struct formula_function *function;
            size_t count;
        } call;
    };
};

/* The context of parsing, which the caller embeds. */
struct formula_scope {
    /* Finds the position of a property in a row. The name is in the arena. May set the error. */
    bool (*on_property)(struct formula_scope *scope, struct slice name, size_t *ret_column);
    struct arena *arena;
    struct search_error *error;
    bool is_replicated; /* Refuses the functions whose results may differ between servers. */
};

/* The property that matched_terms() reads. */
#define MATCHED_TERMS_PROPERTY "matched_terms()"

/* Returns NULL with an error. The formula does not borrow the text. */
const struct formula *formula_parse(struct formula_scope *scope, struct slice text);

/* The context of evaluation, which the caller embeds. */
struct evaluation {
    /* Counts work, and memory that is about to be taken from the arena. False stops evaluation. */
    bool (*on_cost)(struct evaluation *evaluation, uint64_t work, uint64_t size);
    struct search_error *error;
    /* In the FILTER of an index, an error would hide the key. So a comparison with an absent
     * property is false, and numbers with an unknown rest are compared as doubles. */
    bool is_tolerant;
    /* Every number is a double, as it was for the FT.DROPINDEX DD of log entries below level 12. */
    bool rounds_integers;
    struct arena arena; /* holds results until the caller frees it */
    const struct datum *row;
    uint64_t computed_size;
};

bool formula_evaluate(const struct formula *formula, struct evaluation *evaluation,
                      const struct datum *row, struct datum *ret_result);

/* As datum_text, for the argument of a function. */
struct slice evaluation_text(const struct evaluation *evaluation, const struct datum *datum,
                             char room[DOUBLE_TEXT_SIZE_MAX]);

/* Returns memory for the result of a function, or NULL at a limit. */
void *evaluation_allocate(struct evaluation *evaluation, uint64_t size);

#endif
