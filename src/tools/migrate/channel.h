/*
 * A RESP connection with blocking calls. Waiting runs the io, so the other channels of that io
 * continue to send and receive. Ctrl-C ends every wait. After a failure, `error` says why, and all
 * calls fail until the channel is opened again.
 */
#ifndef TOOLS_MIGRATE_CHANNEL_H
#define TOOLS_MIGRATE_CHANNEL_H

#include "io/tls.h"
#include "protocol/resp/resp_client.h"

struct channel {
    /* The owner sets these fields, and zeroes the others. */
    struct io *io;
    const struct io_tls *tls; /* NULL: plain TCP */
    const char *user;         /* NULL or empty: none */
    const char *password;     /* the same */
    uint32_t timeout_ms;      /* the longest silence while a reply is due */
    /* If set, gets the received bytes instead of `in`. */
    void (*on_bytes)(struct channel *channel, struct slice bytes);
    /* If set, is called several times per second during a wait, which fails if it returns false. */
    bool (*on_wait)(struct channel *channel);

    struct buf out; /* Append requests here. channel_flush and all waits send them. */
    struct buf in;
    size_t taken; /* bytes of `in` that were decoded */
    char address[ADDRESS_SIZE_MAX];
    char error[512];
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

/* Closes the previous connection, connects to host:port and logs in. */
bool channel_open(struct channel *channel, const char *address);
/* The same without a login, for other protocols than RESP. */
bool channel_connect(struct channel *channel, const char *address);
/* Also frees the buffers. `error` remains. */
void channel_close(struct channel *channel);

static inline bool channel_is_up(const struct channel *channel)
{
    return channel->stream != NULL && channel->error[0] == '\0';
}

/* Records the first error, prefixed with the address. Returns false. */
bool channel_fail(struct channel *channel, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends a request that consists of `words` and a key, which may contain any bytes. */
void channel_request_key(struct channel *channel, const char *const *words, struct slice key);

void channel_flush(struct channel *channel);

/* Runs one turn of the io. Fails if the channel has been silent for too long since `since_us`. */
bool channel_wait(struct channel *channel, uint64_t since_us);

/* Returns the next reply if it has arrived. A reply is valid until the io runs again. */
bool channel_poll(struct channel *channel, struct response *ret_reply);
/* Waits for the next reply. An error reply is not a failure. */
bool channel_read(struct channel *channel, struct response *ret_reply);
/* Sends a command, as in channel_call(channel, WORDS("GET", "a"), &reply), and reads a reply. */
bool channel_call(struct channel *channel, const char *const *words, struct response *ret_reply);
/* The same, but an error reply is a failure. Retries transient errors until the timeout, so the
 * request must be idempotent. */
bool channel_demand(struct channel *channel, const char *const *words, struct response *ret_reply);

/* Whether the error is caused by a failover or a restart, so that a retry can succeed. */
bool error_is_transient(const struct response *reply);

/* Runs the io for this long. Returns false after Ctrl-C. */
bool channel_sleep(struct io *io, uint32_t ms);

/* Puts an IPv6 host into brackets. */
void address_join(struct slice host, int64_t port, char ret_address[ADDRESS_SIZE_MAX]);

/* Splits a valid host:port. The host has no brackets. */
void address_host_and_port(const char *address, char ret_host[ADDRESS_SIZE_MAX],
                           const char **ret_port);

#endif
