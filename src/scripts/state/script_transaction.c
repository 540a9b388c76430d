/*
 * Requests that mix scripts and commands (script_request.h). A command batch of the store cannot
 * have scripts. So the leader runs such a request on a script state, and logs its changes as one
 * entry, as for a single script:
 *
 *     GET a │ EVAL ... │ INCR b         what the client has sent
 *     SET x ...  │ INCR b               what is logged
 *
 * A transaction is executed completely or not at all, and begins with the guards of WATCH. Of a
 * pipeline, the leader may execute only the first requests. The store's executor
 * (store/executor/batch.c) executes each command, skips what a guard covers, and writes
 * the replies.
 *
 * The reply has the form of a reply to a batch, with one reply for each command and script. For a
 * script, the reply's data is the script's result.
 *
 * On a fork, the leader can roll back a transaction that does not fit, so the log needs no marks
 * for transactions.
 */
#include "scripts/state/script.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/prefault.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/executor/fork_notes.h"
#include "store/executor/prefetch.h"
#include "store/kv/kv.h"

/* What the requests of a pipeline may do together. */
enum {
    PIPELINE_STEPS = 300 * 1000,
    PIPELINE_EFFECTS = 10 * 1000,
    PIPELINE_SIZE = LIMIT(512 * 1024, 4096), /* bytes of effects, and of messages */
};

/* ---- the parts of a request ---- */

/* The parts of a transaction are encoded like the commands of a batch, but may be scripts. */
static struct command_iterator transaction_parts(struct slice request)
{
    return command_iterator_of_batch(slice_of(request.data + 1, request.size - 1));
}

static bool contains_script(struct slice request)
{
    struct script_parts parts = script_parts_of(request);
    for (struct slice part; script_parts_next(&parts, &part);) {
        if (script_is_request(part)) {
            return true;
        }
    }
    return false;
}

/* Whether a transaction runs on a fork only to limit its copies (executor/copies.h). */
static bool is_plain(struct slice request)
{
    if (contains_script(request)) {
        return false;
    }
    struct command_iterator parts = transaction_parts(request);
    for (struct command one; command_next(&parts, &one);) {
        if (command_is_call(one.operation) && command_has_trait(&one, READS_INDEX)) {
            return false;
        }
    }
    return true;
}

/* ---- replies ---- */

/* Every command gets the status as its reply, except command `number` if a script was stopped: that
 * is the script, and `stopped` is its own reply. */
static void refuse(struct slice request, int status, struct slice stopped, size_t number,
                   struct buf *replies)
{
    struct script_parts parts = script_parts_of(request);
    struct slice part;
    for (size_t i = 0; script_parts_next(&parts, &part); i++) {
        /* A failed guard would tell the client that a watched key has changed. */
        const bool holds = operation_is_guard(part.data[0]);
        if (stopped.size > 0 && i == number) {
            buf_append_slice(replies, stopped);
        } else {
            batch_add_reply(replies, &(struct reply){.status = holds ? 0 : status});
        }
    }
}

void script_transaction_refuse(struct slice request, int status, struct buf *replies)
{
    struct reader requests = script_outer_parts(request);
    refuse(request.data[0] == SCRIPT_PIPELINE ? reader_sized(&requests) : request, status,
           slice_of(NULL, 0), 0, replies);
}

/* ---- execution ---- */

struct execution {
    struct lua_interpreter *interpreter;
    struct script_state *state;
    struct script_expansion expansion;
    uint32_t seed; /* random seed for the next script */
    struct buf *replies;
    struct buf answer; /* of the present script */
    size_t room;       /* for all replies of a transaction, as for the reply of a single script */
    /* Of the present request of a pipeline: */
    bool has_script;
    bool lacks_upload;
};

/* Returns the room for the next command's reply. Earlier commands may have used up the memory that
 * was free when the transaction began. */
static size_t reply_room(const struct execution *execution)
{
    const size_t room = lua_interpreter_answer_room(execution->interpreter, execution->state);
    return least(execution->room, larger(room, REPLY_SIZE_MAX));
}

/* Executes the next command or script, and appends its reply. Returns false if a script was
 * stopped; then its reply says why. Also returns false, without a reply, for a refused command. */
