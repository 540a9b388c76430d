/*
 *     save                HEADER ─► FINGERPRINTS ─► LINKS ─► ENDED
 *     load     HASHING ─► HEADER ─► FINGERPRINTS ─► LINKS ─► ACCEPTING ─► ENDED
 *                            └───────────┴────────────┴────► REJECTING ─► ENDED
 *
 * A load makes the matched records LINKING, so that their slots are not reused. Searches ignore the
 * links until the whole file has been verified, since the graph has no entry before that.
 */
#include "search/state/vector/saved_graph.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "search/state/vector/index_internal.h"
#include "search/state/vector/walk.h"

#include <stdlib.h>

enum {
    FORMAT_VERSION = 1,
    CHECKSUM_SIZE = 8,
    BLOCK_HEADER_SIZE = CHECKSUM_SIZE + 4,
    STEP_SLOTS = LIMIT(8192, 16),
    /* A graph is saved when one record in so many has changed: */
    IDLE_PARTS = 64,
    BUSY_PARTS = 8, /* while vectors wait to be linked */
    LOST_PARTS = 4, /* A record is linked again if it has lost more than one link in so many. */
    SHRINK_MAX = 8, /* A file with so many times the slots of the index is too stale. */
};

STATIC_CHECK(GRAPH_BLOCK_SIZE_MAX - GRAPH_BLOCK_SIZE >
                 (GRAPH_LEVEL_MAX + 2) * (4 * VECTOR_M_MAX + 2),
             "the links of a record fit a block");

enum phase { HASHING, HEADER, FINGERPRINTS, LINKS, ACCEPTING, REJECTING, ENDED };

struct graph_transfer {
    struct vector_index *index;
    const struct graph *graph;
    enum phase phase;
    uint32_t next;       /* the position within the phase */
    uint32_t slot_count; /* of the index, at the beginning */
    uint64_t checksum;   /* of the previous block */
    uint64_t memory;

    /* For a load: */
    uint32_t *table; /* slot + 1 by fingerprint, with linear probing */
    size_t table_size;
    uint32_t *matches;    /* the slot for each saved slot, or NO_SLOT */
    uint32_t saved_count; /* slots in the file */
    uint64_t *intact;     /* a bitmap of the slots that have kept enough links */
    uint32_t matched;
    uint32_t missing;
    uint32_t entry;
    bool is_accepted;
};

static struct graph_transfer *transfer_new(struct vector_index *index, enum phase phase)
{
    const struct vector_options *options = &index->options;
    const uint32_t fields[] = {htole32(FORMAT_VERSION),  htole32(options->type),
                               htole32(options->metric), htole32(options->dimensions),
                               htole32(options->m),      htole32(options->ef_construction)};
    struct graph_transfer *transfer = memory_new(1, sizeof *transfer);
    *transfer = (struct graph_transfer){
        .index = index,
        .graph = &index->slots.graph,
        .phase = phase,
        .slot_count = index->slots.graph.slot_count,
        .checksum = hash_bytes_seeded(fields, sizeof fields, index->identity),
        .entry = NO_SLOT};
    index->is_held = true;
    return transfer;
}

uint64_t graph_transfer_identity(const struct graph_transfer *transfer)
{
    return transfer->index->identity;
}

void graph_transfer_free(struct graph_transfer *transfer)
{
    transfer->index->is_held = false;
    transfer->index->pool->memory -= transfer->memory;
    vector_index_activate(transfer->index);
    free(transfer->table);
    free(transfer->matches);
    free(transfer->intact);
    free(transfer);
}

static void enter(struct graph_transfer *transfer, enum phase phase)
{
    transfer->phase = phase;
    transfer->next = 0;
}

/* Moves to the next of `count` positions, and after the last one to the phase `then`. */
static void advance(struct graph_transfer *transfer, uint32_t count, enum phase then)
{
    if (++transfer->next == count) {
        enter(transfer, then);
    }
}

/* ---- saving ---- */

static bool is_worth_saving(const struct vector_index *index, uint64_t size_max)
{
    const struct slots *slots = &index->slots;
    const uint64_t parts = slots->unlinked == 0 ? IDLE_PARTS : BUSY_PARTS;
    const uint64_t size = slots->graph.slot_count * (24 + 2 * sizeof(uint32_t) * slots->graph.m);
    return !index->is_held && slots->live - slots->unlinked >= SAVED_COUNT_MIN &&
           slots->changes >= larger(slots->live / parts, SAVED_COUNT_MIN) && size <= size_max;
}

struct graph_transfer *graph_save_begin(struct vector_pool *pool, uint64_t size_max)
{
    for (struct list *node = pool->open.next; node != &pool->open; node = node->next) {
        struct vector_index *index = CONTAINER_OF(node, struct vector_index, node);
        if (is_worth_saving(index, size_max)) {
            list_remove(node); /* The other indexes come first next time. */
            list_push(&pool->open, node);
            return transfer_new(index, HEADER);
        }
    }
    return NULL;
}

