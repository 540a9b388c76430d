/*
 * The memory ceiling. No server may ever have allocated more (heap.h), even for a moment: a real
 * one would be OOM-killed.
 *
 *     0 ── startup ──┬─────────────── room ───────────────┤ ceiling
 *                    └ what the process has reserved before its first turn
 *
 * In a pressure run (pressure.h) the room is small, and the server's memory account reads the count
 * where it would read the kernel's. It sees either a `ulimit` of the whole ceiling, or a cgroup of
 * the room, because a cgroup does not charge untouched reservations.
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

/* Call these around everything else that the process executes. The second one checks its peak. */
void ceiling_enter(struct ceiling *ceiling, const struct server *server);
void ceiling_leave(struct ceiling *ceiling, const struct server *server);

uint64_t ceiling_room(const struct ceiling *ceiling);

/* Returns how much the fullest running server has left below its ceiling. */
uint64_t ceiling_least_free(const struct ceiling *ceiling);

/* Returns the size of the limit that the servers see. */
uint64_t ceiling_limit(const struct ceiling *ceiling);

#endif
