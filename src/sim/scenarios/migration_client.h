/*
 * A client that follows a source as `kvapp migrate` does. It pipelines transactions that begin with
 * KV.FOLLOW AT, and after a fault repeats all that were not acknowledged.
 *
 *   - Each transaction is applied exactly once and in order, and no acknowledged one is lost.
 *   - Other writes are refused, and no key expires.
 *   - After the last fault, the migration continues.
 *
 * Since the cluster refuses their writes, the modelled clients stay quiet in such a run.
 */
#ifndef SIM_SCENARIOS_MIGRATION_CLIENT_H
#define SIM_SCENARIOS_MIGRATION_CLIENT_H

#include "sim/run.h"

/* Returns NULL if this run has no such client. The next two functions accept NULL. */
struct migration_client *migration_client_new(struct simulation *simulation);
void migration_client_free(struct migration_client *client);

/* Checks the reference state after an entry. Returns true if the model must ignore the entry. */
bool migration_client_applied(struct migration_client *client);

/* Replaces liveness_check. */
void migration_client_check_liveness(struct migration_client *client);

#endif
