#include "server/process/line_writer.h"

#include "base/memory.h"
#include "config/program/clock.h"
#include "io/background_thread.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <time.h>

enum {
    RETRY_MS = 500,
    END_MS = 2000, /* how long the end waits for a target that takes nothing */
    NS_PER_MS = 1000 * 1000,
    MS_PER_S = 1000,
};

struct line_writer {
    struct line_target target;
    struct background_thread thread;
    pthread_mutex_t mutex; /* protects everything below */
    pthread_cond_t changed;
    struct buf queue;      /* lines, each with its NUL */
    uint64_t missing;      /* lines that found no room since the thread took the queue */
    uint64_t missing_ever; /* all of them */
    uint64_t unwritten;    /* lines that are in the queue or with the thread */
    uint64_t busy_ms;      /* when the thread began with the line that it writes now, 0: none */
    int error;             /* why the line could not be written at the last try */
    bool is_late;          /* line_writer_settle has waited in vain */
    bool ends;
    bool has_ended;
};

static uint64_t now_ms(void)
{
    return clock_now_ns() / NS_PER_MS;
}

/* Waits until something has changed, or for `wait_ms`. The caller holds the mutex. */
static void wait_for_change(struct line_writer *writer, uint64_t wait_ms)
{
    const uint64_t until_ms = now_ms() + wait_ms;
    const struct timespec until = {.tv_sec = (time_t)(until_ms / MS_PER_S),
                                   .tv_nsec = (long)(until_ms % MS_PER_S) * NS_PER_MS};
    (void)pthread_cond_timedwait(&writer->changed, &writer->mutex, &until);
}

/* ---- the thread ---- */

/* Writes a line, and tries again as long as it fails. Returns false if the end comes first.
 * `is_counted`: it came from the queue. */
static bool write_line(struct line_writer *writer, const char *line, bool is_counted)
{
    (void)pthread_mutex_lock(&writer->mutex);
    writer->busy_ms = now_ms();
    (void)pthread_mutex_unlock(&writer->mutex);
    int error = writer->target.write(writer->target.context, line);
    (void)pthread_mutex_lock(&writer->mutex);
    while (error != 0 && !writer->ends) {
        writer->error = error;
        wait_for_change(writer, RETRY_MS);
        (void)pthread_mutex_unlock(&writer->mutex);
        error = writer->target.write(writer->target.context, line);
        (void)pthread_mutex_lock(&writer->mutex);
    }
    writer->error = error;
    writer->busy_ms = 0;
    writer->unwritten -= error == 0 && is_counted ? 1 : 0;
    if (writer->unwritten == 0) {
        (void)pthread_cond_broadcast(&writer->changed);
    }
    (void)pthread_mutex_unlock(&writer->mutex);
    return error == 0;
}

/* Everything that is missing came after the lines, since the queue had no room. */
static void write_lines(struct line_writer *writer, const struct buf *lines, uint64_t missing)
{
    bool is_written = true;
    for (size_t at = 0; at < lines->size && is_written;) {
        const char *line = (const char *)lines->data + at;
        is_written = write_line(writer, line, true);
        at += strlen(line) + 1;
    }
    if (missing > 0 && is_written) {
        char *gap = writer->target.describe_gap(writer->target.context, missing);
        (void)write_line(writer, gap, false);
        free(gap);
    }
}

static void *run(void *context)
{
    struct line_writer *writer = context;
    struct buf lines = {0};
    (void)pthread_setname_np(pthread_self(), "kvapp-log");
    (void)pthread_mutex_lock(&writer->mutex);
    while (writer->queue.size > 0 || writer->missing > 0 || !writer->ends) {
        const struct buf empty = lines;
        const uint64_t missing = writer->missing;
        lines = writer->queue;
        writer->queue = empty;
        writer->missing = 0;
        if (lines.size == 0 && missing == 0) {
            (void)pthread_cond_wait(&writer->changed, &writer->mutex);
            continue;
        }
        (void)pthread_mutex_unlock(&writer->mutex);
        write_lines(writer, &lines, missing);
        buf_clear(&lines);
        (void)pthread_mutex_lock(&writer->mutex);
    }
    writer->has_ended = true;
    (void)pthread_cond_broadcast(&writer->changed);
    (void)pthread_mutex_unlock(&writer->mutex);
    buf_done(&lines);
    return NULL;
}

