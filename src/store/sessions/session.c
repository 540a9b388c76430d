/*
 * Sessions are in a hash table with chains, and in a list by time of use. Each session stores its
 * replies in a ring, ordered by sequence number. A write in order adds its reply at the end, and a
 * late one shifts the replies after it. An acknowledgement removes replies from the front, and a
 * binary search finds duplicates. The ring grows and shrinks with its content and is at least a
 * quarter full, except for very small ones.
 *
 * Closed, expired and evicted sessions get the same error. Telling them apart would mean
 * remembering ended sessions, and the advice to the client would be the same.
 */
#include "store/sessions/session_internal.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "store/encoding/command.h"

#include <stdlib.h>

/* The seeds differ, so that a session and a reply with the same bytes have different digests. */
static const uint64_t seed_session = 0x73657373696f6e00;
static const uint64_t seed_reply = 0x7265706c79000000;

enum {
    RING_CAPACITY_MIN = 4,
    EXPIRED_PER_ENTRY = 16,
    CLOCK_STEP_MS_MAX = 60 * 1000,
};

/* ---- digest ---- */

static uint64_t reply_digest(const struct stored_reply *reply)
{
    uint8_t bytes[29];
    put_u64(bytes, reply->sequence);
    put_u64(bytes + 8, reply->revision);
    put_u64(bytes + 16, reply->has_data ? 0 : reply->count);
    put_u32(bytes + 24, (uint32_t)reply->status);
    bytes[28] = reply->more;
    const uint64_t digest = hash_bytes_seeded(bytes, sizeof bytes, seed_reply);
    /* Without data, the digest is that of versions that did not store any. */
    return reply->has_data ? hash_bytes_seeded(reply->data->bytes, reply->data->size, digest)
                           : digest;
}

static uint64_t session_digest(const struct session *session)
{
    uint8_t bytes[48];
    put_u64(bytes, session->id);
    put_u64(bytes + 8, session->used);
    put_u64(bytes + 16, session->used_ms);
    put_u64(bytes + 24, session->low_water_mark);
    put_u64(bytes + 32, session->count);
    put_u64(bytes + 40, session->replies_digest);
    return hash_bytes_seeded(bytes, sizeof bytes, seed_session);
}

/* ---- the data of replies ---- */

void stored_reply_set_data(struct stored_reply *reply, struct slice bytes)
{
    CHECK(reply->count == 0);
    CHECK(bytes.size > 0 && bytes.size <= REPLY_DATA_MAX);
    reply->data = memory_grow(NULL, sizeof *reply->data + bytes.size);
    reply->data->references = 1;
    reply->data->size = (uint32_t)bytes.size;
    memcpy(reply->data->bytes, bytes.data, bytes.size);
    reply->has_data = true;
}

static void drop_data(const struct stored_reply *reply)
{
    if (reply->has_data) {
        reply->data->references--;
        if (reply->data->references == 0) {
            free(reply->data);
        }
    }
}

/* ---- the ring of replies ---- */

/* Returns the position of the first reply with this sequence number or a higher one; session->count
 * if there is none. */
