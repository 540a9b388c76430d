/*
 * Executes a request at the end of a transaction whose replies leave little room. Random sizes
 * would rarely leave a reply a few bytes short, which is where commands miscount.
 */
#include "state.h"

#include "store/encoding/command_iterator.h"
#include "store/executor/fork_notes.h"

enum {
    EMPTY_REPLY_SIZE = 32, /* in the reply to a batch */
    FILLER_READS = 2,
    FILLER_DATABASE = DATABASES - 1,
    PROBES = 12, /* rooms that a write tries on a fork, before one is applied */
    SMALL_ROOM_MAX = 160,
};

static const struct slice filler = {(const uint8_t *)"filler", 6};

static void create_filler(struct run *run)
{
    const struct command stat = {
        .operation = OPERATION_STAT, .database = FILLER_DATABASE, .key = filler};
    const struct command fill = {.operation = OPERATION_SET_RANGE,
                                 .database = FILLER_DATABASE,
                                 .key = filler,
                                 .value = filler,
                                 .number = VALUE_SIZE_MAX - (int64_t)filler.size};
    if (submit(run, &stat).count != VALUE_SIZE_MAX) {
        (void)apply_effects(run, &fill);
    }
}

void batch_add_overflow(struct run *run, struct batch *batch, size_t count)
{
    const struct command get = {
        .operation = OPERATION_GET, .database = FILLER_DATABASE, .key = filler};
    create_filler(run);
    for (size_t size = 0; size <= REPLY_SIZE_MAX + count * 2 * EMPTY_REPLY_SIZE;
         size += VALUE_SIZE_MAX) {
        batch_add_command(batch, &get);
    }
}

/* Returns the request after reads that leave only `room` bytes for the data of its replies. */
static struct batch squeeze(const struct batch *request, size_t room)
{
    const size_t used = room + (request->count + FILLER_READS) * EMPTY_REPLY_SIZE;
    struct batch batch = {.writes = true};
    for (size_t i = 0; i < FILLER_READS && used + FILLER_READS <= REPLY_SIZE_MAX; i++) {
        const struct command read = {
            .operation = OPERATION_GET_RANGE,
            .database = FILLER_DATABASE,
            .key = filler,
            .last = (int64_t)((REPLY_SIZE_MAX - used + i) / FILLER_READS) - 1,
        };
        batch_add_command(&batch, &read);
    }
    buf_append_slice(&batch.commands, buf_slice(&request->commands));
    buf_append_slice(&batch.forms, buf_slice(&request->forms));
    buf_append_slice(&batch.notes, buf_slice(&request->notes));
    batch.count += request->count;
    return batch;
}

struct probe {
    size_t size; /* of the data in the replies */
    bool has_changed;
};

/* Counts the removals that have found no key. They are logged although they change nothing. */
static size_t count_missed_removals(const struct command *batch, const struct reply *reply)
{
    size_t count = 0;
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    for (struct reader replies = reader_of(reply->data); reply->status == 0 && replies.left > 0;) {
        struct command one;
        struct reply its_reply;
        CHECK(command_next(&commands, &one));
        CHECK(reply_decode(reader_sized(&replies), &its_reply) == 0);
        count += its_reply.status == KV_ERR_NOT_FOUND && fork_is_removal(&one, &its_reply);
    }
    return count;
}

/* Executes a batch on a fork. */
static struct probe probe(struct run *run, const struct batch *batch)
{
    const struct command command = batch_command(batch, 0);
    struct kv *fork = kv_fork(run->leader);
    struct reply reply;
    kv_fork_begin(fork, run->time_ms);
    kv_fork_execute(fork, command.commands, false, &reply);
    const struct probe result = {
        .size = reply.status == 0 ? reply.data.size - reply.count * EMPTY_REPLY_SIZE : 0,
        .has_changed = kv_fork_effects_count(fork) > count_missed_removals(&command, &reply),
    };
    CHECK(check_reply(run, &command, &reply, REPLY_SIZE_MAX) || !result.has_changed);
    kv_free(fork);
    return result;
}

/* Returns a room of at most `size` bytes, which is often close to one of its ends. */
static size_t choose_room(struct generator *generator, size_t size)
{
    const size_t choice = generate_below(generator, 3);
    const size_t most = choice == 0 ? 8 : choice == 1 ? SMALL_ROOM_MAX : size;
    const size_t distance = generate_below(generator, (most < size ? most : size) + 1);
    return choice == 0 ? size - distance : distance;
}

void step_squeezed(struct run *run)
{
    struct batch request = {0};
    create_filler(run);
    batch_add_request(run, &request, run->leader, FROM_CLIENT_WITHOUT_UPLOADS);
    if (request.count > 0 && request.count <= BATCH_COUNT_MAX - FILLER_READS) {
        const struct probe whole = probe(run, &request);
        for (size_t i = 0; whole.has_changed && i < PROBES && i < whole.size / 8; i++) {
            struct batch batch = squeeze(&request, choose_room(&run->generator, whole.size));
            (void)probe(run, &batch);
            batch_done(&batch);
        }
        struct batch batch = squeeze(&request, choose_room(&run->generator, whole.size));
        submit_and_render(run, &batch, batch_command(&batch, 0));
    }
    batch_done(&request);
}
