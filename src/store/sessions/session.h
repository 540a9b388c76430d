/*
 * Sessions make sure that a write that is retried is applied once (Ongaro's thesis, section 6.3). A
 * write names its session and a sequence number. The session stores the reply until the client
 * acknowledges it. If the write arrives again, it gets the stored reply and is not applied again.
 *
 * Writes of one session may arrive out of order, since clients pipeline and retry. So a session
 * needs more than the last sequence number:
 *
 *     sequence <= low-water mark    stale: acknowledged, or too old to be known; not applied
 *     reply stored                  duplicate: gets the stored reply; not applied
 *     otherwise                     new: applied, and its reply is stored
 *
 * A stored reply keeps the data that a call has returned, such as the element that LPOP has
 * removed. The data are limited in each reply, in each session and in all sessions together. Beyond
 * a limit only the data are not stored: the first reply has them, and a duplicate gets
 * KV_ERR_RESULT_GONE.
 *
 * The low-water mark only rises. It rises to what the client acknowledges. It also rises when a
 * stored reply must be dropped, because this session would have too many replies (replies_max), or
 * all sessions together (replies_size_max). In the second case, the least recently used session
 * with replies loses one. The reply with the lowest sequence number is dropped, and the mark rises
 * to that number.
 *
 * Writes up to the mark are never applied, so nothing is applied twice. If a write first arrives
 * after the mark has passed it, the client gets KV_ERR_SEQUENCE_STALE. That does not happen to a
 * client that acknowledges its replies and has at most replies_max writes from the oldest
 * unacknowledged one to the newest, unless all clients together have too many replies.
 *
 * A session ends when it is closed, when it expires, or when there are too many sessions and it is
 * the least recently used one. The state machine does not remember which of these happened: the
 * client gets KV_ERR_SESSION_UNKNOWN.
 *
 * All of this depends on the log alone. Sessions expire by cluster time, but a step of it counts
 * for at most a minute. So a leader whose clock is wrong by hours ends no sessions. In a cluster
 * without writes, sessions may live longer than their limit, which does no harm.
 */
#ifndef STORE_SESSIONS_SESSION_H
#define STORE_SESSIONS_SESSION_H

#include "base/limits.h"
#include "base/list.h"
#include "store/kv/kv.h"

struct session;
struct sessions_frozen;

enum {
    REPLY_DATA_MAX = LIMIT(1024, 256), /* bytes of data that a session stores with one reply */
    SESSION_DATA_MAX = LIMIT(256 * 1024, 2048), /* the same for all replies of a session */
    /* the data limit of all sessions is replies_size_max divided by this */
    REPLIES_SIZE_PER_DATA = 4,
};

/* All sessions. The struct must not be moved, since lists point into it. */
struct sessions {
    struct session **buckets; /* hash table by id; each bucket is a chain of sessions */
    size_t bucket_count;      /* a power of two */
    struct list recent;       /* all sessions, the least recently used first */
    struct list holders;      /* the sessions with stored replies, in the same order */
    size_t count;
    size_t reply_count; /* number of replies that all sessions store */
    size_t data_size;   /* bytes of their data */
    size_t sessions_max;
    size_t replies_max;
    size_t reply_count_max;
    size_t data_size_max;
    uint64_t ttl_ms;
    uint64_t clock_ms;
    uint64_t digest;                /* sum of the digests of all sessions */
    struct sessions_frozen *frozen; /* while a snapshot is written; else NULL */
    uint64_t freezings;
};

void sessions_init(struct sessions *sessions, const struct kv_options *options);

/* Frees all sessions. No snapshot of them may be in progress. */
void sessions_done(struct sessions *sessions);

/* Frees all sessions, but keeps the clock and the digest: see kv_drop_content. */
void sessions_drop_content(struct sessions *sessions);

/*
 * Advances the clock of the sessions. Removes up to 16 expired sessions, the least recently used
 * first. An expired session can be used until it is removed.
 */
void sessions_advance(struct sessions *sessions, uint64_t elapsed_ms);

/* Opens a session in entry `index`, and evicts another session if there are too many. Returns 0, or
 * KV_ERR_BUSY if the id is in use: the client's retry gets another one
 * (store/encoding/command.h). */
int sessions_open(struct sessions *sessions, uint64_t id, uint64_t index);

/* Ends a session. Returns 0 or KV_ERR_SESSION_UNKNOWN. */
int sessions_close(struct sessions *sessions, uint64_t id);
void sessions_close_all(struct sessions *sessions);

/*
 * Handles a write with a session, which arrives in entry `index`. Returns true if the write is new:
 * the caller then applies it and calls sessions_store. Otherwise sets the reply. In both cases the
 * session counts as used, and what the client acknowledged is forgotten.
 */
bool sessions_admit(struct sessions *sessions, const struct command *command, uint64_t index,
                    struct reply *ret_reply);

/* Stores the reply to a write that was admitted. A reply with data has the count 0. */
void sessions_store(struct sessions *sessions, const struct command *command,
                    const struct reply *reply);

/*
 * Returns the outcome of a write: 0 and its reply if it was applied, KV_ERR_NOT_FOUND if it was not
 * applied so far. The reply's data are valid until the sessions change. KV_ERR_SEQUENCE_STALE and
 * KV_ERR_SESSION_UNKNOWN mean that the outcome is unknown, but the write will not be applied from
 * now on.
 */
int sessions_outcome(const struct sessions *sessions, uint64_t id, uint64_t sequence,
                     struct reply *ret_reply);

/* Computes the digest again from all sessions and replies. Takes O(n). */
uint64_t sessions_digest(const struct sessions *sessions);

/* Asserts every invariant. Takes O(n). */
void sessions_check(const struct sessions *sessions);

/*
 * All sessions as they were at one moment. They are written one by one, in any order. Freezing
 * takes constant time. After that, a session that changes before it was written is copied first.
 */
struct sessions_frozen {
    struct sessions *sessions; /* NULL once sessions_frozen_free_step was called */
    struct list *at;           /* the next session in `recent` to visit */
    struct list saved;         /* copies and ended sessions that were not written yet */
};

/* Only one snapshot may be frozen at a time. */
void sessions_freeze(struct sessions *sessions, struct sessions_frozen *frozen);

/* Returns the size of the next session in bytes, or 0 if none is left. */
size_t sessions_frozen_size(struct sessions_frozen *frozen);

/* Appends the next session, which must exist. */
void sessions_frozen_take(struct sessions_frozen *frozen, struct buf *out);

/*
 * Ends the frozen state, even if sessions are left. Frees up to *count of them and subtracts their
 * number. Returns true when nothing is left to free.
 */
bool sessions_frozen_free_step(struct sessions_frozen *frozen, size_t *count);

/*
 * Adds a session from its bytes in a snapshot. The clock must be set; `index` is the applied index.
 * Returns 0 or KV_ERR_DAMAGED. sessions_load_end checks what concerns all sessions together.
 */
int sessions_load(struct sessions *sessions, struct reader *reader, uint64_t index);
int sessions_load_end(struct sessions *sessions);

#endif
