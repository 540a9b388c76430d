/*
 * One file operation is in flight at a time, and the next step passes its result to `then`.
 *
 *     list ─► idle ─┬─► open ─► read ... read ───────────────────────┐
 *              ▲    ├─► create graph.tmp ─► write ... write ─► rename ┤
 *              │    └─► unlink ──────────────────────────────────────┤
 *              └─────────────────────────────────────────────────────┘
 */
#include "node/search/graph_files.h"

#include "base/memory.h"
#include "node/node.h"
#include "state/search/vector/saved_graph.h"
#include "state/search/vector/vector_pool.h"
#include "storage/data_dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REVIEW_US = 500 * 1000,
    UNUSED_US = 10 * 1000 * 1000, /* An index that is rebuilt reopens within this time. */
    RETRY_US = 60 * 1000 * 1000,
    REST_FACTOR = 4, /* A save holds up linking, so the next one waits this many times as long. */
    KEPT_SEGMENTS = 4,
};

struct graph_file {
    uint64_t identity;
    uint64_t needed_us; /* the last time that an index may have needed it */
};

typedef void continuation(struct graph_files *files);

struct graph_files {
    struct kvapp_node *node;
    struct vector_pool *pool;
    struct graph_file *known;
    size_t count;
    size_t capacity;
    uint64_t review_us; /* when to look for a file to save or remove */
    uint64_t save_us;   /* the earliest time of the next save */

    struct io_file_op op;
    bool is_in_flight;
    int64_t result;
    continuation *then; /* NULL: idle */

    struct graph_transfer *transfer;
    uint64_t began_us;
    struct io_file *file;
    uint64_t offset;
    struct buf block;
    struct iovec part;
};

struct path {
    char text[sizeof(((struct node_config *)NULL)->data_dir) + sizeof(struct file_name)];
};

static struct path path_of(const struct graph_files *files, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof path.text, "%s/%s", files->node->config.data_dir, name);
    return path;
}

static struct path transfer_path(const struct graph_files *files)
{
    return path_of(files, graph_name(graph_transfer_identity(files->transfer)).text);
}

static void close_file(struct graph_files *files)
{
    io_file_close(files->node->io, files->file);
    files->file = NULL;
}

static void on_done(struct io_file_op *op, int64_t result)
{
    struct graph_files *files = CONTAINER_OF(op, struct graph_files, op);
    files->is_in_flight = false;
    files->result = result;
    files->file = op->file;
    if (files->pool == NULL) {
        close_file(files);
    }
}

static struct io_file_op *begin(struct graph_files *files, continuation *then)
{
    files->is_in_flight = true;
    files->then = then;
    return &files->op;
}

static void end_transfer(struct graph_files *files)
{
    close_file(files);
    graph_transfer_free(files->transfer);
    files->transfer = NULL;
    files->offset = 0;
    buf_done(&files->block);
    files->node->shared.more_work = true;
}

static bool is_known(const struct graph_files *files, uint64_t identity)
{
    for (size_t i = 0; i < files->count; i++) {
        if (files->known[i].identity == identity) {
            return true;
        }
    }
    return false;
}

static void add_known(struct graph_files *files, uint64_t identity)
{
    if (!is_known(files, identity)) {
        files->known =
            memory_make_room(files->known, files->count, &files->capacity, sizeof *files->known);
        files->known[files->count++] = (struct graph_file){identity, io_now_us(files->node->io)};
    }
}

/* Returns the free space beyond what log and snapshots may need (disk/small_disk.h). */
static uint64_t spare_space(const struct kvapp_node *node)
{
    if (small_disk_lacks_space(node) || disk_is_full(&node->disk_full)) {
        return 0;
    }
    const uint64_t free = small_disk_free(&node->small_disk);
    if (free == UINT64_MAX) {
        return UINT64_MAX;
    }
    const uint64_t snapshots =
        (memory_is_cache(&node->memory) ? 3 : 2) * small_disk_snapshot_size(node);
    return minus(free, snapshots + KEPT_SEGMENTS * node->options.segment_size);
}

/* ---- loading ---- */

static void continue_load(struct graph_files *files);

static void take_block(struct graph_files *files)
{
    const size_t size = files->result < 0 ? 0 : (size_t)files->result;
    files->offset += graph_load_block(files->transfer, slice_of(files->block.data, size));
    continue_load(files);
}

static void continue_load(struct graph_files *files)
{
    struct kvapp_node *node = files->node;
    const enum graph_load_status status =
        files->file == NULL ? GRAPH_REJECTED : graph_load_step(files->transfer);
    if (status == GRAPH_LOAD_BUSY) {
        files->then = continue_load;
        node->shared.more_work = true;
    } else if (status == GRAPH_LOAD_NEEDS_BLOCK) {
        io_read(node->io, begin(files, take_block), files->file, files->offset,
                buf_reserve(&files->block, GRAPH_BLOCK_SIZE_MAX), GRAPH_BLOCK_SIZE_MAX);
    } else {
        TRACE(&node->trace, TRACE_INFO, "%s: %s", transfer_path(files).text,
              status == GRAPH_LOADED
                  ? "loaded the graph of a vector index"
                  : "this graph is outdated or unreadable; the vectors are linked again");
        end_transfer(files);
    }
}

