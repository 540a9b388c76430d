/* What several kinds of Redis clients share. */
#ifndef SIM_REDIS_COMMON_H
#define SIM_REDIS_COMMON_H

#include "sim/clients/tcp_link.h"
#include "sim/redis/replies.h"
#include "store/encoding/command.h"

/* Makes the server upload this connection's requests in parts of `part_size` bytes. `id` is the
 * reply to CLIENT ID. Returns false if the server no longer has the connection. */
bool redis_use_parts(struct tcp_link *link, const struct redis_reply *id, size_t part_size);

/* Whether this run may have a client that checks its own replies, in a database that the model does
 * not know. A run has at most one, and none if it checks memory faults, uploads or the change
 * stream, because those checks need a model of all keys. */
bool unmodelled_client_may_run(const struct simulation *simulation);

/* Whether the command is from the client that uses `database`. All uploads count as that
 * client's. */
bool unmodelled_command(const struct command *command, uint8_t database);

#endif
