#include "redis/request_job.h"

#include "base/memory.h"
#include "base/prefault.h"
#include "redis/execute.h"
#include "redis/large_requests/large.h"
#include "server/connections/front.h"
#include "store/commands/call.h"

#include <stdlib.h>

enum {
    QUICK_REQUEST_SIZE_MAX = LIMIT(RESP_REQUEST_SIZE_MAX, 4096), /* translated without a job */
    TURN_BUDGET = LIMIT(1000 * 1000, 20 * 1000),
};

struct job_runner {
    struct list jobs;
    struct request_job *running; /* the first job, or NULL */
    struct task task;
};

/* ---- requests ---- */

static void translate(struct request_job *job, const struct resp_request *request,
                      const struct resp_writer *writer)
{
    (void)buf_extend(&job->result, BATCH_HEADER_MAX);
    const bool is_valid = redis_translate(job->row, request, &job->context, writer, &job->result,
                                          &job->notes, &job->form);
    buf_shrink(&job->notes, 0); /* translate_call has copied all arguments into it. */
    if (is_valid && job->connection != NULL &&
        pipeline_batch_is_empty(&redis_of(job->connection)->transaction.queued)) {
        buf_prefault(&job->text_room, job->text_size + job->notes.size);
    }
}

/* Returns NULL if the request needs no job. */
static const struct job_kind *kind_needed(struct client_connection *connection,
                                          const struct resp_request *request)
{
    static const struct job_kind translation = {.run = translate};
    const struct redis_scripting *scripting = connection->front->redis->scripting;
    const struct job_kind *kind =
        scripting == NULL ? NULL : scripting->job_for(connection, request);
    if (kind != NULL) {
        return kind;
    }
    const struct redis_connection *redis = redis_of(connection);
    const struct command_row *row = redis->request.form.row;
    /* The other translations use data that could change during a pause. */
    const bool is_independent = redis_needs_store(row) && !redis_runs_script(row) &&
                                (row->flags & (ROW_HAS_RULES | ROW_HAS_CURSOR)) == 0 &&
                                (redis->uploads == NULL || redis->uploads->places.size == 0);
    return is_independent && redis->request_text.size > QUICK_REQUEST_SIZE_MAX ? &translation
                                                                               : NULL;
}

static struct request_job *new_job(struct client_connection *connection,
                                   const struct job_kind *kind)
{
    const struct redis_connection *redis = redis_of(connection);
    struct request_job *job = memory_new(1, sizeof *job);
    list_init(&job->link);
    job->connection = connection;
    job->front = connection->front;
    job->kind = kind;
    job->row = redis->request.form.row;
    job->version = redis->version;
    job->is_redis_8 = view_is_redis_8(connection->front->node);
    job->context = redis_translation_context(connection);
    job->size_max = redis->decoder.size_max;
    return job;
}

static void free_job(struct request_job *job)
{
    list_remove(&job->link);
    buf_done(&job->received);
    resp_decoder_done(&job->decoder);
    buf_done(&job->error);
    buf_done(&job->result);
    buf_done(&job->notes);
    buf_done(&job->text_room);
    free(job);
}

static bool has_result(struct client_connection *connection)
{
    return list_empty(&redis_of(connection)->job->link);
}

bool request_job_delays_large(struct client_connection *connection,
                              const struct resp_request *request)
{
    static const struct redis_wait wait = {
        .is_over = has_result, .end = redis_mark_ready, .delays_stop = true, .is_uploading = true};
    struct redis_connection *redis = redis_of(connection);
    if (redis->job != NULL) {
        return !has_result(connection);
    }
    const struct job_kind *kind = kind_needed(connection, request);
    if (kind != NULL && pipeline_batch_is_empty(&redis->batch)) {
        redis->job = new_job(connection, kind);
        list_push(&connection->front->redis->job_runner->jobs, &redis->job->link);
        redis_wait(connection, &wait, 0);
        node_wake(connection->front->node);
    }
    return kind != NULL;
}

/* ---- results ---- */

bool request_job_succeeded(const struct request_job *job, const struct resp_writer *writer)
{
    redis_of(job->connection)->request.form.flags |= job->form.flags & FORM_EXCEEDS_LIMIT;
    redis_of(job->connection)->request.form.number = job->form.number;
    buf_append_slice(writer->out, buf_slice(&job->error));
    return job->error.size == 0;
}

