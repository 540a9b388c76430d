/* The keys that sign requests, and the two formats in which temporary keys arrive. Pure. */
#ifndef TOOLS_BACKUP_S3_KEYS_H
#define TOOLS_BACKUP_S3_KEYS_H

#include "base/bytes.h"

#include <time.h>

struct s3_keys {
    char *id;
    char *secret;
    char *token;    /* NULL: none */
    time_t expires; /* 0: never */
};

/* These parse the output of a credential_process and a response of STS. They return NULL on
 * success, or an error message that does not quote the text. */
const char *s3_keys_from_json(struct slice text, struct s3_keys *ret_keys);
const char *s3_keys_from_xml(const char *text, struct s3_keys *ret_keys);

/* Copies the strings. `token` may be NULL. */
struct s3_keys s3_keys_of(const char *id, const char *secret, const char *token);
void s3_keys_done(struct s3_keys *keys);

/* Whether the text is NULL or can be the value of an HTTP header. */
bool s3_fits_header(const char *text);

/* ---- credential_process.c ---- */

/* Runs the command without a shell, and kills it after `timeout_s` or once `interrupted`, which may
 * be NULL, returns true. No message repeats its arguments or output, which may hold secrets. */
bool s3_credential_process_run(const char *command, unsigned timeout_s, bool (*interrupted)(void),
                               char *error, size_t error_size, struct s3_keys *ret_keys);

#endif
