/* The files get their turn between two jobs, since an index with a job cannot be saved. */
#include "search/indexer/linker.h"

#include "base/memory.h"
#include "cluster/node.h"
#include "io/worker.h"
#include "search/indexer/cache_files.h"
#include "search/state/index/engine.h"
#include "search/state/vector/vector_pool.h"

#include <stdlib.h>

struct linker {
    struct io_worker *worker;
    struct io_job operation;
    struct vector_job *job; /* NULL: the worker is idle */
    struct cache_files *files;
};

static void run_job(struct io_job *operation)
{
    vector_job_run(CONTAINER_OF(operation, struct linker, operation)->job);
}

static void on_job_done(struct io_job *operation)
{
    struct linker *linker = CONTAINER_OF(operation, struct linker, operation);
    vector_job_finish(linker->job);
    linker->job = NULL;
}

void linker_step(struct kvapp_node *node)
{
    struct vector_pool *pool = node_search(node)->vectors;
    if (node->linker == NULL) {
        node->linker = memory_new(1, sizeof *node->linker);
        node->linker->operation = (struct io_job){.run = run_job, .on_done = on_job_done};
        node->linker->files = cache_files_new(node, &cache_of_graphs);
    }
    struct linker *linker = node->linker;
    if (linker->job != NULL) {
        return;
    }
    cache_files_step(linker->files);
    if (!vector_pool_step(pool, &linker->job)) {
        return;
    }
    if (linker->job == NULL) {
        node->shared.more_work = true;
        return;
    }
    if (linker->worker == NULL) {
        linker->worker = io_worker_new(node->io);
    }
    io_worker_start(linker->worker, &linker->operation);
}

void linker_stop(struct kvapp_node *node)
{
    struct linker *linker = node->linker;
    if (linker == NULL) {
        return;
    }
    io_worker_free(linker->worker);
    linker->worker = NULL;
    if (linker->job != NULL) {
        on_job_done(&linker->operation);
    }
    cache_files_stop(linker->files);
}

bool linker_is_closed(const struct kvapp_node *node)
{
    return node->linker == NULL || cache_files_are_closed(node->linker->files);
}

void linker_done(struct kvapp_node *node)
{
    if (node->linker != NULL) {
        cache_files_free(node->linker->files);
        free(node->linker);
    }
}
