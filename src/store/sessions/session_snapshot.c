/*
 * Writes the sessions of one moment into a snapshot, and loads them again.
 *
 *     id u64 │ used u64 │ used_ms u64 │ low-water mark u64 │ count u32 │ zero u32
 *     │ count × (sequence u64 │ revision u64 │ count u64 │ status i32 │ more u8 │ zero u8
 *                │ data size u16 │ data)
 *
 * Each snapshot has a number, and each session the number of the last snapshot that contains it. In
 * the list by time of use, the sessions that were not written yet keep their order. They come
 * before those that were opened or used since. So all of them are at or after `at`, mixed with
 * sessions that only lost a reply:
 *
 *     recent    written │ at: not written, or changed and saved │ used since: saved or new
 *
 * Before an unwritten session changes, a copy of it is added to `saved`. If it ends, the session
 * itself goes there.
 */
#include "base/limits.h"
#include "base/memory.h"
#include "store/encoding/command.h"
#include "store/sessions/session_internal.h"

#include <stdlib.h>

enum { SESSION_SIZE = 40, REPLY_SIZE = 32 };

STATIC_CHECK(SESSION_SIZE + SESSION_WINDOW_MAX * REPLY_SIZE + SESSION_DATA_MAX <=
                 KV_CHUNK_SIZE_MAX - 8,
             "a session fits a chunk");
STATIC_CHECK(REPLY_DATA_MAX <= UINT16_MAX, "the size of a reply's data fits its field");

/* ---- while frozen ---- */

void sessions_freeze(struct sessions *sessions, struct sessions_frozen *frozen)
{
    CHECK(sessions->frozen == NULL);
    sessions->frozen = frozen;
    sessions->freezings++;
    frozen->sessions = sessions;
    frozen->at = sessions->recent.next;
    list_init(&frozen->saved);
}

static bool is_pending(const struct sessions *sessions, const struct session *session)
{
    return sessions->frozen != NULL && session->frozen != sessions->freezings;
}

void sessions_preserve(struct sessions *sessions, struct session *session)
{
    if (!is_pending(sessions, session)) {
        return;
    }
    struct session *copy = memory_new(1, sizeof *copy);
    const size_t ring_size = session->capacity * sizeof *copy->ring;
    void *ring =
        ring_size == 0 ? NULL : memcpy(memory_grow(NULL, ring_size), session->ring, ring_size);
    if (!is_pending(sessions, session)) {
        free(ring); /* The snapshot has written the session while this waited for memory. */
        free(copy);
        return;
    }
    session->frozen = sessions->freezings;
    *copy = *session;
    copy->ring = ring;
    for (size_t position = 0; copy->data_size > 0 && position < copy->count; position++) {
        const struct stored_reply *reply = session_reply(copy, position);
        if (reply->has_data) {
            reply->data->references++;
        }
    }
    list_push_new(&sessions->frozen->saved, &copy->recent);
}

void sessions_unlink(struct sessions *sessions, struct session *session)
{
    if (sessions->frozen != NULL && sessions->frozen->at == &session->recent) {
        sessions->frozen->at = session->recent.next;
    }
    list_remove(&session->recent);
}

void sessions_dispose(struct sessions *sessions, struct session *session)
{
    if (is_pending(sessions, session)) {
        list_push(&sessions->frozen->saved, &session->recent);
    } else {
        session_free(session);
    }
}

/* ---- writing ---- */

static struct session *session_at(struct list *recent)
{
    return CONTAINER_OF(recent, struct session, recent);
}

/* Returns the next session to write, or NULL if none is left. */
static struct session *next_pending(struct sessions_frozen *frozen)
{
    struct sessions *sessions = frozen->sessions;
    CHECK(sessions->frozen == frozen);
    if (!list_empty(&frozen->saved)) {
        return session_at(frozen->saved.next);
    }
    while (frozen->at != &sessions->recent && !is_pending(sessions, session_at(frozen->at))) {
        frozen->at = frozen->at->next;
    }
    return frozen->at == &sessions->recent ? NULL : session_at(frozen->at);
}

size_t sessions_frozen_size(struct sessions_frozen *frozen)
{
    const struct session *session = next_pending(frozen);
    return session == NULL ? 0 : SESSION_SIZE + session->count * REPLY_SIZE + session->data_size;
}

static void put_session(const struct session *session, struct buf *out)
{
    buf_put_u64(out, session->id);
    buf_put_u64(out, session->used);
    buf_put_u64(out, session->used_ms);
    buf_put_u64(out, session->low_water_mark);
    buf_put_u32(out, (uint32_t)session->count);
    buf_put_u32(out, 0);
    for (size_t position = 0; position < session->count; position++) {
        const struct stored_reply *reply = session_reply(session, position);
        buf_put_u64(out, reply->sequence);
        buf_put_u64(out, reply->revision);
        const struct slice data = stored_reply_data(reply);
        buf_put_u64(out, reply->has_data ? 0 : reply->count);
        buf_put_u32(out, (uint32_t)reply->status);
        buf_put_u8(out, reply->more);
        buf_put_u8(out, 0);
        buf_put_u16(out, (uint16_t)data.size);
        buf_append_slice(out, data);
    }
}

