/* What the leader's script runner (node/scripts/script_runner.c) needs from the front of Redis
 * clients. */
#ifndef NODE_INTERFACE_SCRIPT_HOST_H
#define NODE_INTERFACE_SCRIPT_HOST_H

#include "node/request.h"
#include "state/scripts/script.h"

struct script_host {
    const struct redis_index *index;
    struct lua_interpreter *interpreter;
    /* A batch of scripts begins: sets the users, subscriptions and callbacks of the state. */
    void (*begin)(struct kvapp_node *node, struct script_state *state);
    /* Called when a script has ended. `counts` is false if the script will run again. */
    void (*end)(struct kvapp_node *node, const struct script_state *state, bool counts);
    /* Returns the part of `messages` that the script's entry must have. May change the caller. */
    struct slice (*stage_messages)(struct kvapp_node *node, struct buf *messages,
                                   struct request *request);
};

/* For src/server. */
void script_runner_start(struct kvapp_node *node, struct script_host host);
void script_runner_stop(struct kvapp_node *node);

/* Appends the running function's details for FUNCTION STATS, or null. */
void script_runner_describe(const struct kvapp_node *node, const struct resp_writer *writer);

#endif
