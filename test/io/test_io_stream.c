/* Sending, receiving and closing with every backend. */
#include "io_end.h"

#include "base/memory.h"
#include "base/prng.h"
#include "io/send_buffer.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LONG_US = 5000 * 1000, LATE_US = 200 * 1000 };

/* ---- sending and receiving ---- */

static void messages_of_every_size_arrive_whole(void **state)
{
    struct world *world = *state;
    static const size_t sizes[] = {1, 2, 100, 4096, 65535, 65536, 65537, 1 << 20, 5000001};
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint8_t *bytes = pattern_new(sizes[i]);
        buf_clear(&server.got);
        end_send(&client, bytes, sizes[i]);
        receive_bytes(&server, sizes[i]);
        if (!client.sent) {
            turn_until(world, &client.sent);
        }
        assert_int_equal(client.sent_result, sizes[i]);
        assert_memory_equal(server.got.data, bytes, sizes[i]);
        free(bytes);
    }
    end_close(&client);
    end_close(&server);
}

static void io_submit_starts_operations_before_the_next_turn(void **state)
{
    struct world *world = *state;
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    int fd = raw_connect(&accepting->address);
    turn_until(world, &accepting->any);
    struct end end;
    end_init(&end, world, world->io);
    end.stream = accepting->streams[0];
    accepting->streams[0] = NULL;
    end_send(&end, "now", 3);
    io_submit(world->io);
    io_submit(world->io); /* there is nothing left to submit */
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    assert_int_equal(poll(&readable, 1, 5000), 1);
    char got[4] = "";
    assert_int_equal(read(fd, got, sizeof got), 3);
    assert_string_equal(got, "now");
    assert_false(end.sent); /* only io_run calls `done` */
    turn_until(world, &end.sent);
    assert_int_equal(end.sent_result, 3);
    assert_int_equal(close(fd), 0);
    end_close(&end);
    accepting_free(world->io, accepting);
}

/* Returns the time after which TCP sends unacknowledged data again. */
static uint32_t resend_us(struct io *io, struct io_stream *stream)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    int fd = io_stream_descriptor(io, stream);
    assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size), 0);
    return size < offsetof(struct tcp_info, tcpi_ato) ? 0 : info.tcpi_rto;
}

static void lost_packets_are_sent_again_soon_if_requested(void **state)
{
    struct world *world = *state;
    enum { USUAL_US = 200 * 1000, TCP_RTO_MIN = 45 };
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    int us = 0;
    socklen_t size = sizeof us;
    int fd = io_stream_descriptor(world->io, client.stream);
    bool known = getsockopt(fd, IPPROTO_TCP, TCP_RTO_MIN, &us, &size) == 0;
    if (resend_us(world->io, client.stream) == 0) {
        end_close(&client);
        end_close(&server);
        skip(); /* An emulator does not tell it. */
    }
    assert_true(resend_us(world->io, client.stream) >= USUAL_US);
    io_stream_resend_soon(world->io, client.stream);
    /* TCP measures again with each acknowledgement, and some take long on a busy machine. */
    for (int i = 0; known && i < 1000 && resend_us(world->io, client.stream) >= USUAL_US; i++) {
        buf_clear(&server.got);
        end_send(&client, "x", 1);
        receive_bytes(&server, 1);
        if (!client.sent) {
            turn_until(world, &client.sent);
        }
    }
    assert_int_equal(resend_us(world->io, client.stream) < USUAL_US, known);
    end_close(&client);
    end_close(&server);
}

/* The peer's system may delay the acknowledgement, and the network needs time for it. */
static void a_peer_that_acknowledges_a_moment_later_is_not_cut_off(void **state)
{
    struct world *world = *state;
    enum { REST_US = 100 * 1000 };
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    int fd = io_stream_descriptor(world->io, server.stream);
    for (size_t i = 1; i <= 3; i++) {
        int at_once = 0;
        int err = setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &at_once, sizeof at_once);
        assert_int_equal(err, 0);
        (void)usleep(REST_US);
        end_send(&client, "x", 1);
        turn_until(world, &client.sent);
        assert_false(io_stream_is_cut_off(world->io, client.stream, REST_US));
        receive_bytes(&server, i);
    }
    end_close(&client);
    end_close(&server);
}

