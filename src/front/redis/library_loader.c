#include "front/redis/library_loader.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "commands/call.h"
#include "commands/functions.h"
#include "front/front.h"
#include "front/redis/execute.h"
#include "io/fiber.h"
#include "scripts/library.h"

#include <stdlib.h>

enum {
    TURN_BUDGET = LIMIT(1000 * 1000, 20 * 1000),
    LIBRARY_WORK_MS_MAX = 10 * 1000, /* Stops a loop whose instructions are very slow. */
    MEMORY_MIN = 8 * 1024 * 1024,    /* for the largest library, with its garbage */
    /* All records that the state can hold, with their names. */
    RESTORED_SIZE_MAX = LIBRARIES_SIZE_MAX + LIBRARIES_MAX * (FUNCTION_NAME_SIZE_MAX + 8),
};

struct library_job {
    struct list link;                     /* in library_loader.jobs, until the result is ready */
    struct client_connection *connection; /* NULL: it was closed while the job was running */
    const struct command_row *row;
    struct buf bytes;     /* a copy of the request's arguments */
    struct buf arguments; /* struct slice, into `bytes` */
    size_t size_max;      /* of `libraries` */
    struct buf libraries;
    struct buf error;
};

struct library_loader {
    struct list jobs;
    struct library_job *running; /* the first job, or NULL */
    struct lua_interpreter interpreter;
    struct fiber *fiber;
    struct pauser pauser;
    uint64_t library; /* interpreter.load_count at the last pause */
    uint64_t work;    /* of that library */
};

/* ---- requests ---- */

static struct library_job *new_job(struct client_connection *connection,
                                   const struct resp_request *request)
{
    struct library_job *job = memory_new(1, sizeof *job);
    list_init(&job->link);
    job->connection = connection;
    job->row = redis_of(connection)->request.form.row;
    /* A dump may be compressed, so the size of the request does not limit that of its libraries. */
    job->size_max =
        view_level(connection->front->node) < LEVEL_LARGE_MEMBERS
            ? VALUE_SIZE_MAX
            : least(RESTORED_SIZE_MAX, redis_of(connection)->decoder.size_max + VALUE_SIZE_MAX);
    for (size_t i = 0; i < request->count; i++) {
        buf_put_sized(&job->bytes, request->arguments[i]);
    }
    for (struct reader reader = reader_of(buf_slice(&job->bytes)); reader.left > 0;) {
        const struct slice argument = reader_sized(&reader);
        buf_append(&job->arguments, &argument, sizeof argument);
    }
    return job;
}

static void free_job(struct library_job *job)
{
    list_remove(&job->link);
    buf_done(&job->bytes);
    buf_done(&job->arguments);
    buf_done(&job->libraries);
    buf_done(&job->error);
    free(job);
}

static bool has_result(struct client_connection *connection)
{
    return list_empty(&redis_of(connection)->library_job->link);
}

bool library_loader_delays(struct client_connection *connection, const struct resp_request *request)
{
    static const struct redis_wait wait = {
        .is_over = has_result, .end = redis_mark_ready, .delays_stop = true, .is_uploading = true};
    struct redis_connection *redis = redis_of(connection);
    if (redis->library_job != NULL) {
        return !has_result(connection);
    }
    if (pipeline_batch_is_empty(&redis->batch)) {
        redis->library_job = new_job(connection, request);
        list_push(&connection->front->redis->library_loader->jobs, &redis->library_job->link);
        redis_wait(connection, &wait, 0);
        node_wake(connection->front->node);
    }
    return true;
}

bool library_loader_result(const struct redis_connection *redis, const struct resp_writer *writer,
                           struct slice *ret_libraries)
{
    const struct library_job *job = redis->library_job;
    if (job->error.size > 0) {
        buf_append_slice(writer->out, buf_slice(&job->error));
        return false;
    }
    *ret_libraries = buf_slice(&job->libraries);
    return true;
}

size_t library_loader_memory(const struct library_job *job)
{
    return job == NULL ? 0 : job->bytes.size + job->arguments.size + job->libraries.size;
}

/* ---- on the fiber ---- */

