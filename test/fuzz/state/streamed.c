/* Compares streamed replies with those that the same commands give when they have unlimited room.
 */
#include "state.h"

#include "redis/state/translate.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/continuation.h"
#include "store/executor/drain.h"
#include "store/executor/fork_notes.h"

enum { REQUESTS_MAX = 6 };

/* Receives rendered replies, as a client does. */
struct receiver {
    struct reply_outlet outlet;
    struct buf out;
    struct buf received;
};

static bool on_flush(struct reply_outlet *outlet)
{
    struct receiver *receiver = CONTAINER_OF(outlet, struct receiver, outlet);
    buf_append_slice(&receiver->received, buf_slice(&receiver->out));
    buf_clear(&receiver->out);
    return true;
}

/* Returns the replies in RESP. Leaves out scans, whose pages depend on the room. */
static struct buf render(const struct run *run, const struct batch *batch,
                         struct store_replies replies, struct loans *loans)
{
    struct receiver receiver = {.outlet.flush = on_flush};
    const struct rendering_context context = {.loans = loans, .outlet = &receiver.outlet};
    const struct resp_writer writer = {.out = &receiver.out,
                                       .version = 2 + (unsigned)(run->time_ms % 2)};
    for (size_t at = 0; at < batch->forms.size; at += sizeof(struct reply_form)) {
        struct reply_form form;
        memcpy(&form, batch->forms.data + at, sizeof form);
        if (form.row == NULL || (form.row->flags & ROW_HAS_CURSOR) != 0) {
            (void)store_replies_next(&replies);
        } else {
            redis_render(&form, &replies, &context, &writer);
        }
    }
    CHECK(on_flush(&receiver.outlet) && receiver.outlet.status == 0);
    buf_done(&receiver.out);
    return receiver.received;
}

/* Executes the batch on a copy of the state, without a drain, and returns the rendered replies. */
static struct buf expected_replies(const struct run *run, const struct batch *batch,
                                   const struct entry_budget *budget)
{
    struct kv *fork = kv_fork(run->leader);
    struct store *store = kv_store(fork);
    struct loans loans;
    struct buf replies = {0};
    loans_init(&loans);
    if (batch->writes) {
        kv_fork_begin(fork, run->time_ms);
        store->budget = *budget;
    }
    fork_notes_free(store->notes);
    store->notes = NULL;
    store->map.notify = kv_map(run->leader)->notify;
    store->budget.replies = REPLIES_STREAMED;
    store->loans = &loans;
    store->reads_may_lend = true;
    store->work.shared = UINT64_MAX;
    store->room = INT32_MAX;
    struct command_iterator commands = command_iterator_of_batch(buf_slice(&batch->commands));
    for (struct command command; command_next(&commands, &command);) {
        struct reply reply = {0};
        executor_one(store, &command, &reply);
        batch_add_reply(&replies, &reply);
        if (command.operation == OPERATION_GUARD && reply.status != 0) {
            (void)batch_skip(&command, &commands, &replies);
        }
    }
    const struct buf text = render(
        run, batch, (struct store_replies){.reader = reader_of(buf_slice(&replies))}, &loans);
    buf_done(&replies);
    loans_done(&loans);
    kv_free(fork);
    return text;
}

static bool has_no_client(struct loans *loans)
{
    (void)loans;
    return false;
}

/* Executes the batch as a server does. Returns its continuation, or NULL if it needs none. */
static struct continuation *execute(struct run *run, struct command command,
                                    const struct entry_budget *budget)
{
    struct kv *replicas[] = {run->leader, run->follower};
    struct loans loans[2];
    struct reply reply;
    for (size_t i = 0; i < 2; i++) {
        loans_init(&loans[i]);
        kv_store(replicas[i])->loans = &loans[i];
    }
    if (generate_below(&run->generator, 2) == 0) {
        loans[1].has_client = has_no_client; /* Keeping the replies must not change the effect. */
    }
    if (operation_is_write(command.operation)) {
        struct buf entry = {0};
        command.budget = *budget;
        command_encode(&command, &entry);
        reply = apply_bytes(run, buf_slice(&entry));
        buf_done(&entry);
    } else {
        kv_stream_reply(run->leader);
        kv_query_lending(run->leader, &command, REPLY_SIZE_MAX, true, &reply);
    }
    struct continuation *continuation =
        reply.is_continued ? continuation_take(loans, &reply) : NULL;
    CHECK(reply.is_continued == (continuation != NULL));
    for (size_t i = 0; i < 2; i++) {
        kv_store(replicas[i])->loans = NULL;
        loans_done(&loans[i]);
    }
    return continuation;
}

