/* What the Redis front gives to the leader's script runner, once, when the server starts.
 * cluster/script_queue/README.md explains why the runner needs each callback. */
#ifndef CLUSTER_INTERFACE_SCRIPT_HOST_H
#define CLUSTER_INTERFACE_SCRIPT_HOST_H

#include "cluster/requests/request.h"
#include "scripts/state/script.h"

struct front;

struct script_host {
    const struct redis_index *index;
    struct script_services services; /* passed on to the state */

    /* ---- before a batch of scripts ---- */
    /* Brings `services.accounts` up to date with the applied entries. */
    void (*update_users)(struct front *front);
    /* Whether the other servers can receive a message of any size. */
    bool (*peers_take_parts)(const struct front *front);

    /* ---- notifications ---- */
    /* Called after each permitted command of a script. */
    void (*on_call)(struct front *front, uint8_t database, const struct resp_request *request);
    /* Called when a script has ended. `counts` is false if the run is discarded. */
    void (*on_end)(struct front *front, const struct script_calls *calls, bool counts);
    /* Called when a script's entry is applied, if it lacks the script's messages. Takes ownership
     * of them, and leaves `messages` empty. */
    void (*on_unlogged_messages)(struct front *front, struct buf *messages);
};

/* For src/server. `busy_us` is as in struct lua_interpreter. */
void script_runner_init(struct kvapp_node *node, struct script_host host,
                        uint64_t (*busy_us)(void));
void script_runner_done(struct kvapp_node *node);

/* Appends the running function's details for FUNCTION STATS, or null. */
void script_runner_describe(const struct kvapp_node *node, const struct resp_writer *writer);

#endif
