#include "tools/backup/s3/s3.h"

#include "base/memory.h"
#include "io/tls.h"
#include "tools/backup/s3/request.h"
#include "tools/backup/s3/xml.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
    PARTS_MAX = 10000, /* the limit of S3 */
    PAGES_MAX = 10000, /* of a list, with 1,000 objects each */
    IDENTIFYING_SIZE = 512,
};

static const char scheme[] = "s3://";

/* ---- life ---- */

bool s3_is_url(const char *word)
{
    return strncasecmp(word, scheme, strlen(scheme)) == 0;
}

/* Copies a path without empty steps, which some servers refuse and others drop. */
static char *copy_prefix(const char *path)
{
    char *prefix = memory_new(1, strlen(path) + 1);
    size_t size = 0;
    for (; *path != '\0'; path++) {
        if (*path != '/' || (size > 0 && path[1] != '/' && path[1] != '\0')) {
            prefix[size++] = *path;
        }
    }
    return prefix;
}

static bool start_io(struct s3 *s3)
{
    const struct io_tls_options options = {.authorities = s3->settings.values[S3_AUTHORITIES]};
    return io_new(IO_BACKEND_PORTABLE, s3->error, sizeof s3->error, &s3->io) == 0 &&
           (!s3->settings.uses_tls ||
            io_tls_new(s3->io, &options, s3->error, sizeof s3->error, &s3->tls) == 0);
}

bool s3_init(struct s3 *s3, const char *url)
{
    *s3 = (struct s3){0};
    char *bucket = memory_copy_string(url + strlen(scheme));
    const size_t size = strcspn(bucket, "/");
    bucket[size] = '\0';
    const bool has_settings = s3_settings_init(&s3->settings, bucket, s3->error, sizeof s3->error);
    free(bucket);
    if (!has_settings) {
        return false;
    }
    s3->prefix = copy_prefix(url + strlen(scheme) + size);
    s3->credentials = s3_credentials_new(&s3->settings);
    if (!start_io(s3)) {
        s3_done(s3);
        return false;
    }
    return true;
}

void s3_done(struct s3 *s3)
{
    io_tls_free(s3->tls);
    io_free(s3->io);
    free(s3->prefix);
    s3_credentials_free(s3->credentials);
    s3_settings_done(&s3->settings);
}

/* ---- objects ---- */

/* Returns the key of a name; the caller frees it. */
static char *key_of(const struct s3 *s3, const char *name)
{
    return memory_format("%s%s%s", s3->prefix, s3->prefix[0] == '\0' || name[0] == '\0' ? "" : "/",
                         name);
}

/* Makes a request for the object with this name. `answer` may be NULL. */
static bool ask(struct s3 *s3, const char *name, struct s3_request *request, struct buf *answer)
{
    char *key = key_of(s3, name);
    request->target.key = key;
    const bool is_done = s3_request_run(s3, request);
    if (is_done && answer != NULL) {
        buf_append_slice(answer, buf_slice(&request->answer));
        *buf_reserve(answer, 1) = 0;
    }
    s3_request_done(request);
    request->target.key = NULL;
    free(key);
    return is_done;
}

bool s3_get(struct s3 *s3, const char *name, int file)
{
    struct s3_download download = {.file = file};
    struct s3_request request = {.target.method = "GET", .download = &download};
    return ask(s3, name, &request, NULL);
}

bool s3_get_first(struct s3 *s3, const char *name, size_t size, struct buf *out)
{
    struct s3_request request = {.target.method = "GET", .first_bytes = size};
    return ask(s3, name, &request, out);
}

bool s3_delete(struct s3 *s3, const char *name)
{
    struct s3_request request = {.target.method = "DELETE"};
    const bool is_deleted = ask(s3, name, &request, NULL);
    s3->keeps_versions = s3->keeps_versions || request.response.is_delete_marker;
    return is_deleted;
}

/* ---- uploads ---- */

/*
 * Whether a request that failed has stored the file nevertheless. If the response to one attempt is
 * lost, the next attempt finds the object there, or the upload gone. The first bytes of a backup
 * have a random salt, so they identify it.
 */
