/*
 * A Redis client that sends generated requests (requests.h) as pipelines, transactions and scripts.
 * It exists only in builds with tiny limits, where these need uploads, series and loans.
 *
 * The model does not know all commands, so the client has a database of its own, whose entries the
 * model skips. The servers must still survive them and agree on their digests. Each request must
 * get one reply, and each transaction must take effect completely and once, or after an error not
 * at all.
 */
#ifndef SIM_GENERATED_GENERATED_CLIENT_H
#define SIM_GENERATED_GENERATED_CLIENT_H

#include "sim/clients/workload.h"

/* Returns NULL if the run has no such client. The other functions take that, too. */
struct generated_client *generated_client_new(struct simulation *simulation);
void generated_client_free(struct generated_client *client);

/* Whether a logged command is this client's, or has the effects of its script. */
bool generated_client_wrote(const struct generated_client *client, const struct command *command);

/* Returns whether the entry that was just committed is this client's. */
bool generated_client_applied(struct generated_client *client, struct slice entry);

#endif
