/* What session.c and session_snapshot.c share: one session, and the changes to the table. */
#ifndef STORE_SESSIONS_SESSION_INTERNAL_H
#define STORE_SESSIONS_SESSION_INTERNAL_H

#include "store/sessions/session.h"

/* What a call has returned. A session that is copied for a snapshot shares it with the copy. */
struct stored_data {
    uint32_t references;
    uint32_t size;
    uint8_t bytes[];
};

struct stored_reply {
    uint64_t sequence;
    uint64_t revision;
    union {
        uint64_t count;
        struct stored_data *data; /* if has_data is set: the count is 0 then */
    };
    int32_t status;
    bool more;
    bool has_data;
};

STATIC_CHECK(sizeof(struct stored_reply) == KV_REPLY_SIZE, "the limit in bytes counts these");

struct session {
    struct list recent;
    struct list holder;   /* in no list while the session has no replies */
    struct session *next; /* the next session in the same bucket */
    uint64_t id;
    uint64_t used;           /* index of the last entry that named the session */
    uint64_t used_ms;        /* the sessions' clock at that entry */
    uint64_t low_water_mark; /* writes up to this sequence number are not applied any more */
    struct stored_reply *ring;
    size_t capacity; /* 0 or a power of two */
    size_t first;    /* place in `ring` of the reply with the lowest sequence number */
    size_t count;
    size_t data_size;        /* bytes of the data of all replies */
    uint64_t replies_digest; /* sum of the digests of all replies */
    uint64_t frozen; /* number of the last snapshot that has this session: session_snapshot.c */
};

/* Returns the stored reply at a position, ordered by sequence number. */
static inline struct stored_reply *session_reply(const struct session *session, size_t position)
{
    return &session->ring[(session->first + position) & (session->capacity - 1)];
}

static inline struct slice stored_reply_data(const struct stored_reply *reply)
{
    return reply->has_data ? slice_of(reply->data->bytes, reply->data->size) : slice_of(NULL, 0);
}

/* Gives the reply a copy of these bytes as its data: 1 to REPLY_DATA_MAX. Its count must be 0. */
void stored_reply_set_data(struct stored_reply *reply, struct slice bytes);

/* Stores a reply at its position by sequence number, and takes over its data. No reply with this
 * number may be stored yet. */
void session_insert_reply(struct session *session, const struct stored_reply *reply);

/* Frees a session that is in no list and no bucket. */
void session_free(struct session *session);

/* Returns the link to the session with this id, or the end of its chain if there is none. */
struct session **sessions_find(const struct sessions *sessions, uint64_t id);

/* Creates a session at the link that sessions_find returned. The caller sets its fields and calls
 * sessions_change_end. */
struct session *sessions_add(struct sessions *sessions, struct session **link, uint64_t id);

/* Ends a change of a session: updates the sums over all sessions. */
void sessions_change_end(struct sessions *sessions, struct session *session);

/*
 * These preserve the sessions of a snapshot in progress. Call them, respectively, before changing a
 * session, before moving it in the `recent` list, and instead of freeing it.
 */
void sessions_preserve(struct sessions *sessions, struct session *session);
void sessions_unlink(struct sessions *sessions, struct session *session);
void sessions_dispose(struct sessions *sessions, struct session *session);

#endif
