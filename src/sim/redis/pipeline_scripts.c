/*
 * Scripts in the pipelines of Redis clients. Each script reads a number, adds one and writes the
 * sum. So no two scripts may read the same number, and every script with a reply must have added
 * exactly one. A few scripts also write so much that their effects take two entries, and some are
 * functions of a library that the pipeline loads first.
 */
#include "sim/redis/pipeline.h"

#include "base/limits.h"
#include "base/number.h"
#include "scripts/state/functions.h"
#include "sim/checks/reference_log.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include <inttypes.h>

enum {
    EVERY = 5, /* one pipeline in 5 has a script, and every second script is in a transaction */
    LARGE_EVERY = 35,   /* one in 35 has a script whose effects take two entries */
    FUNCTION_EVERY = 15 /* one in 15 has a function */
};

static const char key[] = "scripted";
static const char program[] = "local n = (redis.call('GET', KEYS[1]) or 0) + 1 "
                              "redis.call('SET', KEYS[1], n) return n";
/* The replies to its commands are too large for one batch. */
#if KVAPP_TINY
#define LARGE_SIZE "300"
#else
#define LARGE_SIZE "150000"
#endif
static const char large_program[] = "local n = (redis.call('GET', KEYS[1]) or 0) + 1 "
                                    "redis.call('SET', KEYS[1], n) "
                                    "redis.call('SETRANGE', 'large', " LARGE_SIZE ", 'x') "
                                    "for i = 1, 22 do redis.call('GETEX', 'large', 'PX', i) end "
                                    "redis.call('DEL', 'large') return n";

/* A comment at the end has the number of the pipeline's first request, by which the checker finds
 * the pipeline. */
static const char library[] = "#!lua name=lib\n"
                              "redis.register_function('add', function(keys) "
                              "local n = (redis.call('GET', keys[1]) or 0) + 1 "
                              "redis.call('SET', keys[1], n) return n end) --";

/* The log has the library with the functions that it registers. */
static void want_library(struct redis_pipeline *pipeline, const struct slice load[4])
{
    const struct slice subcommand[] = {load[0], load[1]};
    struct buf record = {0};
    struct buf arguments = {0};
    buf_put_sized(&record, slice_of_string("lib"));
    buf_put_sized(&record, load[3]);
    library_put_function(&(struct library_function){.name = slice_of_string("add")}, &record);
    buf_put_sized(&arguments, load[1]);
    buf_put_sized(&arguments, load[2]);
    buf_put_sized(&arguments, buf_slice(&record));
    const struct command command =
        command_call(command_row_of(subcommand[0], subcommand[1]), 0, buf_slice(&arguments));
    redis_pipeline_want(pipeline, &command);
    buf_done(&arguments);
    buf_done(&record);
}

uint64_t redis_scripts_loaded(const struct command *command)
{
    if (strcmp(command_name(command), "function|load") != 0) {
        return 0;
    }
    struct reader reader = reader_of(command->arguments);
    (void)reader_sized(&reader); /* LOAD */
    (void)reader_sized(&reader); /* REPLACE */
    struct reader record = reader_of(reader_sized(&reader));
    (void)reader_sized(&record);
    const struct slice text = reader_sized(&record);
    const size_t size = sizeof library - 1;
    return workload_number(slice_after(text, size));
}

static void add_function(struct redis_pipeline *pipeline)
{
    struct buf text = {0};
    buf_print(&text, "%s%" PRIu64, library, pipeline->notes[0]->number);
    const struct slice load[] = {slice_of_string("FUNCTION"), slice_of_string("LOAD"),
                                 slice_of_string("REPLACE"), buf_slice(&text)};
    const struct slice call[] = {slice_of_string("FCALL"), slice_of_string("add"),
                                 slice_of_string("1"), slice_of_string(key)};
    redis_pipeline_add(pipeline, load, 4, ANSWER_LIBRARY);
    want_library(pipeline, load);
    redis_pipeline_add(pipeline, call, 4, ANSWER_SCRIPT);
    pipeline->calls_function = true;
    pipeline->may_lack_function = !pipeline->scripts->has_library;
    buf_done(&text);
}

