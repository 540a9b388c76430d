#include "sim/redis/pipeline.h"

#include "base/assert.h"
#include "base/memory.h"
#include "redis/state/resp/resp_write.h"
#include "sim/checks/reference_log.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    VALUE_SIZE_USUAL = 64,
    VALUE_SIZE_LARGE = 4096,
    MARK_SIZE = 32,
    OTHER_DATABASE_PERCENT = 25,
};

static const char mark_prefix[] = "mark-";

/* ---- requests ---- */

static void put(struct redis_pipeline *pipeline, const struct slice *words, size_t count)
{
    const struct resp_writer writer = {.out = &pipeline->request, .version = 2};
    resp_array(&writer, count);
    for (size_t i = 0; i < count; i++) {
        resp_bulk(&writer, words[i]);
    }
}

void redis_pipeline_add(struct redis_pipeline *pipeline, const struct slice *words, size_t count,
                        enum answer_kind kind)
{
    put(pipeline, words, count);
    pipeline->answers[pipeline->answer_count++] = kind;
}

void redis_pipeline_add_word(struct redis_pipeline *pipeline, const char *word,
                             enum answer_kind kind)
{
    const struct slice words[] = {slice_of_string(word)};
    redis_pipeline_add(pipeline, words, 1, kind);
}

void redis_pipeline_end_batch(struct redis_pipeline *pipeline)
{
    const struct slice words[] = {slice_of_string("INFO"), slice_of_string("nothing")};
    redis_pipeline_add(pipeline, words, 2, ANSWER_INFO);
}

static void want(struct redis_pipeline *pipeline, struct operation_note *note,
                 const struct command *command)
{
    CHECK(pipeline->command_count < PIPELINE_COMMANDS_MAX);
    struct wanted *wanted = &pipeline->commands[pipeline->command_count++];
    struct command logged = *command;
    logged.database = pipeline->database;
    wanted->note = note;
    wanted->is_guard = command->operation == OPERATION_GUARD;
    wanted->offset = pipeline->bytes.size;
    command_encode(&logged, &pipeline->bytes);
    wanted->size = pipeline->bytes.size - wanted->offset;
}

void redis_pipeline_want(struct redis_pipeline *pipeline, const struct command *command)
{
    want(pipeline, NULL, command);
}

static void draw_put(struct simulation *simulation, struct operation_note *note)
{
    note->operation = OPERATION_PUT;
    if (simulation_chance(simulation, 30)) {
        note->expiry = (struct expiry){
            .kind = EXPIRY_AFTER,
            .ms = (int64_t)simulation_draw_wide(simulation, 2, 8000),
        };
    }
    if (simulation_chance(simulation, 20)) {
        note->options = OPTION_ABSENT;
    }
    if (note->key < KEY_COUNTERS) {
        uint64_t max = simulation_chance(simulation, 5) ? VALUE_SIZE_LARGE : VALUE_SIZE_USUAL;
        note->value_size = simulation_draw(simulation, VALUE_HEADER, max);
    }
}

static void draw_request(const struct redis_pipeline *pipeline, struct operation_note *note)
{
    struct simulation *simulation = pipeline->simulation;
    /* Only the first database has the keys of the other clients. */
    uint64_t kind = simulation_draw(simulation, pipeline->database == 0 ? 0 : 3, 4);
    if (kind < 3) {
        note->key = simulation_draw(simulation, 0, simulation->workload->key_count - 1);
    } else {
        note->key = (kind == 3 ? KEY_COUNTERS : KEY_LOGS) + (size_t)pipeline->database;
    }
    bool makes = kind >= 3 && simulation_chance(simulation, 50);
    uint64_t drawn = simulation_draw(simulation, 0, 99);
    if (makes) {
        note->operation = kind == 3 ? OPERATION_ADD : OPERATION_APPEND;
    } else if (drawn < 50) {
        note->operation = OPERATION_GET;
    } else if (drawn < 85) {
        draw_put(simulation, note);
    } else {
        note->operation = OPERATION_DELETE;
    }
}