/* Writes a byte to each socket and runs a turn that expects two completions within `together_us`.
 * Returns how long the turn took. */
static uint64_t turn_expecting_two_us(struct world *world, const int *fds, size_t count,
                                      uint64_t together_us)
{
    assert_int_equal(io_run(world->io, 0), 0);
    uint64_t before_us = io_now_us(world->io);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(write(fds[i], "x", 1), 1);
    }
    io_expect(world->io, 2, before_us + together_us);
    assert_int_equal(io_run(world->io, before_us + LONG_US), 0);
    return io_now_us(world->io) - before_us;
}

/* Starts another process, which writes a byte after that time. */
static pid_t write_later(int fd)
{
    pid_t child = fork();
    if (child == 0) {
        (void)usleep(LATE_US);
        _exit(write(fd, "x", 1) == 1 ? 0 : 1);
    }
    return child;
}

static void on_timer(struct io_timer *timer)
{
    (void)timer;
}

static void io_expect_waits_for_several_completions_within_a_limit(void **state)
{
    struct world *world = *state;
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    int fds[2];
    struct end ends[2];
    for (size_t i = 0; i < 2; i++) {
        accepting->any = false;
        fds[i] = raw_connect(&accepting->address);
        turn_until(world, &accepting->any);
        end_init(&ends[i], world, world->io);
        ends[i].stream = accepting->streams[i];
        accepting->streams[i] = NULL;
        end_receive(&ends[i]);
    }

    assert_true(turn_expecting_two_us(world, fds, 1, 20 * 1000) < LONG_US / 2);
    receive_bytes(&ends[0], 1);
    assert_true(turn_expecting_two_us(world, fds, 2, LONG_US) < LONG_US / 2);
    receive_bytes(&ends[0], 2);
    receive_bytes(&ends[1], 1);

    struct io_timer timer;
    io_timer_init(&timer, on_timer);
    io_timer_set(world->io, &timer, io_now_us(world->io) + 10 * 1000);
    assert_true(turn_expecting_two_us(world, fds, 0, LONG_US) < LONG_US / 2);

    pid_t child = write_later(fds[0]);
    const uint64_t least_us = io_threads_count(world->io) > 0 ? 0 : LATE_US / 2;
    assert_in_range(turn_expecting_two_us(world, fds, 0, 1000), least_us, LONG_US / 2);
    receive_bytes(&ends[0], 3);
    assert_int_equal(waitpid(child, NULL, 0), child);

    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(close(fds[i]), 0);
        end_close(&ends[i]);
    }
    accepting_free(world->io, accepting);
}

/* Sends what was received and not returned yet. */
static void echo_more(struct end *end, size_t *echoed, struct buf *sending)
{
    if (!end->sent || end->got.size == *echoed) {
        return;
    }
    buf_clear(sending);
    buf_append(sending, end->got.data + *echoed, end->got.size - *echoed);
    *echoed = end->got.size;
    end_send(end, sending->data, sending->size);
}

static void an_echo_returns_a_randomly_split_stream(void **state)
{
    struct world *world = *state;
    enum { SIZE = 4 * 1024 * 1024 };
    struct prng prng;
    prng_init(&prng, 7);
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    struct buf sending = {0};
    size_t given = 0;
    size_t echoed = 0;
    client.sent = true;
    server.sent = true;
    end_receive(&client);
    end_receive(&server);
    for (int i = 0; i < 1000000 && client.got.size < SIZE; i++) {
        if (client.sent && given < SIZE) {
            size_t size = prng_between(&prng, 1, prng_chance(&prng, 1, 2) ? 200 : 200000);
            size = size < SIZE - given ? size : SIZE - given;
            end_send(&client, bytes + given, size);
            given += size;
        }
        echo_more(&server, &echoed, &sending);
        assert_int_equal(io_run(world->io, io_now_us(world->io) + 10000), 0);
    }
    assert_int_equal(client.got.size, SIZE);
    assert_memory_equal(client.got.data, bytes, SIZE);
    /* The bytes can arrive before their send completes. Closing waits for that. */
    end_close(&client);
    end_close(&server);
    buf_done(&sending);
    free(bytes);
}

