/*
 * A run shown in the viewer. It stores all events so far and can be rewound to any of them. The run
 * executes in a child process, so that a failed assertion in a simulated server does not terminate
 * the viewer.
 */
#ifndef SIM_VIEWER_WEB_REPLAY_H
#define SIM_VIEWER_WEB_REPLAY_H

#include "sim/viewer/watch.h"

struct replay;

/* Copies the recipe. The run does not start yet. */
struct replay *replay_new(const struct watch_recipe *recipe);
void replay_free(struct replay *replay);

/* Returns the time at which the run of a seed ends or fails. Takes as long as the run. */
uint64_t replay_find_end(const struct watch_recipe *recipe);

/* Advances the run to simulated time `until_us`, unless it is already there or has ended. */
void replay_advance(struct replay *replay, uint64_t until_us);

/* Rewinds to the time of the order, discarding all later events, and executes the order there.
 * Returns false if there are too many orders. */
bool replay_order(struct replay *replay, const struct watch_order *order);

/* Returns the simulated time that the run has reached. */
uint64_t replay_now_us(const struct replay *replay);
/* Whether the run has ended. */
bool replay_has_ended(const struct replay *replay);

/* Appends the events starting at number `first`, separated by commas. Returns the total number of
 * events, including those before `first`. */
size_t replay_write(const struct replay *replay, size_t first, struct buf *out);

#endif
