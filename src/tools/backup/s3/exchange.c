/*
 * One attempt of a request to S3: connects (with proxy and TLS), sends and receives.
 *
 * Each attempt has a connection of its own: a backup needs few requests, most of them large, and no
 * connection can go stale in the hour between two backups.
 *
 *     connect ─► [CONNECT to a proxy ─► its response] ─► [TLS] ─► the request ─► its response
 */
#include "tools/backup/s3/request.h"

#include "base/version.h"
#include "tools/connection/channel.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <unistd.h>

enum {
    CONNECT_MS = 10 * 1000,
    BRIEF_MS = 5 * 1000,
    SILENCE_MS = 60 * 1000, /* without a byte in either direction */
    BLOCK_SIZE = 256 * 1024,
    TEXT_SIZE_MAX = 16 * 1024 * 1024,
};

struct attempt {
    struct s3 *s3;
    struct s3_request *request;
    struct channel channel;
    uint64_t sent; /* bytes of the file */
    bool awaits_tunnel;
    bool is_explained; /* A callback has called s3_fail. */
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
    const struct s3_settings *settings = &attempt->s3->settings;
    if (request->keys->id == NULL) {
        s3_put_form_head(settings, &request->target, out);
    } else {
        s3_signature_put_head(settings, request->keys, &request->target, sums, time(NULL), out);
    }
    if (request->download != NULL) {
        s3_download_put_headers(request->download, out);
    }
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

static bool on_drained(struct channel *channel)
{
    struct attempt *attempt = CONTAINER_OF(channel, struct attempt, channel);
    const struct s3_request *request = attempt->request;
    if (attempt->sent < request->size) {
        if (!read_block(attempt->s3, request, attempt->sent, &channel->out)) {
            attempt->is_explained = true;
            return false;
        }
        attempt->sent += channel->out.size;
        if (attempt->s3->progress != NULL) {
            attempt->s3->progress(request->offset + attempt->sent, attempt->s3->upload_size);
        }
    }
    return true;
}

static bool keep_piece(struct attempt *attempt, struct slice piece)
{
    struct s3_request *request = attempt->request;
    if (request->download != NULL && s3_download_wants(&request->response)) {
        return s3_download_write(attempt->s3, request->download, &request->response, piece);
    }
    buf_append_slice(&request->answer, piece);
    if (request->first_bytes > 0 && request->response.status == 200 &&
        request->answer.size >= request->first_bytes) {
        request->response.state = RESPONSE_COMPLETE; /* The server ignores Range. */
    }
    if (request->answer.size > TEXT_SIZE_MAX) {
        s3_fail(attempt->s3, S3_REFUSED, "the server's response is too large");
    }
    return request->answer.size <= TEXT_SIZE_MAX;
}

static bool on_body(struct channel *channel, struct slice chunk)
{
    struct attempt *attempt = CONTAINER_OF(channel, struct attempt, channel);
    attempt->is_explained = !keep_piece(attempt, chunk);
    return !attempt->is_explained;
}

/* ---- HTTP ---- */

/* HTTP/1.1 on a channel. The response is read while the request is sent, because a server that
 * refuses a request does not wait for the rest of it. */

/* Streams the bodies. A callback that returns false ends the exchange. */
struct http_bodies {
    /* May append the next chunk of the request to `out`. */
    bool (*on_drained)(struct channel *channel);
    /* Gets the next chunk of the response. */
    bool (*on_body)(struct channel *channel, struct slice chunk);
};

static bool take_response(struct channel *channel, const struct http_bodies *bodies,
                          struct http_response *response)
{
    struct reader reader = reader_of(buf_slice(&channel->in));
    while (response->state < RESPONSE_COMPLETE && reader.left > 0) {
        const struct slice chunk = http_response_next(response, &reader);
        if (chunk.size > 0 && bodies != NULL && !bodies->on_body(channel, chunk)) {
            return false;
        }
    }
    buf_clear(&channel->in);
    if (channel->failure == CHANNEL_CLOSED) {
        http_response_close(response);
    }
    return true;
}

/* Sends `out`, and waits until the response is complete or malformed. Returns false if the channel
 * or a callback fails first. `bodies` is NULL for CONNECT. */
static bool channel_exchange_http(struct channel *channel, const struct http_bodies *bodies,
                                  struct http_response *response)
{
    uint64_t since_us = io_clock_us(channel->io);
    while (response->state < RESPONSE_COMPLETE) {
        if (bodies != NULL && channel_is_drained(channel)) {
            if (!bodies->on_drained(channel)) {
                return false;
            }
            since_us = channel->out.size > 0 ? io_clock_us(channel->io) : since_us;
        }
        if (!channel_wait(channel, since_us) || !take_response(channel, bodies, response)) {
            return false;
        }
    }
    return true;
}

/* ---- the connection ---- */

static bool on_wait(struct channel *channel)
{
    const struct s3 *s3 = CONTAINER_OF(channel, struct attempt, channel)->s3;
    return s3->interrupted == NULL || !s3->interrupted();
}

static void explain_tls(struct attempt *attempt)
{
    const char *cause = io_tls_error(attempt->channel.stream);
    const char *remedy = "";
    if (strstr(cause, "not trust") != NULL) {
        remedy = "; set AWS_CA_BUNDLE to its CA certificate";
    } else if (strstr(cause, "not speak") != NULL) {
        remedy = attempt->s3->settings.is_for_sts
                     ? "; should AWS_ENDPOINT_URL_STS begin with http://?"
                     : "; should AWS_ENDPOINT_URL begin with http://?";
    }
    const bool is_permanent = remedy[0] != '\0' || strstr(cause, "certificate") != NULL;
    s3_fail(attempt->s3, is_permanent ? S3_REFUSED : S3_PASSING, "%s: %s%s",
            attempt->s3->settings.address, cause, remedy);
}

/* Explains why the channel has failed. Returns false. */
static bool explain(struct attempt *attempt)
{
    struct s3 *s3 = attempt->s3;
    const enum channel_failure failure = attempt->channel.failure;
    if (failure == CHANNEL_INTERRUPTED) {
        return s3_fail(s3, S3_REFUSED, "interrupted");
    }
    if (failure == CHANNEL_TLS) {
        explain_tls(attempt);
        return false;
    }
    const char *cause = failure == CHANNEL_CLOSED    ? "the server closed the connection too early"
                        : failure == CHANNEL_TIMEOUT ? io_error_sentence(-ETIMEDOUT)
                                                     : channel_cause(&attempt->channel);
    if (attempt->awaits_tunnel) {
        return s3_fail(s3, S3_PASSING, "the proxy %s (HTTPS_PROXY): %s", s3->settings.proxy.address,
                       cause);
    }
    return s3_fail(s3, S3_PASSING, "%s: %s", s3->settings.address, cause);
}

static bool open_tunnel(struct attempt *attempt)
{
    struct s3 *s3 = attempt->s3;
    struct channel *channel = &attempt->channel;
    struct http_response response = {.is_for_connect = true};
    proxy_put_connect(&s3->settings.proxy, s3->settings.address, &channel->out);
    const bool has_response = channel_exchange_http(channel, NULL, &response);
    const bool is_accepted = response.state == RESPONSE_COMPLETE && response.status / 100 == 2;
    if (has_response && !is_accepted) {
        s3_fail_by_proxy(s3, &response);
    }
    http_response_done(&response);
    if (!is_accepted) {
        return has_response ? false : explain(attempt);
    }
    /* TLS must not start while a send is in flight. */
    const uint64_t since_us = io_clock_us(s3->io);
    while (!channel_is_up(channel) || !channel_is_drained(channel)) {
        if (!channel_wait(channel, since_us)) {
            return explain(attempt);
        }
    }
    attempt->awaits_tunnel = false;
    return true;
}

static bool run(struct attempt *attempt, const struct s3_checksums *sums)
{
    static const struct http_bodies bodies = {on_drained, on_body};
    const struct s3 *s3 = attempt->s3;
    const struct s3_settings *settings = &s3->settings;
    struct s3_request *request = attempt->request;
    struct channel *channel = &attempt->channel;
    attempt->awaits_tunnel = proxy_is_for(&settings->proxy, settings->address);
    channel->timeout_ms = request->is_brief ? BRIEF_MS : CONNECT_MS;
    if (!channel_connect(channel,
                         attempt->awaits_tunnel ? settings->proxy.address : settings->address)) {
        return explain(attempt);
    }
    channel->timeout_ms = request->is_brief ? BRIEF_MS : SILENCE_MS;
    if (attempt->awaits_tunnel && !open_tunnel(attempt)) {
        return false;
    }
    if (s3->tls != NULL) {
        channel_start_tls(channel, s3->tls, settings->host);
    }
    channel->ignores_send_errors = true;
    put_head(attempt, sums, &channel->out);
    buf_append_slice(&channel->out, request->text);
    if (!channel_exchange_http(channel, &bodies, &request->response)) {
        return attempt->is_explained ? false : explain(attempt);
    }
    return request->response.state == RESPONSE_COMPLETE ||
           s3_fail(attempt->s3, S3_REFUSED, "%s did not send an HTTP response; check %s",
                   settings->address, s3_settings_endpoint_variable(settings));
}

bool s3_exchange_run(struct s3 *s3, struct s3_request *request, const struct s3_checksums *sums)
{
    struct attempt attempt = {
        .s3 = s3, .request = request, .channel = {.io = s3->io, .on_wait = on_wait}};
    const bool is_complete = run(&attempt, sums);
    channel_close(&attempt.channel);
    *buf_reserve(&request->answer, 1) = 0;
    return is_complete;
}