static void parts_are_sent_in_order(void **state)
{
    struct world *world = *state;
    enum { SIZE = 3000000 };
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    static const size_t sizes[IO_SEND_PARTS_MAX] = {1, 0, 70000, 2, 1500000, 0, 3, 1429994};
    size_t at = 0;
    for (size_t i = 0; i < IO_SEND_PARTS_MAX; i++) {
        client.send.parts[i] = (struct iovec){.iov_base = bytes + at, .iov_len = sizes[i]};
        at += sizes[i];
    }
    assert_int_equal(at, SIZE);
    client.send.part_count = IO_SEND_PARTS_MAX;
    io_send_start(world->io, client.stream, &client.send);
    assert_false(client.sent);
    end_receive(&server);
    receive_bytes(&server, SIZE);
    turn_until(world, &client.sent);
    assert_int_equal(client.sent_result, SIZE);
    assert_memory_equal(server.got.data, bytes, SIZE);
    free(bytes);
    end_close(&client);
    end_close(&server);
}

/* A send buffer that counts its sends. */
struct counted {
    struct send_buffer buffer;
    unsigned sends;
};

static void count_send(struct send_buffer *buffer, int64_t error)
{
    assert_int_equal(error, 0);
    CONTAINER_OF(buffer, struct counted, buffer)->sends++;
}

static void wait_for_sends(struct world *world, const struct counted *out, unsigned sends)
{
    while (out->sends < sends) {
        turn_for(world, 1);
    }
    assert_int_equal(out->sends, sends);
}

static void put_message(struct counted *out, const char *text)
{
    buf_append_slice(send_buffer_begin(&out->buffer), slice_of_string(text));
    send_buffer_end(&out->buffer);
}

static void a_send_buffer_sends_all_messages_of_a_turn_together(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    struct counted out = {.sends = 0};
    send_buffer_init(&out.buffer, world->io, 0, count_send);
    out.buffer.stream = client.stream;
    put_message(&out, "one ");
    put_message(&out, "two ");
    send_buffer_flush(&out.buffer);
    put_message(&out, "three"); /* while the first send is in flight */
    send_buffer_flush(&out.buffer);
    receive_bytes(&server, 8);
    wait_for_sends(world, &out, 1);
    send_buffer_flush(&out.buffer);
    receive_bytes(&server, 13);
    assert_memory_equal(server.got.data, "one two three", 13);
    wait_for_sends(world, &out, 2);
    assert_int_equal(send_buffer_size(&out.buffer), 0);
    send_buffer_done(&out.buffer);
    end_close(&client);
    end_close(&server);
}

static void a_quiet_send_completes_without_ending_the_wait(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    turn_for(world, 1);
    struct counted out = {.sends = 0};
    send_buffer_init(&out.buffer, world->io, 0, count_send);
    out.buffer.stream = client.stream;
    out.buffer.send.is_quiet = true;
    put_message(&out, "quiet");
    send_buffer_flush(&out.buffer);
    io_submit(world->io);
    const uint64_t until_us = io_now_us(world->io) + 20 * 1000;
    assert_int_equal(io_run(world->io, until_us), 0);
    if (strcmp(io_backend_name(world->io), "io_uring") == 0 && io_threads_count(world->io) == 0) {
        assert_true(io_now_us(world->io) >= until_us);
    }
    wait_for_sends(world, &out, 1);
    end_receive(&server);
    receive_bytes(&server, 5);
    send_buffer_done(&out.buffer);
    end_close(&client);
    end_close(&server);
}

