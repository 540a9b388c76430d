#include "front/redis/replication/full_sync.h"

#include "base/memory.h"
#include "base/pause.h"
#include "front/front.h"
#include "front/redis/replication/stream.h"
#include "io/fiber.h"
#include "state/commands/dump/dump.h"
#include "state/commands/dump/dump_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    STEP_BUDGET = 1000 * 1000, /* in units of pause_point */
    STACK_SIZE = 512 * 1024,
    FREE_NODES = 256,
    VALUE_COPIES = 3, /* of a list or stream while it is serialized, at worst */
};

struct full_sync {
    struct front *front;
    struct kv *frozen;
    struct dump_file file;
    char mark[SOURCE_ID_SIZE + 1]; /* empty: the size precedes the file */
    struct fiber *fiber;
    struct pauser pauser;
    struct slice pending; /* what the fiber has paused for */
    bool has_started;
    bool has_yielded;
    bool is_stopped;
    enum copy_result result;
};

/* ---- on the fiber ---- */

static void on_budget_spent(struct pauser *pauser)
{
    fiber_pause(CONTAINER_OF(pauser, struct full_sync, pauser)->fiber);
}

static bool yield_bytes(struct dump_file *file, struct slice bytes)
{
    struct full_sync *copy = CONTAINER_OF(file, struct full_sync, file);
    copy->pending = bytes;
    copy->has_yielded = true;
    fiber_pause(copy->fiber);
    return !copy->is_stopped;
}

static bool discard_bytes(struct dump_file *file, struct slice bytes)
{
    (void)bytes;
    return !CONTAINER_OF(file, struct full_sync, file)->is_stopped;
}

static bool admits(struct dump_file *file, uint64_t weight)
{
    const struct full_sync *copy = CONTAINER_OF(file, struct full_sync, file);
    return !copy->is_stopped && weight <= memory_request_room(copy->front->memory) / VALUE_COPIES;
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

static void write_file(void *context)
{
    struct full_sync *copy = context;
    const bool is_written = copy->mark[0] == '\0' ? write_with_size(copy) : write_with_mark(copy);
    copy->result = is_written ? COPY_COMPLETE : COPY_LACKS_MEMORY;
}

/* ---- on the main stack ---- */

struct full_sync *full_sync_new(struct front *front, const struct copy_options *options)
{
    struct full_sync *copy = memory_new(1, sizeof *copy);
    copy->front = front;
    copy->frozen = kv_fork(view_keys(front->node));
    /* A replica gets a DEL for each expired key later, and a followed source may still renew it. */
    copy->file = (struct dump_file){
        .map = kv_map(copy->frozen),
        .version = options->is_valkey_9  ? RDB_VERSION_VALKEY
                   : options->is_redis_8 ? RDB_VERSION_FIELDS
                                         : RDB_VERSION_USUAL,
        .created_s = io_wall_ms(front->io) / 1000,
        .omits_keys = options->omits_keys,
        .omits_functions = options->omits_functions,
        .omits_change_stream = !options->is_rdb_only,
        .keeps_expired =
            !options->is_rdb_only || (kv_map(copy->frozen)->followed & FOLLOWED_REDIS) != 0,
        .write = yield_bytes,
        .admits = admits,
    };
    if (options->takes_eof_mark) {
        replication_id_choose(front, copy->mark);
    }
    copy->fiber = fiber_new_sized(STACK_SIZE);
    copy->pauser = (struct pauser){.pause = on_budget_spent, .allocations = INT64_MAX};
    return copy;
}

enum copy_result full_sync_next(struct full_sync *copy, struct slice *ret_bytes)
{
    copy->pending = slice_of(NULL, 0);
    copy->pauser.budget = STEP_BUDGET;
    pause_begin(&copy->pauser);
    if (copy->has_started) {
        (void)fiber_resume(copy->fiber);
    } else {
        copy->has_started = true;
        (void)fiber_start(copy->fiber, write_file, copy);
    }
    pause_end();
    *ret_bytes = copy->pending;
    return copy->result;
}

bool full_sync_is_silent(const struct full_sync *copy)
{
    return !copy->has_yielded;
}

bool full_sync_free_step(struct full_sync *copy)
{
    copy->is_stopped = true;
    if (copy->has_started && copy->result == COPY_CONTINUES) {
        struct slice unused;
        (void)full_sync_next(copy, &unused); /* The fiber must return, to free its buffers. */
        return false;
    }
    if (!kv_free_step(copy->frozen, FREE_NODES)) {
        return false;
    }
    fiber_free(copy->fiber);
    free(copy);
    return true;
}
