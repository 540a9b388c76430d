/* Adds scripts and functions to the Redis front: redis/scripting.h has the contracts. */
#include "scripts/front.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "redis/request_job.h"
#include "scripts/state/functions.h"
#include "scripts/state/library.h"
#include "scripts/state/script.h"
#include "scripts/state/script_reads.h"
#include "server/metrics/statistics.h"

#include <stdlib.h>

enum {
    LUA_US_MAX = 10 * 1000 * 1000, /* for one library or script, however slow its steps are */
    MEMORY_MIN = 8 * 1024 * 1024,  /* for the largest library, with its garbage */
    /* All records that the state can hold, with their names. */
    RESTORED_SIZE_MAX = LIBRARIES_SIZE_MAX + LIBRARIES_MAX * (FUNCTION_NAME_SIZE_MAX + 8),
};

/* ---- jobs ---- */

/* Returns the source code in an EVAL or SCRIPT LOAD, and an empty slice for other commands. */
static struct slice source_of(const struct command_row *row, const struct resp_request *request)
{
    if (redis_id(row) == REDIS_EVAL || redis_id(row) == REDIS_EVAL_RO) {
        return request->arguments[1];
    }
    return redis_id(row) == REDIS_SCRIPT_LOAD ? request->arguments[2] : slice_of(NULL, 0);
}

static void compile(struct request_job *job, const struct resp_request *request,
                    const struct resp_writer *writer)
{
    struct lua_interpreter *interpreter = &script_front_of(job->front)->of_jobs;
    (void)script_check(interpreter, source_of(job->row, request), writer);
    job->form.flags |= interpreter->has_met_limit ? FORM_EXCEEDS_LIMIT : 0;
}

/* The job's result has the records of the request's libraries, each sized. */
static void load_libraries(struct request_job *job, const struct resp_request *request,
                           const struct resp_writer *writer)
{
    struct lua_interpreter *interpreter = &script_front_of(job->front)->of_jobs;
    /* A dump may be compressed, so the size of the request does not limit that of its libraries. */
    const size_t size_max = least(RESTORED_SIZE_MAX, job->size_max + VALUE_SIZE_MAX);
    struct buf library = {0};
    if (argument_is(request, 1, "restore")) {
        (void)library_load_dump(interpreter, request->arguments[2], size_max, &job->result, writer);
    } else if (library_load(interpreter, request->arguments[request->count - 1], &library,
                            writer)) {
        buf_put_sized(&job->result, buf_slice(&library));
    }
    buf_done(&library);
    job->form.flags |= interpreter->has_met_limit ? FORM_EXCEEDS_LIMIT : 0;
}

static void pause_job(struct request_job *job, struct task *task)
{
    struct script_front *scripts = script_front_of(job->front);
    if (scripts->timed_library != scripts->of_jobs.load_count) {
        scripts->timed_library = scripts->of_jobs.load_count;
        job->used_us = 0;
    }
    scripts->of_jobs.stops_loading |= job->used_us > LUA_US_MAX;
    task_pause(task);
    scripts->of_jobs.stops_loading |= pausing.is_cancelled;
}

/* Jobs are rare, so only the arena is kept for the next one. */
static void end_job(struct front *front)
{
    lua_interpreter_reset(&script_front_of(front)->of_jobs);
}

static const struct job_kind *job_for(struct client_connection *connection,
                                      const struct resp_request *request)
{
    static const struct job_kind libraries = {load_libraries, pause_job, end_job};
    static const struct job_kind long_script = {compile, pause_job, end_job};
    const struct command_row *row = redis_of(connection)->request.form.row;
    if ((row->flags & ROW_HAS_LIBRARY) != 0) {
        return &libraries;
    }
    const struct slice text = source_of(row, request);
    char digest[SCRIPT_DIGEST_SIZE + 1];
    return text.size > QUICK_SCRIPT_SIZE_MAX &&
                   !script_cache_has(&script_front_of(connection->front)->cache, text, digest)
               ? &long_script
               : NULL;
}

/* ---- requests ---- */

