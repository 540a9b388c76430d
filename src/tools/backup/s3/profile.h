/*
 * Collects the values of the S3 settings. A variable overrides the credentials file, which
 * overrides the config file. The files in ~/.aws are read only if the variables provide neither
 * credentials nor a credentials file, so that they cannot redirect a fully configured backup.
 */
#ifndef TOOLS_BACKUP_S3_PROFILE_H
#define TOOLS_BACKUP_S3_PROFILE_H

#include "base/bytes.h"

enum s3_setting {
    S3_KEY_ID,
    S3_SECRET,
    S3_TOKEN,
    S3_TOKEN_FILE,
    S3_ROLE,
    S3_SESSION_NAME,
    S3_PROCESS,
    S3_REGION, /* The settings before this one are the sources of credentials. */
    S3_ENDPOINT,
    S3_STS_ENDPOINT,
    S3_AUTHORITIES,
    S3_ADDRESSING_STYLE,
    S3_ENCRYPTION,
    S3_KMS_KEY,
    S3_SERVICES,
    S3_SETTING_COUNT,
};

/*
 * Fills `values` with strings, or NULL for what is not set. Exactly one of S3_KEY_ID, S3_TOKEN_FILE
 * and S3_PROCESS is set. A reload fails if a file is a pipe, which can be read only once. After a
 * failure there is nothing to release.
 */
bool s3_profile_read(char *values[S3_SETTING_COUNT], bool is_reload, char *error,
                     size_t error_size);
void s3_profile_done(char *values[S3_SETTING_COUNT]);

/* Appends a small text file as UTF-8. Returns NULL, or the cause of the failure. */
const char *s3_profile_read_text(const char *path, struct buf *out);

#endif
