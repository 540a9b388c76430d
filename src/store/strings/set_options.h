/* The options of SET, GETEX and MSETEX. */
#ifndef STORE_STRINGS_SET_OPTIONS_H
#define STORE_STRINGS_SET_OPTIONS_H

#include "store/commands/translation.h"

enum set_option {
    SET_NX = 1 << 0,
    SET_XX = 1 << 1,
    SET_GET = 1 << 2,
    SET_KEEPTTL = 1 << 3,
    SET_PERSIST = 1 << 4,
    SET_EX = 1 << 5,
    SET_PX = 1 << 6,
    SET_EXAT = 1 << 7,
    SET_PXAT = 1 << 8,
    SET_IF = 1 << 9, /* IFEQ and the like, which compare the old value with an operand */

    SET_CONDITIONS = SET_NX | SET_XX | SET_IF,
    SET_TIMES = SET_EX | SET_PX | SET_EXAT | SET_PXAT,
    SET_EXPIRIES = SET_TIMES | SET_KEEPTTL | SET_PERSIST, /* options that exclude each other */
};

/* The options of a request. */
struct set_options {
    unsigned given;         /* bits of enum set_option */
    enum time_form times;   /* how `time` states a time */
    struct slice time;      /* if an option with a time is repeated, the last one */
    struct slice condition; /* of SET_IF: its name, and what the old value is compared with */
    struct slice operand;
};

/* `taken` has the options that the command accepts. Returns false if the given options are
 * invalid. */
bool parse_set_options(const struct slice *arguments, size_t count, unsigned taken,
                       struct set_options *ret_options);

/* Reads the options from the argument at place `from` on. Returns false after it has appended an
 * error. */
bool read_set_options(struct translation *translation, size_t from, unsigned taken,
                      unsigned *ret_options, struct expiry *ret_expiry);

#endif
