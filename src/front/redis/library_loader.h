/*
 * Runs the libraries of FUNCTION LOAD and RESTORE on a fiber, for one connection at a time. The
 * request waits in the receive buffer, and is taken again when the result is ready.
 */
#ifndef FRONT_REDIS_LIBRARY_LOADER_H
#define FRONT_REDIS_LIBRARY_LOADER_H

#include "front/redis/connection.h"

/* Call it before translating a request with ROW_HAS_LIBRARY. Returns true if the caller must return
 * REDIS_NEXT_BATCH instead. */
bool library_loader_delays(struct client_connection *connection,
                           const struct resp_request *request);

/* Returns the records of the request's libraries, each sized, or appends the error. The records are
 * valid until the request is in its batch. */
bool library_loader_result(const struct redis_connection *redis, const struct resp_writer *writer,
                           struct slice *ret_libraries);

/* Returns the size of a load's buffers. Takes NULL. */
size_t library_loader_memory(const struct library_job *job);

#endif
