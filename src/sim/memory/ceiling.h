/*
 * The memory ceiling. A server's allocations (heap.h) must never exceed it, even briefly, because a
 * real server would be OOM-killed.
 *
 *     0 ── startup ──┬─────────────── room ───────────────┤ ceiling
 *                    └ what the process has reserved before its first turn
 *
 * In a pressure run (pressure.h) the room is small, and the server's memory accounting reads the
 * count from heap.h instead of the kernel's. The server sees either a `ulimit` equal to the whole
 * ceiling, or a cgroup limit equal to the room, since a cgroup is not charged for reserved memory
 * that is never touched.
 */
#ifndef SIM_MEMORY_CEILING_H
#define SIM_MEMORY_CEILING_H

#include "sim/run.h"

struct server;

struct ceiling *ceiling_new(struct simulation *simulation);
void ceiling_free(struct ceiling *ceiling);

/* Call these around the creation of a server's process. */
void ceiling_begin_start(struct ceiling *ceiling, const struct server *server);
void ceiling_end_start(struct ceiling *ceiling, const struct server *server);

/* Call these around all other code that the process runs. ceiling_leave checks the peak usage. */
void ceiling_enter(struct ceiling *ceiling, const struct server *server);
void ceiling_leave(struct ceiling *ceiling, const struct server *server);

uint64_t ceiling_room(const struct ceiling *ceiling);

/* Returns the smallest headroom that any running server has below its ceiling. */
uint64_t ceiling_least_free(const struct ceiling *ceiling);

/* Returns the size of the limit that the servers see. */
uint64_t ceiling_limit(const struct ceiling *ceiling);

#endif
