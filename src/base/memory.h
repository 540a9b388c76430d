/*
 * Memory allocation. Most of these functions never return NULL. When no memory is left:
 *
 *     work with a pauser (pause.h)    waits, and tries again
 *     everything else                 takes the thread's reserve; without one the process ends with
 *                                     a message. Everything that was acknowledged is on the disk
 */
#ifndef BASE_MEMORY_H
#define BASE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns `count * size` zeroed bytes, checked for overflow. Release them with free(). */
void *memory_new(size_t count, size_t size);

/* Like realloc(). Bytes beyond the old size are not initialised. */
void *memory_grow(void *memory, size_t size);

/* The same, but returns NULL and leaves the block unchanged if there is no memory. */
void *memory_try_grow(void *memory, size_t size);

/* Returns an array of `count` elements with room for one more. `size` is that of an element. */
void *memory_make_room(void *array, size_t count, size_t *capacity, size_t size);

/* Allocates address space, which is inaccessible at first. Returns NULL on failure. */
void *memory_addresses_new(size_t size);
void memory_addresses_free(void *addresses, size_t size);

/* Grows or shrinks the writable range that begins at `begin`, within such address space. Bytes that
 * leave it return to the system. Returns false if there is no memory. */
bool memory_addresses_resize(void *begin, size_t old_size, size_t size);

/* For a caller that got no memory from a function above, and cannot do without it. Returns when the
 * caller should try again, or ends the process. */
void memory_find(size_t size);

/* Ends the process because `what` could not be allocated, for code that does not use the functions
 * above. */
_Noreturn void memory_exhausted(const char *what);

/* Memory that is kept until nothing else is left. Zeroed: there is none. */
struct memory_reserve {
    void *bytes;
};

/* Makes the reserve full again. Returns false if there is no memory for that. */
bool memory_reserve_fill(struct memory_reserve *reserve);
void memory_reserve_done(struct memory_reserve *reserve);

/* Sets the reserve that this thread uses from now on; NULL: none. */
void memory_reserve_use(struct memory_reserve *reserve);

/* From now on, adds the size of each allocation of this thread to `counter`. Nothing is subtracted
 * when memory is freed. NULL: allocations are not counted. */
void memory_count(uint64_t *counter);

/* Adds to the counter of memory_count, for libraries that call malloc directly. */
void memory_add_to_count(size_t size);

/* Is called for each block that these functions allocate or resize. Size 0: it is released. */
struct memory_observer {
    void (*on_block)(struct memory_observer *observer, void *address, size_t size);
};

/* For the simulator. NULL: nobody observes. */
void memory_observe(struct memory_observer *observer);

/*
 * Tunes the heap of the whole process for a memory limit of `size` bytes:
 *
 * - malloc keeps some freed memory for the next large replies. Otherwise the kernel would have to
 *   zero the pages again, which takes longer than building the reply.
 * - Transparent huge pages are turned off. A cgroup stays charged for a whole huge page after most
 *   of it was trimmed, so a cache would evict all its keys without gaining memory.
 */
void memory_tune_heap(uint64_t size);

/* Returns free memory that the C library holds to the system. May take long. */
void memory_trim(void);

char *memory_copy_string(const char *string);

#endif