static void save_links(const struct graph *graph, uint32_t slot, struct buf *block)
{
    const enum record_state state = graph_state(graph, slot);
    const bool has_links = state == RECORD_LINKED || state == RECORD_DELETED;
    const unsigned level_count = has_links ? graph_record(graph, slot)->level + 1U : 0;
    buf_put_u8(block, (uint8_t)level_count);
    for (unsigned level = 0; level < level_count; level++) {
        struct links links;
        graph_read_links(graph, slot, level, &links);
        buf_put_u16(block, (uint16_t)links.count);
        for (size_t i = 0; i < links.count; i++) {
            buf_put_u32(block, links.at[i]);
        }
    }
}

bool graph_save_next(struct graph_transfer *save, struct buf *block)
{
    if (save->phase == ENDED) {
        return false;
    }
    buf_clear(block);
    buf_extend(block, BLOCK_HEADER_SIZE);
    for (size_t i = 0; i < STEP_SLOTS && save->phase != ENDED && block->size < GRAPH_BLOCK_SIZE;
         i++) {
        if (save->phase == HEADER) {
            buf_put_u32(block, save->slot_count);
            enter(save, FINGERPRINTS);
        } else if (save->phase == FINGERPRINTS) {
            const bool is_linked = graph_state(save->graph, save->next) == RECORD_LINKED;
            buf_put_u64(block, is_linked ? graph_fingerprint(save->graph, save->next) : 0);
            advance(save, save->slot_count, LINKS);
        } else {
            save_links(save->graph, save->next, block);
            advance(save, save->slot_count, ENDED);
        }
    }
    const size_t size = block->size - BLOCK_HEADER_SIZE;
    save->checksum = hash_bytes_seeded(block->data + BLOCK_HEADER_SIZE, size, save->checksum);
    put_u64(block->data, save->checksum);
    put_u32(block->data + CHECKSUM_SIZE, (uint32_t)size);
    return true;
}

void graph_save_confirm(struct graph_transfer *save)
{
    save->index->slots.changes = 0;
}

void graph_save_forget(struct vector_pool *pool, uint64_t identity)
{
    LIST_EACH (struct vector_index, index, &pool->open, node) {
        if (index->identity == identity) {
            index->slots.changes = index->slots.live;
        }
    }
}

/* ---- loading ---- */

struct graph_transfer *graph_load_begin(struct vector_pool *pool)
{
    struct list *node = list_pop(&pool->unloaded);
    return node == NULL ? NULL
                        : transfer_new(CONTAINER_OF(node, struct vector_index, work_node), HASHING);
}

/* Returns zeroed memory, or NULL: a cache is no reason to use the server's reserve. */
static void *allocate(struct graph_transfer *load, size_t size)
{
    void *memory = memory_try_grow(NULL, size);
    if (memory == NULL) {
        return NULL;
    }
    load->memory += size;
    load->index->pool->memory += size;
    return memset(memory, 0, size);
}

/* Returns the table's cell for a fingerprint, which is 0 if no record has it. */
static uint32_t *find_cell(const struct graph_transfer *load, uint64_t fingerprint)
{
    size_t at = fingerprint % load->table_size;
    while (load->table[at] != 0 &&
           graph_fingerprint(load->graph, load->table[at] - 1) != fingerprint) {
        at = at + 1 < load->table_size ? at + 1 : 0;
    }
    return &load->table[at];
}

static void hash_slot(struct graph_transfer *load, uint32_t slot)
{
    if (load->table == NULL) {
        load->table_size = 2 * (size_t)load->slot_count;
        load->table = allocate(load, load->table_size * sizeof *load->table);
    }
    if (load->table == NULL) {
        enter(load, ENDED);
        return;
    }
    if (graph_state(load->graph, slot) == RECORD_UNLINKED) {
        *find_cell(load, graph_fingerprint(load->graph, slot)) = slot + 1;
    }
    advance(load, load->slot_count, HEADER);
}

static bool load_header(struct graph_transfer *load, struct reader *reader)
{
    load->saved_count = reader_u32(reader);
    if (load->saved_count == 0 || load->saved_count / SHRINK_MAX > load->slot_count) {
        return false;
    }
    load->matches = allocate(load, load->saved_count * sizeof *load->matches);
    load->intact = allocate(load, bitmap_words(load->slot_count) * sizeof *load->intact);
    enter(load, FINGERPRINTS);
    return load->matches != NULL && load->intact != NULL;
}

