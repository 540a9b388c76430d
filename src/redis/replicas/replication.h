/* What the rest of the Redis front knows of replicas. */
#ifndef REDIS_REPLICAS_REPLICATION_H
#define REDIS_REPLICAS_REPLICATION_H

#include "cluster/interface/health.h"
#include "redis/connection.h"

/* Whether the client has sent PSYNC or SYNC. */
bool is_replica(const struct redis_connection *redis);

/* Returns why a split has recently made this server refuse a replica, or NULL. */
const char *replication_split_refusal(const struct front *front);

/* Whether a replica that cannot follow a split is connected, or was after this cluster time. */
bool replication_prevents_split(const struct front *front, uint64_t since_ms);

/* ---- report.c: INFO, ROLE and metrics ---- */

/* Returns the number of this server's replicas, without clients that only fetch an RDB file. */
size_t replication_count(const struct front *front);

/* Returns the replication offset that clients see for a log index. Unless the stream is in step,
 * this is the index itself. Otherwise it is shifted so that the commit index maps to the end of the
 * stream; the difference between two offsets is still a number of entries. */
uint64_t replication_offset_of(const struct front *front, uint64_t index);

/* Appends a line "slaveN:..." for each replica, from `number` on. Returns the next number. */
size_t replication_put_replicas(const struct front *front, size_t number, struct buf *out);

/* Appends the fields of INFO replication from master_replid on. */
void replication_put_stream(const struct front *front, struct buf *out);

/* Appends an array for each replica, as ROLE has them. */
void replication_put_role(const struct front *front, const struct resp_writer *writer);

/* Returns the bytes of the stream that the slowest replica has not acknowledged. */
uint64_t replication_lag(const struct front *front);

/* Appends "replicas": see console/dashboard/panels.c. */
void replication_put_panel(const struct front *front, struct buf *out);

/* ---- abilities.c ---- */

/* Appends the fields of INFO replication about the keys of modules, if there are any. */
void replication_put_modules(const struct front *front, struct buf *out);

/* If this server has recently refused a replica, adds a finding, which names no key. */
void replication_check_health(const struct kvapp_node *node, struct health *health);

#endif
