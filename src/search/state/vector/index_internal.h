/* The state of an index and of its pool, for the files of this directory. */
#ifndef SEARCH_STATE_VECTOR_INDEX_INTERNAL_H
#define SEARCH_STATE_VECTOR_INDEX_INTERNAL_H

#include "base/list.h"
#include "search/state/vector/slots.h"
#include "search/state/vector/vector_index.h"

enum { SAVED_COUNT_MIN = LIMIT(256, 8) }; /* Fewer vectors are linked faster than loaded. */

struct vector_pool {
    struct list open;     /* of vector_index.node */
    struct list dropped;  /* the same */
    struct list active;   /* of vector_index.work_node: indexes that may need maintenance */
    struct list unloaded; /* the same: indexes that wait for their saved graph */
    uint64_t memory;
};

/* A vector that waits until there are enough to train the quantizer. */
struct sample {
    uint32_t document;
    uint64_t fingerprint;
    uint8_t *blob;
};

enum sweep_phase { SWEEP_NONE, SWEEP_REPAIRING, SWEEP_RECLAIMING };

struct vector_index {
    struct vector_pool *pool;
    struct list node;
    struct list work_node;
    struct vector_options options;
    uint64_t identity;

    struct sample samples[QUANTIZER_SAMPLE_COUNT]; /* A document's samples are adjacent. */
    size_t sample_count;
    struct slots slots;
    uint32_t *first_slots; /* for each document; NO_SLOT: it has none */
    size_t document_count;

    bool is_scanned;
    bool is_dropped;
    size_t use_count;     /* of a put, or of searches: the pool must not move or free records */
    bool is_held;         /* by a job, or to save or load the graph */
    bool has_linked_last; /* Linking and sweeping take turns. */
    size_t link_chunk;    /* where to look for unlinked records */
    enum sweep_phase sweep;
    uint32_t sweep_slot; /* the next one of this phase */
};

/* Makes the pool look for maintenance work in the index. */
void vector_index_activate(struct vector_index *index);

/* In SWEEP_RECLAIMING, frees the doomed records of the next chunk. */
void vector_index_reclaim(struct vector_index *index);

/* Moves a document's records from slot `limit` on to free slots, where they are linked again. There
 * must be enough free slots below the limit. */
void vector_index_move(struct vector_index *index, uint32_t document, uint32_t limit);

/* Frees the last chunk, and the table of documents when no chunk is left. */
void vector_index_shrink(struct vector_index *index);

#endif
