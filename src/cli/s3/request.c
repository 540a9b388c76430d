/*
 * Each attempt has a connection of its own: a backup needs few requests, most of them large, and no
 * connection can go stale in the hour between two backups. The response is read while the body is
 * sent, because a server that refuses a request does not wait for the rest of it.
 */
#include "cli/s3/request.h"

#include "base/memory.h"
#include "base/version.h"
#include "cli/destination.h"
#include "io/tls.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    ATTEMPTS_MAX = 3,
    PAUSE_US = 200 * 1000, /* after the first attempt; twice as long after the second */
    NAP_US = 100 * 1000,   /* how often to look for Ctrl-C */
    CONNECT_S = 10,
    BRIEF_S = 5,
    SILENCE_S = 60, /* without a byte in either direction */
    BLOCK_SIZE = 256 * 1024,
    TEXT_SIZE_MAX = 16 * 1024 * 1024,
};

struct attempt {
    struct s3 *s3;
    struct s3_request *request;
    struct io_dial dial;
    struct io_stream *stream; /* NULL: not connected */
    struct io_send send;
    struct io_receive receive;
    struct io_close close;
    struct buf out;    /* what is being sent */
    uint64_t sent;     /* bytes of the file */
    uint64_t received; /* the same */
    uint64_t deadline_us;
    bool is_open; /* The io will call `dial` or `close`. */
    bool has_failed;
};

__attribute__((format(printf, 3, 4))) static void fail(struct s3 *s3, enum s3_failure failure,
                                                       const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(s3->error, sizeof s3->error, format, arguments);
    va_end(arguments);
    s3->failure = failure;
}

/* ---- the body ---- */

/* Appends the next block of the request's part of the file, from `done` on. */
static bool read_block(struct s3 *s3, const struct s3_request *request, uint64_t done,
                       struct buf *out)
{
    const uint64_t left = request->size - done;
    const size_t size = left < BLOCK_SIZE ? (size_t)left : BLOCK_SIZE;
    const ssize_t got =
        pread(request->file, buf_reserve(out, size), size, (off_t)(request->offset + done));
    if (got <= 0) {
        fail(s3, S3_REFUSED, "the temporary file cannot be read: %s", strerror(errno));
        return false;
    }
    out->size += (size_t)got;
    return true;
}

static bool add_up(struct s3 *s3, const struct s3_request *request, struct s3_checksums *sums)
{
    EVP_MD_CTX *sha256 = EVP_MD_CTX_new();
    EVP_MD_CTX *md5 = EVP_MD_CTX_new();
    const int has_sha256 = EVP_DigestInit(sha256, EVP_sha256());
    CHECK(has_sha256 == 1);
    /* A system that keeps to FIPS has no MD5. */
    const bool has_md5 = request->size > 0 && EVP_DigestInit(md5, EVP_md5()) == 1;
    struct buf block = {0};
    uint64_t done = 0;
    (void)EVP_DigestUpdate(sha256, request->text.data, request->text.size);
    while (done < request->size && read_block(s3, request, done, &block)) {
        (void)EVP_DigestUpdate(sha256, block.data, block.size);
        if (has_md5) {
            (void)EVP_DigestUpdate(md5, block.data, block.size);
        }
        done += block.size;
        buf_clear(&block);
    }
    uint8_t digest[S3_MD5_SIZE];
    *sums = (struct s3_checksums){0};
    (void)EVP_DigestFinal(sha256, sums->sha256, NULL);
    if (has_md5 && EVP_DigestFinal(md5, digest, NULL) == 1) {
        (void)EVP_EncodeBlock((uint8_t *)sums->md5, digest, sizeof digest);
    }
    buf_done(&block);
    EVP_MD_CTX_free(md5);
    EVP_MD_CTX_free(sha256);
    return done == request->size;
}

