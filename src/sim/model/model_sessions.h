/*
 * The sessions of the model (model.h), with the replies that they keep.
 */
#ifndef SIM_MODEL_MODEL_SESSIONS_H
#define SIM_MODEL_MODEL_SESSIONS_H

#include "sim/model/model.h"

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

#endif
