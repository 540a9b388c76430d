#include "store/tree/tree_memory.h"

#include "base/prefault.h"
#include "base/slabs.h"
#include "store/tree/item.h"

static thread_local uint64_t *counter_in_use;
static thread_local struct slabs *slabs_in_use;

void tree_memory_count(uint64_t *counter)
{
    counter_in_use = counter;
}

void tree_memory_use(struct slabs *slabs)
{
    slabs_in_use = slabs;
}

void *tree_memory_new(size_t size)
{
    void *memory = slabs_allocate(slabs_in_use, size);
    if (counter_in_use != NULL) {
        *counter_in_use += allocation_footprint(size);
    }
    prefault(memory, size); /* a leaf with a large member */
    return memory;
}

void *tree_memory_grow(void *memory, size_t size, size_t new_size)
{
    memory = slabs_resize(slabs_in_use, memory, size, new_size);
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
    slabs_free(memory, size);
}