/* Makes the value for SET or APPEND. */
static void make_value(const struct operation_note *note, struct buf *value)
{
    if (workload_is_log(note->key)) {
        workload_put_piece(value, note->number);
    } else if (workload_is_counter(note->key)) {
        char text[24];
        (void)snprintf(text, sizeof text, "%" PRIu64, note->number);
        buf_append_slice(value, slice_of_string(text));
    } else {
        workload_fill(value, note->number, note->value_size);
    }
}

static void put_set(struct redis_pipeline *pipeline, struct operation_note *note, struct slice key)
{
    struct buf value = {0};
    char ms[24];
    struct slice words[6] = {slice_of_string("SET"), key};
    size_t count = 3;
    make_value(note, &value);
    words[2] = buf_slice(&value);
    if (note->expiry.kind != EXPIRY_NEVER) {
        (void)snprintf(ms, sizeof ms, "%" PRId64, note->expiry.ms);
        words[count++] = slice_of_string("PX");
        words[count++] = slice_of_string(ms);
    }
    if (note->options != 0) {
        words[count++] = slice_of_string("NX");
    }
    put(pipeline, words, count);
    const struct command command = {
        .operation = OPERATION_PUT,
        .key = key,
        .value = words[2],
        .expiry = note->expiry,
        .options = note->options,
    };
    want(pipeline, note, &command);
    buf_done(&value);
}

/* Adds a DEL. Its second key does not exist, and identifies the request in the log. */
static void put_delete(struct redis_pipeline *pipeline, struct operation_note *note,
                       struct slice key)
{
    char mark[MARK_SIZE];
    (void)snprintf(mark, sizeof mark, "%s%" PRIu64, mark_prefix, note->number);
    const struct slice words[] = {slice_of_string("DEL"), key, slice_of_string(mark)};
    put(pipeline, words, 3);
    struct command command = {.operation = OPERATION_DELETE, .key = key};
    want(pipeline, note, &command);
    command.key = words[2];
    want(pipeline, NULL, &command);
}

static void put_note(struct redis_pipeline *pipeline, struct operation_note *note)
{
    struct slice key = workload_key(pipeline->simulation->workload, note->key);
    struct command command = {.operation = note->operation, .key = key};
    struct buf value = {0};
    char number[24];
    struct slice words[3] = {{0}, key};
    pipeline->notes[pipeline->count++] = note;
    switch (note->operation) {
    case OPERATION_PUT:
        put_set(pipeline, note, key);
        return;
    case OPERATION_DELETE:
        put_delete(pipeline, note, key);
        return;
    case OPERATION_ADD:
        (void)snprintf(number, sizeof number, "%" PRIu64, note->number);
        command.number = (int64_t)note->number;
        words[0] = slice_of_string("INCRBY");
        words[2] = slice_of_string(number);
        break;
    case OPERATION_APPEND:
        make_value(note, &value);
        command.value = buf_slice(&value);
        words[0] = slice_of_string("APPEND");
        words[2] = command.value;
        break;
    default:
        words[0] = slice_of_string("GET");
        break;
    }
    put(pipeline, words, note->operation == OPERATION_GET ? 2 : 3);
    want(pipeline, note, &command);
    buf_done(&value);
}

bool redis_pipeline_read_reply(struct operation_note *note, const struct redis_reply *value,
                               int *status)
{
    *status = 0;
    switch (note->operation) {
    case OPERATION_GET:
        note->data = arena_copy(&note->pipeline->simulation->arena, value->text);
        *status = value->null ? KV_ERR_NOT_FOUND : 0;
        return value->kind == '$';
    case OPERATION_PUT:
        *status = value->null ? KV_ERR_CONDITION : 0;
        return value->null ? value->kind == '$' && note->options != 0
                           : value->kind == '+' && redis_reply_starts_with(value, "OK");
    case OPERATION_DELETE:
        note->count = (uint64_t)value->number;
        *status = value->number == 0 ? KV_ERR_NOT_FOUND : 0;
        return value->kind == ':';
    default:
        note->count = (uint64_t)value->number;
        return value->kind == ':';
    }
}

static void put_any(struct redis_pipeline *pipeline, size_t actor)
{
    struct operation_note *note = workload_note(pipeline->simulation->workload, actor);
    note->redis = true;
    note->pipeline = pipeline;
    draw_request(pipeline, note);
    put_note(pipeline, note);
}

