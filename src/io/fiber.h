/*
 * A function that can pause in the middle, and be continued later. It runs on a stack of its own,
 * in the thread that starts and resumes it. So nothing happens at the same time.
 *
 *     caller     fiber_start ─────┐             ┌──► ... fiber_resume ──┐          ┌──► true
 *     function                    └► fiber_pause┘                       └► return ─┘
 */
#ifndef IO_FIBER_H
#define IO_FIBER_H

#include <stdbool.h>
#include <stddef.h>

struct fiber;

struct fiber *fiber_new(void);

/* The same with a smaller stack than a main thread has, for fibers of which there may be many. */
struct fiber *fiber_new_sized(size_t stack_size);

/* If its function has not returned, it never will, and what it has allocated stays. Takes NULL. */
void fiber_free(struct fiber *fiber);

/* Both run the function until it pauses or returns. They return true if it has returned; then the
 * fiber can start another one. */
bool fiber_start(struct fiber *fiber, void (*function)(void *context), void *context);
bool fiber_resume(struct fiber *fiber);

/* Called by the function that the fiber runs. Returns after the next call of fiber_resume. */
void fiber_pause(struct fiber *fiber);

#endif
