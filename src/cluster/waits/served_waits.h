/*
 * The most recently served waits. A server may ask about a wait that was served by an entry which
 * it has not applied yet. Every server keeps this list, in case it becomes the leader.
 */
#ifndef CLUSTER_WAITS_SERVED_WAITS_H
#define CLUSTER_WAITS_SERVED_WAITS_H

#include <stddef.h>
#include <stdint.h>

struct served_wait {
    uint64_t id;
    uint64_t index; /* of the log entry */
};

/* All zero: no waits. */
struct served_waits {
    struct served_wait *ring;
    size_t next;
    size_t count;
    uint64_t from; /* The ring has all waits that were served by entries after this one. */
};

void served_waits_add(struct served_waits *served, uint64_t id, uint64_t index);

/* Whether an entry after index `applied` has served the wait. `applied` must be at least
 * served->from. */
bool served_waits_has(const struct served_waits *served, uint64_t id, uint64_t applied);

/* Forgets all waits, because a snapshot has replaced the entries up to `from`. */
void served_waits_reset(struct served_waits *served, uint64_t from);
void served_waits_done(struct served_waits *served);

#endif
