/*
 * Writes that bypass the page cache (O_DIRECT). The log makes thousands of them a second.
 *
 * A durable write through the page cache is copied into the cache, and a thread of the kernel waits
 * for the device. Without the cache, the write goes to the device directly and no thread waits.
 * With 3 writers of 3.5 KiB, that took 186 instead of 240 us and 16 instead of 59 us of CPU time.
 *
 * A direct write needs whole sectors, aligned memory and the support of the file system. So the
 * bytes of a durable write are copied to an aligned buffer, and writes that do not fit the rules
 * use the page cache. Even for megabytes, that copy costs far less than allocating pages in the
 * cache. Whole pages that are already aligned are written in place, durable or not.
 * Writes with IO_WRITE_CACHED, such as the zeros that fill a new segment, are never direct.
 *
 * While other programs use all processors, a direct write takes longer than one through the cache:
 * a kernel thread for the whole machine completes it, and has to wait until one of them has used up
 * its share of time. A thread that belongs to this process runs sooner. So when direct writes
 * become slow, some go through the cache, and the faster kind is used for a while. This applies
 * only to small writes, whose latency matters more than their CPU time.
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

/* Measures durable writes, and decides how the next one is made. */
struct uring_direct_pace {
    uint32_t slow_count; /* direct writes in a row that were slow, */
    uint64_t slow_us;    /* and their time together */
    uint32_t tried;      /* writes through the cache since then, */
    uint64_t tried_us;   /* and their time together */
    uint32_t rest;       /* writes for which nothing is measured */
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
