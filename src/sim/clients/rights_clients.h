/*
 * An administrator and a guest, each at any server. The administrator creates a user, the guest
 * logs in as this user, and the administrator takes away its right to write. Once that is answered,
 * the guest's next write must be refused. After any error the two begin again with a new user.
 */
#ifndef SIM_CLIENTS_RIGHTS_CLIENTS_H
#define SIM_CLIENTS_RIGHTS_CLIENTS_H

#include "sim/clients/workload.h"

struct rights_clients *rights_clients_new(struct workload *workload);
void rights_clients_free(struct rights_clients *clients);
void rights_clients_begin(struct rights_clients *clients);

/* Whether the administrator or the guest has written the command. */
bool rights_clients_wrote(const struct command *command);

#endif
