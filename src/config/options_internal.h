/* What the files of the option parser share. */
#ifndef CONFIG_OPTIONS_INTERNAL_H
#define CONFIG_OPTIONS_INTERNAL_H

#include "base/secret.h"
#include "config/options.h"

struct parser {
    struct options *options;
    unsigned owners; /* the options of these owners are allowed: enum option_owner */
    char *error;
    size_t error_size;
};

/* How many bytes of a user's word an error message shows. */
static inline int shown(struct slice text)
{
    return secret_shown(text);
}

enum { NUMBER_TEXT_SIZE = 24 };

/* Formats a number as a user would write it: sizes with a suffix K, M or G if possible. */
void option_write_number(const struct option *option, uint64_t number, char out[NUMBER_TEXT_SIZE]);

bool option_path_exists(const char *path);

/* Writes the option's name as it stands where its value comes from: "--bind", "KVAPP_BIND", or
 * "kvapp.conf:3: bind". */
void options_find_place(const struct options *options, enum option_id id, char *place, size_t size);

/* Reads and sets the value of an option. Messages begin with `name`. */
int parser_set(const struct parser *parser, const struct option *option, const char *name,
               struct slice text, enum option_source source);

/* Sets the options of the environment, and collects warnings about its variables. */
int parser_read_environment(const struct parser *parser, environment_fn environment, void *context);

#endif
