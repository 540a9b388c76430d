/*
 * What a process needs to leave evidence of its own crash: memory that outlives it, handlers for
 * fatal signals, and a timer that interrupts endless loops. Implemented in posix_crash.c.
 */
#ifndef IO_CRASH_H
#define IO_CRASH_H

#include "io/io.h"

/* A file that is mapped into memory and never synced. Stores survive the process, even SIGKILL,
 * but not a reboot. */
struct io_mapping {
    void *bytes;
    size_t size;
    /* Changes with every reboot, and when the file is replaced by a copy. If it differs from the
     * value that an earlier process got, the bytes may be stale. 0: unknown */
    uint64_t generation;
    char *path;
};

/* Maps the first `size` bytes of a file, which is created or extended with zeros if necessary.
 * Blocks. Returns 0, or a negative errno after removing the file, which would become stale. */
int io_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping);
void io_unmap(struct io *io, struct io_mapping *mapping);

/* Both callbacks run in a signal handler, on the thread that started the guard. */
struct io_guard {
    /* The thread has used `ms` of CPU time, or with `is_blocked` has slept for that long. Time in
     * which the process was stopped does not count. Returns NULL, or a reason to abort. */
    const char *(*on_tick)(struct io_guard *guard, uint32_t ms, bool is_blocked);
    /* The thread has caused a fatal signal. The process dies when this function returns. */
    void (*on_fault)(struct io_guard *guard, int number);
    /* If the file system cannot back this mapping any more, as on a full copy-on-write disk, the
     * guard removes the file and the process continues with private memory. */
    struct io_mapping *mapping;
    void *backend;
};

/* Guards the calling thread, of which a process can have only one. Uses SIGVTALRM. Returns false if
 * the system provides no timers; faults are still reported then. */
bool io_guard_start(struct io_guard *guard);
void io_guard_stop(struct io_guard *guard);

/* For a process that is about to die: writes a few bytes to a stream immediately, without waiting.
 * If an earlier send is incomplete, the receiver gets a corrupt stream. */
void io_send_before_crash(struct io *io, struct io_stream *stream, struct slice bytes);

/* Returns the resident memory of this process; 0 if unknown. Async-signal-safe. */
uint64_t io_resident_bytes(void);

/* Returns how many processes the kernel's OOM killer has killed since the boot; 0 if unknown. */
uint64_t io_oom_kills(void);

/* Returns a number that changes when the executable of this process is replaced. */
uint64_t io_program_id(void);

#endif
