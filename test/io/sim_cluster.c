#include "sim_cluster.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the cluster ---- */

static void on_timer(struct io_timer *timer)
{
    CONTAINER_OF(timer, struct process, timer)->fired++;
}

struct cluster *cluster_new(uint64_t seed, size_t count)
{
    struct cluster *cluster = memory_new(1, sizeof *cluster);
    cluster->world = sim_world_new(seed);
    cluster->count = count;
    for (size_t i = 0; i < count; i++) {
        char address[20];
        (void)snprintf(address, sizeof address, "10.0.0.%u", (unsigned)(i + 1) & 0xff);
        struct process *process = &cluster->processes[i];
        process->cluster = cluster;
        process->host = sim_host_new(cluster->world, address);
        io_timer_init(&process->timer, on_timer);
        assert_int_equal(sim_disk_make_path(process->host, "/d"), 0);
        process_boot(process);
    }
    return cluster;
}

void cluster_free(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->processes[i].io != NULL) {
            process_crash(&cluster->processes[i], SIM_CRASH_KILL);
        }
        buf_done(&cluster->processes[i].got);
    }
    sim_world_free(cluster->world);
    free(cluster);
}

/* Runs one turn of the next process. Returns false if there is none until then. */
static bool cluster_step(struct cluster *cluster, uint64_t until_us)
{
    const struct sim_host *host = sim_world_step(cluster->world, until_us);
    if (host == NULL) {
        return false;
    }
    struct process *process = &cluster->processes[sim_host_number(host)];
    process->turns++;
    assert_int_equal(io_run(process->io, 0), 0);
    return true;
}

void cluster_run(struct cluster *cluster, uint64_t us)
{
    uint64_t until_us = sim_world_now(cluster->world) + us;
    while (cluster_step(cluster, until_us)) {
    }
    assert_true(sim_world_now(cluster->world) == until_us);
}

bool cluster_run_until(struct cluster *cluster, const bool *flag)
{
    uint64_t until_us = sim_world_now(cluster->world) + (uint64_t)600 * SECOND;
    while (!*flag && cluster_step(cluster, until_us)) {
    }
    return *flag;
}

void process_boot(struct process *process)
{
    sim_host_boot(process->host, &process->io);
    process->sent = true;
}

static void on_wound_down(struct io_close *close)
{
    (void)close;
}

void process_crash(struct process *process, enum sim_crash crash)
{
    struct io_close close = {.on_done = on_wound_down};
    sim_host_crash(process->host, crash);
    assert_null(sim_host_io(process->host));
    sim_io_drain(process->io, 100);
    if (process->stream != NULL) {
        io_stream_close(process->io, process->stream, &close);
        process->stream = NULL;
    }
    if (process->listener != NULL) {
        io_listener_close(process->io, process->listener);
        process->listener = NULL;
    }
    for (size_t i = 0; i < PROCESS_FILES_MAX; i++) {
        io_file_close(process->io, process->files[i]);
        process->files[i] = NULL;
    }
    io_timer_cancel(process->io, &process->timer);
    sim_io_drain(process->io, 100);
    io_free(process->io);
    process->io = NULL;
    buf_clear(&process->got);
}

/* ---- the connection ---- */

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct process *process = CONTAINER_OF(receive, struct process, receive);
    assert_false(process->ended);
    buf_append_slice(&process->got, bytes);
    process->pieces++;
    process->ended = bytes.size == 0;
    process->end_result = result;
}

/* A new connection replaces the old one. */
static void stream_begin(struct process *process, struct io_stream *stream)
{
    if (process->stream != NULL) {
        io_stream_close(process->io, process->stream, NULL);
    }
    process->stream = stream;
    process->ended = false;
    process->pieces = 0;
    process->receive.on_done = on_received;
    buf_clear(&process->got);
    io_receive_start(process->io, stream, &process->receive);
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    struct process *process = CONTAINER_OF(accept, struct process, accept);
    if (stream == NULL) {
        assert_true(error < 0);
        process->accept_errors++;
        return;
    }
    stream_begin(process, stream);
}

void process_listen(struct process *process)
{
    struct io_address address;
    assert_int_equal(io_address_parse("0.0.0.0:7000", &address), 0);
    process->accept.on_done = on_accepted;
    assert_int_equal(io_listen(process->io, &address, &process->accept, &process->listener), 0);
}

static void on_connected(struct io_connect *connect, struct io_stream *stream, int64_t result)
{
    struct process *process = CONTAINER_OF(connect, struct process, connect);
    assert_false(process->connected);
    process->connected = true;
    process->connect_result = result;
    if (stream != NULL) {
        stream_begin(process, stream);
    }
}

void process_connect(struct process *process, const struct process *to)
{
    char text[40];
    struct io_address address;
    (void)snprintf(text, sizeof text, "%s:%d", sim_host_address(to->host), PORT);
    assert_int_equal(io_address_parse(text, &address), 0);
    process->connect.on_done = on_connected;
    process->connected = false;
    io_connect_start(process->io, &process->connect, &address);
}

