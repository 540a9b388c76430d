/*
 * The event loop, which several clients can share. A client that has something to do is marked. A
 * turn has three steps:
 *
 * 1. All marked clients send. Everything that was submitted since the last turn is sent together.
 * 2. io_run waits and handles what arrives.
 * 3. All clients that are marked now check their timeouts.
 *
 * Timeouts are only checked after io_run. Before it, io_now_us still shows the time of the last
 * turn, which may be long ago if the application was busy.
 */
#ifndef CLIENT_LOOP_H
#define CLIENT_LOOP_H

#include "base/list.h"
#include "io/io.h"

#include <pthread.h>

struct loop {
    struct io *io;
    bool owns_io;
    size_t users;
    bool in_callback; /* a turn is running, so the caller is a callback */
    bool is_driven;
    pthread_t driver; /* the thread of the first turn */
    struct list marked;
    struct list connections; /* the open ones of all clients */
};

struct loop_user {
    struct list link;
    void (*send)(struct loop_user *user);           /* step 1 of a turn */
    void (*check_timeouts)(struct loop_user *user); /* step 3 of a turn */
};

/* Makes a loop with one user. Returns 0 or KV_ERR_IO. */
int loop_new(bool portable_io, struct loop **ret_loop);
/* Makes a loop on an io that the caller owns and frees after the loop. */
void loop_new_on(struct io *io, struct loop **ret_loop);
void loop_ref(struct loop *loop);
void loop_unref(struct loop *loop);

void loop_mark(struct loop *loop, struct loop_user *user);

/* Runs one turn, which waits for at most `wait_ms`. Returns 0 or KV_ERR_IO. Must not be called by a
 * callback. */
int loop_turn(struct loop *loop, uint32_t wait_ms);

/* Returns true in the thread of the first turn. With io_uring, no other thread can run the loop. */
bool loop_is_driven_by_this_thread(const struct loop *loop);

#endif
