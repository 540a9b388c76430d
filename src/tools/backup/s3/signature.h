/* The head of a request to S3 or STS, signed by AWS Signature Version 4. Pure: the caller passes
 * the time. */
#ifndef TOOLS_BACKUP_S3_SIGNATURE_H
#define TOOLS_BACKUP_S3_SIGNATURE_H

#include "base/bytes.h"
#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/settings.h"

#include <time.h>

enum { S3_SHA256_SIZE = 32, S3_MD5_SIZE = 16, S3_PARAMETERS_MAX = 3 };

struct s3_parameter {
    const char *name; /* NULL: there are no more */
    const char *value;
};

struct s3_target {
    const char *method;
    const char *key;                              /* of an object; NULL: the bucket itself */
    struct s3_parameter query[S3_PARAMETERS_MAX]; /* sorted by name; not encoded */
    /* The request creates an object. S3 rejects the encryption headers in all other requests. */
    bool sets_encryption;
};

/* Checksums of a request's body, which the server verifies. */
struct s3_checksums {
    uint8_t sha256[S3_SHA256_SIZE];
    char md5[2 * S3_MD5_SIZE]; /* in Base64, for buckets with Object Lock; empty: none */
};

/* Appends the request line and the signed headers, each with its line end. Amazon refuses a request
 * with an unsigned Content-MD5, Content-Type or x-amz-* header, so callers must not add any. */
void s3_signature_put_head(const struct s3_settings *settings, const struct s3_keys *keys,
                           const struct s3_target *target, const struct s3_checksums *sums,
                           time_t now, struct buf *out);

/* Appends the request line and the headers of an unsigned request whose body is a form. */
void s3_put_form_head(const struct s3_settings *settings, const struct s3_target *target,
                      struct buf *out);

/* Appends a percent-encoded value of a query or a form. */
void s3_put_encoded(const char *text, struct buf *out);

#endif
