/* Compiles a regular expression (regex.h) to the program of a nondeterministic automaton. */
#ifndef TYPES_REGEX_REGEX_COMPILE_H
#define TYPES_REGEX_REGEX_COMPILE_H

#include "types/regex/regex.h"
#include "types/regex/regex_characters.h"

enum regex_operation {
    REGEX_IN,     /* consumes a character that has one of the properties or is in a range */
    REGEX_NOT_IN, /* consumes any other character */
    REGEX_ASSERT, /* continues if the position in the text is of the given kind */
    REGEX_SPLIT,  /* continues both at the next instruction and at `offset` */
    REGEX_JUMP,   /* continues at `offset` */
    REGEX_MATCH,
};

/* The kinds of positions between characters. */
enum {
    REGEX_TEXT_START = 1 << 0,
    REGEX_TEXT_END = 1 << 1,
    REGEX_LINE_START = 1 << 2,
    REGEX_LINE_END = 1 << 3,
    REGEX_BOUNDARY = 1 << 4,
    REGEX_NOT_BOUNDARY = 1 << 5,
};

struct regex_instruction {
    uint8_t operation;
    uint8_t bits;   /* the properties, or the kind of position */
    int16_t offset; /* relative to this instruction, so that code can be moved and copied */
    uint16_t first_range;
    uint16_t range_count;
};

static inline struct regex_instruction regex_branch(enum regex_operation operation, int offset)
{
    return (struct regex_instruction){.operation = (uint8_t)operation, .offset = (int16_t)offset};
}

/* A class with more ranges is merged and searched by bisection, except in REGEX_OLD_DIALECT. */
enum { REGEX_TESTED_RANGES_MAX = 32 };

/* Starts at the first instruction. Only the last one is REGEX_MATCH. */
struct regex_program {
    struct regex_instruction *code;
    size_t count;
    struct regex_range *ranges;
    size_t range_tests; /* about how many the classes need for one character */
    enum regex_dialect dialect;
};

/* As regex_new. Returns false if the pattern is invalid or too large. */
bool regex_compile(struct slice pattern, enum regex_dialect dialect, uint64_t *work,
                   struct regex_program *ret_program);
void regex_program_done(struct regex_program *program);

#endif
