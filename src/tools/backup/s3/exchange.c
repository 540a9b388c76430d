/*
 * Each attempt has a connection of its own: a backup needs few requests, most of them large, and no
 * connection can go stale in the hour between two backups. The response is read while the body is
 * sent, because a server that refuses a request does not wait for the rest of it.
 *
 *     connect ─► [CONNECT to a proxy ─► its response] ─► [TLS] ─► the request ─► its response
 */
#include "tools/backup/s3/exchange.h"

#include "base/version.h"
#include "io/tls.h"
#include "tools/backup/s3/failure.h"
#include "tools/common/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <unistd.h>

enum {
    NAP_US = 100 * 1000, /* how often to look for Ctrl-C */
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
    uint64_t received; /* bytes written to the file */
    uint64_t deadline_us;
    struct buf connect; /* the request to a proxy */
    struct io_send connect_send;
    struct http_response tunnel; /* the proxy's response */
    bool awaits_tunnel;
    bool is_open; /* The io will call `dial` or `close`. */
    bool has_failed;
};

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
        s3_fail(s3, S3_REFUSED, "the temporary file cannot be read: %s", strerror(errno));
        return false;
    }
    out->size += (size_t)got;
    return true;
}

bool s3_exchange_checksum(struct s3 *s3, const struct s3_request *request,
                          struct s3_checksums *sums)
{
    EVP_MD_CTX *sha256 = EVP_MD_CTX_new();
    EVP_MD_CTX *md5 = EVP_MD_CTX_new();
    const int has_sha256 = EVP_DigestInit(sha256, EVP_sha256());
    CHECK(has_sha256 == 1);
    /* MD5 is not available in FIPS mode. */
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
    if (request->only_creates) {
        buf_print(out, "if-none-match: *\r\n");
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

static void explain_tls(struct attempt *attempt)
{
    const char *cause = io_tls_error(attempt->stream);
    const char *remedy = "";
    if (strstr(cause, "not trust") != NULL) {
        remedy = "; name its certificate in AWS_CA_BUNDLE";
    } else if (strstr(cause, "not speak") != NULL) {
        remedy = "; should AWS_ENDPOINT_URL begin with http://?";
    }
    const bool is_permanent = remedy[0] != '\0' || strstr(cause, "certificate") != NULL;
    s3_fail(attempt->s3, is_permanent ? S3_REFUSED : S3_PASSING, "%s: %s%s",
            attempt->s3->settings.address, cause, remedy);
}

static void lose_connection(struct attempt *attempt, int64_t result)
{
    struct s3 *s3 = attempt->s3;
    if (is_over(attempt)) {
        return;
    }
    attempt->has_failed = true;
    if (result == IO_ERR_TLS) {
        explain_tls(attempt);
        return;
    }
    const char *cause =
        result == 0 ? "the server closed the connection too early" : io_error_sentence(result);
    if (attempt->awaits_tunnel) {
        s3_fail(s3, S3_PASSING, "the proxy %s (HTTPS_PROXY): %s", s3->settings.proxy.address,
                cause);
    } else {
        s3_fail(s3, S3_PASSING, "%s: %s", s3->settings.address, cause);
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
        if (request->first_bytes > 0 && request->response.status == 200 &&
            request->answer.size >= request->first_bytes) {
            request->response.state = RESPONSE_COMPLETE; /* The server ignores Range. */
        }
        if (request->answer.size > TEXT_SIZE_MAX) {
            s3_fail(attempt->s3, S3_REFUSED, "the server's answer is too long");
        }
        return request->answer.size <= TEXT_SIZE_MAX;
    }
    if ((attempt->received == 0 &&
         (ftruncate(request->file, 0) != 0 || lseek(request->file, 0, SEEK_SET) != 0)) ||
        !destination_write(request->file, piece)) {
        s3_fail(attempt->s3, S3_REFUSED,
                "writing a temporary file failed: %s; set TMPDIR to use another directory",
                strerror(errno));
        return false;
    }
    attempt->received += piece.size;
    const uint64_t size = request->response.size;
    show_progress(attempt->s3, attempt->received, size == UINT64_MAX ? attempt->received : size);
    return true;
}

static void send_request(struct attempt *attempt)
{
    struct s3 *s3 = attempt->s3;
    if (s3->tls != NULL) {
        io_tls_connect(s3->io, attempt->stream, s3->tls, s3->settings.host);
    }
    wait_up_to(attempt, SILENCE_S);
    io_receive_start(s3->io, attempt->stream, &attempt->receive);
    send_out(attempt);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(receive, struct attempt, receive);
    struct http_response *response = &attempt->request->response;
    if (attempt->awaits_tunnel && attempt->tunnel.state >= RESPONSE_COMPLETE) {
        return; /* the body of a refusal, or the end of the stream after it */
    }
    if (bytes.size == 0) {
        if (result == 0) {
            http_response_close(response);
        }
        lose_connection(attempt, result);
        return;
    }
    wait_up_to(attempt, SILENCE_S);
    struct reader reader = reader_of(bytes);
    while (attempt->awaits_tunnel && attempt->tunnel.state < RESPONSE_COMPLETE && reader.left > 0) {
        (void)http_response_next(&attempt->tunnel, &reader);
    }
    while (!attempt->awaits_tunnel && !is_over(attempt) && reader.left > 0) {
        const struct slice piece = http_response_next(response, &reader);
        attempt->has_failed = piece.size > 0 && !keep_piece(attempt, piece);
    }
}

/* ---- proxies ---- */

static void on_connect_sent(struct io_send *send, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(send, struct attempt, connect_send);
    buf_clear(&attempt->connect);
    if (result < 0) {
        lose_connection(attempt, result);
    }
}

static void ask_for_tunnel(struct attempt *attempt)
{
    struct s3 *s3 = attempt->s3;
    proxy_put_connect(&s3->settings.proxy, s3->settings.address, &attempt->connect);
    attempt->connect_send = (struct io_send){
        .on_done = on_connect_sent,
        .parts = {{attempt->connect.data, attempt->connect.size}},
        .part_count = 1,
    };
    wait_up_to(attempt, SILENCE_S);
    io_receive_start(s3->io, attempt->stream, &attempt->receive);
    io_send_start(s3->io, attempt->stream, &attempt->connect_send);
}

/* TLS must not start while a send is in flight. */
static bool has_tunnel_response(const struct attempt *attempt)
{
    return attempt->awaits_tunnel && attempt->tunnel.state >= RESPONSE_COMPLETE &&
           attempt->connect.size == 0;
}

static void enter_tunnel(struct attempt *attempt)
{
    if (attempt->tunnel.state == RESPONSE_COMPLETE && attempt->tunnel.status / 100 == 2) {
        attempt->awaits_tunnel = false;
        send_request(attempt);
    } else {
        attempt->has_failed = true;
        s3_fail_by_proxy(attempt->s3, &attempt->tunnel);
    }
}

/* ---- the attempt ---- */

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct attempt *attempt = CONTAINER_OF(dial, struct attempt, dial);
    attempt->stream = stream;
    attempt->is_open = false;
    if (stream == NULL) {
        lose_connection(attempt, result);
    } else if (!attempt->has_failed && attempt->awaits_tunnel) {
        ask_for_tunnel(attempt);
    } else if (!attempt->has_failed) {
        send_request(attempt);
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

bool s3_exchange_run(struct s3 *s3, struct s3_request *request, const struct s3_checksums *sums)
{
    const struct s3_settings *settings = &s3->settings;
    struct attempt attempt = {
        .s3 = s3,
        .request = request,
        .dial.on_done = on_connected,
        .send.on_done = on_sent,
        .receive.on_done = on_received,
        .close.on_done = on_closed,
        .tunnel.is_for_connect = true,
        .awaits_tunnel = proxy_is_for(&settings->proxy, settings->address),
        .is_open = true,
    };
    put_head(&attempt, sums, &attempt.out);
    buf_append_slice(&attempt.out, request->text);
    wait_up_to(&attempt, CONNECT_S);
    io_dial_start(s3->io, &attempt.dial,
                  attempt.awaits_tunnel ? settings->proxy.address : settings->address);
    while (!is_over(&attempt)) {
        if (s3->interrupted != NULL && s3->interrupted()) {
            attempt.has_failed = true;
            s3_fail(s3, S3_REFUSED, "interrupted");
        } else if (io_clock_us(s3->io) > attempt.deadline_us) {
            lose_connection(&attempt, -ETIMEDOUT);
        } else if (has_tunnel_response(&attempt)) {
            enter_tunnel(&attempt);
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
    buf_done(&attempt.connect);
    http_response_done(&attempt.tunnel);
    *buf_reserve(&request->answer, 1) = 0;
    if (request->response.state == RESPONSE_MALFORMED) {
        s3_fail(s3, S3_REFUSED, "%s does not answer in HTTP: see AWS_ENDPOINT_URL",
                s3->settings.address);
    }
    return !attempt.has_failed && request->response.state == RESPONSE_COMPLETE;
}
