/*
 * A TLS stream layered on a backend stream. OpenSSL never sees a socket: it reads from `unread` and
 * writes to `out`.
 *
 *     owner ──► io.c ──► send ─► SSL_write ─► out ─► in_flight ──► backend
 *     owner ◄── receive ◄─ SSL_read ◄─ unread ◄────────────────── backend
 *
 * During the handshake, the backend's stream receives continuously. Afterwards it receives only
 * while the owner does. An incomplete record, and data that arrived after the owner paused, stay
 * encrypted in `kept`, which holds at most one receive of the backend.
 *
 * The owner's callbacks run only from io_run. If a call by the owner produces something to report,
 * it sets the timer `later`, which is due in the same turn or the next one.
 */
#include "io/tls_stream.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "io/backend.h"
#include "io/posix.h"
#include "io/threads/threads.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    RECORD_SIZE = 16 * 1024,     /* the largest content of a record */
    RECORD_EXTRA_MAX = 64,       /* how many bytes encryption adds */
    SEND_SIZE = 128 * 1024,      /* how much is encrypted at once */
    IDLE_CAPACITY_MAX = 4 * 1024 /* what an idle stream keeps of each buffer */
};

struct tls_stream {
    struct io *io;
    struct io_stream *stream;
    const struct io_stream_calls *backend; /* the functions that the stream had before TLS */
    SSL *session;
    BIO_METHOD *method;
    struct io_timer later;
    bool is_closing; /* the owner has closed the stream */
    bool has_failed;
    char name[ADDRESS_SIZE_MAX];  /* that the other side's certificate must have; "": any */
    const char *const *protocols; /* for ALPN */
    struct tls_facts facts;

    struct io_receive *receive; /* of the owner; NULL: paused */
    bool has_more;              /* There may be something to deliver without a new receive. */
    bool has_ended;
    bool end_told;
    int64_t end_result;

    struct io_receive below; /* of the backend */
    bool below_receives;
    bool below_ended;
    int64_t below_result;
    struct buf kept;
    struct slice unread; /* borrowed: `kept`, or what has just arrived */

    struct io_send *send; /* of the owner; NULL: none */
    struct iovec *parts;  /* of `send`, that are not encrypted yet */
    size_t part_count;
    int64_t send_size;
    int64_t send_error; /* of the backend */

    struct io_send sending; /* of the backend */
    bool is_sending;
    struct buf out;
    struct buf in_flight;

    struct io_close *close; /* of the owner */
    struct io_close closing;
};

/* ---- bytes from and for OpenSSL ---- */

