/* Turns writes into log entries: propose.c. */
#ifndef CLUSTER_PROPOSE_PROPOSE_H
#define CLUSTER_PROPOSE_PROPOSE_H

#include "store/encoding/command.h"

#include <stdint.h>

struct kvapp_node;

struct proposer {
    uint64_t write_index; /* of the newest entry of a queued write */
    /* Upper bound on the growth that in-flight writes cause beyond their own size, as with etcd's
     * ignore_value. */
    uint64_t kept_size;
    bool waits_for_sizes; /* The first write waits until those before it are applied. */
    /* leader: index of the newest entry that was logged because a key expires */
    uint64_t purge_index;
    /* Where submit_now stages entries, during features_stage. */
    struct duty_room {
        uint64_t next_index;
        uint64_t end_index;
        uint64_t time_ms;
    } duty_room;
    /* The steps of a split do not queue: see propose_first. */
    struct buf first_command;
    uint64_t first_index; /* of the last such entry */
    bool holds_writes;
    bool was_full;         /* The last batch had no room for duties. */
    uint64_t scripts_term; /* the last term in which this leader has had scripts to run */
};

void propose_batch(struct kvapp_node *node);

static inline void propose_lose_leadership(struct proposer *proposer)
{
    proposer->purge_index = 0;
    proposer->first_index = 0;
    buf_done(&proposer->first_command);
}

/* Leader: logs a small write of the server itself, before the queued ones. There must be no other
 * such write that is not applied yet: see propose_has_first. */
void propose_first(struct kvapp_node *node, const struct command *command);
bool propose_has_first(const struct kvapp_node *node);

/* While writes are held, they stay in the queue, and only propose_first logs anything. */
static inline void propose_hold(struct proposer *proposer, bool holds_writes)
{
    proposer->holds_writes = holds_writes;
}

static inline bool propose_is_holding(const struct proposer *proposer)
{
    return proposer->holds_writes;
}

/* Whether the first write waits until the entries before it are applied. */
static inline bool propose_awaits_apply(const struct proposer *proposer)
{
    return proposer->waits_for_sizes;
}

/* Returns the time at which the leader must log the next key expiry. */
uint64_t propose_expiry_us(struct kvapp_node *node);

/* Whether no write is queued or waits for its entry. */
bool propose_is_drained(const struct kvapp_node *node);

/* Ends all queued, pending and orphaned writes at shutdown. */
void propose_stop(struct kvapp_node *node);

#endif
