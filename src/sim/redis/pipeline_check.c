/*
 * Checks the replies to a pipeline, which arrive in the order of its requests.
 *
 * If a request is in the log, its reply must be the result of that entry. A read that is not in the
 * log may see any state that is at least as new as both of these: the highest index known to be
 * committed when the read was sent, and the highest index that an earlier reply in the pipeline has
 * proven to be committed.
 */
#include "base/number.h"
#include "sim/checks/reference_log.h"
#include "sim/redis/pipeline.h"
#include "sim/redis/replies.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>

/* ---- correct replies ---- */

static void fail(const struct operation_note *note, const char *property, const char *why)
{
    simulation_fail(note->pipeline->simulation, property,
                    "operation %" PRIu64
                    " of client %zu, %s of key %zu, returned %s, count %" PRIu64
                    "; sent at %" PRIu64 ", logged at %" PRIu64 ": %s",
                    note->number, note->actor + 1, operation_name(note->operation), note->key,
                    kvapp_err_name(note->status), note->count, note->index_min, note->logged, why);
}

/* Checks the reply to a request that is in the log. */
static void check_logged(struct operation_note *note)
{
    struct redis_pipeline *pipeline = note->pipeline;
    const struct reply *result = &note->result;
    bool same = note->status == result->status && note->count == result->count &&
                slice_equal(note->data, result->data);
    if (note->skipped) {
        fail(note, "linearizability", "its transaction was not executed");
    } else if (note->logged <= note->index_min || note->logged < pipeline->newest) {
        fail(note, "linearizability",
             "the reply comes from an index that is too old or not committed");
    } else if (!same) {
        fail(note, "linearizability", "the reply is not the result of applying the entry");
    } else {
        pipeline->newest = note->logged;
        linearizable_log_note_committed(pipeline->simulation, note->logged);
    }
}

static bool matches_version(const struct operation_note *note, const struct version *version)
{
    bool present = version != NULL && version->present;
    return present ? note->status == 0 && slice_equal(version->value, note->data)
                   : note->status == KV_ERR_NOT_FOUND;
}

/* Checks the reply to a read that is not in the log. */
static void check_read(struct operation_note *note)
{
    struct simulation *simulation = note->pipeline->simulation;
    struct slice key = workload_key(simulation->workload, note->key);
    uint64_t from =
        note->pipeline->newest > note->index_min ? note->pipeline->newest : note->index_min;
    uint64_t until = from - 1;
    const struct version *found = NULL;
    bool fits = false;
    do {
        const struct version *version = model_at(
            simulation->reference_log->model, workload_database(note->key), key, until + 1, &until);
        if (matches_version(note, version)) {
            fits = true;
            found = version;
        }
    } while (until < simulation->reference_log->committed_count);
    if (!fits) {
        fail(note, "linearizability", "the key never had this value since the request was sent");
    } else if (found != NULL && found->present) {
        clocks_check_read(simulation->clocks, &note->sent_at, key, found, true);
    }
}

static void check_reply(struct operation_note *note)
{
    if (note->logged != 0) {
        check_logged(note);
    } else if (operation_is_write(note->operation)) {
        fail(note, "durability", "no committed entry contains it");
    } else {
        check_read(note);
    }
}

/* ---- one reply ---- */

static const struct {
    const char *word;
    int status;
} errors[] = {
    {"UNKNOWN", KV_ERR_OUTCOME_UNKNOWN}, {"CLUSTERDOWN", KV_ERR_NO_LEADER},
    {"TRYAGAIN", KV_ERR_BUSY},           {"OOM", KV_ERR_FULL},
    {"LOADING", KV_ERR_STOPPED},         {"READONLY", KV_ERR_NOT_LEADER},
    {"MOVED", KV_ERR_NOT_LEADER},        {"EXECABORT", KV_ERR_CONDITION},
};

/* Returns why a transaction was refused, or the error itself if it is another one. */
static struct redis_reply reason_of(const struct redis_reply *error)
{
    const struct slice abort = slice_of_string("EXECABORT Transaction discarded because of: ");
    struct redis_reply reason = *error;
    if (slice_has_prefix(reason.text, abort)) {
        reason.text = slice_after(reason.text, abort.size);
    }
    return reason;
}

