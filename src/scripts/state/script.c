#include "scripts/state/script.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/prefault.h"
#include "scripts/state/functions.h"
#include "scripts/state/script_cache.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/executor/fork_notes.h"
#include "store/kv/kv.h"

#include <stdio.h>
#include <stdlib.h>

enum { STEPS_PER_SCRIPT = 500 }; /* the cost of a script that does nothing */

/* ---- the header ---- */

/* Returns the part up to the next separator, and removes both. */
static struct slice cut(struct slice *text, uint8_t separator)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    const size_t size = end == NULL ? text->size : (size_t)(end - text->data);
    const struct slice part = slice_of(text->data, size);
    const size_t used = end == NULL ? size : size + 1;
    *text = slice_of(text->data + used, text->size - used);
    return part;
}

static bool fail(const struct resp_writer *writer, const char *what, struct slice part)
{
    if (writer != NULL) {
        resp_error(writer, "ERR %s: %.*s", what, SLICE_ARGS(part));
    }
    return false;
}

static bool read_flags(struct slice list, const struct resp_writer *writer,
                       struct script_header *header)
{
    bool is_more = list.size > 0;
    while (is_more) {
        const size_t before = list.size;
        const struct slice name = cut(&list, ',');
        is_more = name.size < before; /* There was a comma. */
        size_t i = 0;
        while (function_flag_name(i) != NULL &&
               !slice_equal(name, slice_of_string(function_flag_name(i)))) {
            i++;
        }
        if (function_flag_name(i) == NULL) {
            return fail(writer, "Unexpected flag in script shebang", name);
        }
        header->flags |= 1U << i;
    }
    return true;
}

bool script_header_read(struct slice text, const struct resp_writer *writer,
                        struct script_header *ret_header)
{
    static const char option[] = "flags=";
    *ret_header = (struct script_header){0};
    if (!slice_has_prefix(text, slice_of_string("#!"))) {
        return true;
    }
    if (memchr(text.data, '\n', text.size) == NULL) {
        if (writer != NULL) {
            resp_error(writer, "ERR Invalid script shebang");
        }
        return false;
    }
    struct slice line = cut(&text, '\n');
    ret_header->size = line.size;
    const struct slice engine = cut(&line, ' ');
    if (!slice_equal_string(engine, "#!lua")) {
        return fail(writer, "Unexpected engine in script shebang", engine);
    }
    while (line.size > 0) {
        struct slice part = cut(&line, ' ');
        if (part.size == 0) {
            continue;
        }
        if (!slice_has_prefix(part, slice_of_string(option))) {
            return fail(writer, "Unknown lua shebang option", part);
        }
        const size_t skipped = sizeof option - 1;
        if (!read_flags(slice_after(part, skipped), writer, ret_header)) {
            return false;
        }
    }
    return true;
}

/* ---- requests ---- */

bool script_translate(struct slice text, const struct slice *arguments, size_t count,
                      const struct script_caller *caller, const struct resp_writer *writer,
                      struct buf *out)
{
    int64_t keys = 0;
    if (!number_parse(arguments[0], &keys)) {
        return WITH_ERROR(false, writer, "%s",
                          caller->calls_function ? "ERR Bad number of keys provided"
                                                 : "ERR value is not an integer or out of range");
    }
    if (keys < 0 || keys > (int64_t)count - 1) {
        return WITH_ERROR(false, writer, "ERR Number of keys can't be %s",
                          keys < 0 ? "negative" : "greater than number of args");
    }
    const struct script_request request = {
        .version = (uint8_t)writer->version,
        .caller = *caller,
        .key_count = (uint32_t)keys,
        .text = text,
    };
    script_request_encode(&request, out);
    for (size_t i = 1; i < count; i++) {
        buf_put_sized(out, arguments[i]);
    }
    return true;
}

bool script_check(struct lua_interpreter *interpreter, struct slice text,
                  const struct resp_writer *writer)
{
    if (text.size > SCRIPT_TEXT_MAX) {
        interpreter->has_met_limit = true;
        return WITH_ERROR(false, writer, "ERR a script can have at most %d bytes", SCRIPT_TEXT_MAX);
    }
    struct script_header header;
    return script_header_read(text, writer, &header) &&
           lua_interpreter_check(interpreter, text, writer);
}

/* ---- running a script ---- */

