/* Adapts saved graphs and saved indexes to cache_files.h. */
#include "search/indexer/cache_files.h"

#include "search/state/index/engine.h"
#include "search/state/index/saved_index.h"
#include "search/state/vector/saved_graph.h"
#include "search/state/vector/vector_pool.h"

/* ---- graphs ---- */

static struct cache_transfer of_graph(struct graph_transfer *transfer)
{
    return (struct cache_transfer){transfer,
                                   transfer == NULL ? 0 : graph_transfer_identity(transfer)};
}

static struct cache_transfer begin_graph_load(struct search_engine *engine)
{
    return of_graph(graph_load_begin(engine->vectors));
}

static enum cache_status step_graph_load(void *load)
{
    return graph_load_step(load);
}

static size_t take_graph_block(void *load, struct slice bytes)
{
    return graph_load_block(load, bytes);
}

static void end_graph_load(void *load)
{
    graph_transfer_free(load);
}

static struct cache_transfer begin_graph_save(struct search_engine *engine, uint64_t size_max)
{
    return of_graph(graph_save_begin(engine->vectors, size_max));
}

static enum cache_status next_graph_block(void *save, struct buf *block)
{
    return graph_save_next(save, block) ? CACHE_BLOCK : CACHE_COMPLETE;
}

static void end_graph_save(void *save, bool is_stored)
{
    if (is_stored) {
        graph_save_confirm(save);
    }
    graph_transfer_free(save);
}

static bool is_graph_needed(const struct search_engine *engine, uint64_t identity)
{
    return vector_pool_needs_graph(engine->vectors, identity);
}

static void forget_graph(struct search_engine *engine, uint64_t identity)
{
    graph_save_forget(engine->vectors, identity);
}

const struct cache_kind cache_of_graphs = {
    .content = "the graph of a vector index",
    .when_useless = "this graph is outdated or unreadable; the vectors are linked again",
    .when_unsaved = "vector searches will be slower for a while after a restart",
    .file_kind = DATA_FILE_GRAPH,
    .name = graph_name,
    .write_name = GRAPH_WRITE_NAME,
    .block_size_max = GRAPH_BLOCK_SIZE_MAX,
    .begin_load = begin_graph_load,
    .step_load = step_graph_load,
    .take_block = take_graph_block,
    .end_load = end_graph_load,
    .begin_save = begin_graph_save,
    .next_block = next_graph_block,
    .end_save = end_graph_save,
    .is_needed = is_graph_needed,
    .forget = forget_graph,
};

/* ---- indexes ---- */

static struct cache_transfer begin_index_load(struct search_engine *engine)
{
    struct index_load *load = index_load_begin(engine);
    return (struct cache_transfer){load, load == NULL ? 0 : index_load_identity(load)};
}

static enum cache_status step_index_load(void *load)
{
    return index_load_status(load);
}

static size_t take_index_block(void *load, struct slice bytes)
{
    index_load_block(load, bytes);
    return bytes.size;
}

static void end_index_load(void *load)
{
    index_load_end(load);
}

static struct cache_transfer begin_index_save(struct search_engine *engine, uint64_t size_max)
{
    struct index_save *save = index_save_begin(engine, size_max);
    return (struct cache_transfer){save, save == NULL ? 0 : index_save_identity(save)};
}

static enum cache_status next_index_block(void *save, struct buf *block)
{
    return index_save_next(save, block);
}

static void end_index_save(void *save, bool is_stored)
{
    index_save_end(save, is_stored);
}

const struct cache_kind cache_of_indexes = {
    .content = "a search index",
    .when_useless = "this index is outdated or unreadable; the keys are read instead",
    .when_unsaved = "searches will take longer to be ready after a restart",
    .file_kind = DATA_FILE_INDEX,
    .name = saved_index_name,
    .write_name = INDEX_WRITE_NAME,
    .block_size_max = SAVED_BLOCK_SIZE,
    .begin_load = begin_index_load,
    .step_load = step_index_load,
    .take_block = take_index_block,
    .end_load = end_index_load,
    .begin_save = begin_index_save,
    .next_block = next_index_block,
    .end_save = end_index_save,
    .is_needed = index_save_is_needed,
    .forget = index_save_forget,
};
