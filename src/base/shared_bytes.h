/* Reference-counted bytes, for use within one thread. */
#ifndef BASE_SHARED_BYTES_H
#define BASE_SHARED_BYTES_H

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"

#include <stdlib.h>

/* may_alias: loans.c casts stored values to this type. Both start with a 32-bit reference count. */
struct __attribute__((may_alias)) shared_bytes {
    uint32_t references;
    alignas(uint64_t) uint8_t data[];
};

/* A range of the bytes of `owner`. The slice does not hold a reference. */
struct shared_slice {
    struct shared_bytes *owner;
    struct slice bytes;
};

/* The caller has the first reference. The bytes are not zeroed, so the system only provides memory
 * for those that are written. */
static inline struct shared_bytes *shared_bytes_new(size_t size)
{
    struct shared_bytes *shared = memory_grow(NULL, sizeof *shared + size);
    shared->references = 1;
    return shared;
}

static inline void shared_bytes_release(struct shared_bytes *bytes)
{
    CHECK(bytes->references > 0);
    bytes->references--;
    if (bytes->references == 0) {
        free(bytes);
    }
}

#endif