bool request_job_take_translation(struct request_job *job, struct pipeline_batch *batch,
                                  const struct resp_writer *writer, struct reply_form *ret_form)
{
    if (!request_job_succeeded(job, writer)) {
        return false;
    }
    pipeline_batch_take_commands(batch, &job->result);
    if (pipeline_batch_is_empty(batch)) {
        buf_move(&batch->bytes, &job->text_room);
    }
    buf_append_slice(writer->out, buf_slice(&job->notes));
    *ret_form = job->form;
    return true;
}

size_t request_job_memory(const struct request_job *job)
{
    return job == NULL ? 0
                       : job->received.capacity + resp_decoder_memory(&job->decoder) +
                             job->result.size + job->notes.size + job->text_room.capacity;
}

/* ---- within the task ---- */

static void on_pause_point(struct task *task)
{
    struct job_runner *runner = CONTAINER_OF(task, struct job_runner, task);
    if (runner->running->kind->pause != NULL) {
        runner->running->kind->pause(runner->running, task);
    } else {
        task_pause(task);
    }
}

static void run_job(struct task *task)
{
    struct job_runner *runner = CONTAINER_OF(task, struct job_runner, task);
    struct request_job *job = runner->running;
    const struct resp_writer writer = {
        .out = &job->error, .version = job->version, .is_redis_8 = job->is_redis_8};
    struct resp_request request;
    job->decoder.size_max = SIZE_MAX;
    CHECK(resp_decode(&job->decoder, buf_slice(&job->received), &request, &job->text_size) == 0);
    const struct raw_request words = redis_words(job->row, &request);
    subject_set_words(&words);
    job->kind->run(job, &request, &writer);
    subject_set_words(NULL);
    resp_decoder_done(&job->decoder);
}

/* ---- hooks ---- */

static void begin_job(struct job_runner *runner)
{
    struct request_job *job = CONTAINER_OF(runner->jobs.next, struct request_job, link);
    struct redis_connection *redis = redis_of(job->connection);
    CHECK(redis->decoded_size == 0);
    buf_move(&job->received, &redis->received);
    resp_decoder_shrink(&redis->decoder);
    runner->running = job;
}

static void end_job(struct job_runner *runner)
{
    struct request_job *job = runner->running;
    list_remove(&job->link);
    if (job->kind->end != NULL) {
        job->kind->end(job->front);
    }
    if (job->connection == NULL) {
        free_job(job);
    } else {
        struct buf *received = &redis_of(job->connection)->received;
        buf_append_slice(&job->received, buf_slice(received));
        buf_move(received, &job->received);
    }
    runner->running = NULL;
}

static void step(struct front *front)
{
    struct job_runner *runner = front->redis->job_runner;
    if (list_empty(&runner->jobs)) {
        return;
    }
    if (runner->running == NULL) {
        begin_job(runner);
    }
    uint64_t (*const busy_us)(void) = front->busy_us;
    const uint64_t began_us = busy_us == NULL ? 0 : busy_us();
    const bool has_ended = task_run(&runner->task, TURN_BUDGET);
    /* The simulator has no CPU time, so it uses the estimate of the pause points. */
    runner->running->used_us += busy_us == NULL
                                    ? (uint64_t)(TURN_BUDGET - runner->task.pauser.budget) / 1000
                                    : busy_us() - began_us;
    if (has_ended) {
        end_job(runner);
    }
    node_wake(front->node);
}

void request_job_drop(struct client_connection *connection)
{
    struct job_runner *runner = connection->front->redis->job_runner;
    struct request_job *job = redis_of(connection)->job;
    if (job == NULL) {
        return;
    }
    redis_of(connection)->job = NULL;
    if (job == runner->running) {
        job->connection = NULL;
        task_cancel(&runner->task);
    } else {
        free_job(job);
    }
}

static bool watches(const struct redis_connection *redis)
{
    return redis->job != NULL;
}

static void taken(const struct handler_call *call)
{
    request_job_drop(call->connection);
}

static void init(struct front *front)
{
    static const struct task_kind kind = {.name = "a request job",
                                          .has_own_time_limit = true,
                                          .run = run_job,
                                          .on_pause_point = on_pause_point};
    struct job_runner *runner = memory_new(1, sizeof *runner);
    list_init(&runner->jobs);
    task_init(&runner->task, front->scheduler, &kind);
    front->redis->job_runner = runner;
}

void request_job_finish(struct front *front)
{
    while (front->redis->job_runner->running != NULL) {
        step(front);
    }
}

static void done(struct front *front)
{
    request_job_finish(front);
    task_done(&front->redis->job_runner->task);
    free(front->redis->job_runner);
}

const struct redis_hooks request_job_hooks = {.init = init,
                                              .step = step,
                                              .done = done,
                                              .closed = request_job_drop,
                                              .watches = watches,
                                              .taken = taken};