void processes_connect(struct process *from, struct process *to)
{
    struct cluster *cluster = from->cluster;
    if (to->listener == NULL) {
        process_listen(to);
    }
    process_connect(from, to);
    assert_true(cluster_run_until(cluster, &from->connected));
    assert_int_equal(from->connect_result, 0);
    cluster_run(cluster, 20 * 1000);
    assert_non_null(to->stream);
}

static void on_sent(struct io_send *send, int64_t result)
{
    struct process *process = CONTAINER_OF(send, struct process, send);
    assert_false(process->sent);
    process->sent = true;
    process->sent_result = result;
}

void process_send(struct process *process, const void *bytes, size_t size)
{
    assert_true(process->sent);
    process->sent = false;
    process->send.on_done = on_sent;
    process->send.parts[0] = (struct iovec){.iov_base = (void *)bytes, .iov_len = size};
    process->send.part_count = 1;
    io_send_start(process->io, process->stream, &process->send);
}

static void on_closed(struct io_close *close)
{
    CONTAINER_OF(close, struct process, close)->closed = true;
}

void process_disconnect(struct process *process)
{
    process->closed = false;
    process->close.on_done = on_closed;
    io_stream_close(process->io, process->stream, &process->close);
    process->stream = NULL;
    assert_true(cluster_run_until(process->cluster, &process->closed));
    buf_clear(&process->got);
}

/* ---- files ---- */

static void on_errand(struct io_file_op *op, int64_t result)
{
    struct file_request *file_request = CONTAINER_OF(op, struct file_request, op);
    assert_false(file_request->done);
    file_request->done = true;
    file_request->result = result;
}

struct io_file_op *file_request(struct file_request *file_request)
{
    *file_request = (struct file_request){.op = {.on_done = on_errand}};
    return &file_request->op;
}

static int64_t wait_for(struct process *process, const struct file_request *waited)
{
    assert_false(waited->done);
    assert_true(cluster_run_until(process->cluster, &waited->done));
    return waited->result;
}

struct io_file *process_open(struct process *process, const char *path, unsigned flags)
{
    struct file_request waited;
    io_open(process->io, file_request(&waited), path, flags);
    assert_int_equal(wait_for(process, &waited), 0);
    for (size_t i = 0; i < PROCESS_FILES_MAX; i++) {
        if (process->files[i] == NULL) {
            process->files[i] = waited.op.file;
            return waited.op.file;
        }
    }
    fail_msg("too many open files");
    return NULL;
}

void process_close(struct process *process, struct io_file *file)
{
    for (size_t i = 0; i < PROCESS_FILES_MAX; i++) {
        if (process->files[i] == file) {
            process->files[i] = NULL;
        }
    }
    io_file_close(process->io, file);
}

int64_t process_open_result(struct process *process, const char *path, unsigned flags)
{
    struct file_request waited;
    io_open(process->io, file_request(&waited), path, flags);
    int64_t result = wait_for(process, &waited);
    if (result == 0) {
        io_file_close(process->io, waited.op.file);
    }
    return result;
}

int64_t process_write(struct process *process, struct io_file *file, uint64_t offset,
                      const void *bytes, size_t size, unsigned flags)
{
    struct iovec part = {.iov_base = (void *)bytes, .iov_len = size};
    struct file_request waited;
    io_write(process->io, file_request(&waited), file, offset, &part, 1, flags);
    return wait_for(process, &waited);
}

int64_t process_read(struct process *process, struct io_file *file, uint64_t offset, void *bytes,
                     size_t size)
{
    struct file_request waited;
    io_read(process->io, file_request(&waited), file, offset, bytes, size);
    return wait_for(process, &waited);
}

int64_t process_sync(struct process *process, struct io_file *file)
{
    struct file_request waited;
    io_sync(process->io, file_request(&waited), file);
    return wait_for(process, &waited);
}

int64_t process_size(struct process *process, struct io_file *file)
{
    struct file_request waited;
    io_size(process->io, file_request(&waited), file);
    return wait_for(process, &waited);
}

int64_t process_rename(struct process *process, const char *from, const char *to)
{
    struct file_request waited;
    io_rename(process->io, file_request(&waited), from, to);
    return wait_for(process, &waited);
}

int64_t process_unlink(struct process *process, const char *path)
{
    struct file_request waited;
    io_unlink(process->io, file_request(&waited), path);
    return wait_for(process, &waited);
}

void process_sync_names(struct process *process, const char *path)
{
    struct io_file *directory = process_open(process, path, IO_OPEN_DIRECTORY);
    assert_int_equal(process_sync(process, directory), 0);
    process_close(process, directory);
}

bool process_has(struct process *process, const char *path)
{
    return process_open_result(process, path, IO_OPEN_READ_ONLY) == 0;
}
