/* The parts of the model (model.h) that have their own state. */
#ifndef SIM_MODEL_MODEL_PARTS_H
#define SIM_MODEL_MODEL_PARTS_H

#include "sim/model/model.h"

/* ---- model_sessions.c ---- */

struct kept_reply {
    uint64_t sequence;
    struct model_reply reply;
};

struct model_session {
    uint64_t id;
    bool open;
    uint64_t floor; /* the low-water mark: writes up to this number are not applied any more */
    struct kept_reply *kept;
    size_t count;
    size_t capacity;
};

struct model_sessions {
    struct model_session *sessions; /* in the order in which they were opened */
    size_t count;
    size_t capacity;
};

void model_sessions_done(struct model_sessions *sessions);

/* Returns an open session, or NULL. */
struct model_session *model_session_find(const struct model_sessions *sessions, uint64_t id);
void model_session_open(struct model_sessions *sessions, uint64_t id);

/* Returns true and sets `reply` if the write is a duplicate or is too old. */
bool model_session_knows(struct model_session *session, const struct command *command,
                         struct model_reply *reply);
void model_session_keep(struct model_session *session, uint64_t sequence,
                        const struct model_reply *reply);

/* ---- model_uploads.c ---- */

struct model_upload {
    uint64_t id;
    uint32_t number;
    uint64_t expires_ms;
    struct buf bytes;
};

struct model_uploads {
    struct model_upload *all;
    size_t count;
    size_t capacity;
    struct buf taken; /* struct buf: the bytes of uploads that commands have taken */
    uint64_t time_ms;
    size_t expired_count; /* uploads that expired with the newest entry */
};

void model_uploads_done(struct model_uploads *uploads);

/* Begins an entry with this cluster time. */
void model_uploads_advance(struct model_uploads *uploads, uint64_t time_ms);

/* Returns true and sets *ret_reply if the command only adds or drops parts, or if its upload is
 * missing. Otherwise returns false, after filling in the command with the bytes of its upload, if
 * it has one. */
bool model_uploads_answer(struct model_uploads *uploads, uint64_t index, struct command *command,
                          struct model_reply *ret_reply);

/* ---- model_cache.c ---- */

struct model_cache {
    struct slice policy; /* empty: none was set */
};

/* Executes a call in entry `index`, after the model has executed the entry's earlier commands. Sets
 * *ret_value to the reply, and *ret_evicted to the key that the caller must delete (empty if none).
 * Returns false unless the call is KV.EVICT or KV.CONFIG, whose arguments must be valid. */
bool model_cache_call(struct model_cache *cache, const struct model *model, uint64_t index,
                      const struct command *command, struct slice *ret_value,
                      struct slice *ret_evicted);

#endif