static void put_plain(struct redis_pipeline *pipeline, size_t actor)
{
    put_any(pipeline, actor);
    pipeline->answers[pipeline->answer_count++] = ANSWER_NOTE;
}

static void put_transaction(struct redis_pipeline *pipeline, size_t actor)
{
    struct simulation *simulation = pipeline->simulation;
    size_t count = simulation_draw(simulation, 1, 3);
    redis_pipeline_end_batch(pipeline);
    redis_pipeline_add_word(pipeline, "MULTI", ANSWER_MULTI);
    pipeline->exec_begin = pipeline->command_count;
    if (pipeline->watched != KEYS_ALL) {
        const struct command guard = {
            .operation = OPERATION_GUARD,
            .has_expected = true,
            .number = 1,
            .key = workload_key(simulation->workload, pipeline->watched),
        };
        pipeline->guard_place = pipeline->command_count;
        want(pipeline, NULL, &guard);
    }
    for (size_t i = 0; i < count; i++) {
        put_any(pipeline, actor);
        pipeline->answers[pipeline->answer_count++] = ANSWER_QUEUED;
    }
    pipeline->exec_end = pipeline->command_count;
    pipeline->within = count;
    redis_pipeline_add_word(pipeline, "EXEC", ANSWER_EXEC);
    redis_pipeline_end_batch(pipeline);
}

struct redis_pipeline *redis_pipeline_new(struct simulation *simulation,
                                          struct redis_scripts *scripts, size_t actor)
{
    struct redis_pipeline *pipeline = memory_new(1, sizeof *pipeline);
    pipeline->simulation = simulation;
    pipeline->scripts = scripts;
    pipeline->watched = KEYS_ALL;
    pipeline->guard_place = SIZE_MAX;
    pipeline->exec_begin = SIZE_MAX;
    pipeline->index_min = simulation->workload->known_committed;
    pipeline->database = simulation_chance(simulation, OTHER_DATABASE_PERCENT) ? 1 : 0;
    const struct slice select[] = {slice_of_string("SELECT"),
                                   slice_of_string(pipeline->database == 0 ? "0" : "1")};
    redis_pipeline_add(pipeline, select, 2, ANSWER_SELECT);
    bool multi = simulation_chance(simulation, 30);
    if (multi && simulation_chance(simulation, 60)) {
        pipeline->watched =
            pipeline->database == 0
                ? simulation_draw(simulation, 0, simulation->workload->key_count - 1)
                : KEY_COUNTERS + 1;
        const struct slice words[] = {slice_of_string("WATCH"),
                                      workload_key(simulation->workload, pipeline->watched)};
        redis_pipeline_add(pipeline, words, 2, ANSWER_WATCH);
        pipeline->first_size = simulation_chance(simulation, 50) ? pipeline->request.size : 0;
    }
    size_t count = simulation_draw(simulation, multi ? 0 : 1, multi ? 1 : 3);
    for (size_t i = 0; i < count; i++) {
        put_plain(pipeline, actor);
    }
    if (multi) {
        put_transaction(pipeline, actor);
    }
    if (multi && simulation_chance(simulation, 20)) {
        put_plain(pipeline, actor);
    }
    redis_scripts_add(pipeline);
    if (pipeline->first_size == 0) {
        pipeline->first_size = pipeline->request.size;
    }
    return pipeline;
}

void redis_pipeline_free(struct redis_pipeline *pipeline)
{
    buf_done(&pipeline->request);
    buf_done(&pipeline->bytes);
    free(pipeline);
}

/* ---- in the log ---- */

/* Returns the request that a command in the log belongs to, or NULL. */
static struct operation_note *note_of(const struct workload *workload,
                                      const struct command *command)
{
    uint64_t number = 0;
    struct slice mark = slice_of_string(mark_prefix);
    if (command->operation == OPERATION_ADD) {
        number = (uint64_t)command->number;
    } else if (command->operation == OPERATION_PUT || command->operation == OPERATION_APPEND) {
        number = workload_writer(workload, command->value);
        number = number == 0 ? workload_number(command->value) : number;
        number = number == 0 ? workload_piece(command->value) : number;
    } else if (command->operation == OPERATION_DELETE && slice_has_prefix(command->key, mark)) {
        number = workload_number(slice_after(command->key, mark.size));
    } else {
        number = redis_scripts_loaded(command);
    }
    if (number == 0 || number > workload->note_count) {
        return NULL;
    }
    struct operation_note *note = workload->notes[number - 1];
    return note->redis ? note : NULL;
}

