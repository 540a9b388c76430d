/*
 * The part of I/O that all backends share: the choice of the backend, the steps of io_run, timers,
 * and passing operations to the backend.
 *
 * Nothing here depends on a kernel. Completions are only called in io_run. A timer that is set
 * while timers fire has to wait for the next turn, so every turn ends.
 */
#include "io/io.h"

#include "base/assert.h"
#include "base/memory.h"
#include "io/address.h"
#include "io/backend.h"
#include "io/crash.h"
#include "io/name_cache.h"
#include "io/posix.h"
#include "io/threads/threads.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- life ---- */

int io_new(enum io_backend backend, char *reason, size_t reason_size, struct io **ret_io)
{
    io_occupy_standard_streams();
    char why[160] = "";
    if (backend != IO_BACKEND_PORTABLE) {
        int err = uring_new(why, sizeof why, ret_io);
        if (err == 0 || backend == IO_BACKEND_URING) {
            (void)snprintf(reason, reason_size, "io_uring%s%s", err == 0 ? "" : ": ", why);
            return err;
        }
    }
    char failure[160] = "";
    int err = libuv_new(failure, sizeof failure, ret_io);
    const char *cause = err == 0 ? why : failure;
    (void)snprintf(reason, reason_size, "portable (libuv)%s%s", cause[0] == 0 ? "" : ": ", cause);
    return err;
}

static void stop_threads(struct io *io)
{
    if (io->threads != NULL) {
        CHECK(io->threads->open_count == 0);
        io->threads->stop(io->threads);
        io->threads = NULL;
    }
}

static bool has_real_threads(const struct io *io)
{
    return io->threads != NULL && !io->threads->is_simulated;
}

void io_free(struct io *io)
{
    if (io != NULL) {
        CHECK(!io->running);
        stop_threads(io);
        name_cache_done(io);
        io->calls->free(io);
    }
}

void io_settle(struct io *io)
{
    CHECK(!io->running);
    stop_threads(io);
    name_cache_done(io);
    if (io->calls->settle != NULL) {
        io->calls->settle(io);
    }
}

const char *io_backend_name(const struct io *io)
{
    return io->calls->name;
}

void io_base_init(struct io *io, const struct io_calls *calls, uint64_t now_us)
{
    *io = (struct io){.calls = calls, .now_us = now_us};
    list_init(&io->ready);
    list_init(&io->names);
}

/* ---- the turn ---- */

void io_ready_push(struct io *io, struct io_ready *ready, void (*run)(struct io_ready *ready))
{
    list_init(&ready->node);
    ready->run = run;
    list_push(&io->ready, &ready->node);
}

void io_ready_run(struct io *io)
{
    struct list batch;
    list_init(&batch);
    list_move(&batch, &io->ready);
    LIST_DRAIN (struct io_ready, ready, &batch, node) {
        ready->run(ready);
    }
}

void io_base_done(struct io *io)
{
    /* Complete closings without a callback. */
    io_ready_run(io);
    CHECK(list_empty(&io->ready));
    heap_done(&io->timers);
}

/*
 * Fires the timers that are due. A timer that is set during the turn gets at least the present
 * time, and timers with equal times fire in the order in which they were set. So the first timer
 * that is newer than this call ends the loop.
 */
static void timers_fire(struct io *io)
{
    uint64_t first_new = io->timers.pushes;
    for (;;) {
        struct heap_node *node = heap_top(&io->timers);
        if (node == NULL || node->key > io->now_us || node->order >= first_new) {
            return;
        }
        heap_remove(&io->timers, node);
        struct io_timer *timer = CONTAINER_OF(node, struct io_timer, node);
        timer->on_done(timer);
    }
}

void io_submit(struct io *io)
{
    CHECK(!io->running);
    if (has_real_threads(io)) {
        threads_submit(io->threads);
    }
    if (io->calls->submit != NULL) {
        io->calls->submit(io);
    }
}

int io_run(struct io *io, uint64_t deadline_us)
{
    CHECK(!io->running);
    io->running = true;
    uint64_t until_us = deadline_us;
    const struct heap_node *next = heap_top(&io->timers);
    if (next != NULL && next->key < until_us) {
        until_us = next->key;
    }
    if (!list_empty(&io->ready)) {
        until_us = 0;
    }
    int err =
        has_real_threads(io) ? threads_run(io->threads, until_us) : io->calls->run(io, until_us);
    io->expected = 0;
    if (err == 0) {
        io_ready_run(io);
        timers_fire(io);
        io->now_us = io->calls->clock_us(io);
    }
    io->running = false;
    return err;
}

void io_expect(struct io *io, size_t count, uint64_t until_us)
{
    io->expected = count;
    io->expected_us = until_us;
}

/* ---- time ---- */