void redis_scripts_add(struct redis_pipeline *pipeline)
{
    struct workload *workload = pipeline->simulation->workload;
    if (workload->note_count % EVERY != 0 || pipeline->database != 0) {
        return;
    }
    const bool is_large = workload->note_count % LARGE_EVERY == 0;
    const struct slice eval[] = {slice_of_string("EVAL"),
                                 slice_of_string(is_large ? large_program : program),
                                 slice_of_string("1"), slice_of_string(key)};
    const struct slice get[] = {slice_of_string("GET"), slice_of_string(key)};
    if (workload->note_count % FUNCTION_EVERY == 0) {
        add_function(pipeline);
        pipeline->scripts->asked++;
        return;
    }
    redis_pipeline_end_batch(pipeline);
    if (workload->note_count % (2 * EVERY) == 0) {
        redis_pipeline_add_word(pipeline, "MULTI", ANSWER_MULTI);
        redis_pipeline_add(pipeline, get, 2, ANSWER_QUEUED);
        redis_pipeline_add(pipeline, eval, 4, ANSWER_QUEUED);
        redis_pipeline_add_word(pipeline, "EXEC", ANSWER_SCRIPT);
    } else {
        redis_pipeline_add(pipeline, eval, 4, ANSWER_SCRIPT);
    }
    pipeline->scripts->asked++;
}

/* Returns the number at an index, or 0 if the key does not exist. */
static int64_t number_at(const struct workload *workload, uint64_t index, uint64_t *ret_until)
{
    const struct model *model = workload->simulation->reference_log->model;
    const struct version *version = model_at(model, 0, slice_of_string(key), index, ret_until);
    int64_t number = 0;
    if (version != NULL && version->present && !number_parse(version->value, &number)) {
        return -1;
    }
    return number;
}

/* Reads the number that a script's entry writes. Returns false if it is not from a script. */
static bool read_entry(const struct command *command, int64_t *ret_number)
{
    struct command put;
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    if (!command_next(&commands, &put) || !slice_equal(put.key, slice_of_string(key))) {
        return false;
    }
    const bool is_whole =
        command_iterator_is_done(&commands) || (command->options & OPTION_CONTINUED) != 0;
    if (strcmp(command_name(&put), "put") != 0 || !is_whole ||
        !number_parse(put.value, ret_number)) {
        *ret_number = -1;
    }
    return true;
}

bool redis_scripts_wrote(const struct command *command)
{
    int64_t number = 0;
    /* A script that has changed nothing logs a PURGE. */
    return operation_is_purge(command->operation) || (command->options & OPTION_CONTINUES) != 0 ||
           read_entry(command, &number);
}

bool redis_scripts_applied(struct redis_scripts *scripts, struct workload *workload, uint64_t index,
                           const struct command *command)
{
    int64_t number = 0;
    if ((command->options & OPTION_CONTINUES) != 0) {
        number = index == scripts->series_index + 1 ? scripts->series_number : -1;
        simulation_reached(workload->simulation, REACHED_SERIES);
    } else if (!read_entry(command, &number)) {
        return false;
    }
    if ((command->options & OPTION_CONTINUED) != 0) {
        scripts->series_index = index;
        scripts->series_number = number;
        return true;
    }
    uint64_t until = 0;
    const int64_t before = number_at(workload, index - 1, &until);
    scripts->logged++;
    if (number != before + 1 || number_at(workload, index, &until) != number) {
        simulation_fail(workload->simulation, "linearizability",
                        "entry %" PRIu64 " of a script writes %" PRId64 " after %" PRId64, index,
                        number, before);
    } else if (scripts->logged > scripts->asked - scripts->refused) {
        simulation_fail(workload->simulation, "exactly-once",
                        "entry %" PRIu64 " is from a script that was applied before, or rejected",
                        index);
    }
    return true;
}

static bool was_answered(const struct redis_scripts *scripts, uint64_t index)
{
    struct reader reader = reader_of(buf_slice(&scripts->answered));
    while (reader.left > 0) {
        if (reader_u64(&reader) == index) {
            return true;
        }
    }
    return false;
}

void redis_scripts_answered(struct redis_pipeline *pipeline, int64_t number)
{
    struct workload *workload = pipeline->simulation->workload;
    uint64_t until = pipeline->index_min;
    do {
        const uint64_t index = until + 1;
        if (number_at(workload, index, &until) == number &&
            !was_answered(pipeline->scripts, index)) {
            buf_put_u64(&pipeline->scripts->answered, index);
            simulation_reached(pipeline->simulation,
                               pipeline->calls_function ? REACHED_FUNCTION : REACHED_SCRIPT);
            return;
        }
    } while (until < workload->simulation->reference_log->committed_count);
    simulation_fail(workload->simulation, "linearizability",
                    "a script that was sent at index %" PRIu64 " returns %" PRId64
                    ", which is not the number that it wrote",
                    pipeline->index_min, number);
}
