/* Recognises the messages of servers and clients among the bytes that the simulated network
 * carries. */
#ifndef SIM_VIEWER_MESSAGES_H
#define SIM_VIEWER_MESSAGES_H

#include "sim/world/sim.h"

struct message_seen {
    const char *group; /* "vote", "append", "answer", "snapshot" or "client" */
    char name[48];
    uint64_t from; /* ids of servers; 0: a client */
    uint64_t to;
    uint64_t term;
    uint64_t arrival_us; /* UINT64_MAX: the link is blocked, or the other machine is off */
};

typedef void (*message_fn)(void *context, const struct message_seen *message);

struct messages;
struct simulation;

struct messages *messages_new(message_fn on_message, void *context);
void messages_free(struct messages *messages);
void messages_observe(struct messages *messages, struct simulation *simulation);

#endif
