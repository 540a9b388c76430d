/*
 * One file operation is in flight at a time, and the next step passes its result to `then`.
 *
 *     list ─► idle ─┬─► open ─► read ... read ───────────────────────┐
 *              ▲    ├─► create X.tmp ─► write ... write ─► rename ─────┤
 *              │    └─► unlink ──────────────────────────────────────┤
 *              └─────────────────────────────────────────────────────┘
 */
#include "search/indexer/cache_files.h"

#include "base/memory.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/replay.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REVIEW_US = 500 * 1000,
    UNUSED_US = 10 * 1000 * 1000, /* An index that is rebuilt reopens within this time. */
    RETRY_US = 60 * 1000 * 1000,
    REST_FACTOR = 4, /* A save slows the server, so the next one waits this many times as long. */
    KEPT_SEGMENTS = 4,
};

struct cache_file {
    uint64_t identity;
    uint64_t needed_us; /* the last time that an index may have needed it */
};

typedef void continuation(struct cache_files *files);

struct cache_files {
    struct kvapp_node *node;
    const struct cache_kind *kind;
    struct search_engine *engine; /* NULL after the stop */
    bool is_listed;
    struct cache_file *known;
    size_t count;
    size_t capacity;
    uint64_t review_us; /* when to look for a file to save or remove */
    uint64_t save_us;   /* the earliest time of the next save */

    struct io_file_op op;
    bool is_in_flight;
    int64_t result;
    continuation *then; /* NULL: idle */

    struct cache_transfer transfer;
    bool is_saving;
    uint64_t began_us;
    struct io_file *file;
    uint64_t offset;
    struct buf block;
    struct iovec part;
};

struct path {
    char text[sizeof(((struct node_config *)NULL)->data_dir) + sizeof(struct file_name)];
};

static struct path path_of(const struct cache_files *files, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof path.text, "%s/%s", files->node->config.data_dir, name);
    return path;
}

static struct path transfer_path(const struct cache_files *files)
{
    return path_of(files, files->kind->name(files->transfer.identity).text);
}

static void close_file(struct cache_files *files)
{
    io_file_close(files->node->io, files->file);
    files->file = NULL;
}

static void on_done(struct io_file_op *op, int64_t result)
{
    struct cache_files *files = CONTAINER_OF(op, struct cache_files, op);
    files->is_in_flight = false;
    files->result = result;
    files->file = op->file;
    if (files->engine == NULL) {
        close_file(files);
    }
}

static struct io_file_op *begin(struct cache_files *files, continuation *then)
{
    files->is_in_flight = true;
    files->then = then;
    return &files->op;
}

static void release_transfer(struct cache_files *files, bool is_stored)
{
    if (files->transfer.state != NULL && files->is_saving) {
        files->kind->end_save(files->transfer.state, is_stored);
    } else if (files->transfer.state != NULL) {
        files->kind->end_load(files->transfer.state);
    }
    files->transfer = (struct cache_transfer){0};
    files->is_saving = false;
}

static void end_transfer(struct cache_files *files, bool is_stored)
{
    close_file(files);
    release_transfer(files, is_stored);
    files->offset = 0;
    buf_done(&files->block);
    files->node->shared.more_work = true;
}

bool cache_files_have(const struct cache_files *files, uint64_t identity)
{
    for (size_t i = 0; i < files->count; i++) {
        if (files->known[i].identity == identity) {
            return true;
        }
    }
    return false;
}

static void add_known(struct cache_files *files, uint64_t identity)
{
    if (!cache_files_have(files, identity)) {
        files->known =
            memory_make_room(files->known, files->count, &files->capacity, sizeof *files->known);
        files->known[files->count++] = (struct cache_file){identity, io_now_us(files->node->io)};
    }
}

/* Returns the free space beyond what log and snapshots may need (disk/small_disk.h). */
static uint64_t spare_space(const struct kvapp_node *node)
{
    if (small_disk_lacks_space(node) || disk_is_full(node->disk_full)) {
        return 0;
    }
    const uint64_t free = small_disk_free(node->small_disk);
    if (free == UINT64_MAX) {
        return UINT64_MAX;
    }
    const uint64_t snapshots =
        (memory_is_cache(&node->memory) ? 3 : 2) * small_disk_snapshot_size(node);
    return minus(free, snapshots + KEPT_SEGMENTS * node->options.segment_size);
}

/* ---- loading ---- */

static void continue_load(struct cache_files *files);

static void take_block(struct cache_files *files)
{
    const size_t size = files->result < 0 ? 0 : (size_t)files->result;
    files->offset +=
        files->kind->take_block(files->transfer.state, slice_of(files->block.data, size));
    files->node->shared.more_work = true;
    continue_load(files);
}

static void continue_load(struct cache_files *files)
{
    struct kvapp_node *node = files->node;
    const struct cache_kind *kind = files->kind;
    const enum cache_status status =
        files->file == NULL ? CACHE_FAILED : kind->step_load(files->transfer.state);
    if (status == CACHE_BUSY || status == CACHE_WAITS) {
        files->then = continue_load;
        node->shared.more_work |= status == CACHE_BUSY;
    } else if (status == CACHE_BLOCK) {
        io_read(node->io, begin(files, take_block), files->file, files->offset,
                buf_reserve(&files->block, kind->block_size_max), kind->block_size_max);
    } else {
        TRACE(&node->trace, TRACE_INFO, "%s: %s%s", transfer_path(files).text,
              status == CACHE_COMPLETE ? "loaded " : "",
              status == CACHE_COMPLETE ? kind->content : kind->when_useless);
        end_transfer(files, false);
    }
}