/* Appends the effects as one entry or a series. Returns false if they are too large for that. */
static bool put_series(const struct kv *fork, struct slice effects, struct buf *entries)
{
    struct reader batches = reader_of(effects);
    if (effects.size > SERIES_SIZE_MAX) {
        return false;
    }
    for (size_t count = 0; batches.left > 0; count++) {
        struct command batch = command_batch(reader_sized(&batches), true);
        batch.budget = kv_fork_effects_budget(fork);
        batch.options =
            (batches.left > 0 ? OPTION_CONTINUED : 0) | (count > 0 ? OPTION_CONTINUES : 0);
        if (count == SERIES_COUNT_MAX ||
            batch.commands.size > COMMAND_SIZE_MAX - BATCH_HEADER_MAX ||
            (batch.commands.size > VALUE_SIZE_MAX && command_check_logged(&batch) != 0)) {
            buf_clear(entries);
            return false;
        }
        command_encode_into_batch(&batch, entries);
    }
    return true;
}

/* Moves the effects into state->upload_bytes, and appends the JOIN that executes them. */
static void put_upload(struct script_state *state, struct slice effects, struct buf *entries)
{
    uint32_t count = 0;
    uint32_t level = 0;
    (void)buf_reserve(&state->upload_bytes, effects.size + effects.size / 128); /* with headers */
    for (struct reader batches = reader_of(effects); batches.left > 0; count++) {
        const struct command batch = command_batch(reader_sized(&batches), true);
        const uint32_t needed = command_level(&batch);
        level = needed > level ? needed : level;
        buf_prefault(&state->upload_bytes, batch.commands.size);
        pause_point(batch.commands.size);
        (batches.left > 0 ? command_encode_into_batch : command_encode)(&batch,
                                                                        &state->upload_bytes);
    }
    fork_notes_drop(kv_store(state->kv)->notes);
    struct buf join = {0};
    state->upload.size = (uint32_t)state->upload_bytes.size;
    state->upload.has_effects = true;
    upload_encode_join(&state->upload, count, level, &join);
    struct command command;
    CHECK(command_decode(buf_slice(&join), &command) == 0);
    command.budget = kv_fork_effects_budget(state->kv);
    command_encode_into_batch(&command, entries);
    buf_done(&join);
    state->is_spent = true; /* The store will be many entries ahead of it. */
}

/* Returns the bytes that the effects of a script may have. An upload also has the headers of their
 * batches. */
static size_t effects_size_max(const struct script_state *state)
{
    const size_t size = state->upload_size_max - state->upload_size_max / 128;
    return size > SERIES_SIZE_MAX ? size : SERIES_SIZE_MAX;
}

/* Whether every server has the memory to apply the effects as an upload: for the upload, the JOIN's
 * copy of it, the keys, and a command's temporary copy of a large member. */
static bool upload_fits(const struct script_state *state, size_t size)
{
    const struct store *store = kv_store(state->kv);
    const uint64_t growth = minus(map_weight(&store->map), store->weight_before);
    const uint64_t needed = 2 * size + growth + least(minus(growth, size), size);
    return size <= COMMAND_SIZE_MAX * 2 || needed / APPLIED_COPIES <= state->upload_size_max;
}

/* Appends the entries with all effects, which every server applies in one step. Returns false if
 * they are too large. */
static bool put_effects(struct script_state *state, struct buf *entries)
{
    const struct slice effects = kv_fork_effects(state->kv);
    if (effects.size > effects_size_max(state)) {
        return false;
    }
    if (put_series(state->kv, effects, entries)) {
        return true;
    }
    if (!upload_fits(state, effects.size)) {
        return false;
    }
    put_upload(state, effects, entries);
    return true;
}

/* Applies the flags of a function, or of a script with a shebang. Returns false, after appending an
 * error, if they do not allow it to run now. */
static bool apply_flags(struct script_state *state, struct lua_script *script, unsigned flags,
                        const struct resp_writer *writer)
{
    const bool may_write = (flags & FUNCTION_NO_WRITES) == 0;
    const bool may_fill = (flags & FUNCTION_ALLOW_OOM) != 0;
    if (script->read_only && may_write) {
        return WITH_ERROR(false, writer,
                          "ERR Can not execute a script with write flag using *_ro command.");
    }
    if (state->is_full && may_write && !may_fill) {
        return WITH_ERROR(false, writer, "OOM command not allowed when used memory > 'maxmemory'.");
    }
    script->read_only = !may_write;
    state->may_fill = may_fill;
    return script_slots_confine(&state->slots, kv_map(state->kv), flags,
                                script->key_count > 0 ? script->keys[0] : slice_of(NULL, 0),
                                writer);
}