static bool prepare(struct client_connection *connection, struct resp_request *request,
                    const struct resp_writer *writer)
{
    return redis_id(redis_of(connection)->request.form.row) == REDIS_SCRIPT_LOAD
               ? script_load_prepare(connection, request, writer)
               : function_prepare(connection, request, writer);
}

static bool only_reads(const struct front *front, const struct command_row *row,
                       const struct resp_request *request)
{
    struct slice text = request->arguments[1];
    struct script_header header;
    struct stored_function function;
    if (redis_id(row) == REDIS_FCALL) {
        const struct map *map = kv_map(view_keys(front->node));
        return map != NULL && functions_find(map, text, &function) &&
               (function.flags & FUNCTION_NO_WRITES) != 0;
    }
    if (redis_id(row) == REDIS_EVALSHA &&
        !script_cache_find(&script_front_of(front)->cache, text, &text)) {
        return false;
    }
    return script_header_read(text, NULL, &header) && (header.flags & FUNCTION_NO_WRITES) != 0;
}

static bool has_secrets(const struct front *front, const struct command_row *row,
                        const struct resp_request *request)
{
    if (request->count < 2) {
        return false;
    }
    struct script_cache *cache = &script_front_of(front)->cache;
    const struct slice script = request->arguments[1]; /* its text, digest or name */
    if (redis_id(row) == REDIS_EVAL || redis_id(row) == REDIS_EVAL_RO) {
        char digest[SCRIPT_DIGEST_SIZE + 1];
        return script_cache_has(cache, script, digest)
                   ? script_cache_has_password(cache, slice_of_string(digest), true)
                   : script_has_password(script);
    }
    const bool has_arguments = request->count > 3; /* They are hidden if the text is unknown. */
    if (redis_id(row) == REDIS_EVALSHA || redis_id(row) == REDIS_EVALSHA_RO) {
        return script_cache_has_password(cache, script, has_arguments);
    }
    const struct map *map = view_map(front->node);
    struct stored_function function;
    return map != NULL && functions_find(map, script, &function)
               ? script_has_password(function.text)
               : has_arguments;
}

/* ---- hooks ---- */

static size_t limit_lua(void *memory, size_t held, size_t wanted)
{
    return larger(memory_script_limit(memory, held, wanted), MEMORY_MIN);
}

static void init(struct front *front)
{
    struct script_front *scripts = memory_new(1, sizeof *scripts);
    scripts->scripting = (struct redis_scripting){
        .job_for = job_for,
        .prepare = prepare,
        .translate = script_front_translate,
        .check = script_front_check,
        .find = script_front_find,
        .add = script_front_add,
        .order_messages = order_queued_messages,
        .only_reads = only_reads,
        .has_secrets = has_secrets,
        .take_reads = script_tracking_take,
    };
    lua_interpreter_reserve(&scripts->compiler, (struct lua_limit){0});
    lua_interpreter_reserve(&scripts->of_jobs, (struct lua_limit){limit_lua, front->memory});
    front->redis->scripting = &scripts->scripting;
}

static void done(struct front *front)
{
    struct script_front *scripts = script_front_of(front);
    request_job_finish(front);
    script_cache_clear(&scripts->cache);
    lua_interpreter_done(&scripts->compiler);
    lua_interpreter_done(&scripts->of_jobs);
    free(scripts);
}

const struct redis_hooks script_hooks = {
    .precedes = &replicas_hooks, .init = init, .done = done, .before = script_take_kill};

extern const struct command_rows function_stats_rows, script_rows;

const struct command_rows *const scripts_front_rows[] = {&function_stats_rows, &script_rows, NULL};

static void memory_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = statistics_keys(renderer);
    if (kv == NULL) {
        return;
    }
    const struct statistic rows[] = {
        {"number_of_cached_scripts", .value = script_front_of(front)->cache.texts.table.count},
        {"number_of_functions", .value = kv_database_counts(kv, FUNCTIONS_DATABASE).stored},
        {"number_of_libraries", .value = kv_database_counts(kv, LIBRARIES_DATABASE).stored},
    };
    RENDER(renderer, rows);
}

statistics_rows_fn *const scripts_statistics[SECTION_COUNT] = {[SECTION_MEMORY] = memory_rows};
