/*
 * Reads the held entry and the committed entries after it from the log, to describe the entry and
 * to find those that an operator has to void with it:
 *
 * - The rest of its write batch. Scripts of one batch run on one fork, so the later ones have seen
 *   its effect. The log does not say which entries come from scripts.
 * - Retries of its request, which would crash the servers again.
 */
#ifndef CLUSTER_QUARANTINE_HELD_ENTRY_H
#define CLUSTER_QUARANTINE_HELD_ENTRY_H

#include "cluster/quarantine/crash_record.h"
#include "log/storage.h"

struct kvapp_node;

/* Collects the entries to void from consecutive entries, the first of which is the held one. */
struct dependents {
    struct decision decision; /* a VOID; it has no range until the first entry is added */
    uint64_t count;           /* of the entries in `decision` */
    uint64_t term;            /* of the last entry that was added */
    uint64_t time_ms;
};

/* `suspects` may be NULL. */
void dependents_add(struct dependents *dependents, const struct entry *entry,
                    const struct suspects *suspects);

struct held_entry {
    uint64_t index; /* 0: none */
    uint64_t next;  /* the next entry to read; the fields below are valid if it is above `index` */
    bool has_command;
    uint64_t time_ms;
    struct evidence evidence;
    struct dependents dependents;

    struct storage_read read;
    bool is_reading;
};

static inline bool held_entry_is_read(const struct held_entry *held)
{
    return held->index != 0 && held->next > held->index;
}

/* Makes `index` the held entry, 0: none, and continues to read. */
void held_entry_step(struct kvapp_node *node, uint64_t index);

#endif
