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
#ifndef SIM_REDIS_MIGRATION_CLIENT_H
#define SIM_REDIS_MIGRATION_CLIENT_H

#include "sim/run.h"

/* Replaces liveness_check. */
void migration_client_check_liveness(struct simulation *simulation);

#endif
