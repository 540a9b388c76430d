/*
 * Snapshots of this server's state: creating and loading them.
 */
#ifndef CLUSTER_SNAPSHOTS_SNAPSHOTS_H
#define CLUSTER_SNAPSHOTS_SNAPSHOTS_H

#include "base/amounts.h"
#include "cluster/requests/request.h"
#include "cluster/snapshots/discard.h"
#include "io/io.h"
#include "log/snapshot.h"
#include "log/storage.h"
#include "store/kv/kv.h"

struct kvapp_node;
struct view_stats;

enum { SNAPSHOT_PIECE_SIZE = 256 * 1024 /* bytes of a snapshot file in one frame */ };

/* ---- snapshot_create.c ---- */

enum snapshot_taking_state {
    SNAPSHOT_IDLE,
    SNAPSHOT_WAITING, /* Storage is writing a part of the file. */
    SNAPSHOT_PAUSING, /* A short pause before the next chunk is written. */
    SNAPSHOT_WRITING, /* The next chunk can be written. */
    SNAPSHOT_COMMITTING,
    SNAPSHOT_TAKEN,     /* The snapshot is durable, but the Raft core was not told yet. */
    SNAPSHOT_ABANDONED, /* The snapshot was given up, but storage has not confirmed that yet. */
};

struct snapshot {
    enum snapshot_taking_state state;
    struct storage_snapshot_write taking;
    struct kv_snapshot *frozen;
    struct io_timer pause;
    struct kv_snapshot *releasing; /* an earlier frozen state, which is freed step by step */
    struct buf chunk;
    uint64_t index;
    uint64_t ticket;    /* the Raft ticket that has to be durable before the snapshot is complete */
    uint64_t log_bytes; /* bytes of the log entries that were applied since the newest snapshot */
    uint64_t log_start; /* bytes that storage had written when the newest snapshot began */
    uint64_t memory_peak;       /* the largest kv_memory since the newest snapshot began */
    uint64_t older_memory_peak; /* the same between the two snapshots */
    uint64_t wanted; /* A snapshot with at least this index should be taken as soon as possible. */
    bool renew;      /* The newest snapshot seems to be damaged: take another one. */
    uint64_t began_us;
    uint64_t retry_us;
    uint64_t taken_count; /* since the process started */
    uint64_t sent_count;  /* complete transfers since the process started */
    uint64_t received_count;
    /* Wall clock at which this process's newest snapshot was last up to date; 0: there was none. */
    uint64_t taken_ms;
    bool has_failed;      /* The newest attempt failed. */
    struct caller caller; /* of snapshot_log_empty_write */
    struct discard discard;
};

/* ---- snapshot_load.c ---- */

struct snapshot_load {
    struct kvapp_node *node;
    struct kv_load *kv; /* the state that is being loaded, NULL: none */
    struct storage_snapshot_read read;
    void (*on_loaded)(struct kvapp_node *node);
    uint64_t began_us;
    struct io_timer retry; /* while the next chunk waits for memory */
    bool has_waited;
};

/* ---- functions of snapshot_create.c ---- */

void snapshot_init(struct snapshot *snapshot, struct kvapp_node *node);
/* Begins a snapshot if one is due, or continues it. It can continue while a command is paused. */
void snapshot_take(struct kvapp_node *node);

/* Whether a frozen state shares the nodes of the present one, or keeps replaced ones in memory. */
static inline bool snapshot_holds_state(const struct snapshot *snapshot)
{
    return snapshot->frozen != NULL || snapshot->releasing != NULL;
}

/*
 * Requests a snapshot now, even if none is due. The snapshot is durable when
 * storage_snapshot_newest has reached the returned index, which is that of the last applied entry,
 * or 0. On a full disk, the node tries immediately and then every ten seconds.
 */
uint64_t snapshot_ask(struct kvapp_node *node);
/* Whether the present state may be saved: it is not in doubt, nor halfway through a series. */
bool snapshot_is_allowed(const struct kvapp_node *node);
/* Leader: offers a snapshot that covers entry `index` to a member that needs one although it has
 * the log. Returns false if the caller must try again later, for example because the snapshot has
 * to be taken first. */
