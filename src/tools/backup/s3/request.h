/* One request to S3. It waits for the response, and retries after a transient failure. */
#ifndef TOOLS_BACKUP_S3_REQUEST_H
#define TOOLS_BACKUP_S3_REQUEST_H

#include "tools/backup/s3/download.h"
#include "tools/backup/s3/s3.h"
#include "tools/backup/s3/signature.h"
#include "wire/http/http_response.h"

struct s3_request {
    struct s3_target target;
    /* The body is `text`, or `size` bytes of `file` from `offset` on. */
    struct slice text;
    int file;
    uint64_t offset;
    uint64_t size;
    struct s3_download *download; /* takes the object; NULL: the response goes into `answer` */
    size_t first_bytes;           /* request only this many bytes of the object; 0: all */
    bool is_brief;                /* A cleanup request: one attempt, with a short timeout. */
    bool only_creates;  /* fails with S3_EXISTS if the object exists, on servers that support it */
    const char *result; /* the XML element that a successful response has; NULL: none */

    /* The keys that sign the request; messages must not show them. The caller sets this only for
     * STS, where keys without an id leave the request unsigned. */
    const struct s3_keys *keys;
    bool has_bad_keys; /* The server has rejected them. */
    unsigned retries;  /* after transient failures, since a download last advanced */
    struct http_response response;
    struct buf answer; /* followed by a zero byte that its size does not include */
};

/* Returns whether the request succeeded; otherwise see s3->failure and s3->error. Call
 * s3_request_done in both cases. */
bool s3_request_run(struct s3 *s3, struct s3_request *request);
void s3_request_done(struct s3_request *request);

#endif