uint64_t io_now_us(const struct io *io)
{
    return io->now_us;
}

uint64_t io_clock_us(const struct io *io)
{
    return io->calls->clock_us(io);
}

uint64_t io_wall_ms(const struct io *io)
{
    return io->calls->wall_ms(io);
}

uint64_t io_random(struct io *io)
{
    return io->calls->random(io);
}

void io_memory(const struct io *io, struct io_memory *ret_memory)
{
    if (io == NULL) {
        posix_memory(NULL, ret_memory);
    } else {
        io->calls->memory(io, ret_memory);
        io_add_memory_share(&io->share, ret_memory);
    }
}

void io_timer_set(struct io *io, struct io_timer *timer, uint64_t at_us)
{
    CHECK(timer->on_done != NULL);
    heap_remove(&io->timers, &timer->node);
    /* See timers_fire. Outside a turn, timers in the past keep their order. */
    bool past = io->running && at_us < io->now_us;
    heap_push(&io->timers, &timer->node, past ? io->now_us : at_us);
}

void io_timer_cancel(struct io *io, struct io_timer *timer)
{
    heap_remove(&io->timers, &timer->node);
}

/* ---- signals ---- */

int io_signal_start(struct io *io, struct io_signal *signal)
{
    CHECK(signal->on_done != NULL);
    return io->calls->signal_start(io, signal);
}

void io_signal_stop(struct io *io, struct io_signal *signal)
{
    io->calls->signal_stop(io, signal);
}

/* ---- sockets ---- */

int io_resolve(struct io *io, const char *host_port, struct io_addresses *ret_addresses)
{
    return address_known(host_port, ret_addresses)
               ? 0
               : io->calls->resolve(io, host_port, ret_addresses);
}

int io_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
              struct io_listener **ret_listener)
{
    CHECK(accept->on_done != NULL);
    if (accept->uses_threads && has_real_threads(io)) {
        return thread_listen(io->threads, address, accept, ret_listener);
    }
    return io->calls->listen(io, address, accept, ret_listener);
}

uint16_t io_listener_port(const struct io_listener *listener)
{
    return listener->port;
}

void io_listener_close(struct io *, struct io_listener *listener)
{
    listener->close(listener);
}

int io_listen_all(struct io *io, const struct io_addresses *addresses, struct io_accept *accept,
                  struct io_listeners *ret_listeners)
{
    struct io_listeners listeners = {.count = 0};
    int elsewhere = -EADDRNOTAVAIL;
    for (size_t i = 0; i < addresses->count; i++) {
        int err = io_listen(io, &addresses->at[i], accept, &listeners.at[listeners.count]);
        if (err == -EADDRNOTAVAIL || err == -EAFNOSUPPORT) {
            elsewhere = err;
        } else if (err != 0) {
            io_listeners_close(io, &listeners);
            return err;
        } else {
            listeners.count++;
        }
    }
    if (listeners.count == 0) {
        return elsewhere;
    }
    *ret_listeners = listeners;
    return 0;
}

void io_listeners_close(struct io *io, struct io_listeners *listeners)
{
    while (listeners->count > 0) {
        io_listener_close(io, listeners->at[--listeners->count]);
    }
}

void io_connect_start(struct io *io, struct io_connect *connect, const struct io_address *address)
{
    CHECK(connect->on_done != NULL);
    CHECK(address->size > 0);
    io->calls->connect_start(io, connect, address);
}

void io_connect_cancel(struct io *io, struct io_connect *connect)
{
    io->calls->connect_cancel(io, connect);
}

void io_receive_start(struct io *, struct io_stream *stream, struct io_receive *receive)
{
    CHECK(receive->on_done != NULL);
    stream->calls->receive_start(stream, receive);
}

void io_receive_pause(struct io *, struct io_stream *stream)
{
    stream->calls->receive_pause(stream);
}

void io_send_start(struct io *, struct io_stream *stream, struct io_send *send)
{
    CHECK(send->on_done != NULL);
    CHECK(send->part_count <= IO_SEND_PARTS_MAX);
    stream->calls->send_start(stream, send);
}

void io_stream_close(struct io *, struct io_stream *stream, struct io_close *close)
{
    CHECK(close == NULL || close->on_done != NULL);
    stream->calls->close(stream, close);
}

bool io_stream_is_cut_off(const struct io *io, const struct io_stream *stream, uint64_t us)
{
    return stream->is_proxy || io->calls->stream_is_cut_off == NULL
               ? socket_is_cut_off(stream->fd, us)
               : io->calls->stream_is_cut_off(stream, us);
}

const struct io_address *io_stream_address(const struct io_stream *stream)
{
    return &stream->peer;
}

