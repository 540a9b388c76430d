/* Gets the temporary keys of a role: AssumeRole and AssumeRoleWithWebIdentity of STS. */
#ifndef TOOLS_BACKUP_S3_STS_H
#define TOOLS_BACKUP_S3_STS_H

#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/s3.h"

/* `signer` is NULL if the source has a token file. That file is read each time, because Kubernetes
 * rotates the token. After a failure, see s3->failure and s3->error. */
bool s3_sts_assume(struct s3 *s3, const struct s3_source *source, const struct s3_keys *signer,
                   struct s3_keys *ret_keys);

#endif
