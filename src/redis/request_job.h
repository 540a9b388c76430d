/*
 * Prepares a request in a task if that could block the server. A job translates a large request,
 * or is of a kind that struct redis_scripting has chosen, such as compiling a long script.
 *
 * Jobs run for one connection at a time. The request waits in the receive buffer, and is processed
 * again when the result is ready. The result is valid until the request is in its batch.
 */
#ifndef REDIS_REQUEST_JOB_H
#define REDIS_REQUEST_JOB_H

#include "io/task.h"
#include "redis/connection.h"

/* Lua's compiler takes quadratic time for some texts, but less than 0.1 s up to this size. */
enum { QUICK_SCRIPT_SIZE_MAX = LIMIT(32 * 1024, 512) };

struct request_job;

struct job_kind {
    /* Runs in the task. The writer takes the error. */
    void (*run)(struct request_job *job, const struct resp_request *request,
                const struct resp_writer *writer);
    /* Called in place of task_pause, which it must call. May be NULL. */
    void (*pause)(struct request_job *job, struct task *task);
    /* Called after the task has ended. May be NULL. */
    void (*end)(struct front *front);
};

struct request_job {
    struct list link;                     /* in job_runner.jobs, until the result is ready */
    struct client_connection *connection; /* NULL: it was closed while the job was running */
    struct front *front;
    const struct job_kind *kind;
    const struct command_row *row;
    /* The connection's receive buffer, which begins with the request. The job has it while it runs,
     * since the connection would move or free it. */
    struct buf received;
    struct resp_decoder decoder;
    struct translation_context context;
    unsigned version; /* of the protocol, which a call with USES_PROTOCOL carries */
    bool is_redis_8;
    size_t size_max;  /* of the connection's requests */
    size_t text_size; /* of the request */
    uint64_t used_us; /* CPU time so far, which the kind may reset */

    struct buf error;
    struct buf result; /* of a translation: the commands, as in a pipeline batch */
    struct buf notes;
    struct reply_form form;
    struct buf text_room; /* memory without page faults, for the batch's copy of the request */
};

bool request_job_delays_large(struct client_connection *connection,
                              const struct resp_request *request);

/* Call it before translating or executing the newest request. Returns true if the caller must
 * return REDIS_NEXT_BATCH instead. */
static inline bool request_job_delays(struct redis_connection *redis,
                                      const struct resp_request *request)
{
    return (redis->request_text.size > QUICK_SCRIPT_SIZE_MAX ||
            (redis->request.form.row->flags & ROW_HAS_LIBRARY) != 0) &&
           (!redis->request.is_relayed || redis_runs_script(redis->request.form.row)) &&
           request_job_delays_large(redis->connection, request);
}

/* Returns false after it has appended the job's error. */
bool request_job_succeeded(const struct request_job *job, const struct resp_writer *writer);

/* Replaces redis_translate for the job's request, which is about to be added to `batch`. */
bool request_job_take_translation(struct request_job *job, struct pipeline_batch *batch,
                                  const struct resp_writer *writer, struct reply_form *ret_form);

/* Discards the connection's job, if it has one. */
void request_job_drop(struct client_connection *connection);

/* Runs a cancelled job to its end. Call it on shutdown, before freeing what a job uses. */
void request_job_finish(struct front *front);

/* Returns the size of a job's buffers. `job` may be NULL. */
size_t request_job_memory(const struct request_job *job);

#endif