/* Returns the position of the command in the pipeline's commands. */
static size_t place_of(const struct redis_pipeline *pipeline, const struct operation_note *note,
                       const struct command *command)
{
    size_t place = 0;
    if (command->operation == OPERATION_CALL) {
        return pipeline->command_count - 1; /* a FUNCTION LOAD */
    }
    while (pipeline->commands[place].note != note) {
        place++;
    }
    return place + (command->operation == OPERATION_DELETE);
}

static bool fits(const struct redis_pipeline *pipeline, const struct wanted *wanted,
                 struct slice bytes)
{
    struct slice as = slice_of(pipeline->bytes.data + wanted->offset, wanted->size);
    struct command command;
    struct command guard;
    CHECK(command_decode(bytes, &command) == 0);
    if (!wanted->is_guard) {
        return slice_equal(as, bytes);
    }
    CHECK(command_decode(as, &guard) == 0);
    return command.operation == OPERATION_GUARD && slice_equal(command.key, guard.key) &&
           command.has_expected;
}

/* Checks the revision in a guard. The key must have had it at some time between WATCH and the
 * transaction. A server also aborts for an absent key that has appeared, or may have in a snapshot.
 */
static bool was_revision(const struct redis_pipeline *pipeline, uint64_t to, uint64_t revision)
{
    struct slice key = workload_key(pipeline->simulation->workload, pipeline->watched);
    const uint64_t watched = revision == REVISION_APPEARED ? 0 : revision;
    uint64_t until = pipeline->index_min - 1;
    do {
        const struct version *version = model_at(pipeline->simulation->reference_log->model,
                                                 pipeline->database, key, until + 1, &until);
        if ((version != NULL && version->present ? version->index : 0) == watched) {
            return true;
        }
    } while (until < to);
    return false;
}

static void fail(const struct operation_note *note, const char *why)
{
    simulation_fail(note->pipeline->simulation, "exactly-once",
                    "operation %" PRIu64 " of client %zu, %s of key %zu, logged at %" PRIu64
                    "; sent at %" PRIu64 ", returned %s, count %" PRIu64 ": %s",
                    note->number, note->actor + 1, operation_name(note->operation), note->key,
                    note->logged, note->index_min, kvapp_err_name(note->status), note->count, why);
}

static void log_note(struct operation_note *note, uint64_t index, const struct reply *reply,
                     bool skipped)
{
    bool writes = operation_is_write(note->operation);
    if (note->logged != 0) {
        fail(note, "it is in the log twice");
        return;
    }
    note->logged = index;
    note->skipped = skipped;
    note->result = *reply;
    note->result.data = arena_copy(&note->pipeline->simulation->arena, reply->data);
    if (skipped) {
        return;
    }
    note->applied = index;
    if (writes && note->outcome == OUTCOME_NOT) {
        fail(note, "it is applied, although its client was told that it failed");
    }
}

/* The state of comparing an entry with the pipeline's commands. */
struct matching {
    struct redis_pipeline *pipeline;
    uint64_t index;
    size_t place;     /* the next position in the pipeline's commands */
    bool has_begun;   /* Commands of the entry were compared before. */
    bool guarded;     /* the entry contains the guard */
    uint64_t skipped; /* how many of the next commands the guard skips */
};

/*
 * Compares the next command of the entry. Returns false if it does not belong there. If WATCH or
 * one of the requests has failed, the log contains no part of the transaction; otherwise it must
 * contain the guard, too.
 */
