#include "tools/backup/s3/request.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "config/program/clock.h"
#include "config/program/destination.h"
#include "tools/backup/s3/xml.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum {
    ATTEMPTS_MAX = 5,
    FIRST_PAUSE_MS = 200, /* It doubles with each attempt, plus up to half of it as jitter. */
    RETRY_AFTER_S_MAX = 300,
    NAP_US = 20 * 1000, /* how often to check for Ctrl-C */
    NS_PER_MS = 1000000,
};

/*
 * The status alone proves nothing. S3 may send 200 before it does the work, and spaces meanwhile.
 * If the work then fails, the body has an error or simply ends.
 */
static bool has_succeeded(struct s3 *s3, struct s3_request *request)
{
    const char *body = (const char *)request->answer.data;
    const bool is_object = strcmp(request->target.method, "GET") == 0 && request->result == NULL;
    if (request->download != NULL &&
        !s3_download_finish(s3, request->download, &request->response)) {
        return false;
    }
    if (request->response.status / 100 != 2 || (!is_object && xml_has_whole(body, "Error"))) {
        s3_fail_by_response(s3, request);
        return false;
    }
    if (request->result == NULL || xml_has_whole(body, request->result)) {
        return true;
    }
    if (strcasestr(body, "<html") != NULL) {
        return s3_fail_as_other_server(s3);
    }
    return s3_fail(s3, S3_PASSING, "%s ended its response without a complete %s",
                   s3->settings.address, request->result);
}

/* Adapts a refused request to the provider. Returns whether a retry may now succeed. */
static bool adapt(struct s3 *s3, struct s3_request *request)
{
    const unsigned status = request->response.status;
    if (s3->failure == S3_PATH_STYLE) {
        return s3_settings_try_virtual_host(&s3->settings);
    }
    if (request->only_creates && s3->failure == S3_REFUSED && (status == 400 || status == 501)) {
        request->only_creates = false; /* Not all servers have conditional writes. */
        return true;
    }
    return false;
}

/* Waits before the next attempt. Returns false if there is to be none. */
static bool back_off(struct s3 *s3, const struct s3_request *request)
{
    if (s3->retry_after_s > RETRY_AFTER_S_MAX) {
        const size_t size = strlen(s3->error);
        return EXPLAINED(false, s3->error + size, sizeof s3->error - size,
                         "; the server asks to retry in %" PRIu64 " seconds", s3->retry_after_s);
    }
    if (request->retries + 1 == ATTEMPTS_MAX) {
        return false;
    }
    uint64_t pause_ms = (uint64_t)FIRST_PAUSE_MS << request->retries;
    pause_ms += clock_now_ns() % (pause_ms / 2);
    pause_ms = larger(pause_ms, s3->retry_after_s * 1000);
    const uint64_t until_ns = clock_now_ns() + pause_ms * NS_PER_MS;
    while (clock_now_ns() < until_ns) {
        if (s3->interrupted != NULL && s3->interrupted()) {
            return s3_fail(s3, S3_REFUSED, "interrupted");
        }
        (void)usleep(NAP_US);
    }
    return true;
}

bool s3_request_run(struct s3 *s3, struct s3_request *request)
{
    struct s3_checksums sums;
    if (!s3_exchange_checksum(s3, request, &sums)) {
        return false;
    }
    bool has_new_keys = false;
    uint64_t furthest = 0;
    for (;;) {
        if (s3->credentials != NULL) {
            request->keys = s3_credentials_get(s3, request->is_brief);
            if (request->keys == NULL) {
                return false;
            }
        }
        s3->retry_after_s = 0;
        request->has_bad_keys = false;
        if (s3_exchange_run(s3, request, &sums) && has_succeeded(s3, request)) {
            return true;
        }
        if (request->is_brief || (request->has_bad_keys && has_new_keys)) {
            return false;
        }
        const struct s3_download *download = request->download;
        if (download != NULL && download->etag[0] != '\0' && download->received > furthest) {
            furthest = download->received;
            request->retries = 0;
            has_new_keys = false;
        }
        if (request->has_bad_keys) {
            /* They may have been revoked or rotated, or have expired by the server's clock. */
            s3_credentials_discard(s3);
            has_new_keys = true;
        } else if (s3->failure == S3_PASSING && back_off(s3, request)) {
            request->retries++;
        } else if (!adapt(s3, request)) {
            return false;
        }
        http_response_done(&request->response);
        request->response = (struct http_response){0};
        buf_clear(&request->answer);
    }
}

void s3_request_done(struct s3_request *request)
{
    http_response_done(&request->response);
    buf_done(&request->answer);
}

/* ---- downloads ---- */

void s3_download_put_headers(struct s3_download *download, struct buf *out)
{
    download->has_body = false;
    download->is_resuming = download->received > 0 && download->etag[0] != '\0';
    if (download->is_resuming) {
        buf_print(out, "range: bytes=%" PRIu64 "-\r\nif-match: %s\r\n", download->received,
                  download->etag);
    }
}

bool s3_download_wants(const struct http_response *response)
{
    return response->status == 200 || response->status == 206;
}

static bool fail_to_write(struct s3 *s3)
{
    return s3_fail(s3, S3_REFUSED,
                   "cannot write a temporary file: %s; set TMPDIR to another directory",
                   strerror(errno));
}

/* Makes the next attempt ask for the whole object. Returns false. */
static bool start_over(struct s3 *s3, struct s3_download *download)
{
    download->etag[0] = '\0';
    return s3_fail(s3, S3_PASSING,
                   "%s cannot resume the download: the object has changed, or the server has sent "
                   "the wrong range",
                   s3->settings.address);
}

static bool begin_body(struct s3 *s3, struct s3_download *download,
                       const struct http_response *response)
{
    download->has_body = true;
    if (response->status == 206) {
        /* Not every server honors If-Match. */
        const bool fits = download->is_resuming && response->range_start == download->received &&
                          response->range_total > 0 && strcmp(response->etag, download->etag) == 0;
        download->size = response->range_total;
        return fits || start_over(s3, download);
    }
    /* This is the whole object, also if the server has ignored Range. A weak ETag never matches. */
    const bool can_resume = strncmp(response->etag, "W/", 2) != 0 && s3_fits_header(response->etag);
    memcpy(download->etag, response->etag, sizeof download->etag);
    if (!can_resume) {
        download->etag[0] = '\0';
    }
    download->received = 0;
    download->size = response->size;
    return (ftruncate(download->file, 0) == 0 && lseek(download->file, 0, SEEK_SET) == 0) ||
           fail_to_write(s3);
}

bool s3_download_write(struct s3 *s3, struct s3_download *download,
                       const struct http_response *response, struct slice chunk)
{
    if (!download->has_body && !begin_body(s3, download, response)) {
        return false;
    }
    if (!destination_write(download->file, chunk)) {
        return fail_to_write(s3);
    }
    download->received += chunk.size;
    if (s3->progress != NULL) {
        s3->progress(download->received,
                     download->size == UINT64_MAX ? download->received : download->size);
    }
    return true;
}

bool s3_download_finish(struct s3 *s3, struct s3_download *download,
                        const struct http_response *response)
{
    if (!s3_download_wants(response)) {
        const bool has_changed = response->status == 412 || response->status == 416;
        return !download->is_resuming || !has_changed || start_over(s3, download);
    }
    if (!download->has_body && !begin_body(s3, download, response)) {
        return false;
    }
    return response->status == 200 || download->received == download->size ||
           s3_fail(s3, S3_PASSING, "%s sent only part of the object", s3->settings.address);
}
