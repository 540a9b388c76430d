/*
 * The keys that sign requests. They belong to the process, so all its threads and rounds share one
 * run of a credential_process, or one session of STS. Rotated files are noticed, and temporary keys
 * are renewed.
 */
#ifndef TOOLS_BACKUP_S3_CREDENTIALS_H
#define TOOLS_BACKUP_S3_CREDENTIALS_H

#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/s3.h"

/* What one `struct s3` has of them. Contacts no server and starts no program yet. */
struct s3_credentials *s3_credentials_new(const struct s3_settings *settings);
void s3_credentials_free(struct s3_credentials *credentials);

/* Returns the keys for the next request, which are valid until the next call; or NULL, with
 * s3->failure and s3->error. `is_brief`: keys that have not expired are not renewed. */
const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief);

/* The server has rejected the keys. The next s3_credentials_get asks their source again, unless
 * another thread has already done so. */
void s3_credentials_discard(struct s3 *s3);

#endif
