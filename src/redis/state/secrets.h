/*
 * Finds the arguments of a request that may contain a password of this or another server. MONITOR
 * and SLOWLOG show them as "(redacted)". The request may be invalid.
 */
#ifndef REDIS_STATE_SECRETS_H
#define REDIS_STATE_SECRETS_H

#include "redis/state/resp/resp_decode.h"

struct command_row;

struct request_secrets {
    const struct slice *arguments; /* NULL: the request has no secrets */
    /* All arguments from this place on belong to a script that handles passwords. SIZE_MAX: none */
    size_t script_at;
};

/* Whether the text of a script calls a command that takes a password. */
bool script_has_password(struct slice text);

/* `row` is NULL for an unknown command. `runs_secret_script`: the request is an EVAL, EVALSHA or
 * FCALL of such a script. The result borrows the request's arguments. */
struct request_secrets request_secrets_of(const struct command_row *row,
                                          const struct resp_request *request,
                                          bool runs_secret_script);

bool request_secrets_have(const struct request_secrets *secrets, size_t place);

#endif