static void on_pause(struct pauser *pauser)
{
    struct library_loader *loader = CONTAINER_OF(pauser, struct library_loader, pauser);
    if (loader->library != loader->interpreter.load_count) {
        loader->library = loader->interpreter.load_count;
        loader->work = 0;
    }
    loader->work += (uint64_t)(TURN_BUDGET - pausing.budget);
    loader->interpreter.stops_loading |= loader->work / 1000 / 1000 > LIBRARY_WORK_MS_MAX;
    pauser->busy_ms = 0; /* That limit replaces the watchdog's. */
    fiber_pause(loader->fiber);
}

static void run_job(void *context)
{
    struct library_loader *loader = context;
    struct library_job *job = loader->running;
    const struct resp_writer writer = {.out = &job->error, .version = 2};
    const struct resp_request request = {.arguments = (const struct slice *)job->arguments.data,
                                         .count = job->arguments.size / sizeof(struct slice)};
    const struct raw_request words = redis_words(job->row, &request);
    struct buf library = {0};
    subject_set_words(&words);
    if (argument_is(&request, 1, "restore")) {
        (void)library_load_dump(&loader->interpreter, request.arguments[2], job->size_max,
                                &job->libraries, &writer);
    } else if (library_load(&loader->interpreter, request.arguments[request.count - 1], &library,
                            &writer)) {
        buf_put_sized(&job->libraries, buf_slice(&library));
    }
    subject_set_words(NULL);
    buf_done(&library);
    buf_done(&job->bytes);
}

/* ---- the feature ---- */

static void begin_job(const struct front *front, struct library_loader *loader)
{
    const uint64_t room = memory_request_room(front->memory);
    loader->running = CONTAINER_OF(loader->jobs.next, struct library_job, link);
    loader->interpreter.memory_max = larger(room, MEMORY_MIN);
    loader->fiber = fiber_new();
    loader->pauser = (struct pauser){.pause = on_pause, .allocations = INT64_MAX};
    loader->work = 0;
}

/* Libraries are rarely loaded, so no memory is kept for the next job. */
static void end_job(struct library_loader *loader)
{
    list_remove(&loader->running->link);
    if (loader->running->connection == NULL) {
        free_job(loader->running);
    }
    loader->running = NULL;
    fiber_free(loader->fiber);
    lua_interpreter_done(&loader->interpreter);
}

static void step(struct front *front)
{
    struct library_loader *loader = front->redis->library_loader;
    if (list_empty(&loader->jobs)) {
        return;
    }
    const bool is_new = loader->running == NULL;
    if (is_new) {
        begin_job(front, loader);
    }
    loader->pauser.budget = TURN_BUDGET;
    pause_begin(&loader->pauser);
    const bool has_ended =
        is_new ? fiber_start(loader->fiber, run_job, loader) : fiber_resume(loader->fiber);
    pause_end();
    if (has_ended) {
        end_job(loader);
    }
    node_wake(front->node);
}

static void drop_job(struct client_connection *connection)
{
    struct library_loader *loader = connection->front->redis->library_loader;
    struct library_job *job = redis_of(connection)->library_job;
    if (job == NULL) {
        return;
    }
    redis_of(connection)->library_job = NULL;
    if (job == loader->running) {
        job->connection = NULL;
        loader->interpreter.stops_loading = true;
    } else {
        free_job(job);
    }
}

static bool watches(const struct redis_connection *redis)
{
    return redis->library_job != NULL;
}

static void taken(struct client_connection *connection, const struct resp_request *request,
                  const struct resp_writer *writer)
{
    (void)request;
    (void)writer;
    drop_job(connection);
}

static void init(struct front *front)
{
    front->redis->library_loader = memory_new(1, sizeof(struct library_loader));
    list_init(&front->redis->library_loader->jobs);
}

static void done(struct front *front)
{
    while (front->redis->library_loader->running != NULL) {
        step(front);
    }
    free(front->redis->library_loader);
}

const struct redis_feature library_loader_feature = {.init = init,
                                                     .step = step,
                                                     .done = done,
                                                     .closed = drop_job,
                                                     .watches = watches,
                                                     .taken = taken};