static bool execute(struct execution *execution, struct command_iterator *parts)
{
    struct slice part;
    CHECK(command_next_encoded(parts, &part));
    struct script_state *state = execution->state;
    if (script_is_request(part)) {
        struct buf *answer = &execution->answer;
        const struct slice script = script_expand(&execution->expansion, part);
        const bool done =
            script_answer(execution->interpreter, state, script, execution->seed++, answer);
        batch_add_reply(execution->replies, &(struct reply){.data = buf_slice(answer)});
        buf_reset(answer, ANSWER_SIZE_MAX);
        return done;
    }
    struct reply reply;
    state->work = 0;
    /* A request without a script can get a large reply from the log, which needs less memory. */
    state->reply_room = execution->has_script ? reply_room(execution) : REPLY_SIZE_MAX;
    script_state_execute(state, script_part_as_batch(part), false, &reply);
    state->steps += state->work / WORK_PER_STEP;
    buf_prefault(execution->replies, reply.data.size);
    buf_append_slice(execution->replies, reply.data);
    if (!operation_is_write(part.data[0])) {
        state->reads.hits += kv_last_counts(state->kv)->hits;
        state->reads.misses += kv_last_counts(state->kv)->misses;
    }
    struct reader reader = reader_of(reply.data);
    CHECK(reply_decode(reader_sized(&reader), &reply) == 0);
    execution->lacks_upload = reply.status == KV_ERR_UPLOAD_GONE;
    if (operation_is_guard(part.data[0]) && reply.status != 0) {
        struct command guard;
        CHECK(command_decode(part, &guard) == 0);
        (void)batch_skip(&guard, parts, execution->replies);
    }
    return true;
}

/* Whether there is memory to log the effects so far, and for the next part if that is a write,
 * which is copied into the keys, the effects and the log. Otherwise gives the fork a refusal. */
static bool has_memory_to_log(const struct execution *execution, struct command_iterator parts)
{
    enum { WRITE_COPIES = 3, UNCHECKED_SIZE = 2 * 1024 * 1024 };
    const struct lua_limit *limit = &execution->interpreter->limit;
    struct kv *fork = execution->state->kv;
    struct slice part;
    const bool is_write = command_next_encoded(&parts, &part) && !script_is_request(part) &&
                          operation_is_write(part.data[0]);
    const size_t needed = (is_write ? WRITE_COPIES * part.size : 0) + kv_fork_effects(fork).size;
    if (needed <= UNCHECKED_SIZE || limit->get == NULL ||
        needed <= limit->get(limit->context, 0, needed)) {
        return true;
    }
    kv_fork_refuse_memory(fork, needed + WRITE_COPIES * command_iterator_rest(&parts).size);
    return false;
}

/* Returns false if the transaction has failed half way, so that its changes must not be logged. */
static bool run_transaction(struct execution *execution, struct slice request)
{
    struct script_state *state = execution->state;
    struct buf *replies = execution->replies;
    const size_t before = replies->size;
    struct command_iterator parts = transaction_parts(request);
    struct buf stopped = {0};
    size_t number = 0;
    int status = has_memory_to_log(execution, parts) ? 0 : kv_fork_refusal(state->kv)->status;
    while (!command_iterator_is_done(&parts) && status == 0) {
        const size_t at = replies->size;
        if (!execute(execution, &parts)) {
            buf_append(&stopped, replies->data + at, replies->size - at);
            number = reader_count_sized(script_outer_parts(request)) -
                     command_batch_count(command_iterator_rest(&parts)) - 1;
            status = KV_ERR_REFUSED;
        } else if (execution->lacks_upload) {
            status = KV_ERR_UPLOAD_GONE;
        } else if (kv_fork_refusal(state->kv) != NULL || !has_memory_to_log(execution, parts)) {
            status = kv_fork_refusal(state->kv)->status;
        } else if (!script_time_check(state, 0)) {
            status = KV_ERR_TOO_MUCH_WORK;
        } else if (replies->size - before > execution->room) {
            status = KV_ERR_REPLY_TOO_LARGE;
        }
    }
    if (status == KV_ERR_REPLY_TOO_LARGE && execution->room < LOCAL_REPLY_SIZE_MAX &&
        is_plain(request)) {
        /* With more memory, the reply would have had room. */
        kv_store(state->kv)->notes->refusal.status = 0;
        kv_fork_refuse_memory(state->kv, execution->room);
        status = kv_fork_refusal(state->kv)->status;
    }
    if (status != 0) {
        replies->size = before;
        refuse(request, status, buf_slice(&stopped), number, replies);
    }
    buf_done(&stopped);
    return status == 0;
}

