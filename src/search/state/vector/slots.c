/* Any allocation may pause, so each function allocates before it changes a record. */
#include "search/state/vector/slots.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/tree/item.h"

#include <stdlib.h>

enum { CHAIN_SIZE = CHUNK_SLOTS * sizeof(uint32_t) };

void slots_init(struct slots *slots, struct quantizer *quantizer)
{
    const struct vector_options *options = &quantizer->options;
    CHECK(!options->has_graph || options->m <= VECTOR_M_MAX);
    const size_t m = options->has_graph ? larger(options->m, 2) : 0;
    const size_t links_offset = offsetof(struct record, code) + code_size(quantizer);
    const size_t size = links_offset + 2 * m * sizeof(uint32_t);
    *slots = (struct slots){.graph = {.quantizer = quantizer,
                                      .record_size = (uint32_t)(size + 7) / 8 * 8,
                                      .links_offset = (uint32_t)links_offset,
                                      .m = (uint32_t)m,
                                      .entry = NO_SLOT},
                            .memory = quantizer_memory(options)};
}

static size_t chunk_size(const struct graph *graph)
{
    return (size_t)CHUNK_SLOTS * graph->record_size;
}

static size_t upper_size(const struct graph *graph, unsigned level)
{
    return sizeof(struct upper_levels) + (size_t)level * graph->m * sizeof(uint32_t);
}

static uint64_t bit_of(uint32_t slot)
{
    return UINT64_C(1) << slot % CHUNK_SLOTS;
}

static void free_record(struct slots *slots, uint32_t slot)
{
    struct record *record = graph_record(&slots->graph, slot);
    if (record->level > 0) {
        struct upper_levels *upper = record->upper;
        slots->memory -= allocation_footprint(upper_size(&slots->graph, record->level));
        record->fingerprint = upper->fingerprint;
        record->level = 0;
        free(upper);
    }
    graph_set_state(&slots->graph, slot, RECORD_FREE);
    slots->masks[slot / CHUNK_SLOTS].used &= ~bit_of(slot);
    slots->full_chunks = least(slots->full_chunks, slot / CHUNK_SLOTS);
}

void slots_free_last_chunk(struct slots *slots)
{
    struct graph *graph = &slots->graph;
    if (graph->slot_count > 0) {
        const size_t chunk = slots_chunk_count(slots) - 1;
        for (uint64_t mask = slots->masks[chunk].used; mask != 0;) {
            free_record(slots, take_slot(chunk, &mask));
        }
        slots->memory -= slots->chains[chunk] == NULL ? 0 : allocation_footprint(CHAIN_SIZE);
        free(slots->chains[chunk]);
        free(graph->chunks[chunk]);
        graph->slot_count -= CHUNK_SLOTS;
        slots->memory -= allocation_footprint(chunk_size(graph));
    }
    if (graph->slot_count == 0) {
        free(graph->quantizer);
        free(graph->chunks);
        free(slots->masks);
        free(slots->chains);
        *slots = (struct slots){0};
    }
}

static void add_chunk(struct slots *slots)
{
    struct graph *graph = &slots->graph;
    const size_t count = slots_chunk_count(slots);
    CHECK(graph->slot_count < NO_SLOT - CHUNK_SLOTS);
    if (count == slots->chunk_capacity) {
        const size_t capacity = 2 * count + 1;
        graph->chunks = memory_grow(graph->chunks, capacity * sizeof *graph->chunks);
        slots->masks = memory_grow(slots->masks, capacity * sizeof *slots->masks);
        slots->chains = memory_grow(slots->chains, capacity * sizeof *slots->chains);
        slots->memory += (capacity - count) *
                         (sizeof *graph->chunks + sizeof *slots->masks + sizeof *slots->chains);
        slots->chunk_capacity = capacity;
    }
    graph->chunks[count] = memory_new(1, chunk_size(graph));
    slots->masks[count] = (struct chunk_masks){0};
    slots->chains[count] = NULL;
    slots->memory += allocation_footprint(chunk_size(graph));
    graph->slot_count += CHUNK_SLOTS;
}

/* One record in M reaches the next level. A vector has the same level after a restart. */
static uint8_t level_of(const struct graph *graph, uint64_t fingerprint)
{
    uint8_t level = 0;
    for (; graph->m > 0 && level < GRAPH_LEVEL_MAX && fingerprint % graph->m == 0; level++) {
        fingerprint /= graph->m;
    }
    return level;
}

uint32_t slots_add(struct slots *slots, uint32_t document, uint64_t fingerprint)
{
    const struct graph *graph = &slots->graph;
    if (slots->live + slots->deleted == graph->slot_count) {
        add_chunk(slots);
    }
    const uint8_t level = level_of(graph, fingerprint);
    struct upper_levels *upper = level == 0 ? NULL : memory_new(1, upper_size(graph, level));
    while (slots->masks[slots->full_chunks].used == UINT64_MAX) {
        slots->full_chunks++;
    }
    struct chunk_masks *masks = &slots->masks[slots->full_chunks];
    uint64_t free_mask = ~masks->used;
    const uint32_t slot = take_slot(slots->full_chunks, &free_mask);
    struct record *record = graph_record(graph, slot);
    if (upper == NULL) {
        record->fingerprint = fingerprint;
    } else {
        upper->fingerprint = fingerprint;
        record->upper = upper;
        slots->memory += allocation_footprint(upper_size(graph, level));
    }
    record->document = document;
    record->level = level;
    graph_clear_links(graph, slot);
    graph_set_state(graph, slot, RECORD_UNLINKED);
    masks->used |= bit_of(slot);
    masks->live |= bit_of(slot);
    masks->unlinked |= bit_of(slot);
    slots->live++;
    slots->unlinked++;
    return slot;
}

void slots_set_next(struct slots *slots, uint32_t slot, uint32_t next)
{
    uint32_t **chain = &slots->chains[slot / CHUNK_SLOTS];
    if (*chain == NULL && next != NO_SLOT) {
        *chain = memset(memory_grow(NULL, CHAIN_SIZE), 0xff, CHAIN_SIZE);
        slots->memory += allocation_footprint(CHAIN_SIZE);
    }
    if (*chain != NULL) {
        (*chain)[slot % CHUNK_SLOTS] = next;
    }
}

void slots_mark_linked(struct slots *slots, uint32_t slot)
{
    if (graph_state(&slots->graph, slot) == RECORD_LINKING) {
        graph_set_state(&slots->graph, slot, RECORD_LINKED);
        slots->masks[slot / CHUNK_SLOTS].unlinked &= ~bit_of(slot);
        slots->unlinked--;
        slots->changes++;
    }
}

void slots_remove(struct slots *slots, uint32_t slot)
{
    const enum record_state state = graph_state(&slots->graph, slot);
    slots->masks[slot / CHUNK_SLOTS].live &= ~bit_of(slot);
    slots->masks[slot / CHUNK_SLOTS].unlinked &= ~bit_of(slot);
    slots->live--;
    slots->unlinked -= state != RECORD_LINKED;
    if (state == RECORD_UNLINKED) {
        free_record(slots, slot);
    } else {
        graph_set_state(&slots->graph, slot, RECORD_DELETED);
        slots->deleted++;
        slots->changes++;
    }
}

void slots_reclaim(struct slots *slots, uint32_t slot)
{
    free_record(slots, slot);
    slots->deleted--;
}
