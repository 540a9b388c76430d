/*
 * CLIENT TRACKING: sends invalidations for the client-side caches of this server's clients.
 *
 *     GET k ─► reply is written ─► table: the client has k
 *                                      │
 *     entry that writes k is applied ──┴─► invalidate: k ─► the client forgets its copy
 *
 * Every server applies the same log, so each notifies its own clients, and nothing is sent between
 * servers. A client must get an invalidation for every write that its cached copy lacks. So it
 * matters when a key is added to the table:
 *
 * - A read served from this server's state: immediately, before the next entry is applied.
 * - A read in a batch that also writes: the reply is written when this server has applied the
 *   batch's entry, just before that entry's invalidations are sent (tracking_written). If no later
 *   request of the batch can have changed the key, it is added only after these invalidations.
 * - If the reply arrives after this server has applied later entries, the key's revision shows
 *   whether the copy must be invalidated immediately.
 *
 * The leader reports which keys a script has read (scripts/state/script_reads.h). If the keys of
 * a read are unknown, the next write of any key flushes the client's cache. Records of copies then
 * have the database WRITTEN_ALL.
 *
 * While clients track keys, a follower replies to a write only after applying it. So a client never
 * gets the reply to a write without the invalidation.
 *
 * A server tells its clients to flush their caches if it cannot receive or apply new writes for a
 * few seconds, or has loaded a snapshot. It does the same in a turn with more than a million
 * invalidations: they must not be postponed, and sending them all would delay heartbeats.
 */
#ifndef REDIS_CLIENT_STATE_TRACKING_H
#define REDIS_CLIENT_STATE_TRACKING_H

#include "cluster/requests/request.h"
#include "redis/client_state/tracked_keys.h"
#include "redis/client_state/tracked_prefixes.h"
#include "redis/hooks.h"

struct kv;
struct front;
struct redis_connection;

/* The state of a connection while tracking is on: redis_connection.tracking. */
struct tracking_client {
    struct redis_connection *redis;
    struct list link;     /* in tracking.clients */
    uint64_t redirect;    /* the id of the client that gets the invalidations instead; 0: none */
    bool is_broken;       /* The `redirect` client has disconnected. */
    bool is_broadcast;    /* BCAST: it gets invalidations for all keys with its prefixes. */
    bool is_opt_in;       /* OPTIN: only what follows CLIENT CACHING YES is tracked, */
    bool is_opt_out;      /* OPTOUT: or what does not follow CLIENT CACHING NO. */
    bool is_no_loop;      /* NOLOOP: it gets no invalidations for its own writes. */
    bool has_chosen;      /* CLIENT CACHING applies to the next request. */
    bool ignores_reads;   /* A guest's client does not cache the next replies. */
    struct list prefixes; /* struct prefix_client */
    struct list unsure;   /* in tracking.unsure */
};

struct tracking {
    struct list clients; /* struct tracking_client */
    size_t count;
    struct tracked_keys keys;
    struct tracked_prefixes prefixes;
    struct list unsure; /* the clients with a copy that any write may outdate */
    /* What the scripts of the current batch have read. Each record has the number of the request
     * u32, and the keys of its report, sized. */
    struct buf reports;
    const struct kv *kv; /* the state that notes written keys; NULL: nobody tracks */
    /* Reads whose replies came late, for tracking_check_reads. Each record has the client's id u64,
     * the first entry that the copy may lack u64, the database u8, and the key, sized. */
    struct buf unchecked;
    uint64_t told_revision; /* of the newest entry whose invalidations were sent */
    struct slice untold;    /* keys written by the entry being replied to, until tracking_written */
    struct slice written; /* keys written at told_revision, until the next entry: kv_journal_take */
    bool is_told_early;   /* Invalidations are sent before the current batch's keys are added. */
    uint64_t goal_index; /* the entry that must be applied before the state counts as fresh again */
    uint64_t fresh_ms;   /* when the state was last fresh, or client caches were last flushed */
    bool is_cut_off;     /* Client caches were flushed, and no leader has been found since. */
    /* A follower normally learns of a commit from the leader's next message. It asks the leader
     * instead, so that invalidations are not delayed. */
    struct caller caller;
    bool is_asking;
    uint64_t work;   /* of this turn: WORK_MAX in tracking.c */
    struct buf text; /* scratch space: a message */
    struct buf room; /* scratch space: struct written_key */
};

/* Returns the state of a connection, and turns tracking on if it is off. */
struct tracking_client *tracking_on(struct redis_connection *redis);
/* Does nothing if tracking is off. */
void tracking_off(struct redis_connection *redis);

/* ---- for tracking_reads.c ---- */

/* Sends an invalidation to a client. `keys` is an encoded RESP array, or empty to invalidate all
 * keys. */
void tracking_tell(struct tracking_client *client, struct slice keys);
void tracking_tell_key(struct tracking_client *client, struct slice key);
/* Tells every client to flush its cache. */
void tracking_forget_all(struct tracking *tracking);

/* Invalidates the keys that the entry has written, for readers and for BCAST clients. `writer` may
 * be NULL. */
void tracking_written(struct front *front, uint64_t revision, const struct caller *writer);

/* Invalidates the keys that the newest entry has written, for the clients that have read them. */
void tracking_tell_readers(struct front *front, const struct caller *writer);

/* Returns the client with this id if the keys that it reads are tracked, or NULL. */
struct tracking_client *tracking_find_reader(const struct front *front, uint64_t id);

/* ---- tracking_reads.c: see struct redis_hooks ---- */

enum redis_taken tracking_before(struct handler_call *call);
void tracking_taken(const struct handler_call *call);
void tracking_before_replies(const struct redis_answered *answered);
void tracking_after_replies(const struct redis_answered *answered);

/* Notes the keys that a script has read, and returns its reply without their report. */
struct slice tracking_take_reads(const struct redis_answered *answered,
                                 const struct redis_request *request, struct slice reply);

/* Checks whether reads whose replies came late need an invalidation. */
void tracking_check_reads(struct front *front);

#endif
