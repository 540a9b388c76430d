#include "store/executor/continuation_parts.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "base/pause.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/executor/executor.h"
#include "store/values/held_values.h"

#include <stdlib.h>

/* ---- views: stores that have only held values ---- */

/* Returns a store without keys, in which commands otherwise behave as in `store`. */
static struct store *view_new(const struct store *store)
{
    struct store *view = memory_new(1, sizeof *view);
    view->map.revision = store->map.revision;
    view->map.time_ms = store->map.time_ms;
    memcpy(view->map.settings, store->map.settings, sizeof view->map.settings);
    view->map.followed = store->map.followed;
    shard_state_copy(&view->map.shard, &store->map.shard);
    view->map.usage = store->map.usage;
    view->map.notify = store->map.notify;
    view->map.changes.is_fork = true;
    view->budget = store->budget;
    view->budget.weight_max = executor_has_budget(store) ? UINT64_MAX / 4 : 0;
    view->reads_may_lend = store->reads_may_lend;
    view->is_joined = store->is_joined;
    view->following = store->following;
    return view;
}

static void view_show(struct store *view, const struct part *part)
{
    view->map.keeps_expired = part->keeps_expired;
    held_values_show(buf_slice(&part->held), &view->map);
}

static void view_free(struct store *view, struct elements_garbage *garbage)
{
    for (unsigned i = 0; i < view->map.database_count; i++) {
        elements_drop(view->map.databases[i].items.elements.root, garbage);
    }
    executor_free_garbage(&view->map);
    store_free_buffers(view);
    free(view);
}

/* ---- beginning and end ---- */

struct continuation *continuation_new(const struct store *store, bool is_logged)
{
    struct continuation *continuation = memory_new(1, sizeof *continuation);
    list_init(&continuation->parts);
    loans_init(&continuation->loans);
    continuation->store = view_new(store);
    continuation->store->loans = &continuation->loans;
    continuation->is_logged = is_logged;
    continuation->work_max = is_logged ? UINT64_MAX : executor_single_work(store);
    if (MUTATION(freeze_whole_store) || (MUTATION(execute_writes_again) && is_logged)) {
        continuation->whole = view_new(store);
        map_fork(&continuation->whole->map, &store->map);
    }
    return continuation;
}

static size_t part_size(const struct part *part)
{
    return sizeof *part + part->bytes.capacity + part->held.capacity;
}

void continuation_add(struct continuation *continuation, const struct part *part)
{
    struct part *added = memory_new(1, sizeof *added);
    *added = *part;
    list_push_new(&continuation->parts, &added->link);
    continuation->size += part_size(part);
    continuation->database_count += part->holds_database;
}

static struct part *first_part(const struct continuation *continuation)
{
    return CONTAINER_OF(continuation->parts.next, struct part, link);
}

static void remove_first(struct continuation *continuation, struct elements_garbage *garbage)
{
    struct part *part = CONTAINER_OF(list_pop(&continuation->parts), struct part, link);
    continuation->size -= part_size(part);
    continuation->database_count -= part->holds_database;
    continuation->has_begun = false;
    held_values_release(buf_slice(&part->held), garbage);
    buf_done(&part->held);
    buf_done(&part->bytes);
    free(part);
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
    if (continuation == NULL) {
        return;
    }
    loans_done(&continuation->loans);
    view_free(continuation->store, garbage);
    if (continuation->whole != NULL) {
        view_free(continuation->whole, garbage);
    }
    while (!list_empty(&continuation->parts)) {
        remove_first(continuation, garbage);
    }
    free(continuation);
}

/* ---- producing replies ---- */

/* Produces the reply to the running command. A write changes nothing: see result_fits. */
static void produce(struct store *view, const struct command *command, struct drain *drain,
                    struct reply *reply)
{
    view->room = DRAIN_ROOM;
    view->drain = drain;
    drain->is_reply_only = operation_is_write(command->operation);
    (drain->is_reply_only ? operation_write : operation_read)(view, command, reply);
}

static bool on_measured_chunk(struct drain *)
{
    return !pausing.is_cancelled;
}

