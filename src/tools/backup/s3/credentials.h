/*
 * The keys that sign requests. They are cached per process, so all threads and backup rounds share
 * one run of a credential_process, or one STS session. Rotated files are reloaded, and temporary
 * keys are renewed.
 */
#ifndef TOOLS_BACKUP_S3_CREDENTIALS_H
#define TOOLS_BACKUP_S3_CREDENTIALS_H

#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/s3.h"

/* Creates the credentials handle of one `struct s3`. Does not contact a server or run a program. */
struct s3_credentials *s3_credentials_new(const struct s3_settings *settings);
void s3_credentials_free(struct s3_credentials *credentials);

/* Returns the keys for the next request, which are valid until the next call; or NULL, with
 * s3->failure and s3->error. With `is_brief`, keys are renewed only if they have expired. */
const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief);

/* Call this when the server has rejected the keys. The next s3_credentials_get fetches new keys,
 * unless another thread has already done so. */
void s3_credentials_discard(struct s3 *s3);

#endif