static void put_head(const struct attempt *attempt, const struct s3_checksums *sums,
                     struct buf *out)
{
    const struct s3_request *request = attempt->request;
    s3_signature_put_head(&attempt->s3->settings, &request->target, sums, time(NULL), out);
    if (request->target.method[0] == 'P') {
        buf_print(out, "content-length: %" PRIu64 "\r\n", request->text.size + request->size);
    }
    if (request->first_bytes > 0) {
        buf_print(out, "range: bytes=0-%zu\r\n", request->first_bytes - 1);
    }
    buf_print(out, "user-agent: kvapp/" KVAPP_VERSION "\r\nconnection: close\r\n\r\n");
}

/* ---- the connection ---- */

static bool is_over(const struct attempt *attempt)
{
    return attempt->has_failed || attempt->request->response.state >= RESPONSE_COMPLETE;
}

static void wait_up_to(struct attempt *attempt, uint64_t seconds)
{
    attempt->deadline_us =
        io_clock_us(attempt->s3->io) + (attempt->request->is_brief ? BRIEF_S : seconds) * 1000000;
}

static void lose_connection(struct attempt *attempt, int64_t result)
{
    const char *address = attempt->s3->settings.address;
    if (is_over(attempt)) {
        return;
    }
    attempt->has_failed = true;
    if (result == IO_ERR_TLS) {
        const char *cause = io_tls_error(attempt->stream);
        fail(attempt->s3, S3_REFUSED, "%s: %s%s", address, cause,
             strstr(cause, "not trust") != NULL   ? "; name its certificate in AWS_CA_BUNDLE"
             : strstr(cause, "not speak") != NULL ? "; should AWS_ENDPOINT_URL begin with http://?"
                                                  : "");
    } else {
        fail(attempt->s3, S3_PASSING, "%s: %s", address,
             result == 0 ? "the server closed the connection too early"
                         : io_error_sentence(result));
    }
}

static void show_progress(const struct s3 *s3, uint64_t done, uint64_t size)
{
    if (s3->progress != NULL) {
        s3->progress(done, size);
    }
}

static void send_out(struct attempt *attempt)
{
    attempt->send.parts[0] = (struct iovec){attempt->out.data, attempt->out.size};
    attempt->send.part_count = 1;
    io_send_start(attempt->s3->io, attempt->stream, &attempt->send);
}

/* After a failed send, on_received still gets the server's refusal, or the error. */
static void on_sent(struct io_send *send, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(send, struct attempt, send);
    const struct s3_request *request = attempt->request;
    if (result < 0 || is_over(attempt) || attempt->sent == request->size) {
        return;
    }
    wait_up_to(attempt, SILENCE_S);
    buf_clear(&attempt->out);
    attempt->has_failed = !read_block(attempt->s3, request, attempt->sent, &attempt->out);
    if (!attempt->has_failed) {
        attempt->sent += attempt->out.size;
        show_progress(attempt->s3, request->offset + attempt->sent, attempt->s3->upload_size);
        send_out(attempt);
    }
}

static bool keep_piece(struct attempt *attempt, struct slice piece)
{
    struct s3_request *request = attempt->request;
    if (!request->fills_file || request->response.status != 200) {
        buf_append_slice(&request->answer, piece);
        if (request->answer.size > TEXT_SIZE_MAX) {
            fail(attempt->s3, S3_REFUSED, "the server's answer is too long");
        }
        return request->answer.size <= TEXT_SIZE_MAX;
    }
    if ((attempt->received == 0 &&
         (ftruncate(request->file, 0) != 0 || lseek(request->file, 0, SEEK_SET) != 0)) ||
        !destination_write(request->file, piece)) {
        fail(attempt->s3, S3_REFUSED,
             "writing a temporary file failed: %s; set TMPDIR to use another directory",
             strerror(errno));
        return false;
    }
    attempt->received += piece.size;
    const uint64_t size = request->response.size;
    show_progress(attempt->s3, attempt->received, size == UINT64_MAX ? attempt->received : size);
    return true;
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(receive, struct attempt, receive);
    struct http_response *response = &attempt->request->response;
    if (bytes.size == 0) {
        if (result == 0) {
            http_response_close(response);
        }
        lose_connection(attempt, result);
        return;
    }
    wait_up_to(attempt, SILENCE_S);
    struct reader reader = reader_of(bytes);
    while (!is_over(attempt) && reader.left > 0) {
        const struct slice piece = http_response_next(response, &reader);
        attempt->has_failed = piece.size > 0 && !keep_piece(attempt, piece);
    }
}

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(dial, struct attempt, dial);
    struct s3 *s3 = attempt->s3;
    attempt->stream = stream;
    attempt->is_open = false;
    if (stream == NULL) {
        lose_connection(attempt, result);
    } else if (!attempt->has_failed) {
        if (s3->tls != NULL) {
            io_tls_connect(s3->io, stream, s3->tls, s3->settings.host);
        }
        wait_up_to(attempt, SILENCE_S);
        io_receive_start(s3->io, stream, &attempt->receive);
        send_out(attempt);
    }
}

