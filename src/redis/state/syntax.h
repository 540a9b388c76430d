/*
 * Parses the syntax in a command's row, from which COMMAND DOCS describes the arguments and tests
 * generate requests. The syntax is written for people:
 *
 *     value           a value; its type follows from its name
 *     value:double    a value with another type
 *     ip::port        a value whose name has a colon
 *     value:keys      a pattern that names keys
 *     NX              a token alone
 *     CH:change       a token alone whose name is another word; also *:auto_id
 *     EX seconds      a token with a value
 *     {key value}     a block: arguments that belong together
 *     {ON | OFF}      one of several arguments
 *     [...]           an optional argument, block or choice
 *     key...          an argument that may be repeated; also {...}...
 *     [...]...        the same for one that is repeated with its token
 */
#ifndef REDIS_STATE_SYNTAX_H
#define REDIS_STATE_SYNTAX_H

#include "base/bytes.h"

enum { SYNTAX_NAME_SIZE_MAX = 32 };

struct syntax_argument {
    struct slice token; /* the token before the value, or alone; empty: none */
    struct slice name;  /* name of the value; empty for a token alone and for a group */
    struct slice type;  /* type of the value; empty: the type follows from the name */
    const char *group;  /* for a block or a choice, its text after the opening brace; else NULL */
    bool is_optional;
    bool is_multiple;
    bool repeats_token;
};

/* Parses the next argument of a group or of the whole syntax. Returns false at its end. */
bool syntax_next(const char **rest, struct syntax_argument *ret_argument);

/* Whether a group is a choice among its arguments rather than a block of all of them. */
bool syntax_is_choice(const char *group);

/* Returns the type as COMMAND DOCS names it: "key", "integer", "oneof", "pure-token", and so on. */
struct slice syntax_type(const struct syntax_argument *argument);

#endif
