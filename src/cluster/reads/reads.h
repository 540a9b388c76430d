/* Pending reads: reads.c, reads_reply.c, follower_reads.c. */
#ifndef CLUSTER_READS_READS_H
#define CLUSTER_READS_READS_H

#include "base/bytes.h"
#include "base/list.h"
#include "cluster/reads/read_delay.h"
#include "cluster/reads/starved_reads.h"
#include "cluster/requests/request.h"
#include "wire/native_frames/frame.h"

#include <stdint.h>

struct kvapp_node;

/* What a read needs before it is answered: see kvapp/reads.h. */
enum read_kind {
    READ_LEADER,       /* This server leads, and a heartbeat round has confirmed it. */
    READ_LINEARIZABLE, /* Any server may answer, once it knows the leader's read index. */
    READ_LEASE,  /* This server leads and has a leader lease. Without a lease: as READ_LEADER. */
    READ_STALE,  /* The read needs no confirmation and may see an old state. */
    READ_REMOTE, /* not a read: a follower asks for the read index */
    READ_KINDS,
};

/* Reads of one kind that get their read index together. */
struct read_batch {
    struct list link;
    enum read_kind kind;
    uint64_t tag;
    uint64_t index;        /* the read index, 0: not known yet */
    uint64_t time_ms;      /* leader: keys that expired by this time must be gone as well */
    uint64_t confirmed_us; /* when it got the read index */
    uint64_t asked_ms;     /* The read index is not older than this moment. */
    uint64_t deadline_ms;
    uint64_t busy_ms;       /* state_machine.busy_ms at asked_ms */
    bool leaderless_failed; /* Requests with fails_without_leader have ended. */
    bool late_failed;       /* Requests with fails_if_behind have ended. */
    /* The followers' own terms confirmed these requests. That proof may predate asked_ms. */
    bool is_vouched;
    struct buf bytes; /* records (request.h), or questions (follower_reads.c); empty: only asked_ms
                         matters */
};

struct reads {
    struct buf asked[READ_KINDS]; /* for each kind, the records of reads that are in no batch yet */
    struct list waiting;          /* batches in the order of their tags */
    struct list spare;
    struct buf confirmed;  /* scratch space for read_index_take_confirmed */
    struct buf answering;  /* the records that are being answered */
    size_t answered;       /* bytes of the records that have been answered */
    uint64_t confirmed_us; /* of the batch that is being answered, 0: there is none; timeline.h */
    enum read_kind confirmed_kind;
    struct buf resumed; /* records of held reads whose callers accept replies again */
    struct starved_reads starved;
    size_t room;        /* memory_reply_room when the newest read began */
    uint64_t first_tag; /* random, so that a response to an earlier process cannot match */
    uint64_t next_tag;
    uint64_t core_tag;       /* the newest tag for which the Raft core was asked for a read index */
    struct read_delay delay; /* leader */

    /* Leader: the commit index that followers need immediately, and the last one sent to them. */
    uint64_t urgent_index;
    uint64_t announced_index;

    uint64_t refresh_ms;
    bool stale_served; /* A stale read was answered since the last empty batch (reads.c). */

    /* The newest question to the leader (follower_reads.c). */
    uint64_t sent_tag;
    uint64_t sent_to;
    uint64_t retry_ms;
};

void reads_init(struct reads *reads);
/* Starts accepting reads. `chance` is a random number that seeds the first tag. */
void reads_start(struct reads *reads, uint64_t chance);
void reads_done(struct reads *reads);
void reads_queue(struct kvapp_node *node, const struct request *request, struct slice command);
void reads_request_index(struct kvapp_node *node);
/* Leader: the core has the read index for everything up to the tag. */
void reads_set_index(struct kvapp_node *node, uint64_t tag, uint64_t index);
void reads_reply_ready(struct kvapp_node *node);
enum read_kind reads_kind(const struct kvapp_node *node, enum kvapp_reads how);
/* Resumes serving reads. Returns false if a read needs more than this turn. */
bool reads_reply_go_on(struct kvapp_node *node);
/* Serves the reads in `records`, and takes ownership of the buffer. Call it only after
 * reads_reply_go_on has returned true. Returns false if one of them takes longer than this turn. */
bool reads_reply(struct kvapp_node *node, struct buf *records);
/* Replies to a read whose state was known to be current at `fresh_ms`. */
void reads_finish(struct kvapp_node *node, const struct request *request, struct reply reply,
                  uint64_t fresh_ms);
/* Adds the confirmation of the batch that is being answered, if there is one. */
void reads_look_up(const struct kvapp_node *node, struct timeline *timeline);
void reads_fail(struct kvapp_node *node);
/* Fails all reads at shutdown, even confirmed ones. */
void reads_stop(struct kvapp_node *node);
void reads_expire(struct kvapp_node *node);
bool reads_none(const struct kvapp_node *node);
/* ---- follower_reads.c: between servers ---- */

int read_index_take_request(struct kvapp_node *node, uint64_t from, struct slice payload);
int read_index_take_response(struct kvapp_node *node, uint64_t from, struct slice payload);
/* Asks the leader for the read index of all reads up to the tag, unless that is under way. */
void read_index_ask(struct kvapp_node *node, uint64_t tag);
/* Leader: moves the questions that need not wait for the end of a heartbeat round to `confirmed`.
 * Their read index is the commit index. */
void read_index_take_confirmed(struct kvapp_node *node, struct buf *confirmed);
/* Replies to the followers' questions in a batch's bytes; index 0: this server does not lead. */
void read_index_answer(struct kvapp_node *node, const struct buf *questions, uint64_t index);
/* Leader: tells the followers in the next turn that this entry is committed. Otherwise they learn
 * it with the next write or heartbeat. */
void reads_announce_commit(struct kvapp_node *node, uint64_t index);
/* Leader: sends the heartbeats that reads_announce_commit has asked for. */
void reads_send_commit(struct kvapp_node *node);

/* See `late_since_ms` in interface/view.h. */
uint64_t reads_late_since_ms(const struct kvapp_node *node);

/* Follower: whether the leader should answer reads, because this server lags a second behind, or
 * its disk is full and it stores no new entries. */
bool reads_need_leader(const struct kvapp_node *node);

/* Leader: the followers have been sent this commit index. */
static inline void reads_note_announced(struct reads *reads, uint64_t index)
{
    reads->announced_index = index;
}

/* Returns how many reads have failed for lack of memory. */
static inline uint64_t reads_refused_count(const struct reads *reads)
{
    return reads->starved.refused;
}

#endif
