#include "state/commands/executor/continuation.h"

#include "base/memory.h"
#include "base/pause.h"
#include "state/commands/call.h"
#include "state/commands/executor/drain.h"
#include "state/commands/executor/executor.h"
#include "state/commands/large/loans.h"
#include "state/commands/operations.h"
#include "state/commands/rendering.h"
#include "state/commands/stream/stream_commands.h"

#include <stdlib.h>

static const uint64_t NO_CONTINUATION = UINT64_MAX;

struct continuation {
    struct store *store;
    struct loans loans;
    struct buf replies; /* that need no execution: those before the freeze, or after a guard */
    struct reader replies_left;
    struct buf commands;
    struct reader commands_left;
    bool is_logged;
    bool is_cancelled;
    uint64_t work_max; /* of each command, until it produces its first chunk */

    /* Of the running command: */
    struct command command;
    const struct value_sink *sink;
    struct drain drain;
    struct drain measured;
    struct store *before; /* the state for measuring, if the command changes `store`; or NULL */
};

/* ---- frozen stores ---- */

/* Returns a copy in which commands have the same results, but no effect on anything else. */
static struct store *freeze(const struct store *store)
{
    struct store *copy = memory_new(1, sizeof *copy);
    map_fork(&copy->map, &store->map);
    copy->map.keeps_expired = store->map.keeps_expired;
    copy->map.keeps_old_root = store->map.keeps_old_root;
    copy->map.allocated = store->map.allocated;
    copy->map.notify = store->map.notify;
    copy->budget = store->budget;
    copy->weight_before = store->weight_before;
    copy->reads_may_lend = store->reads_may_lend;
    copy->is_joined = store->is_joined;
    copy->following = store->following;
    return copy;
}

static void free_frozen(struct store *store, struct elements_garbage *garbage)
{
    for (unsigned i = 0; i < store->map.database_count; i++) {
        elements_drop(store->map.databases[i].items.elements.root, garbage);
    }
    executor_free_garbage(&store->map);
    store_free_buffers(store);
    free(store);
}

/* ---- beginning and end ---- */

uint64_t continuation_begin(struct store *store, struct slice commands, bool is_logged)
{
    struct loans *loans = store->loans;
    if (loans == NULL) {
        return NO_CONTINUATION;
    }
    if (is_logged && loans->has_client != NULL && !loans->has_client(loans)) {
        loans_end_from(loans, loans->first_number);
        return NO_CONTINUATION;
    }
    struct continuation *continuation = memory_new(1, sizeof *continuation);
    continuation->store = freeze(store);
    continuation->store->loans = &continuation->loans;
    continuation->is_logged = is_logged;
    continuation->work_max = is_logged ? UINT64_MAX : executor_single_work(store);
    continuation->replies = store->replies;
    continuation->replies_left = reader_of(buf_slice(&continuation->replies));
    store->replies = (struct buf){0};
    buf_append_slice(&continuation->commands, commands);
    continuation->commands_left = reader_of(buf_slice(&continuation->commands));
    loans_split(loans, &continuation->loans);
    return loans_add_continuation(loans, continuation);
}

void continuation_refer(struct store *store, uint64_t number, struct reply *reply)
{
    buf_clear(&store->page);
    buf_put_u8(&store->page, VALUE_LOAN);
    buf_put_u64(&store->page, store->loans == NULL ? 0 : store->loans->server);
    buf_put_u64(&store->page, number);
    *reply = (struct reply){.is_continued = true,
                            .revision = store->map.revision,
                            .count = reply->count,
                            .data = buf_slice(&store->page)};
}

struct continuation *continuation_take(struct loans *loans, const struct reply *reply)
{
    struct reader reader = reader_of(reply->data);
    const bool is_here = reader_u8(&reader) == VALUE_LOAN && reader_u64(&reader) == loans->server;
    const uint64_t number = reader_u64(&reader);
    return is_here && reader_finished(&reader) ? loans_take_continuation(loans, number) : NULL;
}

void continuation_drop(struct loans *loans, const struct reply *reply)
{
    if (reply->is_continued) {
        continuation_free(continuation_take(loans, reply), &loans->garbage);
    }
}