/* ---- the server ---- */

static void release(struct line_writer *writer)
{
    (void)pthread_cond_destroy(&writer->changed);
    (void)pthread_mutex_destroy(&writer->mutex);
    writer->target.free(writer->target.context);
    buf_done(&writer->queue);
    free(writer);
}

static void keep(void *context)
{
    (void)context;
}

struct line_writer *line_writer_new(const struct line_target *target)
{
    struct line_writer *writer = memory_new(1, sizeof *writer);
    pthread_condattr_t clock;
    writer->target = *target;
    (void)pthread_condattr_init(&clock);
    (void)pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&writer->changed, &clock);
    (void)pthread_condattr_destroy(&clock);
    (void)pthread_mutex_init(&writer->mutex, NULL);
    if (background_thread_start(&writer->thread, THREAD_STACK_NORMAL, run, writer) != 0) {
        writer->target.free = keep;
        release(writer);
        return NULL;
    }
    return writer;
}

void line_writer_put(struct line_writer *writer, const char *line)
{
    const size_t size = strlen(line) + 1;
    (void)pthread_mutex_lock(&writer->mutex);
    if (writer->missing > 0 || writer->queue.size + size > LINE_QUEUE_SIZE) {
        writer->missing++;
        writer->missing_ever++;
    } else {
        buf_append(&writer->queue, line, size);
        writer->unwritten++;
    }
    (void)pthread_cond_broadcast(&writer->changed);
    (void)pthread_mutex_unlock(&writer->mutex);
}

void line_writer_settle(struct line_writer *writer, uint32_t wait_ms)
{
    (void)pthread_mutex_lock(&writer->mutex);
    const uint64_t until_ms = now_ms() + wait_ms;
    writer->is_late = writer->is_late && writer->unwritten > 1;
    for (uint64_t now = now_ms(); writer->unwritten > 0 && !writer->is_late; now = now_ms()) {
        writer->is_late = now >= until_ms;
        wait_for_change(writer, writer->is_late ? 0 : until_ms - now);
    }
    (void)pthread_mutex_unlock(&writer->mutex);
}

void line_writer_look(struct line_writer *writer, struct kvapp_unwritten *ret_unwritten)
{
    (void)pthread_mutex_lock(&writer->mutex);
    *ret_unwritten = (struct kvapp_unwritten){
        .missing = writer->missing_ever,
        .waiting_ms = writer->busy_ms == 0 ? 0 : now_ms() - writer->busy_ms,
        .cause = writer->error == 0 ? "its reader or its disk is stalled"
                                    : strerrordesc_np(writer->error),
    };
    (void)pthread_mutex_unlock(&writer->mutex);
}

uint64_t line_writer_free(struct line_writer *writer)
{
    (void)pthread_mutex_lock(&writer->mutex);
    const uint64_t until_ms = now_ms() + END_MS;
    writer->ends = true;
    (void)pthread_cond_broadcast(&writer->changed);
    for (uint64_t now = now_ms(); !writer->has_ended && now < until_ms; now = now_ms()) {
        wait_for_change(writer, until_ms - now);
    }
    const bool has_ended = writer->has_ended;
    const uint64_t unwritten = writer->unwritten;
    (void)pthread_mutex_unlock(&writer->mutex);
    if (has_ended) {
        (void)pthread_join(writer->thread.id, NULL);
        release(writer);
    } else {
        /* The thread still uses the writer, until the process ends. */
        (void)pthread_detach(writer->thread.id);
    }
    return unwritten;
}

/* ---- files ---- */

int line_file_write(struct line_file *file, const char *line)
{
    const size_t size = strlen(line) + 1;
    while (file->written < size) {
        const struct iovec parts[] = {
            {.iov_base = (void *)(uintptr_t)(line + file->written),
             .iov_len = size - 1 - file->written},
            {.iov_base = (void *)(uintptr_t)"\n", .iov_len = 1},
        };
        const ssize_t written = writev(file->file, parts, 2);
        if (written >= 0) {
            file->written += (size_t)written;
        } else if (errno == EAGAIN) {
            /* Another program shares the pipe and has made it non-blocking, so wait here. */
            struct pollfd out = {.fd = file->file, .events = POLLOUT};
            (void)poll(&out, 1, -1);
        } else if (errno != EINTR) {
            return errno;
        }
    }
    file->written = 0;
    return 0;
}
