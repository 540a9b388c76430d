#include "tools/connection/channel.h"

#include "config/program/interrupt.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>
#include <stdio.h>

enum { NAP_US = 100 * 1000 };         /* how often to check for Ctrl-C */
enum { SEND_SIZE_MAX = 1024 * 1024 }; /* so that a long upload counts as activity */

bool channel_fail(struct channel *channel, const char *format, ...)
{
    if (channel->error[0] == '\0') {
        struct buf text = {0};
        va_list arguments;
        va_start(arguments, format);
        buf_vprint(&text, format, arguments);
        va_end(arguments);
        (void)snprintf(channel->error, sizeof channel->error, "%s: %.*s", channel->address,
                       SHOWN(text));
        buf_done(&text);
    }
    return false;
}

const char *channel_cause(const struct channel *channel)
{
    CHECK(channel->error[0] != '\0');
    return channel->error + strlen(channel->address) + strlen(": ");
}

static bool fail_as(struct channel *channel, enum channel_failure failure, const char *cause)
{
    if (channel->error[0] == '\0') {
        channel->failure = failure;
    }
    return channel_fail(channel, "%s", cause);
}

static void lose_connection(struct channel *channel, int64_t result)
{
    if (result == IO_ERR_TLS) {
        channel->is_refused = strstr(io_tls_error(channel->stream), "certificate") != NULL;
        (void)fail_as(channel, CHANNEL_TLS, io_tls_error(channel->stream));
    } else if (result == 0) {
        (void)fail_as(channel, CHANNEL_CLOSED, "the connection was closed");
    } else {
        (void)fail_as(channel, CHANNEL_OTHER, io_error_sentence(result));
    }
}

/* ---- sending ---- */

static void send_chunk(struct channel *channel)
{
    const size_t left = channel->sending.size - channel->sent;
    channel->send.parts[0] = (struct iovec){channel->sending.data + channel->sent,
                                            left < SEND_SIZE_MAX ? left : SEND_SIZE_MAX};
    channel->send.part_count = 1;
    io_send_start(channel->io, channel->stream, &channel->send);
}

static void on_sent(struct io_send *send, int64_t result)
{
    struct channel *channel = CONTAINER_OF(send, struct channel, send);
    if (!channel_is_up(channel) || (result < 0 && channel->ignores_send_errors)) {
        return;
    }
    if (result < 0) {
        lose_connection(channel, result);
        return;
    }
    channel->sent += (size_t)result;
    if (channel->sent < channel->sending.size) {
        channel->active_us = io_now_us(channel->io);
        send_chunk(channel);
    } else {
        buf_clear(&channel->sending);
        channel_flush(channel);
    }
}

void channel_flush(struct channel *channel)
{
    if (channel_is_up(channel) && channel->sending.size == 0 && channel->out.size > 0) {
        const struct buf empty = channel->sending;
        channel->sending = channel->out;
        channel->out = empty;
        channel->sent = 0;
        send_chunk(channel);
    }
}

/* ---- receiving ---- */

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct channel *channel = CONTAINER_OF(receive, struct channel, receive);
    channel->active_us = io_now_us(channel->io);
    if (bytes.size == 0) {
        lose_connection(channel, result);
    } else if (channel->on_bytes != NULL) {
        channel->on_bytes(channel, bytes);
    } else {
        if (channel->taken > 0) {
            buf_consume(&channel->in, channel->taken);
            channel->taken = 0;
        }
        buf_append_slice(&channel->in, bytes);
    }
}

/* ---- waiting ---- */

static void run_io(struct io *io, uint64_t wait_us)
{
    const int err = io_run(io, io_clock_us(io) + (wait_us < NAP_US ? wait_us : NAP_US));
    CHECK(err == 0);
}

static void run_turn(struct channel *channel)
{
    if (channel->run_turn != NULL) {
        channel->run_turn(channel);
    } else {
        run_io(channel->io, NAP_US);
    }
}

