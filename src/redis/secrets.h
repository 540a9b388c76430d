/*
 * Finds the arguments of a request that may contain a password of this or another server. MONITOR
 * and SLOWLOG show them as "(redacted)". The request may be invalid.
 */
#ifndef REDIS_SECRETS_H
#define REDIS_SECRETS_H

#include "redis/resp_decode.h"

struct request_secrets {
    const struct slice *arguments;
    /* where a script that handles passwords begins, or else its arguments; SIZE_MAX: nowhere */
    size_t script_at;
};

/* `stored_script` is the text that an EVALSHA or FCALL runs, and empty for other requests. The
 * result borrows the request's arguments. */
struct request_secrets request_secrets_of(const struct resp_request *request,
                                          struct slice stored_script);

bool request_secrets_have(const struct request_secrets *secrets, size_t place);

#endif
