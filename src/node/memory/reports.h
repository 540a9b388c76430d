/*
 * Each member reports to the leader how large a state it can hold, and the smallest value applies.
 * All members have the same state, so between two reports the size of the leader's state tells how
 * much the others have used.
 */
#ifndef NODE_MEMORY_REPORTS_H
#define NODE_MEMORY_REPORTS_H

#include "base/limits.h"
#include "kvapp/raft.h"
#include "protocol/peer/peer.h"

struct kvapp_node;
struct send_buffer;

struct memory_report {
    uint64_t id; /* 0: this slot is free */
    uint64_t heard_us;
    struct peer_memory memory;
    uint64_t held;    /* see struct memory_account */
    uint64_t held_us; /* when the member reported that */
};

struct memory_reports {
    struct memory_report all[MEMBERS_MAX];
    struct memory_report nearest; /* the one with the smallest limit for the state */
    uint64_t room;                /* the maximum cache size, given what the members hold */
    uint64_t system_free; /* the least free memory that is reported, regardless of `maxmemory` */
};

/* Notes the report of a member, or of this server. It is valid for ten seconds. */
void memory_reports_hear(struct memory_reports *reports, uint64_t now_us, uint64_t id,
                         const struct peer_memory *memory);

/* Records `held` (struct memory_account) of a cache's member. It is valid for one second. */
void memory_reports_hear_held(struct memory_reports *reports, uint64_t now_us, uint64_t id,
                              uint64_t held);

/* Drops the reports that are based on `maxmemory` or --memory-max, after that limit changed. */
void memory_reports_forget_options(struct memory_reports *reports);

/* Sets `nearest`, `room` and `system_free` from the recent reports of members. */
void memory_reports_compare(struct memory_reports *reports, uint64_t now_us,
                            const struct raft_membership *membership);

/* Call it before a message to a member is encoded: a new report precedes a reply to the leader.
 * *told_us is the time of the report that the member got last. */
void memory_reports_send(const struct kvapp_node *node, const struct raft_message *message,
                         uint64_t *told_us, struct send_buffer *out);

/* Handles a peer's report. Returns 0 or KV_ERR_MALFORMED. */
int memory_reports_received(struct kvapp_node *node, uint64_t from, struct slice payload);

#endif
