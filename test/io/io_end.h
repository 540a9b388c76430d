/*
 * Connected streams for tests: an end that counts and checks its events, and a listener that keeps
 * the connections it accepts.
 */
#ifndef TEST_IO_END_H
#define TEST_IO_END_H

#include "io_world.h"

struct end {
    struct world *world;
    struct io *io;
    struct io_stream *stream;
    struct io_connect connect;
    bool connected;
    int64_t connect_result;
    struct io_receive receive;
    struct buf got;
    size_t pieces;
    bool pause_each; /* pause after each part */
    bool close_in_receive;
    bool ended; /* the end of the stream or an error was reported */
    int64_t end_result;
    struct io_send send;
    bool sent;
    int64_t sent_result;
    struct io_close close;
    bool closed;
};

void end_init(struct end *end, struct world *world, struct io *io);
/* Starts to send the bytes. end->sent is set when they are sent. */
void end_send(struct end *end, const void *bytes, size_t size);
void end_receive(struct end *end);
/* Closes the stream if it is open, waits for that, and frees the received bytes. */
void end_close(struct end *end);
/* Runs the io until `size` bytes were received in total. */
void receive_bytes(struct end *end, size_t size);

enum { ACCEPTED_MAX = 600 };

struct accepting {
    struct io_accept accept;
    struct io_listener *listener;
    struct io_address address;
    struct io_stream *streams[ACCEPTED_MAX];
    size_t count;
    size_t errors;
    int64_t error;
    bool any;
    bool failed;
};

/* Listens on a free address. Connect to `address` to reach it. */
struct accepting *accepting_new(struct io *io, const char *host_port);
/* Does the same in place, and returns the result of io_listen. */
int listen_on(struct io *io, struct accepting *accepting, const char *host_port);
/* Closes the listener and the connections that no test took. */
void accepting_free(struct io *io, struct accepting *accepting);

/* Connects two ends to each other, on one io. */
void connect_pair(struct world *world, const char *host_port, struct end *client,
                  struct end *server);
void local_pair(struct world *world, struct end *client, struct end *server);

/* Returns a blocking socket connected to the address, for what io.h cannot do. */
int raw_connect(const struct io_address *address);

/* Returns bytes that differ from place to place. The caller frees them. */
uint8_t *pattern_new(size_t size);

#endif
