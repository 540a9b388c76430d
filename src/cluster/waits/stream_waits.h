/*
 * Blocking stream reads that consume nothing: XREAD with BLOCK. Each server serves its own clients
 * from its state machine, and nothing is logged.
 *
 *     linearizable read ──► has entries: answer
 *                      └──► none: wait until a stream is written ──► read it again
 *                                      └── time is up ──► linearizable read ──► answer, or null
 *
 * "$" stands for the last id of a stream. It is replaced by this id when the wait begins.
 *
 * A server that is far behind (reads_need_leader) has no state to wait for. It forwards the reads
 * to the leader, and repeats them every few heartbeats until it has caught up.
 */
#ifndef CLUSTER_WAITS_STREAM_WAITS_H
#define CLUSTER_WAITS_STREAM_WAITS_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/heap.h"
#include "cluster/requests/request.h"

struct command;
struct kvapp_node;

/* Each loop over blocked clients handles at most this many per turn, so that heartbeats
 * continue. */
enum { TURN_WAITS_MAX = 1024 };

struct stream_waits {
    struct caller caller;    /* of the linearizable reads */
    struct hash_table waits; /* struct stream_wait by id */
    size_t blocked_count;    /* waits that have found nothing */
    struct hash_table keys;  /* struct waited_stream by database and key */
    struct heap deadlines;   /* struct stream_wait: when it resumes, even without an entry */
    struct list all;         /* struct stream_wait */
    struct list ready;       /* the same: to be read again, or to be ended */
    const struct kv *kv;     /* the state machine at the last turn */
    uint64_t turn;           /* counts the turns */
    size_t turn_size;        /* bytes of the commands and replies that this turn has handled */
    bool is_behind;          /* This server was far behind at the last turn. */
    bool notes_written;      /* see kv_journal_switch */
};

void stream_waits_init(struct stream_waits *waits, struct kvapp_node *node);
void stream_waits_done(struct stream_waits *waits);

/* As waits_add, for a read. `id` is a new number. */
void stream_waits_add(struct kvapp_node *node, const struct request *request, struct slice command,
                      uint64_t timeout_ms, uint64_t id);

/* Ends the wait of a disconnected caller. Returns false if it has no such wait. */
bool stream_waits_give_up(struct kvapp_node *node, const struct caller *caller);

/* Ends the wait with an error. Returns false if the caller has no such wait. */
bool stream_waits_refuse(struct kvapp_node *node, const struct caller *caller, struct slice error);

/* Ends the wait as a timeout. Returns false if the caller has no such wait. */
bool stream_waits_time_out(struct kvapp_node *node, const struct caller *caller);

/* As waits_is_blocked. */
bool stream_waits_is_blocked(const struct stream_waits *waits, const struct caller *caller);

/* Replies to waits whose streams have new entries, or which have timed out. */
void stream_waits_step(struct kvapp_node *node);

/* Returns when the next wait resumes, in milliseconds, or UINT64_MAX. */
uint64_t stream_waits_next_ms(const struct stream_waits *waits);

void stream_waits_stop(struct stream_waits *waits);

/* ---- stream_ends.c ---- */

/*
 * In an XREAD, "$" stands for the last id of a stream. A server that is far behind does not know
 * it, and asks the leader for the last entry of each such stream. Entries that are added later have
 * higher ids than this one.
 */

/* Returns the ids of an XREAD. They are its last arguments, one for each key. */
struct reader stream_ends_ids(const struct command *xread);

/* Encodes the read that asks for these entries. Returns false if the XREAD has no "$". */
bool stream_ends_ask(struct slice xread, struct buf *ret_read);

/* Whether that read is small enough to be forwarded. */
bool stream_ends_fit_request(struct slice read);

/* Replaces each "$" of the XREAD by the id in `replies`, the data of the reply to that read. A "$"
 * is left unchanged if its key has another type. */
void stream_ends_fix(struct buf *xread, struct slice replies);

#endif