static void begin_load(struct cache_files *files)
{
    if (cache_files_have(files, files->transfer.identity)) {
        io_open(files->node->io, begin(files, continue_load), transfer_path(files).text,
                IO_OPEN_READ_ONLY);
    } else {
        end_transfer(files, false);
    }
}

/* ---- saving ---- */

static void abandon_save(struct cache_files *files)
{
    io_unlink(files->node->io, begin(files, NULL), path_of(files, files->kind->write_name).text);
    end_transfer(files, false);
}

static void end_save(struct cache_files *files)
{
    struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    if (files->result >= 0) {
        add_known(files, files->transfer.identity);
        files->save_us = now_us + REST_FACTOR * (now_us - files->began_us);
        end_transfer(files, true);
    } else {
        TRACE(&node->trace, TRACE_WARN, "%s: cannot save %s: %s; no data is lost, but %s",
              transfer_path(files).text, files->kind->content, io_error_sentence(files->result),
              files->kind->when_unsaved);
        files->save_us = now_us + RETRY_US;
        abandon_save(files);
    }
}

static void continue_save(struct cache_files *files)
{
    struct io *io = files->node->io;
    if (spare_space(files->node) == 0) {
        files->result = -ENOSPC;
    }
    if (files->result < 0) {
        end_save(files);
        return;
    }
    const enum cache_status status = files->kind->next_block(files->transfer.state, &files->block);
    if (status == CACHE_BLOCK) {
        /* Without syncs, many dirty pages could later delay a sync of the log. */
        files->part = (struct iovec){files->block.data, files->block.size};
        io_write(io, begin(files, continue_save), files->file, files->offset, &files->part, 1,
                 IO_WRITE_DURABLE | IO_WRITE_CACHED);
        files->offset += files->block.size;
    } else if (status == CACHE_COMPLETE) {
        close_file(files);
        io_rename(io, begin(files, end_save), path_of(files, files->kind->write_name).text,
                  transfer_path(files).text);
    } else if (status == CACHE_WAITS) {
        files->then = continue_save;
    } else {
        abandon_save(files);
    }
}

/* ---- choosing the next task ---- */

/* Returns whether it has begun to remove a file. */
static bool remove_one(struct cache_files *files, bool lacks_space)
{
    const struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    const bool may_open_indexes = !replay_is_done(node->replay) ||
                                  snapshot_is_loading(node->load) || node->shared.has_dropped_state;
    for (size_t i = 0; i < files->count; i++) {
        struct cache_file *file = &files->known[i];
        if (may_open_indexes || files->kind->is_needed(files->engine, file->identity)) {
            file->needed_us = now_us;
        }
        if (lacks_space || now_us - file->needed_us >= UNUSED_US) {
            files->kind->forget(files->engine, file->identity);
            io_unlink(node->io, begin(files, NULL),
                      path_of(files, files->kind->name(file->identity).text).text);
            *file = files->known[--files->count];
            return true;
        }
    }
    return false;
}

static void review(struct cache_files *files)
{
    const struct kvapp_node *node = files->node;
    const uint64_t now_us = io_now_us(node->io);
    const uint64_t spare = spare_space(node);
    if (remove_one(files, spare == 0)) {
        return;
    }
    files->review_us = now_us + REVIEW_US;
    /* Space remains after the save, or the file would soon be removed again. */
    if (now_us >= files->save_us) {
        files->transfer = files->kind->begin_save(files->engine, spare / 4);
    }
    if (files->transfer.state != NULL) {
        files->is_saving = true;
        files->began_us = now_us;
        io_open(node->io, begin(files, continue_save), path_of(files, files->kind->write_name).text,
                IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE);
    }
}

void cache_files_step(struct cache_files *files)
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
    files->transfer = files->kind->begin_load(files->engine);
    if (files->transfer.state != NULL) {
        begin_load(files);
    } else if (io_now_us(files->node->io) >= files->review_us) {
        review(files);
    }
}

/* ---- lifecycle ---- */

static void take_names(struct cache_files *files)
{
    const char *name;
    for (size_t at = 0; (name = data_dir_next(&files->block, &at)) != NULL;) {
        const struct data_file file = data_file_of(name);
        if (file.kind == files->kind->file_kind) {
            add_known(files, file.number);
        }
    }
    buf_done(&files->block);
    files->is_listed = true;
    files->node->shared.more_work = true;
}

bool cache_files_are_listed(const struct cache_files *files)
{
    return files->is_listed;
}

struct cache_files *cache_files_new(struct kvapp_node *node, const struct cache_kind *kind)
{
    struct cache_files *files = memory_new(1, sizeof *files);
    *files = (struct cache_files){
        .node = node, .kind = kind, .engine = node_search(node), .op.on_done = on_done};
    io_list(node->io, begin(files, take_names), node->config.data_dir, &files->block);
    return files;
}

void cache_files_stop(struct cache_files *files)
{
    release_transfer(files, false);
    files->engine = NULL;
    if (!files->is_in_flight) {
        close_file(files);
    }
}

bool cache_files_are_closed(const struct cache_files *files)
{
    return !files->is_in_flight;
}

void cache_files_free(struct cache_files *files)
{
    CHECK(!files->is_in_flight && files->file == NULL);
    buf_done(&files->block);
    free(files->known);
    free(files);
}
