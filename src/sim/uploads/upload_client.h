/*
 * A Redis client whose writes are logged in parts: values, transactions and the arguments of
 * scripts. They are small, since the client makes the parts of its connection small. It reads its
 * key after each write, which must have had its whole effect once, or with an error none.
 * Sometimes it leaves in the middle of a value.
 */
#ifndef SIM_UPLOADS_UPLOAD_CLIENT_H
#define SIM_UPLOADS_UPLOAD_CLIENT_H

#include "sim/clients/workload.h"
#include "sim/model/model.h"

/* Returns NULL in most runs. The other functions take that, too. */
struct upload_client *upload_client_new(struct workload *workload);
void upload_client_free(struct upload_client *client);
void upload_client_begin(struct upload_client *client);

/* Whether the command may have the effects of this client's script. */
bool upload_client_scripted(const struct command *command);

/* Returns whether the entry that was just committed is this client's. */
bool upload_client_applied(struct upload_client *client, const struct command *command,
                           const struct model_reply *reply);

#endif
