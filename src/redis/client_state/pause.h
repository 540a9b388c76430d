/*
 * CLIENT PAUSE: delays the requests of this server's clients, either all of them or only those that
 * may write. A request waits before it is queued or executed, so it is checked again afterwards.
 * Work for other servers continues, and so do requests that have already started.
 */
#ifndef REDIS_CLIENT_STATE_PAUSE_H
#define REDIS_CLIENT_STATE_PAUSE_H

#include <stdint.h>

struct command_row;

struct client_pause {
    uint64_t until_ms; /* 0: there is no pause */
    bool is_for_all;   /* also for requests that only read */
};

/* Whether CLIENT PAUSE WRITE applies to the command. */
bool pause_may_write(const struct command_row *row);

#endif