/* Whether requests have done so much that the next one is for another log entry. */
static bool is_much(const struct script_state *state, uint64_t steps, size_t replies_size)
{
    return steps > PIPELINE_STEPS || replies_size > ANSWER_SIZE_MAX ||
           kv_fork_effects(state->kv).size > PIPELINE_SIZE ||
           kv_fork_effects_count(state->kv) > PIPELINE_EFFECTS ||
           state->messages.size > PIPELINE_SIZE;
}

/* Prefetches the first key of each of the next scripts. Returns the requests that follow them. */
static struct reader prefetch_scripts(const struct map *map, struct reader requests)
{
    struct slice keys[PREFETCH_MAX];
    size_t count = 0;
    unsigned database = 0;
    for (size_t seen = 0; seen < PREFETCH_MAX && requests.left > 0; seen++) {
        struct script_request script;
        if (script_request_decode(reader_sized(&requests), &script) == 0 && script.key_count > 0 &&
            (count == 0 || script.caller.database == database)) {
            struct reader strings = reader_of(script.strings);
            database = script.caller.database;
            keys[count++] = reader_sized(&strings);
        }
    }
    prefetch_keys(map, database, keys, count);
    return requests;
}

/*
 * Runs the requests of a pipeline until they have done much. One that was stopped, or does much
 * behind others, runs again as the first of the next pipeline; those before it keep their effects.
 * So none fails because of others. If one without a script meets a limit here, it gets no reply
 * even as the first, and the client's server sends it alone. The pipeline also ends behind a
 * request that has stored something for waiting clients, or a script that was killed.
 */
static bool run_pipeline(struct execution *execution, struct slice pipeline)
{
    struct script_state *state = execution->state;
    struct buf *replies = execution->replies;
    const size_t begin = replies->size;
    const uint64_t steps = state->steps;
    bool is_full = false;
    size_t unprefetched_size = prefetch_is_useful(kv_map(state->kv)) ? SIZE_MAX : 0;
    for (struct reader requests = script_outer_parts(pipeline); requests.left > 0 && !is_full;) {
        if (requests.left <= unprefetched_size) {
            unprefetched_size = prefetch_scripts(kv_map(state->kv), requests).left;
        }
        const struct slice request = reader_sized(&requests);
        const size_t before = replies->size;
        const size_t messages = state->messages.size;
        const size_t calls = state->calls.records.size;
        const struct map_counts reads = state->reads;
        const uint64_t effects = kv_fork_effects_count(state->kv);
        execution->has_script = contains_script(request);
        script_reads_clear(&state->read_keys);
        state->tracking.reported_size = 0;
        if (before > begin) { /* A request that does more would run again anyway. */
            state->time.steps_end = least(state->time.steps_end, steps + PIPELINE_STEPS);
        }
        struct command_iterator alone = command_iterator_of_batch(script_part_as_batch(request));
        const bool has_run = script_has_parts(request) ? run_transaction(execution, request)
                                                       : execute(execution, &alone);
        const bool done = has_run && kv_fork_check_growth(state->kv);
        const bool is_for_log =
            !execution->has_script && (!done || kv_fork_refusal(state->kv) != NULL);
        if (before == begin && !done && !is_for_log) {
            return false;
        }
        is_full =
            !done || is_for_log || is_much(state, state->steps - steps, replies->size - begin);
        if (is_full && (before > begin || is_for_log)) {
            /* Its effects are dropped, so only a reply that says so may stay. */
            replies->size =
                state->stop == STOP_KILLED && !done && !is_for_log ? replies->size : before;
            state->messages.size = messages;
            state->calls.records.size = calls;
            state->reads = reads;
            kv_fork_keep_effects(state->kv, effects);
            state->is_spent = true;
        }
        is_full = is_full || (state->is_waited != NULL && state->is_waited(state));
    }
    return true;
}

bool script_transaction_run(struct lua_interpreter *interpreter, struct script_state *state,
                            struct slice request, uint32_t seed, struct buf *replies)
{
    const size_t room = lua_interpreter_answer_room(interpreter, state);
    struct execution execution = {.interpreter = interpreter,
                                  .state = state,
                                  .expansion.enclosing = request,
                                  .seed = seed,
                                  .replies = replies,
                                  .has_script = true,
                                  .room = room > REPLY_SIZE_MAX ? room : REPLY_SIZE_MAX};
    const bool done = request.data[0] == SCRIPT_PIPELINE ? run_pipeline(&execution, request)
                                                         : run_transaction(&execution, request);
    buf_done(&execution.expansion.bytes);
    buf_done(&execution.answer);
    return done;
}
