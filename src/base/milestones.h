/*
 * Reports the progress of a long task at each quarter, since a server's log would hold back further
 * similar lines. A task reports nothing in its first second.
 */
#ifndef BASE_MILESTONES_H
#define BASE_MILESTONES_H

#include "base/trace.h"

#include <stdint.h>

/* Initialize the first two fields. */
struct milestones {
    const struct trace *trace;
    const char *task; /* such as "loading the snapshot"; NULL: report nothing */
    uint64_t quiet_until_us;
    uint64_t quarters; /* that were done at the last report */
};

/* Call it after each step of the task. `done` and `total` have any common unit. */
void milestones_note(struct milestones *milestones, uint64_t now_us, uint64_t done, uint64_t total);

#endif
