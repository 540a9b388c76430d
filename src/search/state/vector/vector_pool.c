/*
 * An index has at most one job at a time. Deleted records are removed in sweeps, because finding
 * the links to them takes a pass over the graph:
 *
 *     doom (one job) ─► repair all lists (many jobs) ─► reclaim (main thread)
 *
 * When many slots are free, the last records move into them, and the empty chunks are freed.
 */
#include "search/state/vector/vector_pool.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "search/state/vector/index_internal.h"
#include "search/state/vector/linking.h"

#include <stdlib.h>

enum {
    JOB_WORK = LIMIT(20 * 1000 * 1000, 20 * 1000),
    JOB_SLOTS_MAX = LIMIT(256, 4),
    STEP_SIZE = LIMIT(1024 * 1024, 1), /* bytes of chunks that one step tidies */
    SWEEP_PARTS = 32,                  /* A sweep begins when one record in so many is deleted. */
    SPARE_PARTS = 8,                   /* Records move when one slot in so many is free. */
    FRONTIER_FACTOR = 8,
};

enum job_kind { JOB_LINK, JOB_DOOM, JOB_REPAIR };

struct vector_job {
    struct vector_index *index; /* not for the worker */
    enum job_kind kind;
    struct graph graph;
    struct walk walk;
    size_t memory;
    bool has_run;
    uint32_t next; /* a position in `slots`, or for JOB_REPAIR a slot */
    uint32_t end;
    uint32_t slots[JOB_SLOTS_MAX];
    uint8_t *chunks[];
};

struct vector_pool *vector_pool_new(void)
{
    struct vector_pool *pool = memory_new(1, sizeof *pool);
    list_init(&pool->open);
    list_init(&pool->dropped);
    list_init(&pool->active);
    list_init(&pool->unloaded);
    return pool;
}

uint64_t vector_pool_memory(const struct vector_pool *pool)
{
    return pool->memory;
}

bool vector_pool_needs_graph(const struct vector_pool *pool, uint64_t identity)
{
    LIST_EACH (const struct vector_index, index, &pool->open, node) {
        if (index->identity == identity && index->options.has_graph &&
            (!index->is_scanned || index->slots.live >= SAVED_COUNT_MIN)) {
            return true;
        }
    }
    return false;
}

/* ---- jobs ---- */

static void take_unlinked(struct vector_job *job)
{
    struct vector_index *index = job->index;
    const struct slots *slots = &index->slots;
    const size_t count = least(slots->unlinked, JOB_SLOTS_MAX);
    for (size_t chunk = index->link_chunk; job->end < count; chunk++) {
        chunk = chunk < slots_chunk_count(slots) ? chunk : 0;
        for (uint64_t mask = slots->masks[chunk].unlinked; mask != 0 && job->end < count;) {
            const uint32_t slot = take_slot(chunk, &mask);
            graph_set_state(&slots->graph, slot, RECORD_LINKING);
            job->slots[job->end++] = slot;
        }
    }
}

static struct vector_job *job_new(struct vector_index *index, enum job_kind kind)
{
    const struct graph *graph = &index->slots.graph;
    const size_t table_size = slots_chunk_count(&index->slots) * sizeof *graph->chunks;
    const size_t ef = least(larger(index->options.ef_construction, graph->m), graph->slot_count);
    const size_t frontier_max = least(FRONTIER_FACTOR * ef, graph->slot_count);
    struct vector_job *job = memory_new(1, sizeof *job + table_size);
    job->index = index;
    job->kind = kind;
    job->graph = *graph;
    job->graph.chunks = memcpy(job->chunks, graph->chunks, table_size);
    walk_init(&job->walk, &job->graph, ef, frontier_max);
    job->memory = sizeof *job + table_size + walk_memory(graph, ef, frontier_max);
    if (kind == JOB_LINK) {
        take_unlinked(job);
    } else if (kind == JOB_REPAIR) {
        job->next = index->sweep_slot;
        job->end = graph->slot_count;
    }
    index->pool->memory += job->memory;
    index->is_held = true;
    index->has_linked_last = kind == JOB_LINK;
    return job;
}

void vector_job_run(struct vector_job *job)
{
    const uint64_t estimates_max = JOB_WORK / estimate_work(job->graph.quantizer);
    if (job->kind == JOB_DOOM) {
        linking_doom(&job->graph);
    }
    for (; job->next < job->end && job->walk.estimates <= estimates_max; job->next++) {
        if (job->kind == JOB_LINK) {
            linking_insert(&job->graph, &job->walk, job->slots[job->next]);
        } else {
            linking_repair(&job->walk, job->next);
        }
    }
    job->has_run = true;
}

static void publish(const struct vector_job *job)
{
    struct vector_index *index = job->index;
    index->slots.graph.entry = job->graph.entry;
    if (job->kind == JOB_LINK) {
        for (size_t i = 0; i < job->next; i++) {
            slots_mark_linked(&index->slots, job->slots[i]);
            index->link_chunk = job->slots[i] / CHUNK_SLOTS;
        }
    } else if (job->kind == JOB_REPAIR && job->next == job->end) {
        index->sweep = SWEEP_RECLAIMING;
        index->sweep_slot = 0;
    } else {
        index->sweep = SWEEP_REPAIRING;
        index->sweep_slot = job->next;
    }
}

