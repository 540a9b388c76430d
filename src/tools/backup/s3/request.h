/* One request to S3. It waits for the response, retries after a transient failure, and resumes a
 * download. */
#ifndef TOOLS_BACKUP_S3_REQUEST_H
#define TOOLS_BACKUP_S3_REQUEST_H

#include "tools/backup/s3/keys.h"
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

/* ---- downloads ---- */

/*
 * Resumable download of an object into a file. A retry requests only the missing bytes (Range) of
 * the same version (If-Match), so two versions are never mixed.
 */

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

/* ---- exchange.c ---- */

/* Computes the checksums of the request's body. Returns false if its file cannot be read. */
bool s3_exchange_checksum(struct s3 *s3, const struct s3_request *request,
                          struct s3_checksums *sums);

/* Sends the request, and waits. Returns whether a complete response has arrived, with any status.
 */
bool s3_exchange_run(struct s3 *s3, struct s3_request *request, const struct s3_checksums *sums);

/* ---- credentials.c ---- */

/*
 * The keys that sign requests. They are cached per process, so all threads and backup rounds share
 * one run of a credential_process, or one STS session. Rotated files are reloaded, and temporary
 * keys are renewed.
 */

/* Creates the credentials handle of one `struct s3`. Does not contact a server or run a program. */
struct s3_credentials *s3_credentials_new(const struct s3_settings *settings);
void s3_credentials_free(struct s3_credentials *credentials);

/* Returns the keys for the next request, which are valid until the next call; or NULL, with
 * s3->failure and s3->error. With `is_brief`, keys are renewed only if they have expired. */
const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief);

/* Call this when the server has rejected the keys. The next s3_credentials_get fetches new keys,
 * unless another thread has already done so. */
void s3_credentials_discard(struct s3 *s3);

/* ---- failure.c ---- */

/* Returns false. */
bool s3_fail(struct s3 *s3, enum s3_failure failure, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The server has responded with an error. */
void s3_fail_by_response(struct s3 *s3, struct s3_request *request);

/* The proxy has not opened a tunnel. */
void s3_fail_by_proxy(struct s3 *s3, const struct http_response *response);

/* The status is a success, but the response is not in S3's format. Returns false. */
bool s3_fail_as_other_server(struct s3 *s3);

#endif