static bool has_text(const struct buf *buf, const char *text)
{
    return buf->size > 0 && memmem(buf->data, buf->size, text, strlen(text)) != NULL;
}

static void compare(struct run *run, const struct batch *batch, const struct command *command)
{
    const uint64_t capacity = choose_capacity(run);
    const struct entry_budget budget = {.weight_max = UINT64_MAX / 4,
                                        .work_max = UINT64_MAX / 4,
                                        .capacity = capacity,
                                        .replies = REPLIES_STREAMED,
                                        .limits_held = run->level >= LEVEL_HELD &&
                                                       generate_below(&run->generator, 2) == 0};
    struct run before = {.leader = kv_fork(run->leader), .time_ms = run->time_ms};
    kv_store(before.leader)->map.notify = kv_map(run->leader)->notify;
    struct continuation *continuation = execute(run, *command, &budget);
    if (continuation != NULL) {
        run_reached(run, batch->writes ? EVENT_CONTINUED : EVENT_STREAMED_READ);
        step_squeezed(run); /* A later write must not show in the reply. */
        struct buf found =
            render(run, batch,
                   (struct store_replies){.continuation = continuation, .next = continuation_next},
                   continuation_loans(continuation));
        const bool has_limit =
            has_text(&found, "would be too large") || has_text(&found, "too much work");
        CHECK(!has_limit || !batch->writes);
        if (!has_limit) {
            struct buf expected = expected_replies(&before, batch, &budget);
            CHECK(slice_equal(buf_slice(&found), buf_slice(&expected)));
            buf_done(&expected);
        }
        buf_done(&found);
    }
    continuation_free(continuation, &kv_store(before.leader)->map.garbage);
    kv_free(before.leader);
}

/* Frees the batch. */
static void compare_if_valid(struct run *run, struct batch *batch)
{
    struct command command = batch_command(batch, batch->writes ? OPTION_LARGE : 0);
    struct command_iterator commands = command_iterator_of_batch(command.commands);
    struct command first;
    if (batch->count == 1 && command_next(&commands, &first) && command_is_call(first.operation)) {
        command = first;
    }
    if (batch->commands.size < COMMAND_SIZE_MAX && command_check(&command) == 0) {
        compare(run, batch, &command);
    }
    batch_done(batch);
}

void step_streamed(struct run *run)
{
    struct batch batch = {0};
    const size_t count = 1 + generate_below(&run->generator, REQUESTS_MAX);
    const size_t overflow_at = generate_below(&run->generator, count + 1);
    for (size_t i = 0; i < count && run->level >= LEVEL_WORK; i++) {
        if (i == overflow_at) {
            batch_add_overflow(run, &batch, count);
        }
        batch_add_request(run, &batch, run->leader, FROM_CLIENT);
    }
    compare_if_valid(run, &batch);
}

/* Random requests rarely stream a text in chunks (VALUE_LONG_BYTES), and never use FORMAT. */
void step_document(struct run *run)
{
    static const char *const lines[][2] = {
        {"json.get", "key [INDENT indent] [NEWLINE newline]"},
        {"json.get", "key path path"},
        {"json.get", "key FORMAT {EXPAND | EXPAND1} path"},
        {"json.mget", "key key path"},
        {"json.resp", "key"},
        {"json.arrpop", "key [FORMAT EXPAND] path"},
        {"json.numincrby", "key path number:double"},
        {"json.mset", "key path json"},
    };
    const size_t count = sizeof lines / sizeof lines[0];
    struct batch batch = {0};
    if (run->level < LEVEL_WORK) {
        return;
    }
    run->generator.key_number = 1 + generate_below(&run->generator, 2);
    batch_add_row(run, &batch, command_row_named(slice_of_string("json.set")), "key $ document");
    submit_and_render(run, &batch, batch_command(&batch, 0));
    batch_add_overflow(run, &batch, REQUESTS_MAX);
    for (size_t left = 1 + generate_below(&run->generator, REQUESTS_MAX); left > 0; left--) {
        const char *const *line = lines[generate_below(&run->generator, count)];
        batch_add_row(run, &batch, command_row_named(slice_of_string(line[0])), line[1]);
    }
    run->generator.key_number = 0;
    compare_if_valid(run, &batch);
}