void vector_job_finish(struct vector_job *job)
{
    if (job->has_run) {
        publish(job);
    }
    job->index->is_held = false;
    job->index->pool->memory -= job->memory;
    vector_index_activate(job->index);
    walk_done(&job->walk);
    free(job);
}

/* Returns how many slots an index may have without moving its records. */
static uint64_t slots_allowed(const struct slots *slots)
{
    const uint64_t used = slots->live + slots->deleted;
    return used + used / SPARE_PARTS + CHUNK_SLOTS;
}

static struct vector_job *next_job(struct vector_index *index)
{
    const struct slots *slots = &index->slots;
    if (!index->options.has_graph) {
        return NULL;
    }
    /* A few deleted records in the last chunks can keep many empty ones from being freed. */
    const bool is_sparse =
        slots->unlinked == 0 && slots->graph.slot_count / 5 * 4 > slots_allowed(slots);
    const bool needs_sweep = index->sweep == SWEEP_NONE && slots->deleted > 0 &&
                             (slots->deleted >= slots->live / SWEEP_PARTS || is_sparse);
    if ((needs_sweep || index->sweep == SWEEP_REPAIRING) &&
        (slots->unlinked == 0 || index->has_linked_last)) {
        return job_new(index, needs_sweep ? JOB_DOOM : JOB_REPAIR);
    }
    return slots->unlinked > 0 ? job_new(index, JOB_LINK) : NULL;
}

/* ---- work on the main thread ---- */

static size_t chunks_per_step(const struct vector_index *index)
{
    return STEP_SIZE / (CHUNK_SLOTS * larger(index->slots.graph.record_size, 256)) + 1;
}

/* Empties the last chunk that has live records, if it is beyond the allowed slots. */
static bool move_last_records(struct vector_index *index)
{
    const struct slots *slots = &index->slots;
    const uint64_t allowed = slots_allowed(slots);
    for (size_t chunk = slots_chunk_count(slots); chunk-- > 0 && chunk * CHUNK_SLOTS >= allowed;) {
        if (slots->masks[chunk].live == 0) {
            continue;
        }
        for (uint64_t mask; (mask = slots->masks[chunk].live) != 0;) {
            const uint32_t slot = take_slot(chunk, &mask);
            vector_index_move(index, graph_record(&slots->graph, slot)->document,
                              (uint32_t)allowed);
        }
        return true;
    }
    return false;
}

/* Returns false if no chunk needs work. */
static bool tidy_chunk(struct vector_index *index)
{
    const struct slots *slots = &index->slots;
    if (index->use_count > 0 || index->sweep == SWEEP_REPAIRING || slots->graph.slot_count == 0) {
        return false;
    }
    if (index->sweep == SWEEP_RECLAIMING) {
        vector_index_reclaim(index);
        return true;
    }
    if (slots->masks[slots_chunk_count(slots) - 1].used == 0) {
        vector_index_shrink(index);
        return true;
    }
    return (!index->options.has_graph || slots->unlinked < JOB_SLOTS_MAX) &&
           move_last_records(index);
}

static bool free_dropped(struct vector_pool *pool)
{
    struct list *node = list_pop(&pool->dropped);
    if (node == NULL) {
        return false;
    }
    struct vector_index *index = CONTAINER_OF(node, struct vector_index, node);
    if (index->is_held) {
        list_push(&pool->dropped, node);
        return false;
    }
    pool->memory -= vector_index_figures(index).memory;
    for (size_t left = 4 * chunks_per_step(index); left > 0; left--) {
        vector_index_shrink(index);
        if (index->slots.graph.slot_count == 0) {
            free(index);
            return true;
        }
    }
    pool->memory += vector_index_figures(index).memory;
    list_push(&pool->dropped, node);
    return true;
}

bool vector_pool_step(struct vector_pool *pool, struct vector_job **ret_job)
{
    *ret_job = NULL;
    if (free_dropped(pool)) {
        return true;
    }
    /* An index that is held or in use becomes active again afterwards. */
    LIST_DRAIN (struct vector_index, index, &pool->active, work_node) {
        if (index->is_held) {
            continue;
        }
        size_t tidied = 0;
        while (tidied < chunks_per_step(index) && tidy_chunk(index)) {
            tidied++;
        }
        *ret_job = next_job(index);
        if (tidied > 0 || *ret_job != NULL) {
            vector_index_activate(index);
            return true;
        }
    }
    return false;
}

void vector_pool_free(struct vector_pool *pool)
{
    while (!list_empty(&pool->open)) {
        vector_index_drop(CONTAINER_OF(pool->open.next, struct vector_index, node));
    }
    while (free_dropped(pool)) {
    }
    CHECK(list_empty(&pool->dropped));
    free(pool);
}