/* Returns the KV_ERR_* for an error, or 0 if a server may not send this error. */
static int status_of(struct redis_pipeline *pipeline, const struct redis_reply *error)
{
    struct simulation *simulation = pipeline->simulation;
    const struct redis_reply reason = reason_of(error);
    const struct redis_reply *value = &reason;
    pipeline->trouble = true;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (!redis_reply_starts_with(value, errors[i].word)) {
            continue;
        }
        if (redis_reply_starts_with(value, "CLUSTERDOWN")) {
            simulation_reached(simulation, REACHED_CLUSTERDOWN);
        } else if (redis_reply_starts_with(value, "MOVED")) {
            struct slice text = value->text;
            size_t at = text.size;
            while (at > 0 && text.data[at - 1] != ' ') {
                at--;
            }
            size_t size = text.size - at < sizeof pipeline->moved ? text.size - at : 0;
            memcpy(pipeline->moved, text.data + at, size);
            pipeline->moved[size] = '\0';
        } else if (redis_reply_starts_with(value, "UNKNOWN the leader was lost")) {
            simulation_reached(simulation, REACHED_LINK_LOST);
        }
        pipeline->error = pipeline->error != 0 ? pipeline->error : errors[i].status;
        return errors[i].status;
    }
    simulation_fail(simulation, "redis", "a client gets an unexpected error: %.*s",
                    SLICE_ARGS(value->text));
    return 0;
}

static void end_with(struct operation_note *note, int status)
{
    bool unknown = status == KV_ERR_OUTCOME_UNKNOWN && operation_is_write(note->operation);
    workload_end(note->pipeline->simulation->workload, note,
                 unknown ? OUTCOME_UNKNOWN : OUTCOME_NOT, status);
    if (!unknown && note->applied != 0 && operation_is_write(note->operation)) {
        fail(note, "exactly-once", "the client was told that it failed, but it was applied");
    }
}

/* Ends the next request with this reply, and checks it. Returns false if the reply has a wrong form
 * for the request. */
static bool end_note(struct redis_pipeline *pipeline, const struct redis_reply *value)
{
    struct operation_note *note = pipeline->notes[pipeline->notes_ended++];
    int status = 0;
    if (value->kind == '-') {
        status = status_of(pipeline, value);
        end_with(note, status);
        return status != KV_ERR_CONDITION;
    }
    if (!redis_pipeline_read_reply(note, value, &status)) {
        return false;
    }
    workload_end(pipeline->simulation->workload, note, OUTCOME_OK, status);
    check_reply(note);
    return true;
}

/* ---- transactions ---- */

static bool end_refused(struct redis_pipeline *pipeline, const struct redis_reply *value)
{
    int status = value->kind == '-' ? status_of(pipeline, value) : KV_ERR_CONDITION;
    bool aborted = pipeline->queue_failed || pipeline->watch_failed;
    if (value->kind == '-' && (status == KV_ERR_CONDITION) != aborted) {
        return false;
    }
    if (value->kind != '-') {
        simulation_reached(pipeline->simulation, REACHED_WATCH_CONFLICT);
    }
    for (size_t i = 0; i < pipeline->within; i++) {
        end_with(pipeline->notes[pipeline->notes_ended++], status);
    }
    return true;
}

/* Checks the replies in EXEC's array, once all have arrived. Returns 0, KV_ERR_INCOMPLETE or
 * KV_ERR_MALFORMED. */
static int check_executed(struct redis_pipeline *pipeline, struct slice bytes, size_t *ret_used)
{
    struct redis_reply value;
    size_t used = 0;
    for (int pass = 0; pass < 2; pass++) {
        used = *ret_used;
        for (size_t i = 0; i < pipeline->within; i++) {
            int err = redis_reply_next(bytes, &value, &used);
            if (err == 0 && pass == 1 && (value.kind == '-' || !end_note(pipeline, &value))) {
                err = KV_ERR_MALFORMED;
            }
            if (err != 0) {
                return err;
            }
        }
    }
    simulation_reached(pipeline->simulation, REACHED_EXECUTED);
    *ret_used = used;
    return 0;
}

/* Checks the reply to EXEC. A transaction is executed completely or not at all, and never if its
 * WATCH or one of its requests has failed. */
static int check_exec(struct redis_pipeline *pipeline, struct slice bytes,
                      const struct redis_reply *value, size_t *ret_used)
{
    bool guarded = pipeline->watched != KEYS_ALL && !pipeline->watch_failed;
    bool refused = value->kind == '-' || (value->kind == '*' && value->null && guarded);
    if (refused) {
        return end_refused(pipeline, value) ? 0 : KV_ERR_MALFORMED;
    }
    if (value->kind != '*' || value->null || (size_t)value->number != pipeline->within ||
        pipeline->queue_failed || pipeline->watch_failed || pipeline->exec_missing) {
        return KV_ERR_MALFORMED;
    }
    return check_executed(pipeline, bytes, ret_used);
}

/* ---- all replies ---- */

static bool check_word(struct redis_pipeline *pipeline, const struct redis_reply *value,
                       const char *word)
{
    return value->kind == '+' ? redis_reply_starts_with(value, word)
                              : value->kind == '-' && status_of(pipeline, value) != 0;
}

