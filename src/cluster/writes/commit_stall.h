/*
 * Detects a leader that commits nothing although writes wait. A quorum may answer its heartbeats
 * and still store no entries, for example with one disk full and one server down. The leader then
 * refuses further writes, which would only hang and end with an unknown outcome.
 *
 * The leader only observes the writes of clients, so an idle cluster logs nothing for this. The
 * stall ends with the next commit.
 */
#ifndef CLUSTER_WRITES_COMMIT_STALL_H
#define CLUSTER_WRITES_COMMIT_STALL_H

#include <stddef.h>
#include <stdint.h>

struct kvapp_node;

struct commit_stall {
    uint64_t commit_index;
    uint64_t since_ms; /* state_machine_request_ms at the last commit, or when nothing waited */
    bool has_begun;
    /* follower: the leader that has reported a stall, and until when that is valid */
    uint64_t reporter;
    uint64_t reported_until_ms;
};

/* Call it once a turn. */
void commit_stall_step(struct kvapp_node *node);

/* Whether writes are refused because of a stall. A follower knows that from the leader. Writes that
 * only wait for a snapshot on the leader's own disk are not refused. */
bool commit_stall_refuses(const struct kvapp_node *node);

/* Leader: writes which members the commit waits for, and why. Returns false without a stall. */
bool commit_stall_explain(const struct kvapp_node *node, char *text, size_t size);

static inline void commit_stall_hear(struct commit_stall *stall, uint64_t from,
                                     uint64_t valid_until_ms)
{
    stall->reporter = from;
    stall->reported_until_ms = valid_until_ms;
}

#endif
