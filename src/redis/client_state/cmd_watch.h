/* Checks the requests that add watched keys. redis/cmd_transactions.c explains their effect. */
#ifndef REDIS_CLIENT_STATE_CMD_WATCH_H
#define REDIS_CLIENT_STATE_CMD_WATCH_H

#include "redis/execute.h"

/* Takes a WATCH: adds a STAT for each key to the batch, to read its revision. */
enum redis_taken watch_take(struct client_connection *connection,
                            const struct resp_request *request, const struct resp_writer *writer);

/* Reads a KV.FENCE. Returns false after it has appended an error. */
bool watch_read_fence(const struct redis_connection *redis, const struct resp_request *request,
                      const struct resp_writer *writer, uint64_t *ret_revision);

#endif
