/*
 * What a process needs to leave evidence of its own crash: memory that outlives it, handlers for
 * fatal signals, and a timer that interrupts endless loops. Implemented in crash/.
 */
#ifndef IO_CRASH_H
#define IO_CRASH_H

#include "io/io.h"

enum { IO_MAPPING_SIZE_MAX = 4080 };

/* Memory that is copied to a file, which is never synced. Stores never block. They survive the
 * process, even SIGKILL, but not a reboot. The first 8 bytes are an id, which must not change after
 * the first io_mapping_unseal. */
struct io_mapping {
    void *bytes;
    size_t size;
    /* Changes with every reboot, and when the file is replaced by a copy. If it differs from the
     * value that an earlier process got, the bytes may be stale. 0: unknown */
    uint64_t generation;
    bool is_outdated; /* The last stores of the previous process may be missing. */
    void *backend;
};

/* Maps the first `size` bytes of a file, which is created or extended with zeros if necessary.
 * Blocks. Returns 0, or a negative errno after removing the file, which would become stale.
 * Initialize the bytes, and then call io_mapping_unseal. */
int io_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping);
void io_unmap(struct io *io, struct io_mapping *mapping);

/* A thread copies the bytes to the file once a second, unless the file is sealed. A sealed file
 * counts as up to date. These functions wait at most `wait_ms` for that thread, since the volume
 * may be frozen. The guard's callbacks may call them. Only a dying process may seal a file twice.
 */
void io_mapping_save_soon(const struct io_mapping *mapping);
void io_mapping_seal(const struct io_mapping *mapping, uint32_t wait_ms);

/* Returns false if the file may still be sealed. In that case, call it again. */
bool io_mapping_unseal(const struct io_mapping *mapping, uint32_t wait_ms);

/* Both callbacks run in a signal handler, on the thread that started the guard. */
struct io_guard {
    /* The thread has used `ms` of CPU time, or with `is_blocked` has slept for that long. Time in
     * which the process was stopped does not count. Returns NULL, or a reason to abort. */
    const char *(*on_tick)(struct io_guard *guard, uint32_t ms, bool is_blocked);
    /* The thread has caused a fatal signal. The process dies when this function returns. */
    void (*on_fault)(struct io_guard *guard, int number);
    void *backend;
};

/* Guards the calling thread. A process can guard only one thread. Uses SIGVTALRM. Returns false if
 * the system provides no timers; faults are still reported then. */
bool io_guard_start(struct io_guard *guard);
void io_guard_stop(struct io_guard *guard);

/* Work that a signal handler hands to a thread, because it is not async-signal-safe. */
struct io_deferred_work {
    void (*run)(struct io_deferred_work *work);
    void *backend;
};

/* Returns 0, or a negative errno. Without its thread, the work never runs. */
int io_deferred_work_init(struct io_deferred_work *work,
                          void (*run)(struct io_deferred_work *work));
void io_deferred_work_done(struct io_deferred_work *work);

/* Both are async-signal-safe. A handler must limit its wait, since the work may need a lock that
 * the interrupted code holds. Until the work has ended, leave its data alone. */
void io_deferred_work_start(const struct io_deferred_work *work);
void io_deferred_work_wait(const struct io_deferred_work *work, uint32_t wait_ms);

/* For a process that may be about to die: writes a few bytes to a stream immediately, without
 * waiting. If an earlier send is incomplete, the receiver gets a corrupt stream, and closes it.
 * TLS allocates memory, so a handler that returns to the program must defer the call. */
void io_send_before_crash(struct io *io, struct io_stream *stream, struct slice bytes);

/* Returns the resident memory of this process; 0 if unknown. Async-signal-safe. */
uint64_t io_resident_bytes(void);

/* Returns how many processes the kernel's OOM killer has killed since the boot; 0 if unknown. */
uint64_t io_oom_kills(void);

/* Returns a number that changes when the executable of this process is replaced. */
uint64_t io_program_id(void);

#endif