void sessions_frozen_take(struct sessions_frozen *frozen, struct buf *out)
{
    struct session *session = next_pending(frozen);
    CHECK(session != NULL);
    put_session(session, out);
    if (list_empty(&frozen->saved)) {
        session->frozen = frozen->sessions->freezings;
    } else {
        list_remove(&session->recent);
        session_free(session);
    }
}

bool sessions_frozen_free_step(struct sessions_frozen *frozen, size_t *count)
{
    if (frozen->sessions != NULL) {
        frozen->sessions->frozen = NULL;
        frozen->sessions = NULL;
    }
    while (*count > 0 && !list_empty(&frozen->saved)) {
        session_free(session_at(list_pop(&frozen->saved)));
        (*count)--;
    }
    return list_empty(&frozen->saved);
}

/* ---- loading ---- */

static bool read_reply(struct reader *reader, uint64_t index, struct stored_reply *reply,
                       struct slice *ret_data)
{
    *reply = (struct stored_reply){.sequence = reader_u64(reader)};
    reply->revision = reader_u64(reader);
    reply->count = reader_u64(reader);
    reply->status = (int32_t)reader_u32(reader);
    const unsigned more = reader_u8(reader);
    const unsigned zero = reader_u8(reader);
    const size_t data_size = reader_u16(reader);
    *ret_data = reader_bytes(reader, data_size);
    reply->more = more == 1;
    const bool may_have_data = reply->status == 0 && reply->count == 0 && more == 0;
    return !reader->failed && reply->revision <= index && reply->status <= 0 && more <= 1 &&
           zero == 0 && (data_size == 0 || (may_have_data && data_size <= REPLY_DATA_MAX));
}

static bool read_replies(struct reader *reader, uint64_t index, size_t count,
                         struct session *session)
{
    uint64_t below = session->low_water_mark;
    for (size_t i = 0; i < count; i++) {
        struct stored_reply reply;
        struct slice data;
        if (!read_reply(reader, index, &reply, &data) || reply.sequence <= below ||
            session->data_size + data.size > SESSION_DATA_MAX) {
            return false;
        }
        below = reply.sequence;
        if (data.size > 0) {
            stored_reply_set_data(&reply, data);
        }
        session_insert_reply(session, &reply);
    }
    return true;
}

int sessions_load(struct sessions *sessions, struct reader *reader, uint64_t index)
{
    uint64_t id = reader_u64(reader);
    uint64_t used = reader_u64(reader);
    uint64_t used_ms = reader_u64(reader);
    uint64_t low_water_mark = reader_u64(reader);
    size_t count = reader_u32(reader);
    uint32_t zero = reader_u32(reader);
    bool has_id = (id >= 1 && id <= used) || session_id_is_random(id);
    bool sound = !reader->failed && zero == 0 && has_id && used >= 1 && used <= index &&
                 used_ms <= sessions->clock_ms;
    bool fits = sessions->count < sessions->sessions_max && count <= sessions->replies_max &&
                count <= sessions->reply_count_max - sessions->reply_count;
    if (!sound || !fits) {
        return KV_ERR_DAMAGED;
    }
    struct session **link = sessions_find(sessions, id);
    if (*link != NULL) {
        return KV_ERR_DAMAGED;
    }
    struct session *session = sessions_add(sessions, link, id);
    session->used = used;
    session->used_ms = used_ms;
    session->low_water_mark = low_water_mark;
    list_push(&sessions->recent, &session->recent);
    bool complete = read_replies(reader, index, count, session);
    sessions_change_end(sessions, session);
    return complete && sessions->data_size <= sessions->data_size_max ? 0 : KV_ERR_DAMAGED;
}

static int by_use(const void *a, const void *b)
{
    const struct session *one = *(struct session *const *)a;
    const struct session *two = *(struct session *const *)b;
    return (one->used > two->used) - (one->used < two->used);
}

/* Sorts both lists of sessions (`recent` and `holders`) by time of use, and checks that the times
 * are plausible. */
int sessions_load_end(struct sessions *sessions)
{
    struct session **all = memory_new(sessions->count + 1, sizeof(struct session *));
    size_t count = 0;
    for (struct list *at = list_pop(&sessions->recent); at != NULL;
         at = list_pop(&sessions->recent)) {
        all[count] = session_at(at);
        list_remove(&all[count]->holder);
        count++;
    }
    CHECK(count == sessions->count);
    qsort(all, count, sizeof(struct session *), by_use);
    bool sound = true;
    for (size_t i = 0; i < count; i++) {
        sound =
            sound &&
            (i == 0 || (all[i - 1]->used < all[i]->used && all[i - 1]->used_ms <= all[i]->used_ms));
        list_push(&sessions->recent, &all[i]->recent);
        if (all[i]->count > 0) {
            list_push(&sessions->holders, &all[i]->holder);
        }
    }
    free(all);
    return sound ? 0 : KV_ERR_DAMAGED;
}