static bool was_stored_before(const struct s3 *s3, const char *name,
                              const struct s3_request *failed, int file)
{
    if (failed->retries == 0 || (s3->failure != S3_EXISTS && failed->response.status != 404)) {
        return false;
    }
    struct s3 quiet = *s3;
    uint8_t own[IDENTIFYING_SIZE];
    struct buf stored = {0};
    struct s3_request request = {
        .target.method = "GET", .first_bytes = sizeof own, .is_brief = true};
    const bool is_same = pread(file, own, sizeof own, 0) == sizeof own &&
                         ask(&quiet, name, &request, &stored) &&
                         slice_has_prefix(buf_slice(&stored), slice_of(own, sizeof own));
    buf_done(&stored);
    return is_same;
}

/* Any web server may say 200, such as the console of MinIO. Only S3 names what it has stored. */
static bool put_part(struct s3 *s3, const char *name, struct s3_request *request)
{
    request->target.method = "PUT";
    return ask(s3, name, request, NULL) &&
           (request->response.etag[0] != '\0' || s3_fail_as_other_server(s3));
}

/* Returns the id of a new upload, which the caller frees; or NULL. */
static char *begin_upload(struct s3 *s3, const char *name)
{
    struct s3_request request = {
        .target = {.method = "POST", .query = {{"uploads", ""}}, .sets_encryption = true},
        .result = "InitiateMultipartUploadResult",
    };
    struct buf answer = {0};
    char *upload = NULL;
    if (ask(s3, name, &request, &answer)) {
        const char *at = (const char *)answer.data;
        upload = xml_next(&at, "UploadId");
        if (upload == NULL) {
            (void)s3_fail_as_other_server(s3);
        }
    }
    buf_done(&answer);
    return upload;
}

static bool put_parts(struct s3 *s3, const char *name, const char *upload, int file)
{
    const uint64_t size = s3->upload_size;
    const uint64_t part_size = S3_PART_SIZE * (size / S3_PART_SIZE / PARTS_MAX + 1);
    struct buf parts = {0};
    bool is_stored = true;
    buf_print(&parts, "<CompleteMultipartUpload>");
    for (uint64_t offset = 0; is_stored && offset < size; offset += part_size) {
        char number[24];
        (void)snprintf(number, sizeof number, "%u", (unsigned)(offset / part_size + 1));
        struct s3_request part = {
            .target.query = {{"partNumber", number}, {"uploadId", upload}},
            .file = file,
            .offset = offset,
            .size = size - offset < part_size ? size - offset : part_size,
        };
        is_stored = put_part(s3, name, &part);
        buf_print(&parts, "<Part><PartNumber>%s</PartNumber><ETag>%s</ETag></Part>", number,
                  part.response.etag);
    }
    buf_print(&parts, "</CompleteMultipartUpload>");
    struct s3_request join = {
        .target = {.method = "POST", .query = {{"uploadId", upload}}},
        .text = buf_slice(&parts),
        .only_creates = true,
        .result = "CompleteMultipartUploadResult",
    };
    is_stored =
        is_stored && (ask(s3, name, &join, NULL) || was_stored_before(s3, name, &join, file));
    buf_done(&parts);
    return is_stored;
}

/* Deletes the parts, also after Ctrl-C, and keeps the cause of the failure before. */
static void abort_upload(const struct s3 *s3, const char *name, const char *upload)
{
    struct s3 quiet = *s3;
    struct s3_request request = {
        .target = {.method = "DELETE", .query = {{"uploadId", upload}}},
        .is_brief = true,
    };
    quiet.interrupted = NULL;
    (void)ask(&quiet, name, &request, NULL);
}

bool s3_put(struct s3 *s3, const char *name, int file, uint64_t size)
{
    s3->upload_size = size;
    if (size <= S3_PART_SIZE) {
        struct s3_request request = {
            .target.sets_encryption = true, .file = file, .size = size, .only_creates = true};
        return put_part(s3, name, &request) || was_stored_before(s3, name, &request, file);
    }
    char *upload = begin_upload(s3, name);
    const bool is_stored = upload != NULL && put_parts(s3, name, upload, file);
    if (upload != NULL && !is_stored) {
        abort_upload(s3, name, upload);
    }
    free(upload);
    return is_stored;
}