static bool load_fingerprint(struct graph_transfer *load, struct reader *reader)
{
    const uint64_t fingerprint = reader_u64(reader);
    const uint32_t cell = fingerprint == 0 ? 0 : *find_cell(load, fingerprint);
    if (cell != 0 && graph_state(load->graph, cell - 1) == RECORD_UNLINKED) {
        graph_set_state(load->graph, cell - 1, RECORD_LINKING);
        load->matches[load->next] = cell - 1;
        load->matched++;
    } else {
        load->matches[load->next] = NO_SLOT;
        load->missing += fingerprint != 0;
    }
    advance(load, load->saved_count, LINKS);
    return load->phase == FINGERPRINTS || load->matched > load->missing;
}

/* Reads one list and translates its slots. Returns how many links it had in the file. */
static size_t read_list(const struct graph_transfer *load, struct reader *reader, unsigned level,
                        struct links *ret_links)
{
    const size_t count = reader_u16(reader);
    reader->failed |= count > graph_links_max(load->graph, level);
    ret_links->count = 0;
    for (size_t i = 0; i < count && !reader->failed; i++) {
        const uint32_t saved = reader_u32(reader);
        const uint32_t slot = saved < load->saved_count ? load->matches[saved] : NO_SLOT;
        if (slot != NO_SLOT && (level == 0 || graph_record(load->graph, slot)->level >= level)) {
            ret_links->at[ret_links->count++] = slot;
        }
    }
    return count;
}

static bool load_links(struct graph_transfer *load, struct reader *reader)
{
    const uint32_t slot = load->matches[load->next];
    const unsigned level_count = reader_u8(reader);
    if (slot != NO_SLOT && level_count != graph_record(load->graph, slot)->level + 1U) {
        return false;
    }
    bool is_intact = slot != NO_SLOT;
    for (unsigned level = 0; level < level_count; level++) {
        struct links links;
        const size_t count = read_list(load, reader, level, &links);
        is_intact = is_intact && (count - links.count) * LOST_PARTS <= count;
        if (slot != NO_SLOT) {
            graph_write_links(load->graph, slot, level, links.at, links.count);
            load->entry = graph_higher(load->graph, load->entry, slot);
        }
    }
    if (is_intact) {
        bitmap_add(load->intact, slot);
    }
    advance(load, load->saved_count, ACCEPTING);
    return true;
}

static bool load_next(struct graph_transfer *load, struct reader *reader)
{
    switch (load->phase) {
    case HEADER:
        return load_header(load, reader);
    case FINGERPRINTS:
        return load_fingerprint(load, reader);
    case LINKS:
        return load_links(load, reader);
    default:
        return false;
    }
}

size_t graph_load_block(struct graph_transfer *load, struct slice bytes)
{
    CHECK(load->phase >= HEADER && load->phase <= LINKS);
    struct reader block = reader_of(bytes);
    const uint64_t checksum = reader_u64(&block);
    const struct slice payload = reader_sized(&block);
    bool is_valid = payload.size > 0 &&
                    checksum == hash_bytes_seeded(payload.data, payload.size, load->checksum);
    load->checksum = checksum;
    for (struct reader reader = reader_of(payload); is_valid && reader.left > 0;) {
        is_valid = load_next(load, &reader) && !reader.failed;
    }
    if (!is_valid) {
        enter(load, REJECTING);
    } else if (load->phase == ACCEPTING) {
        load->is_accepted = true;
        load->index->slots.graph.entry = load->entry;
    }
    return bytes.size - block.left;
}

static void accept_slot(struct graph_transfer *load, uint32_t slot)
{
    if (bitmap_has(load->intact, slot)) {
        slots_mark_linked(&load->index->slots, slot);
    }
    load->index->slots.changes = load->missing;
    advance(load, load->slot_count, ENDED);
}

/* Records that were deleted during the load are left to the next sweep. */
static void reject_slot(struct graph_transfer *load, uint32_t slot)
{
    const enum record_state state = graph_state(load->graph, slot);
    if (state >= RECORD_LINKING) {
        graph_clear_links(load->graph, slot);
        graph_set_state(load->graph, slot, state == RECORD_LINKING ? RECORD_UNLINKED : state);
    }
    advance(load, load->slot_count, ENDED);
}

enum cache_status graph_load_step(struct graph_transfer *load)
{
    for (size_t i = 0; i < STEP_SLOTS; i++) {
        switch (load->phase) {
        case HASHING:
            hash_slot(load, load->next);
            break;
        case ACCEPTING:
            accept_slot(load, load->next);
            break;
        case REJECTING:
            reject_slot(load, load->next);
            break;
        case ENDED:
            return load->is_accepted ? CACHE_COMPLETE : CACHE_FAILED;
        default:
            return CACHE_BLOCK;
        }
    }
    return CACHE_BUSY;
}
