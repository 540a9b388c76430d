#include "tools/backup/s3/download.h"

#include "config/program/destination.h"
#include "tools/backup/s3/failure.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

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