/* ---- lists ---- */

/*
 * Calls `each` for the entries of a page: with the name in its Key, and the text of the element
 * `detail`. Servers escape the prefix in different ways, so the name is what follows the last
 * slash, if the key has as many slashes as the prefix that was asked for.
 */
static void read_entries(const char *page, const char *prefix, const char *entry,
                         const char *detail,
                         void (*each)(void *context, const char *name, const char *detail),
                         void *context)
{
    for (const char *at = page; (at = strstr(at, entry)) != NULL; at++) {
        const char *from[] = {at, at};
        char *key = xml_next(&from[0], "Key");
        char *text = xml_next(&from[1], detail);
        const char *name = key;
        for (const char *slash = prefix; name != NULL && (slash = strchr(slash, '/')) != NULL;
             slash++) {
            name = strchr(name, '/');
            name = name == NULL ? NULL : name + 1;
        }
        if (name != NULL && text != NULL && strchr(name, '/') == NULL) {
            each(context, name, text);
        }
        free(text);
        free(key);
    }
}

struct listing {
    void (*each)(void *context, const char *name, uint64_t size);
    void *context;
};

static void take_object(void *context, const char *name, const char *size)
{
    const struct listing *listing = context;
    listing->each(listing->context, name, strtoull(size, NULL, 10));
}

/* Reads a page. Replaces *token by that of the next one, or by NULL. */
static bool list_page(struct s3 *s3, const char *prefix, char **token, struct listing *listing)
{
    struct s3_request request = {.target.method = "GET", .result = "ListBucketResult"};
    struct s3_parameter *query = request.target.query;
    if (*token != NULL) {
        *query++ = (struct s3_parameter){"continuation-token", *token};
    }
    query[0] = (struct s3_parameter){"list-type", "2"};
    query[1] = (struct s3_parameter){"prefix", prefix};
    bool is_read = s3_request_run(s3, &request);
    const char *page = (const char *)request.answer.data;
    free(*token);
    *token = NULL;
    if (is_read) {
        read_entries(page, prefix, "<Contents>", "Size", take_object, listing);
        if (strstr(page, "<IsTruncated>true") != NULL) {
            *token = xml_next(&page, "NextContinuationToken");
            is_read =
                *token != NULL ||
                s3_fail(
                    s3, S3_REFUSED,
                    "%s returned a truncated listing, because it does not support ListObjectsV2",
                    s3->settings.address);
        }
    }
    s3_request_done(&request);
    return is_read;
}

bool s3_list(struct s3 *s3, const char *start,
             void (*each)(void *context, const char *name, uint64_t size), void *context)
{
    struct listing listing = {each, context};
    char *prefix = key_of(s3, start);
    char *token = NULL;
    bool is_read = list_page(s3, prefix, &token, &listing);
    for (int pages = 1; token != NULL && pages < PAGES_MAX; pages++) {
        is_read = list_page(s3, prefix, &token, &listing);
    }
    free(token);
    free(prefix);
    return is_read;
}

struct sweep {
    struct s3 *s3;
    bool (*is_stale)(const char *name);
};

static void take_upload(void *context, const char *name, const char *upload)
{
    const struct sweep *sweep = context;
    if (sweep->is_stale(name)) {
        abort_upload(sweep->s3, name, upload);
    }
}

void s3_delete_parts(struct s3 *s3, const char *start, bool (*is_stale)(const char *name))
{
    char *prefix = key_of(s3, start);
    struct s3_request request = {
        .target = {.method = "GET", .query = {{"prefix", prefix}, {"uploads", ""}}},
        .is_brief = true,
    };
    if (s3_request_run(s3, &request)) {
        read_entries((const char *)request.answer.data, prefix, "<Upload>", "UploadId", take_upload,
                     &(struct sweep){s3, is_stale});
    }
    s3_request_done(&request);
    free(prefix);
}
