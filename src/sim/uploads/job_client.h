/*
 * A Redis client that passes large jobs through a list, a hash and a stream, as job queues do. With
 * tiny limits the jobs are stored in blocks. Otherwise they are small, but are logged in parts,
 * because the client makes the parts of its connection small.
 *
 * The client has a database of its own, which the model does not know, and compares each reply with
 * the only correct one. A step that gets an error is repeated, so it must have had no effect.
 */
#ifndef SIM_UPLOADS_JOB_CLIENT_H
#define SIM_UPLOADS_JOB_CLIENT_H

#include "sim/clients/workload.h"
#include "state/commands/command.h"

/* Returns NULL in most runs. The other functions take that, too. */
struct job_client *job_client_new(struct simulation *simulation);
void job_client_free(struct job_client *client);

/* Whether the command is this client's. */
bool job_client_wrote(const struct job_client *client, const struct command *command);

#endif
