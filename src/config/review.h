/*
 * Finds options that are valid, but cannot mean what their author wants: `audit = off` names a
 * file, and KVAPP_REQUIRE_PASS sets no password. The parser accepts them, because a server with
 * data must survive a restart or an upgrade. A review examines the options that are in effect, so a
 * value that another one overrides does not count.
 *
 *                                           doubt      danger
 *     tools, `kvapp config check`           refuse     refuse
 *     a server without data                 refuse     refuse
 *     a server with data                    warn       refuse
 *     a reload or CONFIG SET, if it is new  refuse     refuse
 *
 * The parser's own warnings (struct option_texts) are only about values that it has read as their
 * author meant them.
 */
#ifndef CONFIG_REVIEW_H
#define CONFIG_REVIEW_H

#include "config/options.h"

enum finding_level {
    FINDING_DOUBT,
    FINDING_DANGER, /* The option would expose data. */
};

struct review_finding {
    enum finding_level level;
    enum option_id option;         /* OPTION_COUNT: it is about no single option */
    size_t place_size;             /* of the option's name and location at the start of `text` */
    char text[OPTIONS_ERROR_SIZE]; /* with the cause and the remedy, and without secrets */
};

struct findings {
    struct review_finding *at;
    size_t count;
    size_t capacity;
};

void findings_done(struct findings *findings);

/* Adds a finding. Its text begins with the option's name, unless `id` is OPTION_COUNT. */
__attribute__((format(printf, 5, 6))) void findings_add(struct findings *findings,
                                                        enum finding_level level,
                                                        const struct options *options,
                                                        enum option_id id, const char *format, ...);

/* Returns the first danger, or else the first doubt that is not among the `tolerated` ones, which
 * may be NULL. Returns NULL if there is neither. */
const struct review_finding *findings_refusal(const struct findings *findings,
                                              const struct findings *tolerated);

/* Reviews the values of the options, and their combinations (review_values.c). Tools skip the
 * values from a configuration file, so that they can still reach a server that has such a value. */
void review_values(const struct options *options, struct findings *findings);

/* Reviews the environment, a list of NAME=value that ends with NULL (review_variables.c). */
void review_variables(const struct options *options, char *const *environment,
                      struct findings *findings);

/* Runs both reviews for a tool. `environment` may be NULL. Returns 0, or KV_ERR_INVALID with the
 * first finding in `error`. */
int review_tool(const struct options *options, char *const *environment, char *error,
                size_t error_size);

/* Whether the options give a new cluster a password. */
bool review_has_password(const struct options *options);

#endif
