/*
 * Validates a server's options as a whole: at startup, on reload, and for `kvapp config check`. It
 * examines only the options, and does not open files or resolve addresses or names.
 */
#ifndef SERVER_OPTION_CHECKS_SERVER_CHECK_H
#define SERVER_OPTION_CHECKS_SERVER_CHECK_H

#include "config/options.h"

enum { SERVER_MISTAKE_SIZE = 2 * OPTIONS_ERROR_SIZE };

/* One mistake. */
struct server_mistake {
    char sentence[SERVER_MISTAKE_SIZE]; /* with the file and the line, if the mistake is there */
    bool concerns[OPTION_COUNT];        /* the options that it is about */
};

typedef void (*server_mistake_fn)(void *context, const struct server_mistake *mistake);

/* Reports every mistake. Returns their number. */
size_t server_check_options(const struct options *options, server_mistake_fn mistake,
                            void *context);

/* Returns whether the options are valid. If not, `error` has the first mistake, and the source of
 * the options involved. */
bool server_check_first(const struct options *options, char *error, size_t error_size);

/* Appends to `error` which of these options come from environment variables, which the user may
 * have forgotten about. */
void server_check_name_variables(const struct options *options, const bool concerns[OPTION_COUNT],
                                 char *error, size_t error_size);

/* Whether messages must not show the option's value. */
static inline bool option_is_secret(size_t id)
{
    return id == OPTION_REQUIREPASS || id == OPTION_INITIAL_ADMIN;
}

#endif
