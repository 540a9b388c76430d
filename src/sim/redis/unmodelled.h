/* Clients that check their own replies, in a database that the model does not know. */
#ifndef SIM_REDIS_UNMODELLED_H
#define SIM_REDIS_UNMODELLED_H

#include "sim/run.h"
#include "store/encoding/command.h"

/* Whether this run may have such a client. A run has at most one, and none if it checks memory
 * faults, uploads or the change stream, because those checks need a model of all keys. */
bool unmodelled_client_may_run(const struct simulation *simulation);
bool unmodelled_client_exists(const struct simulation *simulation);

/* Whether the command is from the client that uses `database`. All uploads count as that
 * client's. */
bool unmodelled_command(const struct command *command, uint8_t database);

#endif
