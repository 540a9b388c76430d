/*
 * Requests that wait for an element of a list, sorted set or stream, such as BLPOP.
 *
 *     client ─► its server: sends the command as any write ── finds an element ─► client
 *                  │ finds nothing
 *                  └── Wait ──► leader: queue, the longest wait first
 *                                  │ an element is there, or its push is logged
 *                  ┌── WaitOffer ──┘
 *                  └─► sends the command again, for the key that has the element
 *
 * Only the client's own server sends the command, so a hung server takes no element. A stopping
 * server sends no more commands, and first replies to those in flight. As in Redis, an element that
 * was taken for a disconnected client is lost.
 *
 * The command is a write like LPOP, with the same errors and the same failover handling
 * (pending_writes.h, cluster/peers/forwarding/forward.c). An idle wait costs no log entry: if a
 * command would find nothing, the leader replies without logging it. At the client's timeout, a
 * linearizable read confirms that there is no element.
 */
#ifndef CLUSTER_WAITS_WAITS_H
#define CLUSTER_WAITS_WAITS_H

#include "base/hash_table.h"
#include "base/heap.h"
#include "cluster/requests/request.h"
#include "cluster/waits/stream_waits.h"
#include "cluster/waits/wait_queue.h"
#include "wire/peer_frames/waits.h"

struct waits {
    struct caller caller;  /* of the commands and reads for waits */
    size_t blocked_count;  /* of the own waits, those that have found nothing */
    struct hash_table own; /* struct own_wait by id */
    struct list all;       /* the same, in order */
    struct heap deadlines; /* the same: when the client's time is up */
    struct list unsent;    /* the same: the command must be sent */
    struct list paused;    /* the same, but not before `retry_ms` */
    struct list untold;    /* the same: the leader does not know them */
    struct list ended;     /* the same: the client is gone, or gets an error */
    struct buf forgotten;  /* u64: ids of waits that the leader must forget */
    struct kv *empty;      /* an empty store, which checks arguments */
    uint64_t retry_ms;
    uint64_t next_id;
    uint64_t told; /* the server whose queue has the waits that are not in `untold`; 0: none */
    uint64_t told_term;
    bool must_tell_again; /* The connection to `told` was lost, possibly along with messages. */
    struct wait_queue queue;
    struct stream_waits streams; /* XREAD */
};

void waits_init(struct waits *waits, struct kvapp_node *node);
/* `random` keeps wait ids distinct from those of other servers and earlier processes. */
void waits_start(struct waits *waits, uint64_t random);
void waits_done(struct waits *waits);

/* An entry was applied. Returns what wait_queue_written returns. */
uint64_t waits_applied(struct kvapp_node *node, uint64_t index, const struct reply *reply);

/* A connection from or to the server is lost. */
void waits_lost(struct kvapp_node *node, uint64_t id);
int waits_received(struct kvapp_node *node, uint64_t from, const struct frame *frame);
/* Handles an offer from the leader, which may be this server. */
void waits_offered(struct kvapp_node *node, const struct wait_offer *offer);

/* Sends commands, tells the leader of new waits, and ends those whose time is up. */
void waits_step(struct kvapp_node *node);
/* Leader: offers the elements that the staged writes will add. The commands of this server's own
 * clients are queued immediately, so that they share the batch with those writes. */
void waits_offer_expected(struct kvapp_node *node);
/* Returns when the next wait needs a turn; UINT64_MAX: never. */
uint64_t waits_next_us(struct kvapp_node *node);
/* Whether no client's command is in flight. A stopping server waits briefly for that. */
bool waits_is_drained(const struct kvapp_node *node);
void waits_stop(struct kvapp_node *node);

/* Returns the null that a client gets when its time is up. */
struct result waits_nothing(const struct kv *kv);

static inline struct wait_queue *waits_queue(struct waits *waits)
{
    return &waits->queue;
}

/* Whether any write may end a wait. */
static inline bool waits_follow_writes(const struct waits *waits)
{
    return waits->queue.notes_written || waits->streams.notes_written || waits->own.count > 0;
}

/* Leader: whether a client waits for an element of any key. */
static inline bool waits_await_elements(const struct waits *waits)
{
    return waits->queue.notes_written;
}

static inline bool waits_hold_replies(const struct waits *waits)
{
    return !list_empty(&waits->queue.held.all);
}

static inline uint64_t waits_blocked_count(const struct waits *waits)
{
    return waits->blocked_count + waits->streams.blocked_count;
}

static inline bool waits_have_key(const struct waits *waits, uint8_t database, struct slice key)
{
    return wait_queue_has_key(&waits->queue, database, key);
}

#endif