bool channel_wait(struct channel *channel, uint64_t since_us)
{
    if (channel->on_wait != NULL ? !channel->on_wait(channel) : interrupt_pending()) {
        return fail_as(channel, CHANNEL_INTERRUPTED, "interrupted");
    }
    if (channel->error[0] != '\0' || (channel->stream == NULL && !channel->awaits_io)) {
        return channel_fail(channel, "not connected");
    }
    channel_flush(channel);
    run_turn(channel);
    const uint64_t last_us = channel->active_us > since_us ? channel->active_us : since_us;
    if (io_now_us(channel->io) < last_us + channel->timeout_ms * 1000ULL) {
        return true;
    }
    char cause[48];
    (void)snprintf(cause, sizeof cause, "no response for %u ms", channel->timeout_ms);
    return fail_as(channel, CHANNEL_TIMEOUT, cause);
}

bool channel_sleep(struct io *io, uint32_t ms)
{
    const uint64_t until_us = io_clock_us(io) + ms * 1000ULL;
    for (uint64_t now_us = io_clock_us(io); now_us < until_us && !interrupt_pending();
         now_us = io_clock_us(io)) {
        run_io(io, until_us - now_us);
    }
    return !interrupt_pending();
}

/* ---- opening and closing ---- */

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct channel *channel = CONTAINER_OF(dial, struct channel, dial);
    channel->stream = stream;
    channel->awaits_io = false;
    if (stream == NULL) {
        lose_connection(channel, result);
    }
}

static void on_closed(struct io_close *close)
{
    CONTAINER_OF(close, struct channel, close)->awaits_io = false;
}

static void await_io(struct channel *channel)
{
    while (channel->awaits_io) {
        run_turn(channel);
    }
}

void channel_close(struct channel *channel)
{
    if (channel->awaits_io) {
        io_dial_cancel(channel->io, &channel->dial);
        await_io(channel);
    }
    if (channel->stream != NULL) {
        struct io_stream *stream = channel->stream;
        channel->stream = NULL;
        channel->awaits_io = true;
        io_stream_close(channel->io, stream, &channel->close);
        await_io(channel);
    }
    buf_done(&channel->out);
    buf_done(&channel->sending);
    buf_done(&channel->in);
    channel->taken = 0;
}

void channel_start_tls(struct channel *channel, const struct io_tls *tls, const char *host)
{
    /* Plaintext that has arrived so far must not pass for data from the verified server. */
    buf_clear(&channel->in);
    channel->taken = 0;
    (channel->pins_keys ? io_tls_connect_pinning : io_tls_connect)(channel->io, channel->stream,
                                                                   tls, host);
    io_receive_start(channel->io, channel->stream, &channel->receive);
}

bool channel_connect(struct channel *channel, const char *address)
{
    const uint64_t since_us = io_clock_us(channel->io);
    channel_close(channel);
    (void)snprintf(channel->address, sizeof channel->address, "%s", address);
    channel->error[0] = '\0';
    channel->failure = CHANNEL_OTHER;
    channel->is_refused = false;
    channel->dial = (struct io_dial){.on_done = on_connected};
    channel->send = (struct io_send){.on_done = on_sent};
    channel->receive = (struct io_receive){.on_done = on_received};
    channel->close = (struct io_close){.on_done = on_closed};
    channel->awaits_io = true;
    io_dial_start(channel->io, &channel->dial, address);
    while (channel->stream == NULL) {
        if (!channel_wait(channel, since_us)) {
            return false;
        }
    }
    if (channel->tls != NULL) {
        char host[ADDRESS_SIZE_MAX];
        const char *port;
        address_host_and_port(address, host, &port);
        channel_start_tls(channel, channel->tls, host);
    } else {
        io_receive_start(channel->io, channel->stream, &channel->receive);
    }
    return true;
}

/* ---- addresses ---- */

void address_join(struct slice host, int64_t port, char ret_address[ADDRESS_SIZE_MAX])
{
    const bool is_ipv6 = host.size > 0 && memchr(host.data, ':', host.size) != NULL;
    (void)snprintf(ret_address, ADDRESS_SIZE_MAX, "%s%.*s%s:%" PRId64, is_ipv6 ? "[" : "",
                   SHOWN(host), is_ipv6 ? "]" : "", port);
}

void address_host_and_port(const char *address, char ret_host[ADDRESS_SIZE_MAX],
                           const char **ret_port)
{
    const char *colon = strrchr(address, ':');
    const int brackets = address[0] == '[';
    CHECK(colon != NULL);
    (void)snprintf(ret_host, ADDRESS_SIZE_MAX, "%.*s", (int)(colon - address) - 2 * brackets,
                   address + brackets);
    *ret_port = colon + 1;
}