void io_stream_resend_soon(struct io *io, struct io_stream *stream)
{
    const int fd = io_stream_descriptor(io, stream);
    if (fd >= 0) {
        socket_resend_soon(fd);
    }
}

void io_stream_discard_on_close(struct io *io, struct io_stream *stream)
{
    const int fd = io_stream_descriptor(io, stream);
    if (fd >= 0) {
        socket_discard_on_close(fd);
    }
}

size_t io_stream_memory(struct io *io, struct io_stream *stream)
{
    const int fd = io_stream_descriptor(io, stream);
    return fd < 0 ? 0 : socket_memory(fd);
}

int io_stream_descriptor(struct io *, struct io_stream *stream)
{
    return stream->fd;
}

void io_stream_peer(const struct io_stream *stream, char ret_text[ADDRESS_SIZE_MAX])
{
    address_text(&stream->peer, ret_text);
}

/* ---- files ---- */

void io_file_task_init(struct io_file_task *task, const struct io_file_request *request)
{
    *task = (struct io_file_task){.request = *request};
    if (request->path != NULL) {
        task->request.path = memory_copy_string(request->path);
    }
    if (request->path_to != NULL) {
        task->request.path_to = memory_copy_string(request->path_to);
    }
}

int64_t io_file_task_finish(struct io_file_task *task, struct io_file_op *op)
{
    if (task->request.kind == IO_FILE_OPEN) {
        op->file = task->opened;
    }
    if (task->request.kind == IO_FILE_LIST && task->result >= 0) {
        buf_append_slice(op->names, buf_slice(&task->names));
    }
    buf_done(&task->names);
    free((char *)task->request.path);
    free((char *)task->request.path_to);
    return task->result;
}

static void file_start(struct io *io, struct io_file_op *op, struct io_file_request request)
{
    CHECK(op->on_done != NULL);
    op->file = request.file;
    io->calls->file_start(io, op, &request);
}

void io_open(struct io *io, struct io_file_op *op, const char *path, unsigned flags)
{
    file_start(io, op,
               (struct io_file_request){.kind = IO_FILE_OPEN, .path = path, .flags = flags});
}

void io_read(struct io *io, struct io_file_op *op, struct io_file *file, uint64_t offset,
             void *bytes, size_t size)
{
    file_start(
        io, op,
        (struct io_file_request){
            .kind = IO_FILE_READ, .file = file, .offset = offset, .bytes = bytes, .size = size});
}

void io_write(struct io *io, struct io_file_op *op, struct io_file *file, uint64_t offset,
              struct iovec *parts, size_t count, unsigned flags)
{
    file_start(io, op,
               (struct io_file_request){.kind = IO_FILE_WRITE,
                                        .file = file,
                                        .flags = flags,
                                        .offset = offset,
                                        .parts = parts,
                                        .part_count = count});
}

void io_sync(struct io *io, struct io_file_op *op, struct io_file *file)
{
    file_start(io, op, (struct io_file_request){.kind = IO_FILE_SYNC, .file = file});
}

void io_size(struct io *io, struct io_file_op *op, struct io_file *file)
{
    file_start(io, op, (struct io_file_request){.kind = IO_FILE_SIZE, .file = file});
}

void io_rename(struct io *io, struct io_file_op *op, const char *from, const char *to)
{
    file_start(io, op,
               (struct io_file_request){.kind = IO_FILE_RENAME, .path = from, .path_to = to});
}

void io_unlink(struct io *io, struct io_file_op *op, const char *path)
{
    file_start(io, op, (struct io_file_request){.kind = IO_FILE_UNLINK, .path = path});
}

void io_make_directory(struct io *io, struct io_file_op *op, const char *path)
{
    file_start(io, op, (struct io_file_request){.kind = IO_FILE_MAKE_DIRECTORY, .path = path});
}

void io_list(struct io *io, struct io_file_op *op, const char *path, struct buf *names)
{
    op->names = names;
    file_start(io, op, (struct io_file_request){.kind = IO_FILE_LIST, .path = path});
}

int io_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping)
{
    return io->calls->map(io, path, size, ret_mapping);
}

void io_unmap(struct io *io, struct io_mapping *mapping)
{
    io->calls->unmap(io, mapping);
}

int io_lock(struct io *io, struct io_file *file)
{
    return io->calls->lock(io, file);
}

void io_forget(struct io *io, struct io_file *file)
{
    io->calls->forget(io, file);
}

uint32_t io_sector_size(struct io *io, struct io_file *file)
{
    return io->calls->sector_size(io, file);
}

struct io_file_id io_file_id(struct io *io, struct io_file *file)
{
    return io->calls->file_id(io, file);
}

void io_file_close(struct io *io, struct io_file *file)
{
    if (file != NULL) {
        io->calls->file_close(io, file);
    }
}
