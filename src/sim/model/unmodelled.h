/* Clients that check their own replies, in a database that the model does not know. */
#ifndef SIM_MODEL_UNMODELLED_H
#define SIM_MODEL_UNMODELLED_H

#include "sim/run.h"
#include "state/commands/command.h"

/* Whether this run may get such a client. The checks of full memory, uploads and the change stream
 * need a model of all keys. */
bool unmodelled_client_may_run(const struct simulation *simulation);
bool unmodelled_client_exists(const struct simulation *simulation);

/* Whether the command is from the client with this database, to which all uploads belong. */
bool unmodelled_command(const struct command *command, uint8_t database);

#endif
