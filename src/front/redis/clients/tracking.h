/*
 * CLIENT TRACKING: tells clients of this server which of their copies are outdated.
 *
 *     GET k ─► reply is written ─► table: the client has k
 *                                      │
 *     entry that writes k is applied ──┴─► invalidate: k ─► the client forgets its copy
 *
 * Every server applies the same log, so each tells its own clients, and nothing is sent between
 * servers. A client must hear of each write that its copy lacks. So the moment at which a key comes
 * into the table matters:
 *
 * - A read that this server has answered from its state: at once, before the next entry is applied.
 * - A read in a batch that also writes: the reply is written when this server has applied the
 *   batch's entry, just before the writes of that entry count (tracking_written). A copy that no
 *   later request of the batch can have changed comes into the table only after these writes.
 * - If the reply comes when this server has applied later entries, the key's revision tells whether
 *   the client has to forget it at once.
 *
 * While clients track keys, a follower answers a write when it has applied it. So a client never
 * has the reply to a write without the message that its copy is outdated.
 *
 * A server that cannot hear of new writes or apply them for some seconds, or that has loaded a
 * snapshot, tells its clients to forget everything. So does a turn with more than a million
 * invalidations: they must not be postponed, and sending them all would delay heartbeats.
 */
#ifndef FRONT_REDIS_CLIENTS_TRACKING_H
#define FRONT_REDIS_CLIENTS_TRACKING_H

#include "front/redis/clients/tracked_keys.h"
#include "front/redis/clients/tracked_prefixes.h"
#include "front/redis/feature.h"
#include "node/request.h"
#include "state/redis/command_table.h"

struct client_connection;
struct kv;
struct front;
struct redis_connection;

/* What a connection has while tracking is on: redis_connection.tracking. */
struct tracking_client {
    struct redis_connection *redis;
    struct list link;     /* in tracking.clients */
    uint64_t redirect;    /* the id of the client that hears instead of this one; 0: none */
    bool is_broken;       /* That client has left. */
    bool is_broadcast;    /* BCAST: it hears of all keys with its prefixes. */
    bool is_opt_in;       /* OPTIN: only what follows CLIENT CACHING YES is tracked, */
    bool is_opt_out;      /* OPTOUT: or what does not follow CLIENT CACHING NO. */
    bool is_no_loop;      /* NOLOOP: It does not hear of its own writes. */
    bool has_chosen;      /* CLIENT CACHING concerns the next request. */
    struct list prefixes; /* struct prefix_client */
};

struct tracking {
    struct list clients; /* struct tracking_client */
    size_t count;
    struct tracked_keys keys;
    struct tracked_prefixes prefixes;
    const struct kv *kv; /* the state that notes written keys; NULL: nobody tracks */
    /* Reads of earlier entries than the present one: the client's id u64, the first entry that the
     * copy may lack u64, the database u8, and the key, sized. */
    struct buf unchecked;
    uint64_t told_revision; /* of the newest entry whose written keys were told, */
    struct slice untold;  /* the keys of the entry that is being answered, until tracking_written */
    struct slice written; /* and these keys, until the next entry: kv_take_written */
    bool is_told_early;   /* That is before the copies of the present batch enter the table. */
    uint64_t goal_index;  /* the entry that must be applied before the state counts as new again */
    uint64_t fresh_ms; /* when the state was last new, or clients were told to forget everything */
    bool is_cut_off;   /* Clients were told to forget everything, and no leader was found since. */
    /* A follower hears with the next message of the leader that an entry is committed. So that its
     * clients hear of it soon, it asks. */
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

/* Tells a client which of its copies are outdated. `keys` is an array as clients get it; empty: all
 * of them. */
void tracking_tell(struct tracking_client *client, struct slice keys);
void tracking_tell_key(struct tracking_client *client, struct slice key);

/* Tells clients with copies which keys the entry has written. `writer` may be NULL. */
void tracking_written(struct front *front, uint64_t revision, const struct caller *writer);

/* Tells the clients that have read keys which the newest entry has written. */
void tracking_tell_readers(struct front *front, const struct caller *writer);

/* Returns the client with this id if the keys that it reads are tracked, or NULL. */
struct tracking_client *tracking_find_reader(const struct front *front, uint64_t id);

/* ---- tracking_reads.c: see struct redis_feature ---- */

enum redis_taken tracking_before(struct handler_call *call);
void tracking_taken(const struct handler_call *call);
void tracking_before_replies(const struct redis_answered *answered);
void tracking_after_replies(const struct redis_answered *answered);

/* Decides about reads whose replies came late. */
void tracking_check_reads(struct front *front);

#endif
