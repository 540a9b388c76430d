#include "redis/replicas/full_sync.h"

#include "base/memory.h"
#include "io/task.h"
#include "redis/replicas/stream.h"
#include "server/connections/front.h"
#include "types/dump/dump.h"
#include "types/dump/dump_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    STEP_BUDGET = 1000 * 1000, /* in units of pause_point */
    FREE_NODES = 256,
    VALUE_COPIES = 3, /* of a list or stream while it is serialized, at worst */
};

struct full_sync {
    struct front *front;
    struct kv *frozen;
    struct copy_options options;
    struct dump_file file;
    struct buf accepted; /* for `losses` */
    struct losses losses;
    uint32_t needs;
    char mark[SOURCE_ID_SIZE + 1]; /* empty: the size precedes the file */
    struct task task;
    struct slice pending; /* what the task has paused for */
    bool has_yielded;
    enum copy_result result;
};

/* ---- within the task ---- */

static bool yield_bytes(struct dump_file *file, struct slice bytes)
{
    struct full_sync *copy = CONTAINER_OF(file, struct full_sync, file);
    copy->pending = bytes;
    copy->has_yielded = true;
    return task_wait(&copy->task);
}

static bool discard_bytes(struct dump_file *, struct slice)
{
    return !pausing.is_cancelled;
}

static bool admits(struct dump_file *file, uint64_t weight)
{
    const struct full_sync *copy = CONTAINER_OF(file, struct full_sync, file);
    return !pausing.is_cancelled &&
           weight <= memory_request_room(copy->front->memory) / VALUE_COPIES;
}

static bool write_with_size(struct full_sync *copy)
{
    const struct dump_file fresh = copy->file;
    copy->file.write = discard_bytes;
    if (!dump_file_write(&copy->file)) {
        return false;
    }
    char head[32];
    (void)snprintf(head, sizeof head, "$%" PRIu64 "\r\n", copy->file.bytes);
    copy->file = fresh;
    return yield_bytes(&copy->file, slice_of_string(head)) && dump_file_write(&copy->file);
}

static bool write_with_mark(struct full_sync *copy)
{
    char head[SOURCE_ID_SIZE + 16];
    (void)snprintf(head, sizeof head, "$EOF:%s\r\n", copy->mark);
    if (!yield_bytes(&copy->file, slice_of_string(head)) || !dump_file_write(&copy->file)) {
        return false;
    }
    /* The mark comes with COPY_COMPLETE, so that the replica's ACK cannot arrive before that. */
    copy->pending = slice_of_string(copy->mark);
    return true;
}

/* A replica's file is in the newest format that it reads, and any other in the oldest one that
 * keeps the data. */
static unsigned choose_version(const struct full_sync *copy)
{
    const uint32_t abilities = copy->file.abilities;
    if (copy->options.is_valkey_9 && (abilities & NEED_PRODUCERS) == 0) {
        return RDB_VERSION_VALKEY;
    }
    return needs_rdb_version(copy->options.is_rdb_only ? copy->needs | copy->options.abilities
                                                       : abilities);
}

static void write_file(struct task *task)
{
    struct full_sync *copy = CONTAINER_OF(task, struct full_sync, task);
    if (copy->file.abilities != NEEDS_ALL || copy->options.is_rdb_only) {
        copy->needs = dump_file_survey(&copy->file, &copy->losses);
    }
    if (copy->options.is_rdb_only && !copy->options.omits_keys) {
        dump_file_add_losses(copy->file.map, &copy->losses);
    }
    copy->result = losses_count_unaccepted(&copy->losses) > 0 ? COPY_REFUSED : COPY_ACCEPTED;
    if (copy->result == COPY_REFUSED || !task_wait(task)) {
        return;
    }
    copy->file.version = choose_version(copy);
    const bool is_written = copy->mark[0] == '\0' ? write_with_size(copy) : write_with_mark(copy);
    copy->result = is_written ? COPY_COMPLETE : COPY_LACKS_MEMORY;
}

/* ---- outside the task ---- */

struct full_sync *full_sync_new(struct front *front, const struct copy_options *options,
                                struct slice declaration)
{
    static const struct task_kind kind = {
        .name = "a full sync", .stack_size = 512 * 1024, .run = write_file};
    struct full_sync *copy = memory_new(1, sizeof *copy);
    copy->front = front;
    copy->frozen = kv_fork(view_keys(front->node));
    copy->options = *options;
    /* A replica can do without indexes. The reader of a file is unknown, but refuses one that it
     * cannot load. */
    const uint32_t producers = options->is_valkey_9 ? 0 : NEED_PRODUCERS;
    const uint32_t assumed =
        options->is_rdb_only ? module_types() | NEED_FIELD_TTLS | producers : NEED_INDEXES;
    if (options->is_rdb_only) {
        buf_append_slice(&copy->accepted, declaration);
        buf_put_u8(&copy->accepted, '\0');
        copy->losses.accepted = (const char *)copy->accepted.data;
    }
    /* A replica gets a DEL for each expired key later, and a followed source may still renew it. */
    copy->file = (struct dump_file){
        .map = kv_map(copy->frozen),
        .abilities = options->abilities | needs_parse(declaration) | assumed,
        .created_s = io_wall_ms(front->io) / 1000,
        .omits_keys = options->omits_keys,
        .omits_functions = options->omits_functions,
        .omits_change_stream = !options->is_rdb_only,
        .keeps_expired =
            !options->is_rdb_only || (kv_map(copy->frozen)->followed & FOLLOWED_REDIS) != 0,
        .is_brief = !options->is_rdb_only,
        .write = yield_bytes,
        .admits = admits,
    };
    if (options->takes_eof_mark) {
        replication_id_choose(front, copy->mark);
    }
    task_init(&copy->task, front->scheduler, &kind);
    return copy;
}

enum copy_result full_sync_next(struct full_sync *copy, struct slice *ret_bytes)
{
    copy->pending = slice_of(NULL, 0);
    CHECK(copy->result == COPY_CONTINUES || copy->result == COPY_ACCEPTED);
    copy->result = COPY_CONTINUES;
    (void)task_run(&copy->task, STEP_BUDGET);
    *ret_bytes = copy->pending;
    return copy->result;
}

const struct loss *full_sync_first_loss(const struct full_sync *copy)
{
    const struct loss *loss = copy->losses.at;
    while (loss->is_accepted) {
        loss++;
    }
    return loss;
}

uint32_t full_sync_unmet_needs(const struct full_sync *copy)
{
    return copy->needs & ~copy->file.abilities;
}

bool full_sync_is_silent(const struct full_sync *copy)
{
    return !copy->has_yielded;
}

bool full_sync_free_step(struct full_sync *copy)
{
    if (copy->task.is_running) {
        task_cancel(&copy->task);
        (void)task_run(&copy->task, STEP_BUDGET);
        return false;
    }
    if (!kv_free_step(copy->frozen, FREE_NODES)) {
        return false;
    }
    task_done(&copy->task);
    losses_done(&copy->losses);
    buf_done(&copy->accepted);
    free(copy);
    return true;
}
