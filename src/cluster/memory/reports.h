/*
 * Each member reports to the leader how large a state it can hold. All members have the same state,
 * so between two reports the size of the leader's state tells how much the others have used.
 *
 * The smallest memory of the data voters that have caught up limits the state. Disks limit a cache
 * only to what a connected majority has room for. Any other member falls behind if the state
 * does not fit, as if it were down (snapshots/catch_up.h).
 *
 * Even on identical machines, a member that shares its machine with others has less memory. So that
 * it can always return, a cache shrinks for it, and a store does not outgrow it while it is away.
 */
#ifndef CLUSTER_MEMORY_REPORTS_H
#define CLUSTER_MEMORY_REPORTS_H

#include "base/limits.h"
#include "kvapp/raft.h"
#include "wire/peer_frames/peer.h"

struct kvapp_node;
struct send_buffer;

struct memory_report {
    uint64_t id; /* 0: this slot is free */
    uint64_t heard_us;
    enum peer_disk disk;
    struct peer_memory memory;
    uint64_t memory_us;            /* when `memory` was heard; 0: never */
    struct peer_memory disk_limit; /* of kind PEER_MEMORY_DISK */
    uint64_t disk_limit_us;
    uint64_t held;       /* see struct memory_account */
    uint64_t held_us;    /* when the member reported that */
    uint64_t share_size; /* see struct copy_request */
    bool limits_cache;
    uint64_t share_us; /* when the member last sent those */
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

/* Records what a member's request says about its share of a machine. */
void memory_reports_hear_share(struct kvapp_node *node, uint64_t id,
                               const struct copy_request *request);

/* Returns false if a member has not said lately which share it has. */
bool memory_reports_find_share(const struct memory_reports *reports, uint64_t now_us, uint64_t id,
                               uint64_t *ret_size);

/* Drops a member's report, after the member has restarted in another role. */
void memory_reports_forget(struct memory_reports *reports, uint64_t id);

/* Drops the reports that are based on `maxmemory` or --memory-max, after that limit changed. */
void memory_reports_forget_options(struct memory_reports *reports);

struct limiting_voters {
    size_t count;
    struct {
        uint64_t id;
        bool keeps_up; /* It is not behind. */
        bool is_away;
    } at[MEMBERS_MAX];
    bool is_cache;
};

/* Sets `nearest`, `room` and `system_free` from the recent reports of the voters. */
void memory_reports_compare(struct memory_reports *reports, uint64_t now_us,
                            const struct limiting_voters *voters);

/* Leader: returns the largest state that the memory of every data voter other than `id` holds;
 * UINT64_MAX: unknown, or no limit. */
uint64_t memory_reports_max_of_others(const struct kvapp_node *node, uint64_t id);

/* Whether a member has reserved memory for search indexes that it is still rebuilding. */
bool memory_reports_is_rebuilding(const struct memory_reports *reports, uint64_t now_us,
                                  uint64_t id);

/* Call it before a message to a member is encoded: a new report precedes a reply to the leader.
 * *told_us is the time of the report that the member got last. */
void memory_reports_send(const struct kvapp_node *node, const struct raft_message *message,
                         uint64_t *told_us, struct send_buffer *out);

/* Handles a peer's report. Returns 0 or KV_ERR_MALFORMED. */
int memory_reports_received(struct kvapp_node *node, uint64_t from, struct slice payload);

#endif
