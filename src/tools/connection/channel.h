/*
 * The blocking connection of all tools: connecting, TLS, timeouts and Ctrl-C. resp_channel.h
 * and grpc_channel.h add protocols.
 *
 * A wait runs the event loop, so other channels on the same io continue to send and receive. After
 * a failure, `error` says why, and all calls fail until the channel is connected again. Bytes that
 * arrived before the failure remain in `in`.
 */
#ifndef TOOLS_CONNECTION_CHANNEL_H
#define TOOLS_CONNECTION_CHANNEL_H

#include "io/tls.h"

/* The kind of failure, for callers that write their own messages. */
enum channel_failure {
    CHANNEL_OTHER,  /* no failure, a system error, or channel_fail */
    CHANNEL_CLOSED, /* by the server */
    CHANNEL_TLS,
    CHANNEL_TIMEOUT,
    CHANNEL_INTERRUPTED,
};

struct channel {
    /* The owner sets these fields, and zeroes the others. */
    struct io *io;
    const struct io_tls *tls; /* NULL: plain TCP */
    bool pins_keys;           /* The owner recognizes the server: io_tls_connect_pinning. */
    const char *user;         /* for channel_open; NULL or empty: none */
    const char *password;     /* the same */
    uint32_t timeout_ms;      /* inactivity timeout while a reply is expected */
    bool ignores_send_errors; /* The server may reply and close before it has read the request. */
    /* If set, gets the received bytes instead of `in`. */
    void (*on_bytes)(struct channel *channel, struct slice bytes);
    /* If set, replaces the check for Ctrl-C. It is called several times per second during a wait,
     * which fails if it returns false. */
    bool (*on_wait)(struct channel *channel);
    /* If set, replaces io_run, for an io that belongs to another event loop. */
    void (*run_turn)(struct channel *channel);
    void *context; /* for these callbacks */

    struct buf out; /* Append requests here. channel_flush and all waits send them. */
    struct buf in;
    size_t taken; /* bytes of `in` that were decoded */
    char address[ADDRESS_SIZE_MAX];
    char error[512];
    enum channel_failure failure;
    bool is_refused;    /* TLS, the login or a command was refused; do not retry. */
    uint64_t active_us; /* when bytes last arrived or left */

    struct io_stream *stream;
    struct io_dial dial;
    struct io_send send;
    struct io_receive receive;
    struct io_close close;
    struct buf sending;
    size_t sent;    /* bytes of `sending` */
    bool awaits_io; /* The io will call `dial` or `close`. */
};

/* Closes the previous connection, and connects to host:port. Does not await the TLS handshake. */
bool channel_connect(struct channel *channel, const char *address);
/* Starts TLS on a channel that is up and drained, and discards `in`. The certificate must be valid
 * for `host`. */
void channel_start_tls(struct channel *channel, const struct io_tls *tls, const char *host);
/* Also frees the buffers. `error` remains. */
void channel_close(struct channel *channel);

static inline bool channel_is_up(const struct channel *channel)
{
    return channel->stream != NULL && channel->error[0] == '\0';
}

/* Whether all requests have been sent. */
static inline bool channel_is_drained(const struct channel *channel)
{
    return channel->out.size == 0 && channel->sending.size == 0;
}

/* Records the first error, prefixed with the address. Returns false. */
bool channel_fail(struct channel *channel, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns `error` without the address. The channel must have failed. */
const char *channel_cause(const struct channel *channel);

void channel_flush(struct channel *channel);

/* Runs one turn of the io. Fails if the channel has been silent for too long since `since_us`. */
bool channel_wait(struct channel *channel, uint64_t since_us);

/* Runs the io for this long. Returns false after Ctrl-C. */
bool channel_sleep(struct io *io, uint32_t ms);

/* Puts an IPv6 host into brackets. */
void address_join(struct slice host, int64_t port, char ret_address[ADDRESS_SIZE_MAX]);

/* Splits a valid host:port. The host has no brackets. */
void address_host_and_port(const char *address, char ret_host[ADDRESS_SIZE_MAX],
                           const char **ret_port);

#endif