/* Finds the function that the request calls, and puts it into the script. Returns false if it
 * cannot be called; then it has appended an error. */
static bool find_function(struct script_state *state, struct lua_script *script,
                          const struct resp_writer *writer)
{
    struct stored_function function;
    if (!functions_find(kv_map(state->kv), script->text, &function)) {
        return WITH_ERROR(false, writer, "ERR Function not found");
    }
    script->function = function.name;
    script->text = function.text;
    return apply_flags(state, script, function.flags, writer);
}

/* As find_function, for a script. Without a shebang, each of its commands is checked instead. */
static bool read_header(struct script_state *state, struct lua_script *script,
                        const struct resp_writer *writer)
{
    struct script_header header;
    (void)script_header_read(script->text, NULL, &header);
    state->may_fill = false;
    return header.size == 0 ||
           apply_flags(state, script, header.flags | (script->read_only ? FUNCTION_NO_WRITES : 0),
                       writer);
}

/* Copies the name that the log gets for a script, since a pause may invalidate the request. Returns
 * an empty name if neither the log nor check-slots needs one. */
static struct slice copy_logged_name(struct lua_interpreter *interpreter,
                                     const struct script_state *state,
                                     const struct script_request *request,
                                     uint8_t room[ORIGIN_NAME_SIZE_MAX])
{
    STATIC_CHECK((int)FUNCTION_NAME_SIZE_MAX <= (int)ORIGIN_NAME_SIZE_MAX, "every name fits");
    if (request->caller.read_only && !state->slots.is_counted) {
        return slice_of(NULL, 0);
    }
    const struct slice name = request->caller.calls_function
                                  ? request->text
                                  : script_recall_sha(&interpreter->digests, request->text);
    const size_t size = least(name.size, ORIGIN_NAME_SIZE_MAX);
    memcpy(room, name.data, size);
    return slice_of(room, size);
}

/* Runs a script or a function. Returns false if the state must not be used any more. */
static bool answer_script(struct lua_interpreter *interpreter, struct script_state *state,
                          const struct script_caller *caller, struct lua_script *script,
                          const struct resp_writer *writer)
{
    if (!script_state_set_user(state, caller->user)) {
        return WITH_ERROR(true, writer, "NOPERM the user that runs the script no longer exists");
    }
    const bool may_run = caller->calls_function ? find_function(state, script, writer)
                                                : read_header(state, script, writer);
    return !may_run || lua_interpreter_run(interpreter, script, state, writer);
}

static void report_slot_problems(const struct script_state *state, const char *user,
                                 bool is_function, struct slice name)
{
    if (state->slots.is_counted && state->services.on_slot_problems != NULL) {
        const struct script_findings findings = {
            .problems = script_slots_problems(&state->slots),
            .keys = &state->slots.keys,
            .is_function = is_function,
            .name = name,
            .user = user,
        };
        state->services.on_slot_problems(state->services.context, &findings);
    }
}

