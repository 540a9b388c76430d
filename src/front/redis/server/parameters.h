/*
 * The parameters of Redis that are facts of kvapp, such as `databases`, or that stand for an
 * option, as `maxmemory` does for --memory-max.
 */
#ifndef FRONT_REDIS_SERVER_PARAMETERS_H
#define FRONT_REDIS_SERVER_PARAMETERS_H

#include "base/bytes.h"

struct front;

enum { PARAMETER_SIZE_MAX = 4096 }; /* bytes of a value in Redis's words, with a zero */

struct parameter {
    const char *name;
    const char *value;   /* a fact; NULL: the value changes */
    const char *refusal; /* why a fact has this value, and what to do instead */
    /* Writes a value that changes. NULL: it is that of the option, or of its field. */
    void (*format)(const struct front *front, char ret_value[PARAMETER_SIZE_MAX]);
    /* The server's option that the parameter stands for; NULL: it cannot be changed. */
    const char *option;
    /* Turns the client's value into the option's. Returns NULL, or what is wrong in Redis's words.
     */
    const char *(*parse)(struct slice value, char ret_value[PARAMETER_SIZE_MAX]);
};

/* Returns the parameters one after the other, from 0 on, and NULL after the last one. */
const struct parameter *parameter_at(size_t index);

/* Returns NULL if no parameter has this name. */
const struct parameter *find_parameter(struct slice name);

#endif