static int read_encrypted(BIO *bio, char *bytes, int size)
{
    struct tls_stream *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (tls->unread.size == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    const size_t taken = tls->unread.size < (size_t)size ? tls->unread.size : (size_t)size;
    memcpy(bytes, tls->unread.data, taken);
    tls->unread = slice_of(tls->unread.data + taken, tls->unread.size - taken);
    return (int)taken;
}

static int write_encrypted(BIO *bio, const char *bytes, int size)
{
    struct tls_stream *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buf_append(&tls->out, bytes, (size_t)size);
    return size;
}

static long control(BIO *, int command, long, void *)
{
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

/* ---- the handshake ---- */

static void fail(struct tls_stream *tls)
{
    tls_explain_failure(tls->session, io_wall_ms(tls->io), tls->facts.error);
    tls->has_failed = true;
    tls->has_ended = true;
    tls->end_result = IO_ERR_TLS;
}

static void shake_hands(struct tls_stream *tls)
{
    tls_clear_errors();
    const int result = SSL_do_handshake(tls->session);
    if (result == 1) {
        tls->facts.is_ready = true;
        tls_facts_read_peer(&tls->facts, tls->session);
    } else if (SSL_get_error(tls->session, result) != SSL_ERROR_WANT_READ) {
        fail(tls);
    } else if (tls->below_ended) {
        (void)snprintf(tls->facts.error, sizeof tls->facts.error,
                       "the other side closed the connection during the TLS handshake");
        fail(tls);
    }
}

/* A probe on the server's machine shows the server's certificate, which may lack the purpose of
 * clients. */
static bool is_own_certificate(const SSL *session, const X509_STORE_CTX *check)
{
    return SSL_is_server(session) == 1 &&
           X509_cmp(X509_STORE_CTX_get0_cert(check), SSL_get_certificate(session)) == 0;
}

static int on_certificate(int is_valid, X509_STORE_CTX *check)
{
    if (is_valid != 0) {
        return is_valid;
    }
    SSL *session = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    if (X509_STORE_CTX_get_error(check) == X509_V_ERR_INVALID_PURPOSE &&
        is_own_certificate(session, check)) {
        X509_STORE_CTX_set_error(check, X509_V_OK);
        return 1;
    }
    struct tls_stream *tls = SSL_get_app_data(session);
    const uint8_t *protocol;
    unsigned protocol_size;
    tls_explain_refusal(check, tls->name, tls->facts.error);
    SSL_get0_alpn_selected(session, &protocol, &protocol_size);
    return tls->protocols == io_tls_pinning && protocol_size > 0;
}

/* ---- sending ---- */

/* Encrypts the next bytes of the send: from one part, or from several small ones. */
static void encrypt_record(struct tls_stream *tls)
{
    uint8_t together[RECORD_SIZE];
    const void *bytes = tls->parts[0].iov_base;
    size_t size = tls->parts[0].iov_len;
    if (size < RECORD_SIZE && tls->part_count > 1) {
        size = 0;
        for (size_t i = 0; i < tls->part_count && size < RECORD_SIZE; i++) {
            const size_t left = RECORD_SIZE - size;
            const size_t piece = tls->parts[i].iov_len < left ? tls->parts[i].iov_len : left;
            memcpy(together + size, tls->parts[i].iov_base, piece);
            size += piece;
        }
        bytes = together;
    }
    size = size < SEND_SIZE ? size : SEND_SIZE;
    tls_clear_errors();
    if (SSL_write(tls->session, bytes, (int)size) != (int)size) {
        fail(tls);
        return;
    }
    parts_advance(&tls->parts, &tls->part_count, size);
}

static void encrypt_more(struct tls_stream *tls)
{
    const size_t size = least(parts_size(tls->parts, tls->part_count), SEND_SIZE);
    (void)buf_reserve(&tls->out, size + (size / RECORD_SIZE + 1) * RECORD_EXTRA_MAX);
    while (!tls->has_failed && tls->part_count > 0 && tls->out.size < SEND_SIZE) {
        encrypt_record(tls);
    }
}

struct slice tls_encrypt_now(struct tls_stream *tls, struct slice bytes)
{
    if (tls->facts.is_ready && !tls->has_failed) {
        (void)SSL_write(tls->session, bytes.data, (int)bytes.size);
    }
    return buf_slice(&tls->out);
}

void tls_note_sent(struct tls_stream *tls, size_t size)
{
    buf_consume(&tls->out, size);
}

/* Starts the next send of the backend, if there is something to send. */
static void send_more(struct tls_stream *tls)
{
    if (tls->is_sending || tls->send_error != 0) {
        return;
    }
    if (tls->facts.is_ready && !tls->has_failed && tls->part_count > 0) {
        encrypt_more(tls);
    }
    if (tls->out.size == 0) {
        return;
    }
    const struct buf empty = tls->in_flight;
    tls->in_flight = tls->out;
    tls->out = empty;
    tls->is_sending = true;
    tls->sending.part_count = 1;
    tls->sending.parts[0] =
        (struct iovec){.iov_base = tls->in_flight.data, .iov_len = tls->in_flight.size};
    tls->backend->send_start(tls->stream, &tls->sending);
}

static void finish_send(struct tls_stream *tls, int64_t result)
{
    struct io_send *send = tls->send;
    tls->send = NULL;
    tls->part_count = 0;
    send->on_done(send, result);
}

/* Whether the reason for a failed send may still arrive. A peer that refuses this side sends an
 * alert and closes the connection, so the send can fail before the alert is read. Then the owner
 * hears of the send only when receiving ends, which is soon: the connection is broken. */
static bool may_learn_cause(const struct tls_stream *tls)
{
    return !tls->is_closing && tls->receive != NULL && !tls->has_ended;
}

/* Completes the owner's send if it is over. */
static void check_send(struct tls_stream *tls)
{
    if (tls->send == NULL || tls->is_sending) {
        return;
    }
    if (tls->has_failed) {
        finish_send(tls, IO_ERR_TLS);
    } else if (tls->send_error != 0) {
        if (!may_learn_cause(tls)) {
            finish_send(tls, tls->send_error);
        }
    } else if (tls->part_count == 0) {
        finish_send(tls, tls->send_size);
    } else if (tls->is_closing) {
        finish_send(tls, -ECANCELED);
    }
}

static void on_sent(struct io_send *send, int64_t result)
{
    struct tls_stream *tls = CONTAINER_OF(send, struct tls_stream, sending);
    tls->is_sending = false;
    tls->send_error = result < 0 ? result : 0;
    buf_reset(&tls->in_flight, IDLE_CAPACITY_MAX);
    if (!tls->is_closing) {
        send_more(tls);
    }
    check_send(tls);
}

static void tls_send_start(struct io_stream *stream, struct io_send *send)
{
    struct tls_stream *tls = stream->tls;
    CHECK(!tls->is_closing);
    CHECK(tls->send == NULL);
    tls->send = send;
    tls->send_size = (int64_t)parts_size(send->parts, send->part_count);
    tls->parts = send->parts;
    tls->part_count = send->part_count;
    parts_advance(&tls->parts, &tls->part_count, 0);
    send_more(tls);
    if (!tls->is_sending) {
        io_timer_set(tls->io, &tls->later, io_now_us(tls->io));
    }
}

/* ---- receiving ---- */

static bool has_input(const struct tls_stream *tls)
{
    return tls->unread.size > 0 || tls->below_ended || SSL_has_pending(tls->session) == 1;
}

/* Returns how many bytes were decrypted. 0: the rest of a record is missing, or has_ended. */
static size_t decrypt(struct tls_stream *tls, uint8_t plain[RECORD_SIZE])
{
    size_t size = 0;
    while (size < RECORD_SIZE && !tls->has_ended && has_input(tls)) {
        tls_clear_errors();
        const int result = SSL_read(tls->session, plain + size, (int)(RECORD_SIZE - size));
        if (result > 0) {
            size += (size_t)result;
            continue;
        }
        const int err = SSL_get_error(tls->session, result);
        if (err == SSL_ERROR_ZERO_RETURN) {
            tls->has_ended = true;
        } else if (err != SSL_ERROR_WANT_READ) {
            fail(tls);
        } else if (tls->below_ended) {
            /* Without the closing alert of TLS, an attacker may have cut the connection. */
            tls->has_ended = true;
            tls->end_result = tls->below_result < 0 ? tls->below_result : -ECONNRESET;
        } else {
            break;
        }
    }
    return size;
}

static void deliver(struct tls_stream *tls)
{
    uint8_t plain[RECORD_SIZE];
    tls->has_more = true;
    while (tls->receive != NULL) {
        const size_t size = tls->has_ended ? 0 : decrypt(tls, plain);
        if (size > 0) {
            tls->receive->on_done(tls->receive, slice_of(plain, size), 0);
        } else if (tls->has_ended) {
            struct io_receive *receive = tls->receive;
            tls->end_told = true;
            tls->receive = NULL;
            /* The owner will close the stream: first tell the other side why. */
            send_more(tls);
            receive->on_done(receive, slice_of(NULL, 0), tls->end_result);
        } else {
            tls->has_more = false;
            return;
        }
    }
}

/* Lets the backend receive if the handshake or the owner of the stream needs more bytes. */
static void update_below(struct tls_stream *tls)
{
    const bool is_wanted = !tls->facts.is_ready || (tls->receive != NULL && !tls->has_more);
    if (tls->below_ended || tls->is_closing || is_wanted == tls->below_receives) {
        return;
    }
    tls->below_receives = is_wanted;
    if (is_wanted) {
        tls->backend->receive_start(tls->stream, &tls->below);
    } else {
        tls->backend->receive_pause(tls->stream);
    }
}

/* Does all that can be done with the bytes that have arrived. */
static void go_on(struct tls_stream *tls)
{
    if (!tls->facts.is_ready && !tls->has_failed) {
        shake_hands(tls);
    }
    if (tls->facts.is_ready || tls->has_failed) {
        deliver(tls);
    }
    if (!tls->is_closing) {
        send_more(tls);
        update_below(tls);
    }
    check_send(tls);
}

static void take_bytes(struct tls_stream *tls, struct slice bytes)
{
    const bool is_borrowed = tls->kept.size == 0;
    if (!is_borrowed) {
        buf_append_slice(&tls->kept, bytes);
    }
    tls->unread = is_borrowed ? bytes : buf_slice(&tls->kept);
    go_on(tls);
    if (is_borrowed) {
        buf_append_slice(&tls->kept, tls->unread);
    } else {
        buf_consume(&tls->kept, tls->kept.size - tls->unread.size);
        buf_shrink(&tls->kept, 0);
    }
    tls->unread = slice_of(NULL, 0);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct tls_stream *tls = CONTAINER_OF(receive, struct tls_stream, below);
    if (bytes.size == 0) {
        tls->below_ended = true;
        tls->below_result = result;
    }
    take_bytes(tls, bytes);
}

static void on_later(struct io_timer *timer)
{
    struct tls_stream *tls = CONTAINER_OF(timer, struct tls_stream, later);
    take_bytes(tls, slice_of(NULL, 0));
}

static void tls_receive_start(struct io_stream *stream, struct io_receive *receive)
{
    struct tls_stream *tls = stream->tls;
    CHECK(!tls->is_closing);
    if (tls->end_told) {
        return;
    }
    tls->receive = receive;
    tls->below.is_frugal = receive->is_frugal;
    if (tls->has_more || tls->has_ended) {
        io_timer_set(tls->io, &tls->later, io_now_us(tls->io));
    } else {
        update_below(tls);
    }
}

static void tls_receive_pause(struct io_stream *stream)
{
    struct tls_stream *tls = stream->tls;
    CHECK(!tls->is_closing);
    tls->receive = NULL;
    update_below(tls);
    if (tls->send_error != 0) {
        io_timer_set(tls->io, &tls->later, io_now_us(tls->io));
    }
}

/* ---- the life of a stream ---- */

void tls_stream_free(struct tls_stream *tls)
{
    SSL_free(tls->session);
    BIO_meth_free(tls->method);
    buf_done(&tls->kept);
    buf_done(&tls->out);
    buf_done(&tls->in_flight);
    free(tls);
}

static void on_closed(struct io_close *closing)
{
    struct tls_stream *tls = CONTAINER_OF(closing, struct tls_stream, closing);
    struct io_close *close = tls->close;
    check_send(tls);
    CHECK(tls->send == NULL);
    tls_stream_free(tls);
    if (close != NULL) {
        close->on_done(close);
    }
}

static void tls_stream_close(struct io_stream *stream, struct io_close *close)
{
    struct tls_stream *tls = stream->tls;
    CHECK(!tls->is_closing);
    if (tls->facts.is_ready && !tls->has_failed && !tls->below_ended && tls->send == NULL) {
        tls_clear_errors();
        (void)SSL_shutdown(tls->session);
        send_more(tls);
    }
    tls->is_closing = true;
    tls->close = close;
    tls->receive = NULL;
    io_timer_cancel(tls->io, &tls->later);
    tls->backend->close(tls->stream, &tls->closing);
}

static const struct io_stream_calls tls_calls = {
    .receive_start = tls_receive_start,
    .receive_pause = tls_receive_pause,
    .send_start = tls_send_start,
    .close = tls_stream_close,
};

static struct tls_stream *prepare(const struct io_tls *tls)
{
    struct tls_stream *own = memory_new(1, sizeof *own);
    own->session = tls_session_new(tls);
    own->below.on_done = on_received;
    own->sending.on_done = on_sent;
    own->closing.on_done = on_closed;
    io_timer_init(&own->later, on_later);
    SSL_set_app_data(own->session, own);
    own->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "kvapp");
    CHECK(own->method != NULL);
    BIO_meth_set_read(own->method, read_encrypted);
    BIO_meth_set_write(own->method, write_encrypted);
    BIO_meth_set_ctrl(own->method, control);
    BIO *bio = BIO_new(own->method);
    CHECK(bio != NULL);
    BIO_set_data(bio, own);
    BIO_set_init(bio, 1);
    SSL_set_bio(own->session, bio, bio);
    return own;
}

void tls_stream_start(struct tls_stream *tls, struct io *io, struct io_stream *stream,
                      struct slice received)
{
    CHECK(stream->tls_facts == NULL);
    if (stream->is_proxy) {
        proxy_start_tls(stream, tls, received);
        return;
    }
    tls->io = io;
    tls->stream = stream;
    tls->backend = stream->calls;
    stream->calls = &tls_calls;
    stream->tls = tls;
    stream->tls_facts = &tls->facts;
    /* Takes the receiving over from the owner. */
    tls->below_receives = true;
    tls->below.is_frugal = true; /* until the owner says otherwise; a handshake is small */
    tls->backend->receive_start(stream, &tls->below);
    take_bytes(tls, received);
}

void tls_stream_end_below(struct tls_stream *tls, int64_t result)
{
    on_received(&tls->below, slice_of(NULL, 0), result);
}

const char *const *tls_stream_protocols(const SSL *session)
{
    return ((const struct tls_stream *)SSL_get_app_data(session))->protocols;
}

void io_tls_accept(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                   enum io_tls_clients clients, const char *const *protocols, struct slice received)
{
    static const int modes[] = {
        [IO_TLS_CLIENTS_IGNORED] = SSL_VERIFY_NONE,
        [IO_TLS_CLIENTS_OPTIONAL] = SSL_VERIFY_PEER,
        [IO_TLS_CLIENTS_REQUIRED] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
        [IO_TLS_CLIENTS_SERVERS] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
    };
    struct tls_stream *own = prepare(tls);
    own->protocols = protocols;
    SSL_set_accept_state(own->session);
    SSL_set_verify(own->session, modes[clients], on_certificate);
    if (clients == IO_TLS_CLIENTS_SERVERS) {
        (void)SSL_set_purpose(own->session, X509_PURPOSE_SSL_SERVER);
    }
    tls_stream_start(own, io, stream, received);
}

static void connect_with(struct tls_stream *own, struct io *io, struct io_stream *stream,
                         const char *name)
{
    SSL_set_connect_state(own->session);
    SSL_set_verify(own->session, SSL_VERIFY_PEER, on_certificate);
    if (name != NULL) {
        (void)snprintf(own->name, sizeof own->name, "%s", name);
        X509_VERIFY_PARAM *rules = SSL_get0_param(own->session);
        if (X509_VERIFY_PARAM_set1_ip_asc(rules, name) != 1) {
            X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
            const int is_set = X509_VERIFY_PARAM_set1_host(rules, name, 0);
            CHECK(is_set == 1);
            (void)SSL_set_tlsext_host_name(own->session, name);
        }
    }
    tls_stream_start(own, io, stream, slice_of(NULL, 0));
}

void io_tls_connect(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                    const char *name)
{
    connect_with(prepare(tls), io, stream, name);
}

const char *const io_tls_pinning[] = {"kvapp-pin", NULL};

void io_tls_connect_pinning(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                            const char *name)
{
    static const uint8_t offer[] = "\11kvapp-pin";
    struct tls_stream *own = prepare(tls);
    own->protocols = io_tls_pinning;
    const int err = SSL_set_alpn_protos(own->session, offer, sizeof offer - 1);
    CHECK(err == 0);
    connect_with(own, io, stream, name);
}