/* Checks a GET and a script in a transaction: the script must return the number that GET returned
 * plus one, or an error. */
static int check_both(struct slice bytes, struct redis_reply *ret_number, size_t *ret_used)
{
    struct redis_reply found;
    int64_t before = 0;
    int err = redis_reply_next(bytes, &found, ret_used);
    err = err != 0 ? err : redis_reply_next(bytes, ret_number, ret_used);
    if (err == 0 && !found.null && !number_parse(found.text, &before)) {
        err = KV_ERR_MALFORMED;
    }
    const bool is_wrong = ret_number->kind != '-' && ret_number->number != before + 1;
    return err == 0 && is_wrong ? KV_ERR_MALFORMED : err;
}

/* Checks the reply to a script. Returns the same as redis_reply_decode. */
static int check_script(struct redis_pipeline *pipeline, struct slice bytes,
                        struct redis_reply value, size_t *ret_used)
{
    int err = value.kind == '*' ? check_both(bytes, &value, ret_used) : 0;
    if (err == 0 && value.kind == '-' && pipeline->may_lack_function &&
        slice_equal(value.text, slice_of_string("ERR Function not found"))) {
        pipeline->scripts->refused++;
        return 0;
    }
    if (err == 0 && value.kind == '-') {
        const int status = status_of(pipeline, &value);
        pipeline->scripts->refused += status != KV_ERR_OUTCOME_UNKNOWN;
        return status != 0 ? 0 : KV_ERR_MALFORMED;
    }
    if (err == 0) {
        redis_scripts_answered(pipeline, value.number);
        err = value.kind == ':' ? 0 : KV_ERR_MALFORMED;
    }
    return err;
}

/* Checks the next reply. Returns the same as redis_reply_decode. */
static int check_next(struct redis_pipeline *pipeline, struct slice bytes, size_t *ret_used)
{
    struct redis_reply value;
    int err = redis_reply_decode(bytes, &value, ret_used);
    if (err != 0) {
        return err;
    }
    bool fits = true;
    switch (pipeline->answers[pipeline->answered]) {
    case ANSWER_NOTE:
        fits = end_note(pipeline, &value);
        break;
    case ANSWER_WATCH:
        fits = check_word(pipeline, &value, "OK");
        pipeline->watch_failed = value.kind == '-';
        break;
    case ANSWER_SELECT:
    case ANSWER_MULTI:
        fits = value.kind == '+' && redis_reply_starts_with(&value, "OK");
        break;
    case ANSWER_INFO:
        fits = value.kind == '$';
        break;
    case ANSWER_QUEUED:
        fits = check_word(pipeline, &value, "QUEUED");
        pipeline->queue_failed = pipeline->queue_failed || value.kind == '-';
        break;
    case ANSWER_LIBRARY:
        fits = value.kind == '$' || (value.kind == '-' && status_of(pipeline, &value) != 0);
        if (value.kind == '$') {
            pipeline->scripts->has_library = true;
            pipeline->may_lack_function = false;
        }
        break;
    case ANSWER_SCRIPT:
        err = check_script(pipeline, bytes, value, ret_used);
        break;
    case ANSWER_EXEC:
        err = check_exec(pipeline, bytes, &value, ret_used);
        break;
    }
    return fits ? err : KV_ERR_MALFORMED;
}

bool redis_pipeline_check_replies(struct redis_pipeline *pipeline, struct slice bytes,
                                  size_t *ret_used)
{
    size_t used = 0;
    int err = 0;
    while (err == 0 && used < bytes.size && !simulation_failed(pipeline->simulation)) {
        size_t size = 0;
        err = redis_pipeline_is_done(pipeline)
                  ? KV_ERR_MALFORMED
                  : check_next(pipeline, slice_after(bytes, used), &size);
        if (err == 0) {
            used += size;
            pipeline->answered++;
        }
    }
    *ret_used = used;
    return err == 0 || err == KV_ERR_INCOMPLETE;
}

bool redis_pipeline_is_done(const struct redis_pipeline *pipeline)
{
    return pipeline->answered == pipeline->answer_count;
}

void redis_pipeline_lose_connection(struct redis_pipeline *pipeline, size_t sent)
{
    /* If the connection was lost during the pause, the requests after it were not sent. */
    size_t first = pipeline->first_size < pipeline->request.size ? 0 : pipeline->count;
    bool all = sent >= pipeline->request.size || sent > pipeline->first_size;
    while (pipeline->notes_ended < pipeline->count) {
        bool may_be = sent > 0 && (all || pipeline->notes_ended < first);
        end_with(pipeline->notes[pipeline->notes_ended++],
                 may_be ? KV_ERR_OUTCOME_UNKNOWN : KV_ERR_CONNECTION);
    }
    pipeline->answered = pipeline->answer_count;
}