bool script_answer(struct lua_interpreter *interpreter, struct script_state *state,
                   struct slice bytes, uint32_t seed, struct buf *answer)
{
    struct script_request request;
    CHECK(script_request_decode(bytes, &request) == 0);
    const size_t count = reader_count_sized(reader_of(request.strings));
    struct slice *strings = memory_new(count + 1, sizeof *strings);
    struct reader reader = reader_of(request.strings);
    for (size_t i = 0; i < count; i++) {
        strings[i] = reader_sized(&reader);
    }
    struct lua_script script = {
        .text = request.text,
        .keys = strings,
        .key_count = request.key_count,
        .arguments = strings + request.key_count,
        .argument_count = count - request.key_count,
        .read_only = request.caller.read_only,
        .seed = seed,
    };
    const struct resp_writer writer = {
        .out = answer, .version = request.version, .is_redis_8 = state->is_redis_8};
    state->database = request.caller.database;
    state->running = bytes;
    state->begun_us = state->clock_us == NULL ? 0 : state->clock_us(state);
    script_calls_next(&state->calls);
    script_slots_begin(&state->slots, kv_map(state->kv), state->database, script.keys,
                       script.key_count);
    const struct raw_request words = script_words(&bytes);
    subject_set_words(&words);
    uint8_t room[ORIGIN_NAME_SIZE_MAX];
    const struct slice name = copy_logged_name(interpreter, state, &request, room);
    char user[ORIGIN_NAME_SIZE_MAX];
    text_copy(user, sizeof user, state->slots.is_counted ? request.caller.user : slice_of(NULL, 0));
    const uint64_t first_effect = kv_fork_effects_count(state->kv);
    script_tracking_begin(&state->tracking, request.caller.reports_reads, state->database,
                          script.keys, script.key_count);
    const bool done = answer_script(interpreter, state, &request.caller, &script, &writer);
    if (done) {
        script_tracking_end(&state->tracking, state->answer_size_max, answer);
    }
    if (done && name.size > 0 && kv_fork_effects_count(state->kv) > first_effect) {
        origin_runs_add(&state->runs, first_effect, kv_fork_effects_count(state->kv),
                        request.caller.calls_function ? ORIGIN_FUNCTION : ORIGIN_SCRIPT, name);
    }
    report_slot_problems(state, user, request.caller.calls_function, name);
    subject_set_words(NULL);
    state->running = slice_of(NULL, 0);
    state->steps += STEPS_PER_SCRIPT;
    free(strings);
    return done;
}

uint64_t script_duration_ms(const struct script_state *state)
{
    return (state->clock_us(state) - state->begun_us) / 1000;
}

void script_put_running(const struct script_state *state, const struct resp_writer *writer)
{
    struct script_request request;
    if (!script_is_function(state->running) ||
        script_request_decode(state->running, &request) != 0) {
        resp_null(writer);
        return;
    }
    struct reader strings = reader_of(request.strings);
    char key_count[INTEGER_TEXT_SIZE_MAX];
    (void)snprintf(key_count, sizeof key_count, "%u", request.key_count);
    resp_map(writer, 3);
    resp_field(writer, "name", request.text);
    resp_bulk_string(writer, "command");
    resp_array(writer, 3 + reader_count_sized(strings));
    resp_bulk_string(writer, request.caller.read_only ? "fcall_ro" : "fcall");
    resp_bulk(writer, request.text);
    resp_bulk_string(writer, key_count);
    while (strings.left > 0) {
        resp_bulk(writer, reader_sized(&strings));
    }
    resp_field_integer(writer, "duration_ms", (int64_t)script_duration_ms(state));
}

bool script_run(struct lua_interpreter *interpreter, struct script_state *state,
                struct slice request, uint32_t seed, struct buf *answer, struct buf *entries)
{
    const bool is_transaction = request.data[0] != SCRIPT_REQUEST;
    const size_t before = answer->size;
    script_state_next(state, seed);
    script_time_begin(state, interpreter->busy_us, interpreter->steps_max);
    const bool has_run = is_transaction
                             ? script_transaction_run(interpreter, state, request, seed, answer)
                             : script_answer(interpreter, state, request, seed, answer);
    /* A pipeline checks each of its requests. */
    const bool done =
        has_run && (request.data[0] == SCRIPT_PIPELINE || kv_fork_check_growth(state->kv));
    state->has_ended = true;
    if (state->level >= LEVEL_SCRIPT_READS) {
        origin_runs_end(&state->runs);
    }
    if (!done || put_effects(state, entries)) {
        return done;
    }
    const struct resp_writer writer = {.out = answer, .version = 2};
    answer->size = before;
    buf_clear(entries);
    const bool lacks_memory = state->upload_size_max < STRING_SIZE_MAX;
    if (lacks_memory) {
        script_state_stop(state, STOP_MEMORY);
    }
    if (is_transaction) {
        script_transaction_refuse(request, KV_ERR_TOO_MUCH_WORK, answer);
    } else if (lacks_memory) {
        resp_error(&writer, "OOM the script's changes were discarded: some server lacks the memory "
                            "to apply them. Change less in one script, or add memory");
    } else {
        resp_error(&writer, "ERR the script's changes were discarded: they exceed %zu MiB",
                   effects_size_max(state) / 1024 / 1024);
    }
    return false;
}
