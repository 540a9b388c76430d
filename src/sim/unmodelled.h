/* Clients that check their own replies, in a database that the model does not know. */
#ifndef SIM_UNMODELLED_H
#define SIM_UNMODELLED_H

#include "commands/command.h"
#include "sim/run.h"

/* Whether this run may get such a client. The checks of full memory, uploads and the change stream
 * need a model of all keys. */
bool unmodelled_client_may_run(const struct simulation *simulation);

/* Whether the command is from the client with this database, to which all uploads belong. */
bool unmodelled_command(const struct command *command, uint8_t database);

#endif
