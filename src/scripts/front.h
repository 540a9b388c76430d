/* Scripts and functions on the server that the client is connected to. */
#ifndef SCRIPTS_FRONT_H
#define SCRIPTS_FRONT_H

#include "redis/execute.h"
#include "scripts/state/lua/lua_interpreter.h"
#include "scripts/state/script_cache.h"

struct script_front {
    struct redis_scripting scripting;
    struct script_cache cache;       /* scripts that clients have sent */
    struct lua_interpreter compiler; /* checks short scripts, also while a job has paused */
    struct lua_interpreter of_jobs;  /* compiles long scripts, and runs libraries */
    uint64_t timed_library;          /* of_jobs.load_count at the last pause */
};

static inline struct script_front *script_front_of(const struct front *front)
{
    return CONTAINER_OF(front->redis->scripting, struct script_front, scripting);
}

/* ---- cmd_scripting.c; struct redis_scripting has the contracts ---- */

bool script_front_translate(struct client_connection *connection,
                            const struct resp_request *request, const struct resp_writer *writer,
                            struct buf *commands);
bool script_front_check(struct client_connection *connection, const struct resp_request *request,
                        const struct resp_writer *writer);
struct slice script_front_find(const struct front *front, struct slice digest);
void script_front_add(const struct front *front, struct slice text);
void order_queued_messages(const struct front *front, struct pipeline_batch *queued);
bool script_load_prepare(struct client_connection *connection, const struct resp_request *request,
                         const struct resp_writer *writer);

/* Takes a SCRIPT KILL or FUNCTION KILL, which the leader answers. */
enum redis_taken script_take_kill(struct handler_call *call);

/* ---- cmd_function.c ---- */

bool function_prepare(struct client_connection *connection, struct resp_request *request,
                      const struct resp_writer *writer);

#endif