static void on_closed(struct io_close *close)
{
    CONTAINER_OF(close, struct attempt, close)->is_open = false;
}

static void run_turn(struct s3 *s3)
{
    const int err = io_run(s3->io, io_clock_us(s3->io) + NAP_US);
    CHECK(err == 0);
}

static void wait_until_closed(struct attempt *attempt)
{
    while (attempt->is_open) {
        run_turn(attempt->s3);
    }
}

/* Returns whether a whole response has come. */
static bool exchange(struct s3 *s3, struct s3_request *request, const struct s3_checksums *sums)
{
    struct attempt attempt = {
        .s3 = s3,
        .request = request,
        .dial.on_done = on_connected,
        .send.on_done = on_sent,
        .receive.on_done = on_received,
        .close.on_done = on_closed,
        .is_open = true,
    };
    put_head(&attempt, sums, &attempt.out);
    buf_append_slice(&attempt.out, request->text);
    wait_up_to(&attempt, CONNECT_S);
    io_dial_start(s3->io, &attempt.dial, s3->settings.address);
    while (!is_over(&attempt)) {
        if (s3->interrupted != NULL && s3->interrupted()) {
            attempt.has_failed = true;
            fail(s3, S3_REFUSED, "interrupted");
        } else if (io_clock_us(s3->io) > attempt.deadline_us) {
            lose_connection(&attempt, -ETIMEDOUT);
        } else {
            run_turn(s3);
        }
    }
    if (attempt.is_open) {
        io_dial_cancel(s3->io, &attempt.dial);
        wait_until_closed(&attempt);
    }
    if (attempt.stream != NULL) {
        attempt.is_open = true;
        io_stream_close(s3->io, attempt.stream, &attempt.close);
        wait_until_closed(&attempt);
    }
    buf_done(&attempt.out);
    *buf_reserve(&request->answer, 1) = 0;
    if (request->response.state == RESPONSE_MALFORMED) {
        fail(s3, S3_REFUSED, "%s does not answer in HTTP: see AWS_ENDPOINT_URL",
             s3->settings.address);
    }
    return !attempt.has_failed && request->response.state == RESPONSE_COMPLETE;
}

/* ---- refusals ---- */

static const struct refusal {
    const char *code; /* or a part of it */
    enum s3_failure failure;
    const char *cure;
} refusals[] = {
    {"NoSuchBucket", S3_REFUSED, "create the bucket first"},
    {"NoSuchKey", S3_MISSING, NULL},
    {"AccessDenied", S3_DENIED, "see the rights of the key for this bucket"},
    {"InvalidAccessKeyId", S3_REFUSED, "see AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL"},
    {"SignatureDoesNotMatch", S3_REFUSED, "see AWS_SECRET_ACCESS_KEY"},
    {"Token", S3_REFUSED, "see AWS_SESSION_TOKEN"},
    {"AuthorizationHeaderMalformed", S3_REFUSED, "see AWS_REGION"},
    {"RequestTimeTooSkewed", S3_REFUSED, "set the clock of this machine"},
    {"Quota", S3_FULL, NULL},
    {"StorageFull", S3_FULL, NULL},
    {"RequestTimeout", S3_PASSING, NULL},
    {"InternalError", S3_PASSING, NULL},
    {"SlowDown", S3_PASSING, NULL},
};

