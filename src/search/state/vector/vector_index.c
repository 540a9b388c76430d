/* Maps documents to their vectors. An index has either samples or records, except during a put. */
#include "search/state/vector/vector_index.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/pause.h"
#include "search/state/vector/index_internal.h"

#include <stdlib.h>

enum { PAUSE_RECORD = 200, PAUSE_DIMENSION = 10 };

struct vector_index *vector_index_new(struct vector_pool *pool,
                                      const struct vector_options *options, uint64_t identity)
{
    struct vector_index *index = memory_new(1, sizeof *index);
    index->pool = pool;
    index->options = *options;
    index->identity = identity;
    list_init(&index->work_node);
    list_push_new(&pool->open, &index->node);
    return index;
}

void vector_index_drop(struct vector_index *index)
{
    while (index->sample_count > 0) {
        free(index->samples[--index->sample_count].blob);
    }
    index->is_dropped = true;
    index->pool->memory += vector_index_figures(index).memory;
    list_remove(&index->work_node);
    list_move_node(&index->pool->dropped, &index->node);
}

void vector_index_activate(struct vector_index *index)
{
    if (index->is_scanned && !index->is_dropped && list_empty(&index->work_node)) {
        list_push(&index->pool->active, &index->work_node);
    }
}

void vector_index_end_scan(struct vector_index *index)
{
    CHECK(!index->is_scanned);
    index->is_scanned = true;
    const bool may_be_saved = index->options.has_graph && index->slots.live >= SAVED_COUNT_MIN;
    list_push(may_be_saved ? &index->pool->unloaded : &index->pool->active, &index->work_node);
}

struct vector_figures vector_index_figures(const struct vector_index *index)
{
    return (struct vector_figures){
        .count = index->slots.live + index->sample_count,
        .unlinked = index->options.has_graph ? index->slots.unlinked : 0,
        .deleted = index->slots.deleted,
        .memory = sizeof *index + index->slots.memory +
                  index->sample_count * vector_size(&index->options) +
                  index->document_count * sizeof *index->first_slots,
    };
}

/* ---- putting ---- */

/* Is never 0. */
static uint64_t fingerprint_of(uint64_t key_hash, const struct slice blobs[], size_t position)
{
    const uint64_t seed = key_hash + position * UINT64_C(0x9e3779b97f4a7c15);
    const uint64_t hash = hash_bytes_seeded(blobs[position].data, blobs[position].size, seed);
    return hash == 0 ? 1 : hash;
}

static void add_documents(struct vector_index *index, uint32_t highest)
{
    const size_t count = (size_t)highest + highest / 8 + 16;
    index->first_slots = memory_grow(index->first_slots, count * sizeof *index->first_slots);
    memset(index->first_slots + index->document_count, 0xff,
           (count - index->document_count) * sizeof *index->first_slots);
    index->document_count = count;
}

/* A position in a document's chain of slots. */
struct place {
    uint32_t document;
    uint32_t previous; /* NO_SLOT: the first position */
};

static uint32_t slot_at(const struct vector_index *index, struct place place)
{
    return place.previous == NO_SLOT ? index->first_slots[place.document]
                                     : slots_next(&index->slots, place.previous);
}

static void set_slot_at(struct vector_index *index, struct place place, uint32_t slot)
{
    if (place.previous == NO_SLOT) {
        index->first_slots[place.document] = slot;
    } else {
        slots_set_next(&index->slots, place.previous, slot);
    }
}

static void insert_at(struct vector_index *index, struct place place, uint32_t slot)
{
    slots_set_next(&index->slots, slot, slot_at(index, place));
    set_slot_at(index, place, slot);
}

static void remove_at(struct vector_index *index, struct place place)
{
    const uint32_t slot = slot_at(index, place);
    set_slot_at(index, place, slots_next(&index->slots, slot));
    slots_remove(&index->slots, slot);
}

/* Replaces or appends the vector at `place`, and returns the next place. */
static struct place put_at(struct vector_index *index, struct place place, uint64_t fingerprint,
                           const uint8_t *blob)
{
    const struct graph *graph = &index->slots.graph;
    uint32_t slot = slot_at(index, place);
    if (slot == NO_SLOT || graph_fingerprint(graph, slot) != fingerprint) {
        if (slot != NO_SLOT) {
            remove_at(index, place);
        }
        /* The pool cannot reclaim records if the index is in use at the end of every turn. */
        vector_index_reclaim(index);
        slot = slots_add(&index->slots, place.document, fingerprint);
        quantizer_encode(graph->quantizer, blob, graph_code(graph, slot));
        insert_at(index, place, slot);
    }
    pause_point(PAUSE_RECORD + (uint64_t)PAUSE_DIMENSION * index->options.dimensions);
    return (struct place){place.document, slot};
}

