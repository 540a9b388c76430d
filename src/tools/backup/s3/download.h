/*
 * Writes an object into a file over several attempts. A later attempt asks only for the missing
 * bytes (Range), and only of the same version (If-Match), so two versions are never mixed.
 */
#ifndef TOOLS_BACKUP_S3_DOWNLOAD_H
#define TOOLS_BACKUP_S3_DOWNLOAD_H

#include "protocol/http/http_response.h"
#include "tools/backup/s3/s3.h"

/* The caller sets `file`, and leaves the rest zero. */
struct s3_download {
    int file;
    uint64_t received;         /* bytes in the file */
    uint64_t size;             /* of the object; UINT64_MAX: unknown */
    char etag[HTTP_ETAG_SIZE]; /* opaque: with KMS or parts it is no MD5. Empty: cannot resume */
    bool is_resuming;          /* This attempt has asked for a range. */
    bool has_body;             /* This attempt has accepted the response's headers. */
};

/* Begins an attempt, and appends the headers that it needs. */
void s3_download_put_headers(struct s3_download *download, struct buf *out);

/* Whether the response's body is for s3_download_write, rather than an error text. */
bool s3_download_wants(const struct http_response *response);
bool s3_download_write(struct s3 *s3, struct s3_download *download,
                       const struct http_response *response, struct slice chunk);

/* Ends an attempt with a complete response. Returns false if the file is incomplete, unless the
 * response is an error that does not concern resuming. */
bool s3_download_finish(struct s3 *s3, struct s3_download *download,
                        const struct http_response *response);

#endif