bool snapshot_offer_to(struct kvapp_node *node, uint64_t id, uint64_t index);
/* Has the leader log an entry that changes nothing. */
void snapshot_log_empty_write(struct kvapp_node *node);
/* The newest snapshot seems to be damaged: requests another one. */
void snapshot_renew(struct snapshot *snapshot);
/* Restarts the count of log bytes that decides when the next snapshot is due. */
void snapshot_count_anew(struct kvapp_node *node);
void snapshot_compact(struct kvapp_node *node);
void snapshot_stop(struct kvapp_node *node);
/* The same, and frees the frozen state immediately. */
void snapshot_drop(struct kvapp_node *node);
void snapshot_done(struct kvapp_node *node);

void snapshot_put_stats(const struct snapshot *snapshot, struct view_stats *stats);

/* Asks for a snapshot that covers this entry, as soon as possible. */
static inline void snapshot_want(struct snapshot *snapshot, uint64_t index)
{
    snapshot->wanted = larger(snapshot->wanted, index);
}

/* Returns the largest size that the state has had since the older snapshot began. */
static inline uint64_t snapshot_state_peak(const struct snapshot *snapshot)
{
    return larger(snapshot->memory_peak, snapshot->older_memory_peak);
}

/* Counts an applied entry toward the next snapshot. */
static inline void snapshot_count_entry(struct snapshot *snapshot, size_t size)
{
    snapshot->log_bytes += size;
}

/* Whether a failed attempt delays the next one. snapshot_retry_now ends the delay. */
static inline bool snapshot_is_delayed(const struct snapshot *snapshot, uint64_t now_us)
{
    return snapshot->retry_us > now_us;
}

static inline void snapshot_retry_now(struct snapshot *snapshot)
{
    snapshot->retry_us = 0;
}

/* Witness: a scrub answers snapshot_renew, and then ends the doubt. */
static inline void snapshot_end_doubt(struct snapshot *snapshot)
{
    snapshot->renew = false;
}

static inline bool snapshot_is_in_doubt(const struct snapshot *snapshot)
{
    return snapshot->renew;
}

static inline uint64_t snapshot_wanted(const struct snapshot *snapshot)
{
    return snapshot->wanted;
}

static inline bool snapshot_is_idle(const struct snapshot *snapshot)
{
    return snapshot->state == SNAPSHOT_IDLE;
}

static inline bool snapshot_has_failed(const struct snapshot *snapshot)
{
    return snapshot->has_failed;
}

static inline struct discard *snapshot_discard(struct snapshot *snapshot)
{
    return &snapshot->discard;
}

static inline const struct discard *snapshot_discard_of(const struct snapshot *snapshot)
{
    return &snapshot->discard;
}

/* ---- functions of snapshot_load.c ---- */

/* Replaces node_kv(node) by the state in the newest snapshot, and then calls `on_loaded`. If
 * there is a state already, use snapshot_load_again, and call it in each turn until node->load.kv
 * is set. */
void snapshot_load_again(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node));
void snapshot_load_begin(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node));
void snapshot_load_done(struct kvapp_node *node);
/* Returns the bytes of the state that is being loaded. */
uint64_t snapshot_load_memory(const struct snapshot_load *load);

static inline bool snapshot_is_loading(const struct snapshot_load *load)
{
    return load->kv != NULL;
}

/* Whether the snapshot that is being loaded has run out of memory. */
static inline bool snapshot_load_has_waited(const struct snapshot_load *load)
{
    return load->kv != NULL && load->has_waited;
}

static inline bool snapshot_is_committing(const struct snapshot *snapshot)
{
    return snapshot->state == SNAPSHOT_COMMITTING;
}

static inline void snapshot_count_sent(struct snapshot *snapshot, bool has_succeeded)
{
    snapshot->sent_count += has_succeeded;
}

static inline void snapshot_count_received(struct snapshot *snapshot)
{
    snapshot->received_count++;
}

#endif
