/* Keeps the keys of one `struct s3` current: notices rotated files, and renews temporary keys. */
#ifndef TOOLS_BACKUP_S3_CREDENTIALS_H
#define TOOLS_BACKUP_S3_CREDENTIALS_H

#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/s3.h"

/* Contacts no server and starts no program yet. */
struct s3_credentials *s3_credentials_new(const struct s3_settings *settings);
void s3_credentials_free(struct s3_credentials *credentials);

/* Returns the keys for the next request, which are valid until the next call; or NULL, with
 * s3->failure and s3->error. `is_brief`: keys that have not expired are not renewed. */
const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief);

/* The server has rejected the keys. The next s3_credentials_get asks their source again. */
void s3_credentials_discard(struct s3_credentials *credentials);

#endif
