/*
 * Redis parameters that have a fixed value in kvapp, such as `databases`, or that map to an option,
 * as `maxmemory` does to --memory-max.
 */
#ifndef REDIS_ADMINISTRATION_PARAMETERS_H
#define REDIS_ADMINISTRATION_PARAMETERS_H

#include "base/bytes.h"

struct front;

enum { PARAMETER_SIZE_MAX = 4096 }; /* bytes of a value in Redis's format, with the NUL */

struct parameter {
    const char *name;
    const char *value;   /* the fixed value; NULL: the value changes */
    const char *refusal; /* why the value is fixed, and what to do instead */
    /* Formats the current value. If NULL, the value comes from the option or its field. */
    void (*format)(const struct front *front, char ret_value[PARAMETER_SIZE_MAX]);
    /* The server's option that the parameter stands for; NULL: it cannot be changed. */
    const char *option;
    /* Turns the client's value into the option's. Returns NULL, or an error message in Redis's
     * wording, which may be in `ret_value`. */
    const char *(*parse)(struct slice value, char ret_value[PARAMETER_SIZE_MAX]);
};

/* Returns the parameter at `index`, which starts at 0, or NULL after the last one. */
const struct parameter *parameter_at(size_t index);

/* Returns NULL if no parameter has this name. */
const struct parameter *find_parameter(struct slice name);

#endif
