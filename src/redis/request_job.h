/*
 * Prepares a request in a task if that could block the server. A job does one of these:
 *
 * - runs the libraries of FUNCTION LOAD and RESTORE;
 * - compiles a long script that is not in the cache;
 * - translates a large request.
 *
 * Jobs run for one connection at a time. The request waits in the receive buffer, and is processed
 * again when the result is ready. The result is valid until the request is in its batch.
 */
#ifndef REDIS_REQUEST_JOB_H
#define REDIS_REQUEST_JOB_H

#include "redis/connection.h"

/* Lua's compiler takes quadratic time for some texts, but less than 0.1 s up to this size. */
enum { QUICK_SCRIPT_SIZE_MAX = LIMIT(32 * 1024, 512) };

bool request_job_delays_large(struct client_connection *connection,
                              const struct resp_request *request);

/* Call it before translating or executing the newest request. Returns true if the caller must
 * return REDIS_NEXT_BATCH instead. */
static inline bool request_job_delays(struct redis_connection *redis,
                                      const struct resp_request *request)
{
    return (redis->request_text.size > QUICK_SCRIPT_SIZE_MAX ||
            (redis->request.form.row->flags & ROW_HAS_LIBRARY) != 0) &&
           request_job_delays_large(redis->connection, request);
}

/* Returns false after it has appended the job's error. */
bool request_job_succeeded(const struct request_job *job, const struct resp_writer *writer);

/* Returns the records of the request's libraries, each sized. */
struct slice request_job_libraries(const struct request_job *job);

/* Replaces redis_translate for the job's request, which is about to be added to `batch`. */
bool request_job_take_translation(struct request_job *job, struct pipeline_batch *batch,
                                  const struct resp_writer *writer, struct reply_form *ret_form);

/* Discards the connection's job, if it has one. */
void request_job_drop(struct client_connection *connection);

/* Returns the size of a job's buffers. `job` may be NULL. */
size_t request_job_memory(const struct request_job *job);

#endif