static void a_send_buffer_sends_large_shared_bytes_completely(void **state)
{
    enum { SIZE = 2500 * 1000 };
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    struct counted out = {.sends = 0};
    struct shared_bytes *shared = shared_bytes_new(SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        shared->data[i] = (uint8_t)(i % 251);
    }
    send_buffer_init(&out.buffer, world->io, 0, count_send);
    out.buffer.stream = client.stream;
    for (size_t i = 0; i < 2; i++) {
        send_buffer_share(&out.buffer, (struct shared_slice){shared, slice_of(shared->data, SIZE)});
        put_message(&out, ".");
    }
    send_buffer_flush(&out.buffer);
    wait_for_sends(world, &out, 1);
    receive_bytes(&server, 2 * (SIZE + 1));
    assert_memory_equal(server.got.data, shared->data, SIZE);
    assert_memory_equal(server.got.data + SIZE + 1, shared->data, SIZE);
    assert_int_equal(shared->references, 1);
    shared_bytes_release(shared);
    send_buffer_done(&out.buffer);
    end_close(&client);
    end_close(&server);
}

static void a_send_buffer_sends_shared_bytes_between_its_own(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    struct counted out = {.sends = 0};
    struct shared_bytes *shared = shared_bytes_new(sizeof "no<shared>no");
    memcpy(shared->data, "no<shared>no", sizeof "no<shared>no");
    const struct shared_slice part = {shared, slice_of(shared->data + 2, strlen("<shared>"))};
    struct buf expected = {0};
    send_buffer_init(&out.buffer, world->io, 0, count_send);
    out.buffer.stream = client.stream;
    for (unsigned sends = 1; sends <= 3; sends++) {
        for (unsigned i = 0; i < 5 * sends; i++) {
            send_buffer_share(&out.buffer, part);
            buf_append_slice(&expected, slice_of_string("<shared>"));
            if (i % sends != 0) {
                put_message(&out, "own");
                buf_append_slice(&expected, slice_of_string("own"));
            }
        }
        send_buffer_flush(&out.buffer);
        wait_for_sends(world, &out, sends);
        assert_int_equal(send_buffer_size(&out.buffer), 0);
    }
    receive_bytes(&server, expected.size);
    assert_memory_equal(server.got.data, expected.data, expected.size);
    assert_int_equal(shared->references, 1);
    send_buffer_share(&out.buffer, part); /* It is never sent. */
    assert_int_equal(shared->references, 2);
    send_buffer_clear(&out.buffer);
    assert_int_equal(shared->references, 1);
    shared_bytes_release(shared);
    buf_done(&expected);
    send_buffer_done(&out.buffer);
    end_close(&client);
    end_close(&server);
}

static void a_send_buffer_delays_each_message(void **state)
{
    struct world *world = *state;
    enum { DELAY_MS = 50 };
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    struct counted out = {.sends = 0};
    send_buffer_init(&out.buffer, world->io, (uint64_t)DELAY_MS * 1000, count_send);
    out.buffer.stream = client.stream;
    assert_true(send_buffer_next_us(&out.buffer) == UINT64_MAX);
    put_message(&out, "late");
    uint64_t next_us = io_now_us(world->io) + (uint64_t)DELAY_MS * 1000;
    assert_true(send_buffer_next_us(&out.buffer) == next_us);
    send_buffer_flush(&out.buffer);
    assert_false(out.buffer.is_sending);
    while (io_now_us(world->io) < next_us) {
        turn_for(world, 1);
    }
    send_buffer_flush(&out.buffer);
    receive_bytes(&server, 4);
    wait_for_sends(world, &out, 1);
    send_buffer_done(&out.buffer);
    end_close(&client);
    end_close(&server);
}

static void send_of_nothing_completes_with_0(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_send(&client, "", 0);
    turn_until(world, &client.sent);
    assert_int_equal(client.sent_result, 0);
    client.sent = false;
    client.send.part_count = 0;
    io_send_start(world->io, client.stream, &client.send);
    turn_until(world, &client.sent);
    assert_int_equal(client.sent_result, 0);
    end_close(&client);
    end_close(&server);
}

/* ---- how connections end ---- */

