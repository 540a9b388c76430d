/*
 * Selects the source of the credentials. The sources and their precedence are those of the AWS CLI.
 * A source that kvapp does not support is an error, because falling back to the next source would
 * sign requests as a different identity.
 */
#ifndef TOOLS_BACKUP_S3_IDENTITY_H
#define TOOLS_BACKUP_S3_IDENTITY_H

#include "tools/backup/s3/files.h"

enum s3_source_field {
    S3_KEY_ID,
    S3_SECRET,
    S3_TOKEN,
    S3_PROCESS,
    S3_ROLE, /* with S3_TOKEN_FILE, or else assumed with the keys of the next source */
    S3_TOKEN_FILE,
    S3_SESSION_NAME,
    S3_EXTERNAL_ID,
    S3_DURATION,
    S3_SOURCE_FIELDS,
};

/* Has exactly one of S3_KEY_ID, S3_PROCESS and S3_ROLE. NULL: not set. */
struct s3_source {
    char *values[S3_SOURCE_FIELDS];
};

enum { S3_SOURCES_MAX = 8 };

struct s3_identity {
    struct s3_source sources[S3_SOURCES_MAX]; /* The keys of the first one are for S3. */
    size_t count;
};

/* Fills a zeroed identity. Call s3_identity_done even after a failure. */
bool s3_identity_find(struct s3_identity *identity, struct s3_files *files, const char *profile,
                      char *error, size_t error_size);

/* Leaves it zeroed. */
void s3_identity_done(struct s3_identity *identity);

/* Makes `to` a copy of `from`. Returns whether `to` has changed. */
bool s3_identity_assign(struct s3_identity *to, const struct s3_identity *from);

#endif
