/*
 * The records of an index, which the main thread and the worker share without locks. Each vector
 * has a numbered slot in a chunk that never moves. A FLAT index has records without links.
 *
 *     record    │ struct record │ struct code │ 2M links of level 0 │
 *
 *     FREE ◄─► UNLINKED ─► LINKING ─► LINKED ─► DELETED ─► DOOMED ─► FREE
 *                             └───────────────────┘
 *
 * The worker reads only the state of a FREE or UNLINKED record, and no link points to one. In other
 * records it reads the code and the level, which are constant, and it alone writes the links. A
 * search may see a mixture of a list's old and new links, all of which are valid.
 */
#ifndef SEARCH_STATE_VECTOR_GRAPH_H
#define SEARCH_STATE_VECTOR_GRAPH_H

#include "base/assert.h"
#include "base/prefetch.h"
#include "search/state/vector/quantizer.h"

#include <stdatomic.h>

enum { CHUNK_SLOTS = 64, LINKS_MAX = 2 * VECTOR_M_MAX, GRAPH_LEVEL_MAX = 15 };

static const uint32_t NO_SLOT = UINT32_MAX;

enum record_state {
    RECORD_FREE,
    RECORD_UNLINKED,
    RECORD_LINKING, /* It may have links, but searches do not rely on them. */
    RECORD_LINKED,
    RECORD_DELETED, /* Searches still pass through it. */
    RECORD_DOOMED,  /* A sweep is removing the links to it. Only the worker sets this state. */
};

struct upper_levels {
    uint64_t fingerprint;
    _Atomic uint32_t links[]; /* M for each level above 0 */
};

struct record {
    union {
        uint64_t fingerprint;       /* if `level` is 0 */
        struct upper_levels *upper; /* otherwise */
    };
    uint32_t document;
    _Atomic uint8_t state;
    uint8_t level;
    uint8_t code[];
};

STATIC_CHECK((offsetof(struct record, code) + sizeof(struct code)) % sizeof(uint32_t) == 0,
             "the links are aligned");

/* A job has its own copy of this struct and of `chunks`. */
struct graph {
    struct quantizer *quantizer;
    uint8_t **chunks;
    uint32_t slot_count;
    uint32_t record_size;
    uint32_t links_offset;
    uint32_t m;     /* 0: FLAT */
    uint32_t entry; /* where walks start, or NO_SLOT */
};

/* A copy of one record's links on one level. */
struct links {
    size_t count;
    uint32_t at[LINKS_MAX];
};

static inline struct record *graph_record(const struct graph *graph, uint32_t slot)
{
    return (void *)(graph->chunks[slot / CHUNK_SLOTS] +
                    (size_t)(slot % CHUNK_SLOTS) * graph->record_size);
}

static inline struct code *graph_code(const struct graph *graph, uint32_t slot)
{
    return (void *)graph_record(graph, slot)->code;
}

/* Returns a hash of the key, the vector and its position in the document.
 * A freed record keeps its fingerprint. */
static inline uint64_t graph_fingerprint(const struct graph *graph, uint32_t slot)
{
    const struct record *record = graph_record(graph, slot);
    return record->level == 0 ? record->fingerprint : record->upper->fingerprint;
}

static inline enum record_state graph_state(const struct graph *graph, uint32_t slot)
{
    return atomic_load_explicit(&graph_record(graph, slot)->state, memory_order_relaxed);
}

static inline void graph_set_state(const struct graph *graph, uint32_t slot,
                                   enum record_state state)
{
    atomic_store_explicit(&graph_record(graph, slot)->state, (uint8_t)state, memory_order_relaxed);
}

static inline size_t graph_links_max(const struct graph *graph, unsigned level)
{
    return level == 0 ? 2 * graph->m : graph->m;
}

/* A list that is not full ends with NO_SLOT. */
static inline _Atomic uint32_t *graph_list(const struct graph *graph, uint32_t slot, unsigned level)
{
    struct record *record = graph_record(graph, slot);
    return level == 0 ? (_Atomic uint32_t *)((uint8_t *)record + graph->links_offset)
                      : record->upper->links + (size_t)(level - 1) * graph->m;
}

static inline void graph_read_links(const struct graph *graph, uint32_t slot, unsigned level,
                                    struct links *ret_links)
{
    _Atomic uint32_t *list = graph_list(graph, slot, level);
    size_t count = 0;
    for (const size_t end = graph_links_max(graph, level); count < end; count++) {
        ret_links->at[count] = atomic_load_explicit(&list[count], memory_order_acquire);
        if (ret_links->at[count] == NO_SLOT) {
            break;
        }
    }
    ret_links->count = count;
}

static inline void graph_write_links(const struct graph *graph, uint32_t slot, unsigned level,
                                     const uint32_t *links, size_t count)
{
    _Atomic uint32_t *list = graph_list(graph, slot, level);
    for (size_t i = 0, end = graph_links_max(graph, level); i < end; i++) {
        atomic_store_explicit(&list[i], i < count ? links[i] : NO_SLOT, memory_order_release);
    }
}

static inline void graph_clear_links(const struct graph *graph, uint32_t slot)
{
    for (unsigned level = 0; level <= graph_record(graph, slot)->level; level++) {
        graph_write_links(graph, slot, level, &NO_SLOT, 0);
    }
}

/* Returns the slot with the higher level. `best` may be NO_SLOT, and wins a tie. */
static inline uint32_t graph_higher(const struct graph *graph, uint32_t best, uint32_t slot)
{
    return best == NO_SLOT || graph_record(graph, slot)->level > graph_record(graph, best)->level
               ? slot
               : best;
}

/* Call it before reading the code of slots[at], in a loop over all slots. Estimates mostly wait for
 * memory. GCC would remove the call as having no effect unless it is inlined. */
__attribute__((always_inline)) static inline void
graph_prefetch(const struct graph *graph, const uint32_t *slots, size_t count, size_t at)
{
    enum { AHEAD = 2, SIZE_MAX_AHEAD = 2048 };
    for (size_t i = 0; at == 0 && i < count; i++) {
        PREFETCH(graph_code(graph, slots[i]), 0, 2);
    }
    const size_t size = graph->links_offset < SIZE_MAX_AHEAD ? graph->links_offset : SIZE_MAX_AHEAD;
    for (size_t i = at == 0 ? 0 : at + AHEAD; i <= at + AHEAD && i < count; i++) {
        const uint8_t *record = (const uint8_t *)graph_record(graph, slots[i]);
        for (size_t offset = CACHE_LINE; offset < size; offset += CACHE_LINE) {
            PREFETCH(record + offset);
        }
        PREFETCH(record + size - 1, 0, 2);
    }
}

#endif