static void begin_load(struct graph_files *files)
{
    if (is_known(files, graph_transfer_identity(files->transfer))) {
        io_open(files->node->io, begin(files, continue_load), transfer_path(files).text,
                IO_OPEN_READ_ONLY);
    } else {
        end_transfer(files);
    }
}

/* ---- saving ---- */

static void end_save(struct graph_files *files)
{
    struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    if (files->result >= 0) {
        graph_save_confirm(files->transfer);
        add_known(files, graph_transfer_identity(files->transfer));
        files->save_us = now_us + REST_FACTOR * (now_us - files->began_us);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "%s: cannot save the graph of a vector index: %s; no data is lost, but vector "
              "searches will be slower for a while after a restart",
              transfer_path(files).text, io_error_sentence(files->result));
        files->save_us = now_us + RETRY_US;
        io_unlink(node->io, begin(files, NULL), path_of(files, GRAPH_WRITE_NAME).text);
    }
    end_transfer(files);
}

static void continue_save(struct graph_files *files)
{
    struct io *io = files->node->io;
    files->offset += files->block.size;
    if (spare_space(files->node) == 0) {
        files->result = -ENOSPC;
    }
    if (files->result < 0) {
        end_save(files);
    } else if (graph_save_next(files->transfer, &files->block)) {
        /* Without syncs, many dirty pages could later delay a sync of the log. */
        files->part = (struct iovec){files->block.data, files->block.size};
        io_write(io, begin(files, continue_save), files->file, files->offset, &files->part, 1,
                 IO_WRITE_DURABLE | IO_WRITE_CACHED);
    } else {
        close_file(files);
        io_rename(io, begin(files, end_save), path_of(files, GRAPH_WRITE_NAME).text,
                  transfer_path(files).text);
    }
}

/* ---- choosing the next task ---- */

/* Returns whether it has begun to remove a file. */
static bool remove_one(struct graph_files *files, bool lacks_space)
{
    const struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    const bool may_open_indexes = !replay_is_done(&node->replay) ||
                                  snapshot_is_loading(&node->load) ||
                                  node->shared.has_dropped_state;
    for (size_t i = 0; i < files->count; i++) {
        struct graph_file *file = &files->known[i];
        if (may_open_indexes || vector_pool_needs_graph(files->pool, file->identity)) {
            file->needed_us = now_us;
        }
        if (lacks_space || now_us - file->needed_us >= UNUSED_US) {
            graph_save_forget(files->pool, file->identity);
            io_unlink(node->io, begin(files, NULL),
                      path_of(files, graph_name(file->identity).text).text);
            *file = files->known[--files->count];
            return true;
        }
    }
    return false;
}

static void review(struct graph_files *files)
{
    const struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    const uint64_t spare = spare_space(node);
    if (remove_one(files, spare == 0)) {
        return;
    }
    files->review_us = now_us + REVIEW_US;
    /* Space remains after the save, or the file would soon be removed again. */
    files->transfer = now_us < files->save_us ? NULL : graph_save_begin(files->pool, spare / 4);
    if (files->transfer != NULL) {
        files->began_us = now_us;
        io_open(node->io, begin(files, continue_save), path_of(files, GRAPH_WRITE_NAME).text,
                IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE);
    }
}

void graph_files_step(struct graph_files *files)
{
    if (files->is_in_flight) {
        return;
    }
    if (files->then != NULL) {
        continuation *then = files->then;
        files->then = NULL;
        then(files);
        return;
    }
    files->transfer = graph_load_begin(files->pool);
    if (files->transfer != NULL) {
        begin_load(files);
    } else if (io_now_us(files->node->io) >= files->review_us) {
        review(files);
    }
}

/* ---- lifecycle ---- */

static void take_names(struct graph_files *files)
{
    const char *name;
    for (size_t at = 0; (name = data_dir_next(&files->block, &at)) != NULL;) {
        const struct data_file file = data_file_of(name);
        if (file.kind == DATA_FILE_GRAPH) {
            add_known(files, file.number);
        }
    }
    buf_done(&files->block);
}

struct graph_files *graph_files_new(struct kvapp_node *node, struct vector_pool *pool)
{
    struct graph_files *files = memory_new(1, sizeof *files);
    *files = (struct graph_files){.node = node, .pool = pool, .op.on_done = on_done};
    io_list(node->io, begin(files, take_names), node->config.data_dir, &files->block);
    return files;
}

void graph_files_stop(struct graph_files *files)
{
    if (files->transfer != NULL) {
        graph_transfer_free(files->transfer);
        files->transfer = NULL;
    }
    files->pool = NULL;
    if (!files->is_in_flight) {
        close_file(files);
    }
}

bool graph_files_are_closed(const struct graph_files *files)
{
    return !files->is_in_flight;
}

void graph_files_free(struct graph_files *files)
{
    CHECK(!files->is_in_flight && files->file == NULL);
    buf_done(&files->block);
    free(files->known);
    free(files);
}
