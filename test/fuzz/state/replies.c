/* Checks that replies are well-formed, and tells from them whether a write has succeeded. */
#include "state.h"

#include "etcd/state/calls.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/reply_value.h"

/* The reply to a call is exactly one value, which may contain others. */
static void check_value(const struct reply *reply)
{
    struct reader reader = reader_of(reply->data);
    for (uint64_t left = 1; left > 0; left--) {
        struct reply_value value;
        CHECK(reply_value_next(&reader, &value));
        CHECK(value.kind != VALUE_LONG_BYTES && value.kind != VALUE_CHUNK); /* not streamed */
        CHECK(value.kind != VALUE_BOOLEAN || value.integer <= 1);
        struct loan loan;
        CHECK(value.kind != VALUE_LOAN || (reply->has_loans && loan_decode(value.bytes, &loan)));
        const uint64_t count = (uint64_t)value.integer;
        if (value.kind == VALUE_MAP || value.kind == VALUE_PAIRS) {
            left += 2 * count;
        } else if (value.kind == VALUE_ARRAY || value.kind == VALUE_SET ||
                   value.kind == VALUE_TABLE) {
            left += count;
        } else if (value.kind == VALUE_ROW) {
            left += 2;
        }
    }
    CHECK(reader.left == 0);
}

static void note_status(struct run *run, const struct reply *reply)
{
    /* The executor's last resort for a command that has ignored the room for its reply. */
    CHECK(reply->status != KV_ERR_OUTCOME_UNKNOWN);
    if (reply_lacks_memory(reply)) {
        run_reached(run, reply->status == KV_ERR_FULL ? EVENT_OUT_OF_MEMORY : EVENT_MUST_EVICT);
    } else if (reply->status == KV_ERR_REPLY_TOO_LARGE) {
        run_reached(run, EVENT_REPLY_TOO_LARGE);
    } else if (reply->status == KV_ERR_TOO_MUCH_WORK) {
        run_reached(run, EVENT_TOO_MUCH_WORK);
    } else if (reply->status == KV_ERR_VALUE_TOO_LARGE) {
        run_reached(run, EVENT_VALUE_TOO_LARGE);
    } else if (reply->status == KV_ERR_SESSION_UNKNOWN) {
        run_reached(run, EVENT_SESSION_LOST);
    }
}

static bool check_etcd(struct run *run, const struct command *call, const struct reply *reply)
{
    check_value(reply);
    const enum etcd_error error = etcd_reply_decode(reply->data).error;
    if (error == ETCD_OK) {
        run_succeeded(run, call_row(call->number)->name);
    } else if (error == ETCD_ERR_RESPONSE_TOO_LARGE) {
        run_reached(run, EVENT_ETCD_TOO_LARGE);
    }
    return error == ETCD_OK;
}

/* Returns whether a command that is no batch has succeeded. */
static bool check_one(struct run *run, const struct command *command, const struct reply *reply)
{
    note_status(run, reply);
    if (reply->status != 0) {
        return false;
    }
    run_succeeded(run, operation_name(command->operation));
    if (reply->more && !operation_is_write(command->operation)) {
        run_reached(run, EVENT_PAGE_FULL);
    }
    if (reply->has_loans) {
        run_reached(run, EVENT_ELEMENT_LOAN);
    }
    if (reply->is_continued) {
        return true; /* streamed.c checks what the client gets. */
    }
    if (reply->is_loan) {
        struct loan loan;
        CHECK(loan_decode(reply->data, &loan) || command->operation == OPERATION_JOIN);
        run_reached(run, EVENT_LOAN);
    } else if (command_is_internal(command)) {
        return check_etcd(run, command, reply);
    } else if (command_is_call(command->operation)) {
        check_value(reply);
        return reply->data.data[0] != VALUE_ERROR;
    }
    return true;
}

static bool exceeds_budget(const struct reply *reply)
{
    return reply->status == KV_ERR_TOO_MUCH_WORK || reply_lacks_memory(reply);
}

static bool has_replies(const struct command *command, const struct reply *reply)
{
    return command->commands.size > 0 && command->session == 0 && reply->status == 0 &&
           !reply->is_continued && (command->options & OPTION_CONTINUED) == 0 &&
           command->budget.replies != REPLIES_DISCARDED;
}

bool check_reply(struct run *run, const struct command *command, const struct reply *reply,
                 size_t room)
{
    CHECK(reply->data.size <= room || command->budget.replies == REPLIES_STREAMED);
    const bool is_success = check_one(run, command, reply);
    const bool is_all_or_nothing = command->budget.weight_max != 0 &&
                                   command->operation == OPERATION_BATCH &&
                                   (command->options & OPTION_PARTLY) == 0;
    if (is_all_or_nothing && exceeds_budget(reply)) {
        run_reached(run, EVENT_UNDONE);
    }
    if (!has_replies(command, reply)) {
        return is_success;
    }
    bool has_written = false;
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    struct reader replies = reader_of(reply->data);
    for (uint64_t i = 0; i < reply->count; i++) {
        struct command one;
        struct reply its_reply;
        CHECK(command_next(&commands, &one));
        CHECK(reply_decode(reader_sized(&replies), &its_reply) == 0);
        CHECK(!is_all_or_nothing || !exceeds_budget(&its_reply));
        /* No transaction removes data that a limit kept it from returning. */
        CHECK(!is_all_or_nothing || command->budget.work_max == 0 ||
              its_reply.status != KV_ERR_REPLY_TOO_LARGE);
        has_written |= check_one(run, &one, &its_reply) && operation_is_write(one.operation);
    }
    CHECK(reader_finished(&replies));
    if (!command_iterator_is_done(&commands)) {
        CHECK((command->options & OPTION_PARTLY) != 0);
        run_reached(run, EVENT_ENDED_EARLY);
    }
    if (reply->data.size == room) {
        run_reached(run, EVENT_REPLY_FILLS_ROOM);
    }
    return has_written;
}

/* ---- two replicas ---- */

/* The memory of a collection, which STAT reports, depends on the shape of its tree. */
static void check_same_one(const struct reply *a, const struct reply *b)
{
    CHECK(a->status == b->status && a->revision == b->revision && a->more == b->more);
    CHECK(a->count == b->count || a->data.size == KEY_STAT_SIZE);
    CHECK(a->is_loan == b->is_loan && a->has_loans == b->has_loans &&
          slice_equal(a->data, b->data));
}

void check_same_reply(const struct command *command, const struct reply *a, const struct reply *b)
{
    CHECK(a->status == b->status && a->data.size == b->data.size);
    if (a->is_continued) {
        CHECK(b->is_continued && a->count == b->count); /* Only one may have a continuation. */
        return;
    }
    if (slice_equal(a->data, b->data)) {
        check_same_one(a, b);
        return;
    }
    CHECK(has_replies(command, a) || command->operation == OPERATION_JOIN);
    struct reader of_a = reader_of(a->data);
    struct reader of_b = reader_of(b->data);
    while (of_a.left > 0) {
        struct reply one;
        struct reply other;
        CHECK(reply_decode(reader_sized(&of_a), &one) == 0);
        CHECK(reply_decode(reader_sized(&of_b), &other) == 0);
        check_same_one(&one, &other);
    }
}
