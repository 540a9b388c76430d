/* Rewinds an archive with the production replay, and compares each state with the reference log. */
#ifndef SIM_ARCHIVE_REWIND_CHECK_H
#define SIM_ARCHIVE_REWIND_CHECK_H

#include "sim/run.h"

struct history;

/* Replays every index of every range. Then rewinds to a few points in each range, chosen with
 * `chance`, both by revision and by time. */
void rewind_check(struct simulation *simulation, struct history *history, struct prng *chance);

#endif
