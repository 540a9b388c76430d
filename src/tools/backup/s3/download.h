/*
 * Resumable download of an object into a file. A retry requests only the missing bytes (Range) of
 * the same version (If-Match), so two versions are never mixed.
 */
#ifndef TOOLS_BACKUP_S3_DOWNLOAD_H
#define TOOLS_BACKUP_S3_DOWNLOAD_H

#include "tools/backup/s3/s3.h"
#include "wire/http/http_response.h"

/* The caller sets `file`, and leaves the rest zero. */
struct s3_download {
    int file;
    uint64_t received;         /* bytes in the file */
    uint64_t size;             /* of the object; UINT64_MAX: unknown */
    char etag[HTTP_ETAG_SIZE]; /* not an MD5 with KMS or multipart. Empty: cannot resume */
    bool is_resuming;          /* This attempt has asked for a range. */
    bool has_body;             /* This attempt has accepted the response's headers. */
};

/* Begins an attempt, and appends the headers that it needs. */
void s3_download_put_headers(struct s3_download *download, struct buf *out);

/* Whether the response's body is for s3_download_write, rather than an error text. */
bool s3_download_wants(const struct http_response *response);
bool s3_download_write(struct s3 *s3, struct s3_download *download,
                       const struct http_response *response, struct slice chunk);

/* Ends an attempt after a complete response. Returns false if the file is still incomplete. For an
 * error response that is unrelated to resuming, returns true and leaves the error to the caller. */
bool s3_download_finish(struct s3 *s3, struct s3_download *download,
                        const struct http_response *response);

#endif
