#include "io/uring_direct.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    ALIGNMENT = 4096,
    CAPACITY_MIN = 16 * 1024,
    SLOW_US = 1000,
    SAMPLE = 4,         /* writes of each kind that are compared */
    REST_WRITES = 1000, /* for which the result is used */
};

STATIC_CHECK(CAPACITY_MIN % ALIGNMENT == 0, "buffers are whole pages");

void uring_direct_init(struct uring_direct *direct)
{
    *direct = (struct uring_direct){.fd = -1};
}

void uring_direct_done(struct uring_direct *direct)
{
    CHECK(!direct->busy);
    if (direct->fd >= 0) {
        (void)close(direct->fd);
    }
    free(direct->bytes);
    uring_direct_init(direct);
}

static bool has_aligned_pages(const struct io_file_request *request)
{
    uint64_t bits = request->offset;
    for (size_t i = 0; i < request->part_count; i++) {
        bits |= (uintptr_t)request->parts[i].iov_base | request->parts[i].iov_len;
    }
    return bits % ALIGNMENT == 0;
}

/* Returns the size of all parts, or 0 if a copy of them cannot be written directly. */
static size_t fitting_size(const struct io_file_request *request)
{
    size_t size = 0;
    for (size_t i = 0; i < request->part_count; i++) {
        if (request->parts[i].iov_len > URING_DIRECT_COPY_MAX - size) {
            return 0;
        }
        size += request->parts[i].iov_len;
    }
    return size % URING_DIRECT_UNIT == 0 && request->offset % URING_DIRECT_UNIT == 0 ? size : 0;
}

/* Opens the same file again with O_DIRECT. */
static void open_twin(struct uring_direct *direct, int fd)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    direct->fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC);
    direct->refused = direct->fd < 0;
}

static void make_room(struct uring_direct *direct, size_t size)
{
    if (size <= direct->capacity) {
        return;
    }
    size_t capacity = CAPACITY_MIN;
    while (capacity < size) {
        capacity += capacity < URING_DIRECT_SMALL_MAX ? capacity : CAPACITY_MIN;
    }
    free(direct->bytes);
    direct->bytes = aligned_alloc(ALIGNMENT, capacity);
    direct->capacity = direct->bytes == NULL ? 0 : capacity;
}

static bool copy_parts(struct uring_direct *direct, const struct io_file_request *request,
                       size_t size)
{
    make_room(direct, size);
    if (direct->bytes == NULL) {
        return false;
    }
    size_t at = 0;
    for (size_t i = 0; i < request->part_count; i++) {
        if (request->parts[i].iov_len > 0) {
            memcpy(direct->bytes + at, request->parts[i].iov_base, request->parts[i].iov_len);
            at += request->parts[i].iov_len;
        }
    }
    CHECK(at == size);
    return true;
}

bool uring_direct_take(struct uring_direct *direct, int fd, const struct io_file_request *request,
                       struct iovec *ret_part)
{
    if (direct->refused || direct->busy || (request->flags & IO_WRITE_CACHED) != 0) {
        return false;
    }
    size_t size = 0;
    if (!has_aligned_pages(request)) {
        size = (request->flags & IO_WRITE_DURABLE) != 0 ? fitting_size(request) : 0;
        if (size == 0 || (size <= URING_DIRECT_SMALL_MAX && direct->pace.uses_cache)) {
            return false;
        }
    }
    if (direct->fd < 0) {
        open_twin(direct, fd);
    }
    if (direct->fd < 0 || (size > 0 && !copy_parts(direct, request, size))) {
        return false;
    }
    direct->busy = true;
    *ret_part = (struct iovec){.iov_base = direct->bytes, .iov_len = size};
    return true;
}

void uring_direct_release(struct uring_direct *direct)
{
    CHECK(direct->busy);
    direct->busy = false;
    if (direct->capacity > URING_DIRECT_SMALL_MAX) {
        free(direct->bytes);
        direct->bytes = NULL;
        direct->capacity = 0;
    }
}

/*
 *     direct ──some in a row are slow──► through the cache ──not twice as fast──► direct, for long
 *       ▲                                        └──twice as fast──► through the cache, for long
 *       └─────────────────────────────────────────────────────────────────────────┘
 */
void uring_direct_measured(struct uring_direct_pace *pace, bool was_direct, uint64_t took_us)
{
    if (pace->rest > 0) {
        pace->rest--;
        pace->uses_cache = pace->uses_cache && pace->rest > 0;
    } else if (pace->uses_cache && !was_direct) {
        pace->tried_us += took_us;
        if (++pace->tried == SAMPLE) {
            const bool is_better = 2 * pace->tried_us < pace->slow_us;
            *pace = (struct uring_direct_pace){.rest = REST_WRITES, .uses_cache = is_better};
        }
    } else if (was_direct && took_us < SLOW_US) {
        *pace = (struct uring_direct_pace){0};
    } else if (was_direct) {
        pace->slow_us += took_us;
        pace->uses_cache = ++pace->slow_count == SAMPLE;
    }
}

void uring_direct_refuse(struct uring_direct *direct)
{
    CHECK(!direct->busy);
    direct->refused = true;
}