/* Trains the quantizer on the samples and the first blobs, and turns the samples into records. */
static void train(struct vector_index *index, const struct slice blobs[])
{
    const size_t count = index->sample_count;
    const uint8_t *vectors[QUANTIZER_SAMPLE_COUNT];
    for (size_t i = 0; i < QUANTIZER_SAMPLE_COUNT; i++) {
        vectors[i] = i < count ? index->samples[i].blob : blobs[i - count].data;
    }
    slots_init(&index->slots, quantizer_new(&index->options, vectors));
    index->sample_count = 0;
    struct place place = {0, NO_SLOT};
    for (size_t i = 0; i < count; i++) {
        const struct sample *sample = &index->samples[i];
        if (sample->document != place.document) {
            place = (struct place){sample->document, NO_SLOT};
        }
        place = put_at(index, place, sample->fingerprint, sample->blob);
        free(sample->blob);
    }
}

/* Returns false if the blobs complete the sample, so that they need records instead. */
static bool put_samples(struct vector_index *index, uint32_t document, uint64_t key_hash,
                        const struct slice blobs[], size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < index->sample_count; i++) {
        if (index->samples[i].document == document) {
            free(index->samples[i].blob);
        } else {
            index->samples[kept++] = index->samples[i];
        }
    }
    index->sample_count = kept;
    if (kept + count >= QUANTIZER_SAMPLE_COUNT) {
        train(index, blobs);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        uint8_t *copy = memcpy(memory_grow(NULL, blobs[i].size), blobs[i].data, blobs[i].size);
        index->samples[index->sample_count++] =
            (struct sample){document, fingerprint_of(key_hash, blobs, i), copy};
    }
    return true;
}

void vector_index_put(struct vector_index *index, uint32_t document, uint64_t key_hash,
                      const struct slice blobs[], size_t count)
{
    if (count == 0 && document >= index->document_count) {
        return;
    }
    CHECK(index->use_count == 0);
    index->use_count++;
    if (document >= index->document_count) {
        add_documents(index, document);
    }
    if (index->slots.graph.quantizer != NULL ||
        !put_samples(index, document, key_hash, blobs, count)) {
        struct place place = {document, NO_SLOT};
        for (size_t i = 0; i < count; i++) {
            const uint64_t fingerprint = fingerprint_of(key_hash, blobs, i);
            place = put_at(index, place, fingerprint, blobs[i].data);
        }
        while (slot_at(index, place) != NO_SLOT) {
            remove_at(index, place);
            pause_point(PAUSE_RECORD);
        }
    }
    index->use_count--;
    vector_index_activate(index);
}

/* ---- freeing memory ---- */

void vector_index_reclaim(struct vector_index *index)
{
    struct slots *slots = &index->slots;
    if (index->sweep != SWEEP_RECLAIMING) {
        return;
    }
    const size_t chunk = index->sweep_slot / CHUNK_SLOTS;
    for (uint64_t mask = slots->masks[chunk].used & ~slots->masks[chunk].live; mask != 0;) {
        const uint32_t slot = take_slot(chunk, &mask);
        if (graph_state(&slots->graph, slot) == RECORD_DOOMED) {
            slots_reclaim(slots, slot);
        }
    }
    index->sweep_slot += CHUNK_SLOTS;
    if (index->sweep_slot == slots->graph.slot_count) {
        index->sweep = SWEEP_NONE;
    }
}

void vector_index_move(struct vector_index *index, uint32_t document, uint32_t limit)
{
    const struct graph *graph = &index->slots.graph;
    struct place place = {document, NO_SLOT};
    for (uint32_t old; (old = slot_at(index, place)) != NO_SLOT;
         place.previous = slot_at(index, place)) {
        if (old >= limit) {
            const uint32_t slot = slots_add(&index->slots, document, graph_fingerprint(graph, old));
            memcpy(graph_code(graph, slot), graph_code(graph, old), code_size(graph->quantizer));
            remove_at(index, place);
            insert_at(index, place, slot);
        }
    }
}

void vector_index_shrink(struct vector_index *index)
{
    slots_free_last_chunk(&index->slots);
    if (index->slots.graph.slot_count == 0) {
        free(index->first_slots);
        index->first_slots = NULL;
        index->document_count = 0;
    }
}
