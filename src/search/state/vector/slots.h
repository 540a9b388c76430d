/* Allocates the records of a graph, and tracks their states for the main thread. */
#ifndef SEARCH_STATE_VECTOR_SLOTS_H
#define SEARCH_STATE_VECTOR_SLOTS_H

#include "search/state/vector/graph.h"

/* One bit for each slot of a chunk. */
struct chunk_masks {
    uint64_t used;     /* not FREE */
    uint64_t live;     /* UNLINKED, LINKING or LINKED */
    uint64_t unlinked; /* UNLINKED or LINKING */
};

struct slots {
    struct graph graph; /* Its quantizer is NULL before slots_init. */
    struct chunk_masks *masks;
    uint32_t **chains; /* the successors of each chunk's slots; NULL until there is one */
    size_t chunk_capacity;
    size_t full_chunks; /* No chunk before this one has a free slot. */
    uint64_t live;
    uint64_t unlinked;
    uint64_t deleted;
    uint64_t changes; /* records that were linked or deleted since the graph was saved or loaded */
    uint64_t memory;
};

/* Takes ownership of the quantizer. */
void slots_init(struct slots *slots, struct quantizer *quantizer);

/* Frees the last chunk with its records. With the only chunk, it also frees the quantizer and
 * zeroes the struct. No job may be running. */
void slots_free_last_chunk(struct slots *slots);

/* Returns the lowest free slot, which becomes UNLINKED. The caller fills in its code before it
 * pauses, and then sets its successor. While this function waits for memory, jobs may begin and
 * end. */
uint32_t slots_add(struct slots *slots, uint32_t document, uint64_t fingerprint);

/* Makes a LINKING record LINKED. Does nothing if it was deleted meanwhile. */
void slots_mark_linked(struct slots *slots, uint32_t slot);

/* Frees a live record, or makes it DELETED if links may point to it. */
void slots_remove(struct slots *slots, uint32_t slot);

/* Frees a DELETED or DOOMED record to which no link points. */
void slots_reclaim(struct slots *slots, uint32_t slot);

/* Returns the slot of the document's next vector, or NO_SLOT. */
static inline uint32_t slots_next(const struct slots *slots, uint32_t slot)
{
    const uint32_t *chain = slots->chains[slot / CHUNK_SLOTS];
    return chain == NULL ? NO_SLOT : chain[slot % CHUNK_SLOTS];
}

/* May wait for memory, like slots_add. */
void slots_set_next(struct slots *slots, uint32_t slot, uint32_t next);

static inline size_t slots_chunk_count(const struct slots *slots)
{
    return slots->graph.slot_count / CHUNK_SLOTS;
}

/* Removes the lowest bit from a chunk's mask, and returns its slot. */
static inline uint32_t take_slot(size_t chunk, uint64_t *mask)
{
    const uint32_t slot = (uint32_t)chunk * CHUNK_SLOTS + (uint32_t)__builtin_ctzll(*mask);
    *mask &= *mask - 1;
    return slot;
}

#endif
