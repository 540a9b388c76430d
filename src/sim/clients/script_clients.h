/*
 * Clients that use scripts as applications do, each at any server:
 *
 *     the worker     sends commands, scripts and transactions in one pipeline, all on one counter,
 *                    and keeps a copy of what it reads (CLIENT TRACKING)
 *     the listener   subscribes to what the worker's scripts publish
 *
 * Only the worker changes its counter, so it knows every reply in advance. After an unknown outcome
 * it takes a new counter. It must hear that its copy is outdated with the reply to its own write.
 * The listener must get each message once, if its server has applied the script's entry.
 */
#ifndef SIM_CLIENTS_SCRIPT_CLIENTS_H
#define SIM_CLIENTS_SCRIPT_CLIENTS_H

#include "sim/clients/workload.h"

struct script_clients *script_clients_new(struct workload *workload);
void script_clients_free(struct script_clients *clients);
void script_clients_begin(struct script_clients *clients);

/* Whether the worker has written the command. */
bool script_clients_wrote(const struct command *command);

/* Checks an applied entry. Returns false if it is not from the worker. */
bool script_clients_applied(struct workload *workload, uint64_t index,
                            const struct command *command);

#endif