static size_t ring_search(const struct session *session, uint64_t sequence)
{
    size_t low = 0;
    size_t high = session->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (session_reply(session, middle)->sequence < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void ring_resize(struct session *session, size_t capacity)
{
    CHECK(capacity >= session->count);
    struct stored_reply *ring = memory_new(capacity, sizeof *ring);
    for (size_t position = 0; position < session->count; position++) {
        ring[position] = *session_reply(session, position);
    }
    free(session->ring);
    session->ring = ring;
    session->capacity = capacity;
    session->first = 0;
}

static void ring_drop_first(struct session *session)
{
    CHECK(session->count > 0);
    const struct stored_reply *reply = session_reply(session, 0);
    session->replies_digest -= reply_digest(reply);
    session->data_size -= stored_reply_data(reply).size;
    drop_data(reply);
    session->first = (session->first + 1) & (session->capacity - 1);
    session->count--;
}

void session_insert_reply(struct session *session, const struct stored_reply *reply)
{
    if (session->count == session->capacity) {
        ring_resize(session, session->count == 0 ? RING_CAPACITY_MIN : session->count * 2);
    }
    size_t position = ring_search(session, reply->sequence);
    CHECK(position == session->count ||
          session_reply(session, position)->sequence > reply->sequence);
    for (size_t to = session->count; to > position; to--) {
        *session_reply(session, to) = *session_reply(session, to - 1);
    }
    *session_reply(session, position) = *reply;
    session->count++;
    session->data_size += stored_reply_data(reply).size;
    session->replies_digest += reply_digest(reply);
}

/* Shrinks a ring that is mostly empty. */
static void ring_shrink(struct session *session)
{
    size_t capacity = session->capacity;
    while (capacity > RING_CAPACITY_MIN && session->count * 4 < capacity) {
        capacity /= 2;
    }
    if (capacity < session->capacity) {
        ring_resize(session, capacity);
    }
}

/* ---- the table ---- */

void sessions_init(struct sessions *sessions, const struct kv_options *options)
{
    CHECK(options->sessions_max >= 1);
    CHECK(options->replies_max >= 1);
    CHECK(options->replies_max <= SESSION_WINDOW_MAX);
    CHECK(options->replies_size_max >= KV_REPLY_SIZE);
    CHECK(options->session_ttl_ms >= 1);
    *sessions = (struct sessions){
        .bucket_count = 1,
        .sessions_max = options->sessions_max,
        .replies_max = options->replies_max,
        .reply_count_max = options->replies_size_max / KV_REPLY_SIZE,
        .data_size_max = options->replies_size_max / REPLIES_SIZE_PER_DATA,
        .ttl_ms = options->session_ttl_ms,
    };
    while (sessions->bucket_count < sessions->sessions_max) {
        sessions->bucket_count *= 2;
    }
    sessions->buckets = memory_new(sessions->bucket_count, sizeof(struct session *));
    list_init(&sessions->recent);
    list_init(&sessions->holders);
}

struct session **sessions_find(const struct sessions *sessions, uint64_t id)
{
    uint8_t bytes[8];
    put_u64(bytes, id);
    uint64_t hash = hash_bytes(bytes, sizeof bytes);
    struct session **link = &sessions->buckets[hash & (sessions->bucket_count - 1)];
    while (*link != NULL && (*link)->id != id) {
        link = &(*link)->next;
    }
    return link;
}

/* Call change_begin before every change of a session, and sessions_change_end after it. */
static void change_begin(struct sessions *sessions, struct session *session)
{
    sessions_preserve(sessions, session);
    sessions->digest -= session_digest(session);
    sessions->reply_count -= session->count;
    sessions->data_size -= session->data_size;
}

void sessions_change_end(struct sessions *sessions, struct session *session)
{
    sessions->digest += session_digest(session);
    sessions->reply_count += session->count;
    sessions->data_size += session->data_size;
    if (session->count == 0) {
        list_remove(&session->holder);
    } else if (list_empty(&session->holder)) {
        list_push(&sessions->holders, &session->holder);
    }
}

/* Makes this the most recently used session. */
static void use(struct sessions *sessions, struct session *session, uint64_t index)
{
    session->used = index;
    session->used_ms = sessions->clock_ms;
    sessions_unlink(sessions, session);
    list_push(&sessions->recent, &session->recent);
    list_remove(&session->holder); /* sessions_change_end adds it again, at the end */
}

/* Raises the low-water mark if the new one is higher, and drops the replies up to it. */
static void raise_low_water_mark(struct session *session, uint64_t low_water_mark)
{
    session->low_water_mark = larger(session->low_water_mark, low_water_mark);
    while (session->count > 0 && session_reply(session, 0)->sequence <= session->low_water_mark) {
        ring_drop_first(session);
    }
    ring_shrink(session);
}

void session_free(struct session *session)
{
    for (size_t position = 0; position < session->count; position++) {
        drop_data(session_reply(session, position));
    }
    free(session->ring);
    free(session);
}

/* Removes the session that the link points to. */
static void discard(struct sessions *sessions, struct session **link)
{
    struct session *session = *link;
    CHECK(session != NULL);
    CHECK(sessions->count > 0);
    sessions->digest -= session_digest(session);
    sessions->reply_count -= session->count;
    sessions->data_size -= session->data_size;
    sessions->count--;
    *link = session->next;
    sessions_unlink(sessions, session);
    list_remove(&session->holder);
    sessions_dispose(sessions, session);
}

struct session *sessions_add(struct sessions *sessions, struct session **link, uint64_t id)
{
    CHECK(*link == NULL);
    struct session *session = memory_new(1, sizeof *session);
    session->id = id;
    session->frozen = sessions->freezings;
    *link = session;
    list_init(&session->recent);
    list_init(&session->holder);
    sessions->count++;
    return session;
}

static struct session *least_recent(const struct sessions *sessions)
{
    CHECK(!list_empty(&sessions->recent));
    return CONTAINER_OF(sessions->recent.next, struct session, recent);
}

static void discard_least_recent(struct sessions *sessions)
{
    discard(sessions, sessions_find(sessions, least_recent(sessions)->id));
}

void sessions_done(struct sessions *sessions)
{
    CHECK(sessions->frozen == NULL);
    sessions_close_all(sessions);
    CHECK(sessions->reply_count == 0);
    free(sessions->buckets);
    *sessions = (struct sessions){0};
}

void sessions_drop_content(struct sessions *sessions)
{
    const uint64_t digest = sessions->digest;
    CHECK(sessions->frozen == NULL);
    sessions_close_all(sessions);
    sessions->digest = digest;
}

void sessions_advance(struct sessions *sessions, uint64_t elapsed_ms)
{
    sessions->clock_ms += elapsed_ms < CLOCK_STEP_MS_MAX ? elapsed_ms : CLOCK_STEP_MS_MAX;
    for (unsigned expired = 0; expired < EXPIRED_PER_ENTRY && sessions->count > 0; expired++) {
        if (sessions->clock_ms - least_recent(sessions)->used_ms < sessions->ttl_ms) {
            break;
        }
        discard_least_recent(sessions);
    }
}

int sessions_open(struct sessions *sessions, uint64_t id, uint64_t index)
{
    CHECK(id != 0);
    if (*sessions_find(sessions, id) != NULL) {
        return KV_ERR_BUSY;
    }
    if (sessions->count == sessions->sessions_max) {
        discard_least_recent(sessions);
    }
    struct session *session = sessions_add(sessions, sessions_find(sessions, id), id);
    use(sessions, session, index);
    sessions_change_end(sessions, session);
    return 0;
}

int sessions_close(struct sessions *sessions, uint64_t id)
{
    struct session **link = sessions_find(sessions, id);
    if (*link == NULL) {
        return KV_ERR_SESSION_UNKNOWN;
    }
    discard(sessions, link);
    return 0;
}

void sessions_close_all(struct sessions *sessions)
{
    while (sessions->count > 0) {
        discard_least_recent(sessions);
    }
}

/* ---- writes ---- */

int sessions_outcome(const struct sessions *sessions, uint64_t id, uint64_t sequence,
                     struct reply *ret_reply)
{
    const struct session *session = *sessions_find(sessions, id);
    if (session == NULL) {
        return KV_ERR_SESSION_UNKNOWN;
    }
    if (sequence <= session->low_water_mark) {
        return KV_ERR_SEQUENCE_STALE;
    }
    size_t position = ring_search(session, sequence);
    if (position == session->count || session_reply(session, position)->sequence != sequence) {
        return KV_ERR_NOT_FOUND;
    }
    const struct stored_reply *stored = session_reply(session, position);
    *ret_reply = (struct reply){.status = stored->status,
                                .more = stored->more,
                                .revision = stored->revision,
                                .count = stored->has_data ? 0 : stored->count,
                                .data = stored_reply_data(stored)};
    return 0;
}

bool sessions_admit(struct sessions *sessions, const struct command *command, uint64_t index,
                    struct reply *ret_reply)
{
    struct session *session = *sessions_find(sessions, command->session);
    if (session != NULL) {
        change_begin(sessions, session);
        use(sessions, session, index);
        raise_low_water_mark(session, command->acknowledged);
        sessions_change_end(sessions, session);
    }
    int outcome = sessions_outcome(sessions, command->session, command->sequence, ret_reply);
    if (outcome == KV_ERR_NOT_FOUND) {
        return true;
    }
    if (outcome != 0) {
        *ret_reply = (struct reply){.status = outcome};
    }
    return false;
}

/* Drops the oldest stored reply if one more would exceed a limit. */
static void make_room(struct sessions *sessions, struct session *session, uint64_t sequence)
{
    struct session *loser = session;
    if (session->count < sessions->replies_max) {
        if (sessions->reply_count < sessions->reply_count_max) {
            return;
        }
        loser = CONTAINER_OF(sessions->holders.next, struct session, holder);
    }
    CHECK(loser->count > 0);
    uint64_t oldest = session_reply(loser, 0)->sequence;
    change_begin(sessions, loser);
    raise_low_water_mark(loser, loser == session && sequence < oldest ? sequence : oldest);
    sessions_change_end(sessions, loser);
}

/* Gives the reply its data, unless these exceed a limit. */
static void store_data(const struct sessions *sessions, const struct session *session,
                       struct slice data, struct stored_reply *reply)
{
    if (data.size <= REPLY_DATA_MAX && session->data_size + data.size <= SESSION_DATA_MAX &&
        sessions->data_size + data.size <= sessions->data_size_max) {
        stored_reply_set_data(reply, data);
    } else {
        reply->status = KV_ERR_RESULT_GONE;
    }
}

void sessions_store(struct sessions *sessions, const struct command *command,
                    const struct reply *reply)
{
    if (MUTATION(skip_duplicate_check)) {
        return; /* Without the reply, a duplicate looks new. */
    }
    struct session *session = *sessions_find(sessions, command->session);
    CHECK(session != NULL);
    CHECK(command->sequence > session->low_water_mark);
    make_room(sessions, session, command->sequence);
    struct stored_reply stored = {.sequence = command->sequence,
                                  .revision = reply->revision,
                                  .count = reply->count,
                                  .status = reply->status,
                                  .more = reply->more};
    if (stored.sequence > session->low_water_mark) {
        if (reply->status == 0 && (command->options & OPTION_RETURN) != 0) {
            /* A batch. The replies of its reads, such as a key's memory, may differ from server to
             * server. */
            stored.status = KV_ERR_RESULT_GONE;
        } else if (reply->data.size > 0) {
            store_data(sessions, session, reply->data, &stored);
        }
        change_begin(sessions, session);
        session_insert_reply(session, &stored);
        sessions_change_end(sessions, session);
    }
}

/* ---- checks ---- */

uint64_t sessions_digest(const struct sessions *sessions)
{
    uint64_t digest = 0;
    LIST_EACH (struct session, session, &sessions->recent, recent) {
        struct session copy = *session;
        copy.replies_digest = 0;
        for (size_t position = 0; position < copy.count; position++) {
            copy.replies_digest += reply_digest(session_reply(&copy, position));
        }
        digest += session_digest(&copy);
    }
    return digest;
}

/* What sessions_check has seen so far on its walk through `recent`. */
struct walk {
    const struct list *holder; /* the entry of `holders` that has to come next */
    size_t count;
    size_t reply_count;
    size_t data_size;
    uint64_t used;
    uint64_t used_ms;
};

static void check_session(const struct sessions *sessions, const struct session *session,
                          struct walk *walk)
{
    CHECK(*sessions_find(sessions, session->id) == session);
    CHECK(session->used > walk->used);
    CHECK(session->used >= session->id || session_id_is_random(session->id));
    CHECK(session->used_ms >= walk->used_ms);
    CHECK(session->used_ms <= sessions->clock_ms);
    CHECK(session->count <= sessions->replies_max);
    CHECK(session->count <= session->capacity);
    uint64_t sequence = session->low_water_mark;
    size_t data_size = 0;
    for (size_t position = 0; position < session->count; position++) {
        CHECK(session_reply(session, position)->sequence > sequence);
        sequence = session_reply(session, position)->sequence;
        data_size += stored_reply_data(session_reply(session, position)).size;
    }
    CHECK(session->data_size == data_size);
    CHECK(session->data_size <= SESSION_DATA_MAX);
    if (session->count > 0) {
        CHECK(walk->holder == &session->holder);
        walk->holder = walk->holder->next;
    }
    walk->count++;
    walk->reply_count += session->count;
    walk->data_size += session->data_size;
    walk->used = session->used;
    walk->used_ms = session->used_ms;
}

void sessions_check(const struct sessions *sessions)
{
    struct walk walk = {.holder = sessions->holders.next};
    LIST_EACH (struct session, session, &sessions->recent, recent) {
        check_session(sessions, session, &walk);
    }
    CHECK(walk.holder == &sessions->holders);
    CHECK(walk.count == sessions->count);
    CHECK(walk.count <= sessions->sessions_max);
    CHECK(walk.reply_count == sessions->reply_count);
    CHECK(walk.reply_count <= sessions->reply_count_max);
    CHECK(walk.data_size == sessions->data_size);
    CHECK(walk.data_size <= sessions->data_size_max);
    CHECK(sessions->digest == sessions_digest(sessions));
}
