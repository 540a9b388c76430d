/*
 * The sessions of the model (model.h), with the replies that they keep.
 */
#include "sim/model/model_parts.h"

#include "base/memory.h"

#include <stdlib.h>

void model_sessions_done(struct model_sessions *sessions)
{
    for (size_t i = 0; i < sessions->count; i++) {
        free(sessions->sessions[i].kept);
    }
    free(sessions->sessions);
}

struct model_session *model_session_find(const struct model_sessions *sessions, uint64_t id)
{
    for (size_t i = sessions->count; i > 0; i--) {
        if (sessions->sessions[i - 1].id == id && sessions->sessions[i - 1].open) {
            return &sessions->sessions[i - 1];
        }
    }
    return NULL;
}

void model_session_open(struct model_sessions *sessions, uint64_t id)
{
    sessions->sessions = memory_make_room(sessions->sessions, sessions->count, &sessions->capacity,
                                          sizeof *sessions->sessions);
    sessions->sessions[sessions->count++] = (struct model_session){.id = id, .open = true};
}

bool model_session_knows(struct model_session *session, const struct command *command,
                         struct model_reply *reply)
{
    if (command->acknowledged > session->floor) {
        session->floor = command->acknowledged;
        size_t left = 0;
        for (size_t i = 0; i < session->count; i++) {
            if (session->kept[i].sequence > session->floor) {
                session->kept[left++] = session->kept[i];
            }
        }
        session->count = left;
    }
    if (command->sequence <= session->floor) {
        *reply = (struct model_reply){.status = KV_ERR_SEQUENCE_STALE, .repeated = true};
        return true;
    }
    for (size_t i = 0; i < session->count; i++) {
        if (session->kept[i].sequence == command->sequence) {
            *reply = session->kept[i].reply;
            reply->repeated = true;
            return true;
        }
    }
    return false;
}

void model_session_keep(struct model_session *session, uint64_t sequence,
                        const struct model_reply *reply)
{
    session->kept =
        memory_make_room(session->kept, session->count, &session->capacity, sizeof *session->kept);
    session->kept[session->count++] = (struct kept_reply){.sequence = sequence, .reply = *reply};
}
