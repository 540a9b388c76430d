/*
 * One connection between two shards, and its handshake.
 *
 *     DIALING ──► GREETING ── hello ◄► hello ──► UP ──► CLOSING
 *                    ▲  └── a refused hello ──► REFUSING ──┘
 *                accepted
 *
 * With TLS, the connecting side's certificate must be valid for the host of a member of the shard
 * that it claims to belong to. So a client's certificate from the same CA is not enough.
 */
#include "shards/internal.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "server/connections/front.h"
#include "shards/proxy/proxy.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    LINKS_MAX = SHARDS_MAX * (MEMBERS_MAX + 1) * 4, /* leaves room for links that are closing */
    REFUSING_MAX = 32,
    HANDSHAKE_SILENCES_MAX = 6,
    REFUSAL_LOG_MS = 60 * 1000,
};

static const char unknown_shard[] = "the server has not heard of the split that made this shard";

/* ---- closing ---- */

static void link_free(struct link *link)
{
    list_remove(&link->at);
    frame_reader_done(&link->in);
    send_buffer_done(&link->out);
    free(link);
}

static void on_closed(struct io_close *close)
{
    link_free(CONTAINER_OF(close, struct link, close));
}

static void close_stream(struct link *link)
{
    send_buffer_clear(&link->out);
    link->out.stream = NULL;
    io_stream_close(link->server->host.io, link->stream, &link->close);
}

void link_close(struct link *link, const char *reason)
{
    if (link->state == LINK_CLOSING) {
        return;
    }
    links_lost(link, reason);
    link->state = LINK_CLOSING;
    if (link->stream != NULL) {
        close_stream(link);
    } else {
        io_dial_cancel(link->server->host.io, &link->dial);
    }
}

static void close_after(struct link *link, int64_t error)
{
    link_close(link, error == IO_ERR_TLS ? io_tls_error(link->stream)
                     : error != 0        ? io_error_sentence(error)
                                         : "the other server closed the connection");
}

/* ---- sending ---- */

struct buf *link_begin_message(struct link *link)
{
    return send_buffer_begin(&link->out);
}

void link_end_message(struct link *link)
{
    send_buffer_end(&link->out);
    link->server->has_output = true;
}

static void on_sent(struct send_buffer *out, int64_t error)
{
    struct link *link = CONTAINER_OF(out, struct link, out);
    if (error != 0 && link->state != LINK_CLOSING) {
        close_after(link, error);
    }
    link->server->has_output = true;
}

/* ---- the handshake ---- */

static void send_hello(struct link *link, const char *refusal)
{
    const struct shard_server *server = link->server;
    const struct shards *shards = &server->shared;
    const struct shard_hello hello = {
        .level = LEVEL_NEWEST,
        .directory_id = shards->directory == NULL ? 0 : shards->directory->id,
        .shard = shards->number,
        .identity = server->identity,
        .refusal = slice_of_string(refusal),
        .process = link->is_outbound ? link->process : 0,
        .link = link->number,
    };
    shard_hello_encode(&hello, link_begin_message(link));
    link_end_message(link);
}

static bool names_a_member(const struct io_stream *stream, const struct shard_row *row)
{
    for (size_t i = 0; i < row->member_count; i++) {
        char host[ADDRESS_SIZE_MAX];
        address_host(row->members[i].address, host);
        if (io_tls_peer_has_name(stream, host)) {
            return true;
        }
    }
    return false;
}

static const char *tls_distrust(const struct link *link)
{
    const struct node_tls *tls = link->server->host.tls;
    if (!io_tls_is_on(link->stream)) {
        return tls->mode == KVAPP_TLS_REQUIRE ? "TLS is required (--tls require)" : NULL;
    }
    return node_tls_distrust(tls, link->stream);
}

const char *link_distrust(const struct link *link)
{
    const char *distrust = tls_distrust(link);
    if (distrust == NULL && io_tls_is_on(link->stream) && !link->is_outbound &&
        !names_a_member(link->stream, &link->server->shared.directory->rows[link->shard])) {
        return "the certificate does not match the host of any member of that shard";
    }
    return distrust;
}

/* Returns why the other side is refused, or NULL. */
static const char *check_hello(struct link *link, const struct shard_hello *hello)
{
    const struct shard_server *server = link->server;
    const struct shards *shards = &server->shared;
    const char *distrust = tls_distrust(link);
    if (distrust != NULL) {
        return distrust;
    }
    if (server->host.config->is_witness) {
        return "the server is a witness";
    }
    if (shards->directory == NULL) {
        return shards->is_sharded ? shards->obstacle : "the server belongs to no shard";
    }
    if (hello->directory_id != shards->directory->id) {
        return "the servers belong to different clusters";
    }
    if (hello->shard >= shards->directory->count) {
        return unknown_shard;
    }
    const bool has_tunnels = link->process != 0 || hello->process != 0;
    if ((hello->shard == shards->number && !has_tunnels) ||
        (link->is_outbound && hello->shard != link->shard)) {
        return "the address belongs to another shard now";
    }
    link->shard = hello->shard;
    link->identity = hello->identity;
    link->level = hello->level;
    distrust = link_distrust(link);
    return distrust == NULL && hello->process != 0 && !link->is_outbound
               ? proxy_accept_link(link, hello)
               : distrust;
}

static void open_link(struct link *link)
{
    link->state = LINK_UP;
    link->in.is_trusted = true;
    link->led_ms = shard_now_ms(link->server);
    link->deadline_ms = link->led_ms + shard_silence_ms(link->server);
    links_opened(link);
}