void continuation_free(struct continuation *continuation, struct elements_garbage *garbage)
{
    if (continuation != NULL) {
        loans_done(&continuation->loans);
        free_frozen(continuation->store, garbage);
        buf_done(&continuation->replies);
        buf_done(&continuation->commands);
        free(continuation);
    }
}

/* ---- executing ---- */

static bool on_measured_chunk(struct drain *drain)
{
    return !CONTAINER_OF(drain, struct continuation, measured)->is_cancelled;
}

/* Executes the running command on another copy, to find the lengths of its arrays. */
static void measure(struct continuation *continuation)
{
    if (continuation->before == NULL) {
        continuation->before = freeze(continuation->store);
    }
    struct reply unused = {0};
    continuation->before->work.shared = UINT64_MAX;
    executor_drained(continuation->before, &continuation->command, &continuation->measured,
                     &unused);
    subject_set_command(&continuation->command);
}

static bool on_chunk(struct drain *drain)
{
    struct continuation *continuation = CONTAINER_OF(drain, struct continuation, drain);
    struct store *store = continuation->store;
    store->work.shared = UINT64_MAX; /* From here on, the client could not receive an error. */
    if (drain->open_count > 0 && !continuation->measured.has_overflowed) {
        measure(continuation);
    }
    drain_fill_counts(store, &continuation->measured);
    if (!continuation->is_cancelled && continuation->sink != NULL) {
        continuation->sink->put_values(continuation->sink, buf_slice(&store->page));
    }
    return !continuation->is_cancelled;
}

static void execute(struct continuation *continuation, struct reply *reply)
{
    struct store *store = continuation->store;
    const struct command *command = &continuation->command;
    /* No other command both changes the state and uses reply_open. */
    if (command->operation == OPERATION_CALL && row_delivers_entries(call_row(command->number))) {
        continuation->before = freeze(store);
    }
    continuation->drain = (struct drain){.kind = DRAIN_STREAM,
                                         .on_chunk = on_chunk,
                                         .is_reply_only = continuation->commands_left.left == 0};
    continuation->measured = (struct drain){.kind = DRAIN_MEASURE, .on_chunk = on_measured_chunk};
    store->work = (struct work_budget){.shared = continuation->work_max};
    store->lacks_scratch = false;
    executor_drained(store, command, &continuation->drain, reply);
    if (reply->status == KV_ERR_REPLY_TOO_LARGE && store->lacks_scratch) {
        reply->status = KV_ERR_NO_MEMORY;
    }
    buf_done(&continuation->measured.late_counts);
    buf_clear(&store->map.events);
    if (continuation->before != NULL) {
        free_frozen(continuation->before, &store->map.garbage);
        continuation->before = NULL;
    }
    executor_free_garbage(&store->map);
}

struct reply continuation_next(struct continuation *continuation, const struct value_sink *sink)
{
    struct reply reply = {0};
    if (continuation->is_cancelled) {
        return (struct reply){.status = KV_ERR_CONNECTION};
    }
    if (continuation->replies_left.left > 0) {
        CHECK(reply_decode(reader_sized(&continuation->replies_left), &reply) == 0);
        return reply;
    }
    buf_done(&continuation->replies);
    if (!command_next(&continuation->commands_left, &continuation->command)) {
        return (struct reply){.status = KV_ERR_MALFORMED};
    }
    continuation->sink = sink;
    execute(continuation, &reply);
    if (continuation->command.operation == OPERATION_GUARD && reply.status != 0) {
        (void)batch_skip(&continuation->command, &continuation->commands_left,
                         &continuation->replies);
        continuation->replies_left = reader_of(buf_slice(&continuation->replies));
    }
    return reply;
}

struct loans *continuation_loans(struct continuation *continuation)
{
    return &continuation->loans;
}

const struct map *continuation_map(const struct continuation *continuation)
{
    return &continuation->store->map;
}

void continuation_limit_scratch(struct continuation *continuation, size_t size)
{
    continuation->store->scratch_max = continuation->is_logged ? 0 : size;
}

void continuation_cancel(struct continuation *continuation)
{
    continuation->is_cancelled = true;
}

size_t continuation_memory(const struct continuation *continuation)
{
    return continuation->replies.capacity + continuation->commands.capacity +
           continuation->store->page.capacity;
}
