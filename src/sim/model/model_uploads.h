/* The part of the model that knows uploads, written from the description in
 * store/large_values/uploads.h. */
#ifndef SIM_MODEL_MODEL_UPLOADS_H
#define SIM_MODEL_MODEL_UPLOADS_H

#include "sim/model/model.h"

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

#endif