static int take_hello(struct link *link, const struct frame *frame)
{
    struct shard_hello hello;
    char text[SHARD_SENTENCE_SIZE];
    if (frame->type != FRAME_SHARD_HELLO || shard_hello_decode(frame->payload, &hello) != 0) {
        return KV_ERR_MALFORMED;
    }
    text_copy(text, sizeof text, hello.refusal);
    const char *refusal = hello.refusal.size > 0 ? text : check_hello(link, &hello);
    if (refusal != NULL) {
        link_close(link, refusal);
    } else {
        open_link(link);
    }
    return 0;
}

/* ---- receiving ---- */

static int take_frame(void *context, const struct frame *frame)
{
    struct link *link = context;
    return link->state == LINK_GREETING ? take_hello(link, frame)
           : link->state == LINK_UP     ? links_take_frame(link, frame)
                                        : 0;
}

static void take_bytes(struct link *link, struct slice bytes)
{
    const int result = frame_reader_push(&link->in, bytes, take_frame, link);
    if (result < 0) {
        link_close(link, kvapp_err_sentence(result));
    } else if (result == FRAME_READER_PAUSE && link->state == LINK_UP) {
        link->is_paused = true;
        io_receive_pause(link->server->host.io, link->stream);
        link->server->has_news = true;
    }
    if (link->state == LINK_UP) {
        link->deadline_ms = shard_now_ms(link->server) + shard_silence_ms(link->server);
    }
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct link *link = CONTAINER_OF(receive, struct link, receive);
    if (link->state == LINK_CLOSING) {
        return;
    }
    if (result < 0 || bytes.size == 0) {
        close_after(link, result);
    } else {
        take_bytes(link, bytes);
    }
}

void link_resume(struct link *link)
{
    link->is_paused = false;
    take_bytes(link, slice_of(NULL, 0));
    if (!link->is_paused && link->state == LINK_UP) {
        io_receive_start(link->server->host.io, link->stream, &link->receive);
    }
}

/* ---- opening ---- */

static struct link *link_new(struct shard_server *server, enum link_state state)
{
    struct link *link = memory_new(1, sizeof *link);
    link->server = server;
    link->number = ++server->link_count;
    link->state = state;
    link->deadline_ms = shard_now_ms(server) + shard_silence_ms(server);
    link->receive.on_done = on_received;
    link->receive.is_frugal = true;
    link->close.on_done = on_closed;
    send_buffer_init(&link->out, server->host.io, 0, on_sent);
    list_init(&link->at);
    list_init(&link->guests);
    list_push(&server->links, &link->at);
    return link;
}

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct link *link = CONTAINER_OF(dial, struct link, dial);
    const struct shard_server *server = link->server;
    const struct node_tls *tls = server->host.tls;
    link->stream = link->out.stream = stream;
    if (stream == NULL) {
        if (link->state != LINK_CLOSING) {
            links_lost(link, io_error_sentence(result));
        }
        link_free(link);
        return;
    }
    if (link->state == LINK_CLOSING) {
        close_stream(link);
        return;
    }
    link->state = LINK_GREETING;
    io_stream_resend_soon(server->host.io, stream);
    if (tls->mode == KVAPP_TLS_REQUIRE ||
        (tls->mode == KVAPP_TLS_ALLOW && !server->dialers[link->shard].avoids_tls)) {
        char host[ADDRESS_SIZE_MAX];
        address_host(link->address, host);
        io_tls_connect(server->host.io, stream, tls->tls, host);
    }
    io_receive_start(server->host.io, stream, &link->receive);
    send_hello(link, "");
}

struct link *link_dial(struct shard_server *server, unsigned shard, const char *address)
{
    struct link *link = link_new(server, LINK_DIALING);
    link->is_outbound = true;
    link->shard = shard;
    /* A dead host must not delay the next member, but a slow resolver needs more time. */
    link->deadline_ms += least(server->dialers[shard].failures / 2, HANDSHAKE_SILENCES_MAX) *
                         shard_silence_ms(server);
    link->dial.on_done = on_connected;
    text_copy(link->address, sizeof link->address, slice_of_string(address));
    io_dial_start(server->host.io, &link->dial, link->address);
    return link;
}

/* The other side closes the connection when it has read the reason. */
static void refuse(struct link *link, const char *refusal)
{
    struct shard_server *server = link->server;
    const uint64_t now_ms = shard_now_ms(server);
    link->state = LINK_REFUSING;
    send_hello(link, refusal);
    if (server->shared.obstacle == NULL && refusal != unknown_shard &&
        refusal != proxy_not_leading && now_ms >= server->refusal_logged_ms) {
        server->refusal_logged_ms = now_ms + REFUSAL_LOG_MS;
        TRACE(server->host.trace, TRACE_WARN, "refused a link from the shard at %s: %s",
              link->address, refusal);
    }
}

void shards_accept(struct kvapp_node *node, struct io_stream *stream, struct slice payload)
{
    struct shard_server *server = server_of(front_of(node)->shards);
    struct shard_hello hello;
    size_t count = 0;
    size_t refusing = 0; /* Strangers must not use up the links of other shards. */
    EACH_LINK (server, link) {
        count += link->state != LINK_REFUSING;
        refusing += link->state == LINK_REFUSING;
    }
    if (server->is_closing || count >= LINKS_MAX || shard_hello_decode(payload, &hello) != 0) {
        io_stream_close(server->host.io, stream, NULL);
        return;
    }
    struct link *link = link_new(server, LINK_GREETING);
    link->stream = link->out.stream = stream;
    io_stream_peer(stream, link->address);
    io_receive_start(server->host.io, stream, &link->receive);
    const char *refusal = check_hello(link, &hello);
    if (refusal != NULL && refusing >= REFUSING_MAX) {
        link_close(link, NULL);
    } else if (refusal != NULL) {
        refuse(link, refusal);
    } else {
        send_hello(link, "");
        open_link(link);
    }
    shard_server_wake(server);
}
