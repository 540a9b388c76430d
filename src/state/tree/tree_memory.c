#include "state/tree/tree_memory.h"

#include "base/memory.h"
#include "base/prefault.h"
#include "state/tree/item.h"

#include <stdlib.h>

static _Thread_local uint64_t *counter_in_use;

void tree_memory_count(uint64_t *counter)
{
    counter_in_use = counter;
}

void *tree_memory_new(size_t size)
{
    void *memory = memory_grow(NULL, size);
    if (counter_in_use != NULL) {
        *counter_in_use += allocation_footprint(size);
    }
    prefault(memory, size); /* a leaf with a large member */
    return memory;
}

void *tree_memory_grow(void *memory, size_t size, size_t new_size)
{
    memory = memory_grow(memory, new_size);
    if (counter_in_use != NULL) {
        *counter_in_use += allocation_footprint(new_size) - allocation_footprint(size);
    }
    return memory;
}

void tree_memory_free(void *memory, size_t size)
{
    if (counter_in_use != NULL) {
        const uint64_t bytes = allocation_footprint(size);
        *counter_in_use -= bytes < *counter_in_use ? bytes : *counter_in_use;
    }
    free(memory);
}
