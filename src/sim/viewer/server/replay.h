/*
 * A run that somebody watches, with all events so far, and the way back to any of them. The run has
 * a process of its own, so that a failed assertion in the simulated servers ends only that.
 */
#ifndef SIM_VIEWER_SERVER_REPLAY_H
#define SIM_VIEWER_SERVER_REPLAY_H

#include "sim/viewer/watch.h"

struct replay;

/* Copies the recipe. Nothing has happened yet. */
struct replay *replay_new(const struct watch_recipe *recipe);
void replay_free(struct replay *replay);

/* Returns the time at which the run of a seed ends or fails. Takes as long as the run. */
uint64_t replay_find_end(const struct watch_recipe *recipe);

/* Lets the run go on until this simulated time, if it has not come so far, and has not ended. */
void replay_advance(struct replay *replay, uint64_t until_us);

/* Goes back to the time of the order, and carries it out there. What had happened afterwards is
 * forgotten. Returns false if there were too many orders. */
bool replay_order(struct replay *replay, const struct watch_order *order);

/* How far the run has come. */
uint64_t replay_now_us(const struct replay *replay);
/* Whether nothing more will happen. */
bool replay_has_ended(const struct replay *replay);

/* Appends the events from number `first` on, separated by commas. Returns how many there are. */
size_t replay_write(const struct replay *replay, size_t first, struct buf *out);

#endif
