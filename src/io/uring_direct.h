/*
 * Writes that bypass the page cache (O_DIRECT). The log issues thousands of them per second.
 *
 * A durable write through the page cache is copied into the cache, and a thread of the kernel waits
 * for the device. Without the cache, the write goes to the device directly and no thread waits.
 * With 3 writers of 3.5 KiB, that took 186 instead of 240 us and 16 instead of 59 us of CPU time.
 *
 * A direct write needs whole sectors, aligned memory and the support of the file system. So the
 * bytes of a durable write are copied to an aligned buffer, and writes that do not fit the rules
 * use the page cache. Even for megabytes, that copy costs far less than allocating pages in the
 * cache. Whole pages that are already aligned are written in place, durable or not.
 * Writes with IO_WRITE_CACHED are never direct.
 *
 * When other processes keep all CPUs busy, a direct write is slower than a buffered one. It is
 * completed by a system-wide kernel thread, which must wait until one of those processes has used
 * up its time slice, whereas a thread of this process is scheduled sooner. So when direct writes
 * become slow, a few writes go through the cache, and the faster method is then used for a while.
 * This applies only to small writes, whose latency matters more than their CPU time.
 *
 * Both kinds of writes can be used on one file, but not on the same bytes at the same time. The
 * kernel removes directly written pages from the cache.
 */
#ifndef IO_URING_DIRECT_H
#define IO_URING_DIRECT_H

#include "io/backend.h"

enum {
    URING_DIRECT_UNIT = 512,                 /* offset and size must be multiples of it */
    URING_DIRECT_SMALL_MAX = 256 * 1024,     /* bytes of a small write */
    URING_DIRECT_COPY_MAX = 4 * 1024 * 1024, /* bytes of a write that is copied */
};

/* Measures durable writes, and decides whether the next one is direct or buffered. */
struct uring_direct_pace {
    uint32_t slow_count; /* consecutive slow direct writes */
    uint64_t slow_us;    /* their total duration */
    uint32_t tried;      /* buffered writes since then */
    uint64_t tried_us;   /* their total duration */
    uint32_t rest;       /* writes left until measuring resumes */
    bool uses_cache;
};

struct uring_direct {
    int fd; /* a second descriptor, opened with the first write; -1: not yet */
    bool refused;
    bool busy;
    struct uring_direct_pace pace;
    uint8_t *bytes;
    size_t capacity;
};

void uring_direct_init(struct uring_direct *direct);
void uring_direct_done(struct uring_direct *direct);

/*
 * Returns true if the write can be direct. *ret_part then has a copy of its bytes, or is empty if
 * they are aligned. The caller writes them to direct->fd and calls uring_direct_release when that
 * is done. `fd` is the descriptor of the file.
 */
bool uring_direct_take(struct uring_direct *direct, int fd, const struct io_file_request *request,
                       struct iovec *ret_part);
void uring_direct_release(struct uring_direct *direct);

/* Notes how long a small durable write took. */
void uring_direct_measured(struct uring_direct_pace *pace, bool was_direct, uint64_t took_us);

/* Turns direct writes off because the file system does not support them. */
void uring_direct_refuse(struct uring_direct *direct);

#endif
