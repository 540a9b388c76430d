/* INFO. Its sections and most of their fields are in server/metrics/table.c. */
#ifndef REDIS_INFO_H
#define REDIS_INFO_H

#include "redis/state/resp/resp_decode.h"
#include "redis/state/resp/resp_write.h"

struct front;

/* Appends the reply to an INFO. */
void info_write(struct front *front, const struct resp_request *request,
                const struct resp_writer *writer);

/* ---- the `lines` of sections, whose names or number vary ---- */

void info_replication(struct front *front, struct buf *out);
void info_commandstats(struct front *front, struct buf *out);
void info_latencystats(struct front *front, struct buf *out);
void info_errorstats(struct front *front, struct buf *out);
void info_keyspace(struct front *front, struct buf *out);

/* ---- cmd_server.c: the built-in modules ---- */

void info_modules(struct front *front, struct buf *out);

/* Appends the reply to MODULE LIST, which is also a part of the reply to HELLO. */
void put_module_list(const struct resp_writer *writer);

#endif
