/* Exchanges a web identity token for temporary keys: AssumeRoleWithWebIdentity of STS. */
#ifndef TOOLS_BACKUP_S3_WEB_IDENTITY_H
#define TOOLS_BACKUP_S3_WEB_IDENTITY_H

#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/s3.h"

/* `source` has the role and the token file. The file is read each time, because Kubernetes rotates
 * the token. After a failure, see s3->failure and s3->error. */
bool s3_web_identity_assume(struct s3 *s3, char *const source[S3_SETTING_COUNT],
                            struct s3_keys *ret_keys);

#endif
