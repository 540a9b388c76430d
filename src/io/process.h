/*
 * Operating system statistics of this process, for INFO and the metrics: posix_process.c.
 */
#ifndef IO_PROCESS_H
#define IO_PROCESS_H

#include "io/io.h"

struct io_process {
    uint64_t user_us;     /* CPU time in user mode */
    uint64_t system_us;   /* CPU time in the kernel */
    uint64_t memory;      /* resident bytes */
    uint64_t memory_peak; /* the highest value of `memory` so far */
    uint64_t files_max;   /* files that the process may have open; UINT64_MAX: no limit */
    char system[160];     /* "Linux 6.1.0 x86_64" */
    char program[256];    /* path of the executable; empty if it is unknown or longer */
};

/* Takes tens of microseconds. Values that the system does not report are 0. */
void io_process(struct io_process *ret_process);

/* Returns the free space available to this process in the file system of `path`, and the size of
 * that file system. Returns false if the system does not report them. */
bool io_disk_space(const char *path, uint64_t *ret_free, uint64_t *ret_size);

/* Describes the process that occupies a local TCP address, such as "redis-server (process 12)".
 * Returns false if that is not known. */
bool io_port_owner(const struct io_address *address, char *ret_text, size_t size);

/* How long a thread has run, and how long it was runnable but had to wait for a core. */
struct io_scheduling {
    uint64_t ran_us;
    uint64_t waited_us;
};

/* Describes the calling thread. Returns zeros if the kernel does not count them. */
struct io_scheduling io_scheduling(void);

/* Blocks the calling thread for this time. */
void io_block_us(uint32_t us);

/* Returns the number of open descriptors, or 0. Takes about a millisecond for a few thousand. */
uint64_t io_process_files(void);

/* Returns when the process started, in milliseconds since 1970, or 0. The result may change when
 * the system clock is set. */
uint64_t io_process_start_ms(void);

#endif
