/*
 * What the Redis front needs from the feature that runs scripts, which sets redis_server.scripting
 * in its `init` hook. Without that feature the pointer is NULL, and no row runs or loads a script.
 */
#ifndef REDIS_SCRIPTING_H
#define REDIS_SCRIPTING_H

#include "redis/pipeline_batch.h"

struct client_connection;
struct front;

struct redis_scripting {
    /* ---- preparing a request ---- */
    /* Returns the job that the request needs first (request_job.h), or NULL. */
    const struct job_kind *(*job_for)(struct client_connection *connection,
                                      const struct resp_request *request);
    /* For a request with ROW_HAS_LIBRARY, replaces the libraries with their records for the log;
     * the request is then valid until the next one. For a SCRIPT LOAD that is being queued, caches
     * the script, so that a queued EVALSHA finds it, and EXEC cannot hit a limit. Returns false
     * after it has appended an error. */
    bool (*prepare)(struct client_connection *connection, struct resp_request *request,
                    const struct resp_writer *writer);
    /* Appends the script request of an EVAL or FCALL, and fills in its record. Returns false after
     * it has appended an error. */
    bool (*translate)(struct client_connection *connection, const struct resp_request *request,
                      const struct resp_writer *writer, struct buf *commands);
    /* For an EVAL or FCALL that another server translates: only caches its script, or checks that
     * the cache has it. Returns false after it has appended an error. */
    bool (*check)(struct client_connection *connection, const struct resp_request *request,
                  const struct resp_writer *writer);
    /* Returns the cached script with this digest, or an empty slice. */
    struct slice (*find)(const struct front *front, struct slice digest);
    /* Caches a script that another server has checked. */
    void (*add)(const struct front *front, struct slice text);
    /* A script's messages are published with its log entry, before those of PUBLISH. So if a script
     * of this transaction may publish, turns each queued PUBLISH into a script too. */
    void (*order_messages)(const struct front *front, struct pipeline_batch *queued);

    /* ---- questions about a request for which redis_runs_script holds ---- */
    /* Whether the script declares in its first line that it does not write, or the function by its
     * flags. */
    bool (*only_reads)(const struct front *front, const struct command_row *row,
                       const struct resp_request *request);
    /* Whether the script or function handles passwords, or its text is not known here. */
    bool (*has_secrets)(const struct front *front, const struct command_row *row,
                        const struct resp_request *request);
    /* Removes the report of the keys that the script has read from its reply, and returns them.
     * Their `data` is NULL if there is no report. */
    struct slice (*take_reads)(struct slice *reply);
};

#endif
