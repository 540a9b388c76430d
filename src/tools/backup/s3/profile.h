/*
 * Collects the S3 settings as the AWS CLI does: an environment variable overrides the profile,
 * wherever the credentials come from. If the files are not valid for the AWS CLI, they are read
 * again leniently (config_file.h).
 */
#ifndef TOOLS_BACKUP_S3_PROFILE_H
#define TOOLS_BACKUP_S3_PROFILE_H

#include "tools/backup/s3/identity.h"

enum s3_setting {
    S3_REGION,
    S3_ENDPOINT,
    S3_STS_ENDPOINT,
    S3_AUTHORITIES,
    S3_ADDRESSING_STYLE,
    S3_ENCRYPTION,
    S3_KMS_KEY,
    /* These are set only if they are true. */
    S3_IGNORES_ENDPOINTS,
    S3_FIPS,
    S3_DUALSTACK,
    S3_STS_DUALSTACK,
    S3_ACCELERATE,
    S3_SETTING_COUNT,
};

/*
 * Fills `values` with strings, or NULL for what is not set. With `is_reload`, also fails if a file
 * named by an environment variable is missing, since the file may be in the middle of an update.
 * After a failure there is nothing to release.
 */
bool s3_profile_read(char *values[S3_SETTING_COUNT], struct s3_identity *identity, bool is_reload,
                     char *error, size_t error_size);
void s3_profile_done(char *values[S3_SETTING_COUNT], struct s3_identity *identity);

#endif