/* Produces the running command's reply in another view, to find the lengths of its arrays. */
static void measure(struct continuation *continuation)
{
    struct store *view = view_new(continuation->store);
    struct reply unused = {0};
    view_show(view, first_part(continuation));
    view->work.shared = UINT64_MAX;
    produce(view, &continuation->command, &continuation->measured, &unused);
    view_free(view, &continuation->store->map.garbage);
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
    if (!pausing.is_cancelled && continuation->sink != NULL) {
        continuation->sink->put_values(continuation->sink, buf_slice(&store->page));
    }
    return !pausing.is_cancelled;
}

static struct reply next_of_commands(struct continuation *continuation)
{
    struct store *store = continuation->store;
    struct reply reply = {0};
    command_decode_checked(reader_sized(&continuation->left), &continuation->command);
    produce(store, &continuation->command, &continuation->drain, &reply);
    if (reply.status == KV_ERR_REPLY_TOO_LARGE && store->lacks_scratch) {
        reply.status = KV_ERR_NO_MEMORY;
    }
    buf_done(&continuation->measured.late_counts);
    return reply;
}

static struct reply next_of_copies(struct continuation *continuation)
{
    struct reply reply;
    CHECK(reply_decode(reader_sized(&continuation->left), &reply) == 0);
    return reply;
}

static struct reply next_of_previous(struct continuation *continuation)
{
    const struct reply string = next_of_commands(continuation);
    struct reply reply = next_of_copies(continuation);
    reply.data = string.data;
    reply.is_loan = string.is_loan;
    return reply;
}

static struct reply next_of_outline(struct continuation *continuation)
{
    struct store *store = continuation->store;
    struct reader *left = &continuation->left;
    map_select(&store->map, reader_u8(left));
    const struct slice references = reader_bytes(left, reader_u64(left));
    store->room = DRAIN_ROOM;
    store->drain = &continuation->drain;
    store->elements_may_lend = true;
    buf_clear(&store->page);
    outline_render(store, first_part(continuation)->put, reader_bytes(left, left->left),
                   references);
    return (struct reply){.revision = store->map.revision, .data = buf_slice(&store->page)};
}

typedef struct reply next_function(struct continuation *continuation);

static next_function *const next_of[] = {
    [PART_COPIES] = next_of_copies,
    [PART_COMMANDS] = next_of_commands,
    [PART_PREVIOUS] = next_of_previous,
    [PART_OUTLINE] = next_of_outline,
};

/* Releases the values of the first part if it has no more replies, and shows those of the next one.
 * Returns false at the end. */
static bool advance(struct continuation *continuation)
{
    struct store *store = continuation->store;
    if (continuation->has_begun && continuation->left.left == 0) {
        map_drop(&store->map);
        remove_first(continuation, &store->map.garbage);
        executor_free_garbage(&store->map);
    }
    if (!continuation->has_begun && !list_empty(&continuation->parts)) {
        continuation->has_begun = true;
        continuation->left = reader_of(buf_slice(&first_part(continuation)->bytes));
        view_show(store, first_part(continuation));
    }
    return continuation->has_begun;
}

struct reply continuation_next(struct continuation *continuation, const struct value_sink *sink)
{
    if (pausing.is_cancelled) {
        return (struct reply){.status = KV_ERR_CONNECTION};
    }
    if (!advance(continuation)) {
        return (struct reply){.status = KV_ERR_MALFORMED};
    }
    continuation->sink = sink;
    continuation->drain = (struct drain){.kind = DRAIN_STREAM, .on_chunk = on_chunk};
    continuation->measured = (struct drain){.kind = DRAIN_MEASURE, .on_chunk = on_measured_chunk};
    continuation->store->work = (struct work_budget){.shared = continuation->work_max};
    continuation->store->lacks_scratch = false;
    journal_begin_entry(&continuation->store->map.journal);
    return next_of[first_part(continuation)->kind](continuation);
}

struct loans *continuation_loans(struct continuation *continuation)
{
    return &continuation->loans;
}

bool continuation_holds_database(const struct continuation *continuation)
{
    return continuation->database_count > 0;
}

void continuation_limit_scratch(struct continuation *continuation, size_t size)
{
    continuation->store->scratch_max = continuation->is_logged ? 0 : size;
}

size_t continuation_memory(const struct continuation *continuation)
{
    return continuation->size + continuation->store->page.capacity;
}
