#include "base/memory.h"

#include "base/amounts.h"
#include "base/bytes.h"
#include "base/last_words.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>

/* The program never writes to the reserve, so it takes addresses, but no memory. */
enum { RESERVE_SIZE = 17 * 1024 * 1024 };
enum { FREED_KEPT_MAX = 64 * 1024 * 1024, FREED_KEPT_MIN = 256 * 1024, FREED_KEPT_PARTS = 32 };
enum { MAPPED_SIZE_MIN = 512 * 1024, ULIMIT_MAPPED_SIZE_MIN = 24 * 1024 };

static thread_local struct memory_reserve *reserve_in_use;
static thread_local uint64_t *counter_in_use;
static thread_local struct memory_observer *observer_in_use;

/* Aborts instead of exiting, because not every service manager restarts a process that exited with
 * a status. */
[[noreturn]] void memory_exhausted(const char *what)
{
    last_words("kvapp: out of memory: cannot allocate %s", what);
    abort();
}

[[noreturn]] static void out_of_memory(size_t size)
{
    char bytes[32];
    (void)snprintf(bytes, sizeof bytes, "%zu bytes", size);
    memory_exhausted(bytes);
}

void memory_observe(struct memory_observer *observer)
{
    observer_in_use = observer;
}

static void observe(void *address, size_t size)
{
    if (__builtin_expect(observer_in_use != NULL, 0) && address != NULL) {
        observer_in_use->on_block(observer_in_use, address, size);
    }
}

bool memory_reserve_fill(struct memory_reserve *reserve)
{
    if (reserve->bytes == NULL) {
        reserve->bytes = memory_addresses_new(RESERVE_SIZE);
        if (reserve->bytes != NULL && !memory_addresses_resize(reserve->bytes, 0, RESERVE_SIZE)) {
            memory_reserve_done(reserve);
        }
    }
    return reserve->bytes != NULL;
}

void memory_reserve_done(struct memory_reserve *reserve)
{
    if (reserve->bytes != NULL) {
        memory_addresses_free(reserve->bytes, RESERVE_SIZE);
        reserve->bytes = NULL;
    }
}

void memory_reserve_use(struct memory_reserve *reserve)
{
    reserve_in_use = reserve;
}

void memory_count(uint64_t *counter)
{
    counter_in_use = counter;
}

void memory_add_to_count(size_t size)
{
    if (counter_in_use != NULL) {
        *counter_in_use += size;
    }
}

static void *counted(void *memory, size_t size)
{
    memory_add_to_count(size);
    observe(memory, size);
    return memory;
}

void memory_find(size_t size)
{
    if (counter_in_use != NULL) {
        *counter_in_use = UINT64_MAX / 16;
    }
    if (pausing.pauser != NULL && pausing.pauser->wait_for_memory != NULL) {
        pausing.pauser->wait_for_memory(pausing.pauser, size);
    } else if (reserve_in_use != NULL && reserve_in_use->bytes != NULL) {
        memory_reserve_done(reserve_in_use);
    } else {
        out_of_memory(size);
    }
}

static void await_memory(size_t size, size_t growth)
{
    while (!memory_claim(growth)) {
    }
    memory_await_permit(size);
}

void *memory_new(size_t count, size_t size)
{
    for (;;) {
        await_memory(count * size, count * size);
        void *memory = calloc(count == 0 ? 1 : count, size == 0 ? 1 : size);
        if (memory != NULL) {
            return counted(memory, count * size);
        }
        memory_find(count * size);
    }
}

void *memory_try_grow(void *memory, size_t size)
{
    observe(memory, 0);
    void *grown = realloc(memory, size == 0 ? 1 : size);
    return grown == NULL ? NULL : counted(grown, size);
}

void *memory_resize(void *memory, size_t old_size, size_t size)
{
    for (;;) {
        await_memory(size, minus(size, old_size));
        void *grown = memory_try_grow(memory, size);
        if (grown != NULL) {
            return grown;
        }
        memory_find(size);
    }
}

void *memory_grow(void *memory, size_t size)
{
    return memory_resize(memory, 0, size);
}

bool memory_has_ulimit(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_DATA, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY ||
           getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY;
}

/* glibc gives a block of FREED_KEPT_MAX bytes its own mapping, and keeps that when it shrinks.
 * Under `ulimit`, such a block may not fit, and the array has its own mapping anyway. Any other
 * allocator only makes this slower, whereas chunked arrays would add a step to each access. */
void *memory_grow_mapped(void *memory, size_t size)
{
    if (size >= MAPPED_SIZE_MIN && size < FREED_KEPT_MAX && pausing.allocations > 0 &&
        !memory_has_ulimit()) {
        observe(memory, 0);
        void *mapped = realloc(memory, FREED_KEPT_MAX);
        if (mapped != NULL) {
            return memory_grow(mapped, size);
        }
    }
    return memory_grow(memory, size);
}

void *memory_make_room(void *array, size_t count, size_t *capacity, size_t size)
{
    if (count < *capacity) {
        return array;
    }
    *capacity = *capacity == 0 ? 16 : *capacity * 2;
    return memory_resize(array, count * size, *capacity * size);
}

void memory_tune_heap(uint64_t size)
{
    const uint64_t part = least(size / FREED_KEPT_PARTS, FREED_KEPT_MAX);
    const int kept = part < FREED_KEPT_MIN ? FREED_KEPT_MIN : (int)part;
    (void)mallopt(M_MMAP_THRESHOLD, memory_has_ulimit() ? ULIMIT_MAPPED_SIZE_MIN : kept / 2);
    (void)mallopt(M_TRIM_THRESHOLD, kept);
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

void memory_trim(void)
{
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}

void *memory_addresses_new(size_t size)
{
    void *addresses =
        mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return addresses == MAP_FAILED ? NULL : addresses;
}

bool memory_addresses_resize(void *begin, size_t old_size, size_t size)
{
    if (size < old_size) {
        (void)madvise((uint8_t *)begin + size, old_size - size, MADV_DONTNEED);
        (void)mprotect((uint8_t *)begin + size, old_size - size, PROT_NONE);
    } else if (mprotect(begin, size, PROT_READ | PROT_WRITE) != 0) {
        return false;
    }
    memory_add_to_count(minus(size, old_size));
    observe(begin, size);
    return true;
}

void memory_addresses_free(void *addresses, size_t size)
{
    observe(addresses, 0);
    (void)munmap(addresses, size);
}

char *memory_copy_string(const char *string)
{
    size_t size = strlen(string) + 1;
    return memcpy(memory_new(1, size), string, size);
}

char *memory_format(const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&text, format, arguments);
    va_end(arguments);
    buf_put_u8(&text, '\0');
    return (char *)text.data;
}