static bool match(struct matching *matching, struct slice bytes, const struct reply *reply)
{
    struct redis_pipeline *pipeline = matching->pipeline;
    struct command command;
    CHECK(command_decode(bytes, &command) == 0);
    const struct wanted *wanted = &pipeline->commands[matching->place];
    const bool lacks_guard = matching->place < pipeline->command_count && wanted->is_guard &&
                             command.operation != OPERATION_GUARD;
    /* A transaction has an entry of its own. If the entry also has the requests around it, the
     * transaction was refused. */
    if (lacks_guard || (matching->has_begun && matching->place == pipeline->exec_begin)) {
        pipeline->exec_missing = true;
        matching->place = pipeline->exec_end;
        wanted = &pipeline->commands[matching->place];
    }
    bool inside = pipeline->guard_place != SIZE_MAX && matching->place > pipeline->guard_place &&
                  matching->place < pipeline->exec_end;
    if (inside && !matching->guarded) {
        return false;
    }
    /* A server adds this option, which a native client's translation lacks. */
    struct buf plain = {0};
    if ((command.options & OPTION_LARGE) != 0) {
        command.options &= ~(uint32_t)OPTION_LARGE;
        command_encode(&command, &plain);
        bytes = buf_slice(&plain);
    }
    const bool is_wanted =
        matching->place < pipeline->command_count && fits(pipeline, wanted, bytes);
    buf_done(&plain);
    if (!is_wanted) {
        return false;
    }
    matching->place++;
    matching->has_begun = true;
    bool skipped = matching->skipped > 0;
    matching->skipped -= skipped;
    if (wanted->is_guard) {
        matching->guarded = true;
        matching->skipped = reply->status == 0 ? 0 : (uint64_t)command.number;
        return was_revision(pipeline, matching->index - 1, command.expected_revision);
    }
    if (wanted->note != NULL) {
        log_note(wanted->note, matching->index, reply, skipped);
    }
    return true;
}

/* Returns the position in the pipeline of a batch's first command. `place` is the position of the
 * batch's command number `nth`, counted from 0. */
static size_t first_place(const struct redis_pipeline *pipeline, const struct command *batch,
                          size_t nth, size_t place)
{
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    bool has_guard = false;
    for (size_t i = 0; i < nth; i++) {
        struct command command;
        CHECK(command_next(&commands, &command));
        has_guard = has_guard || command.operation == OPERATION_GUARD;
    }
    size_t begin = pipeline->exec_begin;
    if (!has_guard && begin != SIZE_MAX && place >= pipeline->exec_end) {
        size_t missing = pipeline->exec_end - begin;
        nth += place - pipeline->exec_end < nth ? missing : 0;
    }
    return place >= nth ? place - nth : SIZE_MAX;
}

static bool match_batch(struct workload *workload, struct matching *matching,
                        const struct command *batch, const struct model_reply *reply)
{
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    struct command command;
    struct operation_note *note = NULL;
    size_t nth = 0;
    for (; note == NULL && command_next(&commands, &command); nth++) {
        note = note_of(workload, &command);
    }
    if (note == NULL) {
        return false;
    }
    matching->pipeline = note->pipeline;
    matching->place =
        first_place(note->pipeline, batch, nth - 1, place_of(note->pipeline, note, &command));
    if (matching->place == SIZE_MAX) {
        return false;
    }
    commands = command_iterator_of_batch(batch->commands);
    struct reader replies = reader_of(reply->data);
    for (struct slice bytes; command_next_encoded(&commands, &bytes);) {
        struct reply one;
        CHECK(reply_decode(reader_sized(&replies), &one) == 0);
        if (!match(matching, bytes, &one)) {
            return false;
        }
    }
    return true;
}

bool redis_pipeline_applied(struct workload *workload, uint64_t index,
                            const struct command *command, const struct model_reply *reply)
{
    struct operation_note *note = note_of(workload, command);
    struct matching matching = {.index = index};
    bool matched = false;
    if (command->operation == OPERATION_BATCH) {
        matched = match_batch(workload, &matching, command, reply);
    } else if (note != NULL) {
        const struct reply alone = {.status = reply->status, .count = reply->count};
        struct buf bytes = {0};
        struct command sent = *command;
        sent.budget = (struct entry_budget){0}; /* The leader has added it. */
        command_encode(&sent, &bytes);
        matching.pipeline = note->pipeline;
        matching.place = place_of(note->pipeline, note, command);
        matched = match(&matching, buf_slice(&bytes), &alone);
        buf_done(&bytes);
    } else if (command->operation != OPERATION_ADD && command->operation != OPERATION_APPEND) {
        return false;
    }
    if (!matched) {
        simulation_fail(workload->simulation, "integrity",
                        "entry %" PRIu64 " is not what a Redis client sent", index);
    }
    return true;
}