static struct refusal refusal_of(unsigned status, const char *code)
{
    for (size_t i = 0; code != NULL && i < sizeof refusals / sizeof refusals[0]; i++) {
        if (strstr(code, refusals[i].code) != NULL) {
            return refusals[i];
        }
    }
    const bool passes = status >= 500 || status == 429;
    return (struct refusal){
        .failure = passes ? S3_PASSING : S3_REFUSED,
        .cure = passes || code != NULL
                    ? NULL
                    : "check the port and the https:// or http:// of AWS_ENDPOINT_URL",
    };
}

/* A server may repeat keys in its message, and the message will be printed to a terminal. */
static void clean(const struct s3_settings *settings, char *text)
{
    for (int i = S3_KEY_ID; text != NULL && i <= S3_TOKEN; i++) {
        const char *key = settings->values[i] == NULL ? "" : settings->values[i];
        const size_t size = strlen(key);
        for (char *at = text; size > 0 && (at = strstr(at, key)) != NULL; at += size) {
            memset(at, '*', size);
        }
    }
    for (char *at = text; at != NULL && *at != '\0'; at++) {
        *at = (char)(*at >= ' ' && *at <= '~' ? *at : '?');
    }
}

static char *text_in(const struct s3 *s3, const struct s3_request *request, const char *name)
{
    const char *at = (const char *)request->answer.data;
    char *text = s3_xml_next(&at, name);
    clean(&s3->settings, text);
    return text;
}

static void explain(struct s3 *s3, struct s3_request *request)
{
    char *code = text_in(s3, request, "Code");
    char *message = text_in(s3, request, "Message");
    char *region = request->response.region;
    const struct refusal refusal = refusal_of(request->response.status, code);
    char cure[128] = "";
    clean(&s3->settings, region);
    if (request->response.status <= 400 && region[0] != '\0' &&
        strcmp(region, s3->settings.values[S3_REGION]) != 0) {
        (void)snprintf(cure, sizeof cure, "; set AWS_REGION=%s", region);
    } else if (refusal.cure != NULL) {
        (void)snprintf(cure, sizeof cure, "; %s", refusal.cure);
    }
    fail(s3, refusal.failure, "%s answered %u%s%.60s%s%.300s%s%s", s3->settings.address,
         request->response.status, code == NULL ? "" : " ", code == NULL ? "" : code,
         message == NULL ? "" : " (", message == NULL ? "" : message, message == NULL ? "" : ")",
         cure);
    free(message);
    free(code);
}

/* A server that joins parts sends its status early, and may report an error in the body. */
static bool has_succeeded(const struct s3_request *request)
{
    return request->response.status / 100 == 2 &&
           (strcmp(request->target.method, "POST") != 0 ||
            strstr((const char *)request->answer.data, "<Error>") == NULL);
}

/* ---- requests ---- */

bool s3_request_run(struct s3 *s3, struct s3_request *request)
{
    struct s3_checksums sums;
    if (!add_up(s3, request, &sums)) {
        return false;
    }
    for (unsigned attempt = 1;; attempt++) {
        if (exchange(s3, request, &sums)) {
            if (has_succeeded(request)) {
                return true;
            }
            explain(s3, request);
        }
        if (s3->failure != S3_PASSING || attempt == ATTEMPTS_MAX || request->is_brief) {
            return false;
        }
        (void)usleep(attempt * PAUSE_US);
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

char *s3_xml_next(const char **at, const char *name)
{
    char tag[64];
    const int tag_size = snprintf(tag, sizeof tag, "<%s>", name);
    const char *begin = strstr(*at, tag);
    if (begin == NULL) {
        return NULL;
    }
    begin += tag_size;
    const size_t size = strcspn(begin, "<");
    char *text = memory_new(1, size + 1);
    memcpy(text, begin, size);
    *at = begin + size;
    return text;
}
