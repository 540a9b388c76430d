/*
 * Memory allocation. Most of these functions never return NULL. In a cgroup, malloc never fails and
 * the kernel kills the process instead, so a pauser is asked first. When no memory is left:
 *
 *     work with a pauser (pause.h)    waits, and tries again
 *     everything else                 uses the thread's reserve; without one, the process aborts
 *                                     with a message. All acknowledged writes are on disk
 */
#ifndef BASE_MEMORY_H
#define BASE_MEMORY_H

#include "base/pause.h"

/* Returns `count * size` zeroed bytes, checked for overflow. Release them with free(). */
void *memory_new(size_t count, size_t size);

/* Like realloc(). Bytes beyond the old size are not initialised. */
void *memory_grow(void *memory, size_t size);

/* The same for a block of `old_size` bytes, so that only its growth has to be free. */
void *memory_resize(void *memory, size_t old_size, size_t size);

/* Whether `ulimit -v` or -d limits the process, so that an allocation can fail. */
bool memory_has_ulimit(void);

/* As memory_grow, for a long-lived array that keeps growing. Copying a large array blocks the
 * thread for about a millisecond per megabyte, so it is remapped instead, except under `ulimit`. */
void *memory_grow_mapped(void *memory, size_t size);

/* The same, but returns NULL and leaves the block unchanged if there is no memory. */
void *memory_try_grow(void *memory, size_t size);

/* Grows an array of `count` elements, if necessary, so that one more fits, and returns it. `size`
 * is the element size. */
void *memory_make_room(void *array, size_t count, size_t *capacity, size_t size);

/* Allocates address space, which is inaccessible at first. Returns NULL on failure. */
void *memory_addresses_new(size_t size);
void memory_addresses_free(void *addresses, size_t size);

/* Grows or shrinks the writable range that begins at `begin`, within such address space. Shrinking
 * returns the memory to the system. Returns false if there is no memory. */
bool memory_addresses_resize(void *begin, size_t old_size, size_t size);

/* Call this when an essential allocation has failed. It waits for memory or releases the
 * reserve, and the caller then retries. If neither is possible, it aborts the process. */
void memory_find(size_t size);

/* Whether the present work may allocate `size` more bytes now. If not, the work has paused. */
static inline bool memory_claim(size_t size)
{
    struct pauser *pauser = pausing.pauser;
    return pauser == NULL || pauser->claim_memory == NULL || pauser->claim_memory(pauser, size);
}

/* Counts an allocation against the pauser's `allocations`, and waits if none is left. */
static inline void memory_await_permit(size_t size)
{
    while (__builtin_expect(pausing.allocations <= 0, 0)) {
        memory_find(size);
    }
    pausing.allocations--;
}

/* Aborts the process because `what` could not be allocated, for code that does not use the
 * functions above. */
[[noreturn]] void memory_exhausted(const char *what);

/* An emergency reserve, which is released when an allocation fails. A zeroed struct is empty. */
struct memory_reserve {
    void *bytes;
};

/* Refills the reserve. Returns false if there is no memory for that. */
bool memory_reserve_fill(struct memory_reserve *reserve);
void memory_reserve_done(struct memory_reserve *reserve);

/* Sets the reserve that this thread uses from now on; NULL: none. */
void memory_reserve_use(struct memory_reserve *reserve);

/* From now on, adds the size of each allocation of this thread to `counter`. Nothing is subtracted
 * when memory is freed. A failed allocation makes the counter huge, so that its owner measures the
 * free memory again. NULL: allocations are not counted. */
void memory_count(uint64_t *counter);

/* Adds to the counter of memory_count, for libraries that call malloc directly. */
void memory_add_to_count(size_t size);

/* `on_block` is called for each block that these functions allocate or resize. Size 0 means that
 * the block is freed. */
struct memory_observer {
    void (*on_block)(struct memory_observer *observer, void *address, size_t size);
};

/* For the simulator. NULL: no observer. */
void memory_observe(struct memory_observer *observer);

/*
 * Tunes the heap of the whole process for a memory limit of `size` bytes:
 *
 * - malloc keeps some freed memory for the next large replies. Otherwise the kernel would have to
 *   zero the pages again, which takes longer than building the reply.
 * - Transparent huge pages are turned off. A cgroup stays charged for a whole huge page after most
 *   of it was trimmed, so a cache would evict all its keys without gaining memory.
 * - `ulimit` counts address space, which trimming does not release. So under that limit, slabs and
 *   large blocks are separate mappings, and freeing them makes room as it does in a cgroup.
 */
void memory_tune_heap(uint64_t size);

/* Makes malloc return its free memory to the system. May be slow. */
void memory_trim(void);

char *memory_copy_string(const char *string);

/* Returns the formatted text as a new string. */
__attribute__((format(printf, 1, 2))) char *memory_format(const char *format, ...);

#endif