static void end_of_the_stream_is_reported_once_after_the_data(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_send(&client, "last words", 10);
    turn_until(world, &client.sent);
    end_close(&client);
    end_receive(&server);
    turn_until(world, &server.ended);
    assert_int_equal(server.end_result, 0);
    assert_int_equal(server.got.size, 10);
    io_receive_start(world->io, server.stream, &server.receive);
    turn_for(world, 20);
    end_close(&server);
}

static void reset_by_the_peer_is_an_error(void **state)
{
    struct world *world = *state;
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    int fd = raw_connect(&accepting->address);
    turn_until(world, &accepting->any);
    struct end server;
    end_init(&server, world, world->io);
    server.stream = accepting->streams[0];
    accepting->streams[0] = NULL;
    end_receive(&server);
    turn_for(world, 5);
    struct linger linger = {.l_onoff = 1, .l_linger = 0};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger), 0);
    assert_int_equal(close(fd), 0);
    turn_until(world, &server.ended);
    assert_int_equal(server.end_result, -ECONNRESET);
    end_close(&server);
    accepting_free(world->io, accepting);
}

static void send_to_a_closed_peer_fails_without_a_signal(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_close(&server);
    client.sent_result = 0;
    for (int i = 0; i < 100 && client.sent_result >= 0; i++) {
        end_send(&client, "x", 1);
        turn_until(world, &client.sent);
        turn_for(world, 1);
    }
    assert_true(client.sent_result == -EPIPE || client.sent_result == -ECONNRESET);
    end_close(&client);
}

static void close_ends_a_send_that_the_peer_does_not_read(void **state)
{
    struct world *world = *state;
    enum { SIZE = 64 * 1024 * 1024 };
    uint8_t *bytes = memory_new(1, SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&client);
    end_send(&client, bytes, SIZE);
    turn_for(world, 30);
    assert_false(client.sent);
    io_stream_close(world->io, client.stream, &client.close);
    assert_false(client.sent);
    turn_until(world, &client.closed);
    assert_true(client.sent);
    assert_int_equal(client.sent_result, -ECANCELED);
    end_close(&client);
    end_close(&server);
    free(bytes);
}

static void close_right_after_a_small_send_completes_both_in_order(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_send(&client, "abc", 3);
    io_stream_close(world->io, client.stream, &client.close);
    assert_false(client.sent || client.closed);
    turn_until(world, &client.closed);
    assert_true(client.sent);
    assert_true(client.sent_result == 3 || client.sent_result == -ECANCELED);
    end_close(&client);
    end_close(&server);
}

static void stream_may_be_closed_in_its_receive(void **state)
{
    struct world *world = *state;
    enum { SIZE = 1000000 };
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    server.close_in_receive = true;
    end_receive(&server);
    end_send(&client, bytes, SIZE);
    turn_until(world, &server.closed);
    assert_int_equal(server.pieces, 1);
    if (!client.sent) {
        turn_until(world, &client.sent);
    }
    end_close(&client);
    end_close(&server);
    free(bytes);
}

static void stream_may_be_closed_at_its_end(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    server.close_in_receive = true;
    end_receive(&server);
    end_close(&client);
    turn_until(world, &server.closed);
    assert_true(server.ended);
    end_close(&server);
}

static void a_stream_can_be_closed_without_a_callback(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&client);
    end_receive(&server);
    io_stream_close(world->io, client.stream, NULL);
    turn_until(world, &server.ended);
    io_stream_close(world->io, server.stream, NULL);
}

/* ---- back-pressure ---- */

static void paused_stream_receives_no_more_than_was_read(void **state)
{
    struct world *world = *state;
    enum { SIZE = 32 * 1024 * 1024 };
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    io_receive_pause(world->io, server.stream);
    end_send(&client, bytes, SIZE);
    turn_for(world, 30);
    assert_true(server.got.size <= 64 * 1024);
    /* This is more than the buffers of the sockets hold, so the sender has to wait. */
    assert_false(client.sent);
    end_receive(&server);
    receive_bytes(&server, SIZE);
    assert_memory_equal(server.got.data, bytes, SIZE);
    end_close(&client);
    end_close(&server);
    free(bytes);
}

static void pause_in_each_receive_loses_nothing(void **state)
{
    struct world *world = *state;
    enum { SIZE = 1024 * 1024 };
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    server.pause_each = true;
    end_send(&client, bytes, SIZE);
    for (int i = 0; i < 10000 && server.got.size < SIZE; i++) {
        size_t before = server.got.size;
        end_receive(&server);
        assert_int_equal(io_run(world->io, io_now_us(world->io) + 10000), 0);
        assert_int_equal(io_run(world->io, 0), 0);
        assert_true(server.got.size - before <= 128 * 1024);
    }
    assert_int_equal(server.got.size, SIZE);
    assert_memory_equal(server.got.data, bytes, SIZE);
    end_close(&client);
    end_close(&server);
    free(bytes);
}

static void pausing_in_each_receive_slows_the_sender_down(void **state)
{
    struct world *world = *state;
    enum { SIZE = 64 * 1024 * 1024, PAUSES = 100 };
    uint8_t *bytes = pattern_new(SIZE);
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    server.pause_each = true;
    end_send(&client, bytes, SIZE);
    for (int i = 0; i < PAUSES; i++) {
        end_receive(&server);
        turn_for(world, 2);
    }
    assert_true(server.got.size <= PAUSES * 64 * 1024);
    assert_false(client.sent);
    end_close(&client);
    end_close(&server);
    free(bytes);
}

static void end_of_a_paused_stream_is_reported_after_the_resume(void **state)
{
    struct world *world = *state;
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    turn_for(world, 2);
    io_receive_pause(world->io, server.stream);
    turn_for(world, 2);
    end_close(&client);
    turn_for(world, 20);
    end_receive(&server);
    turn_until(world, &server.ended);
    assert_int_equal(server.end_result, 0);
    end_close(&server);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(messages_of_every_size_arrive_whole),
        cmocka_unit_test(an_echo_returns_a_randomly_split_stream),
        cmocka_unit_test(parts_are_sent_in_order),
        cmocka_unit_test(a_send_buffer_sends_all_messages_of_a_turn_together),
        cmocka_unit_test(a_quiet_send_completes_without_ending_the_wait),
        cmocka_unit_test(a_send_buffer_sends_shared_bytes_between_its_own),
        cmocka_unit_test(a_send_buffer_sends_large_shared_bytes_completely),
        cmocka_unit_test(a_send_buffer_delays_each_message),
        kernel_unit_test(lost_packets_are_sent_again_soon_if_requested),
        kernel_unit_test(a_peer_that_acknowledges_a_moment_later_is_not_cut_off),
        cmocka_unit_test(send_of_nothing_completes_with_0),
        kernel_unit_test(io_submit_starts_operations_before_the_next_turn),
        kernel_unit_test(io_expect_waits_for_several_completions_within_a_limit),
        cmocka_unit_test(end_of_the_stream_is_reported_once_after_the_data),
        kernel_unit_test(reset_by_the_peer_is_an_error),
        cmocka_unit_test(send_to_a_closed_peer_fails_without_a_signal),
        cmocka_unit_test(close_ends_a_send_that_the_peer_does_not_read),
        cmocka_unit_test(close_right_after_a_small_send_completes_both_in_order),
        cmocka_unit_test(stream_may_be_closed_in_its_receive),
        cmocka_unit_test(stream_may_be_closed_at_its_end),
        cmocka_unit_test(a_stream_can_be_closed_without_a_callback),
        cmocka_unit_test(paused_stream_receives_no_more_than_was_read),
        cmocka_unit_test(pause_in_each_receive_loses_nothing),
        cmocka_unit_test(pausing_in_each_receive_slows_the_sender_down),
        cmocka_unit_test(end_of_a_paused_stream_is_reported_after_the_resume),
    };
    return run_on_backends("io_stream", cases, sizeof cases / sizeof cases[0]);
}
