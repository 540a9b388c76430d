/* The part of the model that knows uploads, written from the description in
 * store/large_values/uploads.h. */
#include "sim/model/model_parts.h"

#include "base/memory.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

enum { LIFE_MS = 60 * 1000 };

void model_uploads_done(struct model_uploads *uploads)
{
    for (size_t i = 0; i < uploads->count; i++) {
        buf_done(&uploads->all[i].bytes);
    }
    for (size_t i = 0; i < uploads->taken.size / sizeof(struct buf); i++) {
        buf_done((struct buf *)(void *)uploads->taken.data + i);
    }
    buf_done(&uploads->taken);
    free(uploads->all);
}

static struct model_upload *find(const struct model_uploads *uploads, uint64_t id, uint32_t number)
{
    for (size_t i = 0; i < uploads->count; i++) {
        if (uploads->all[i].id == id && uploads->all[i].number == number) {
            return &uploads->all[i];
        }
    }
    return NULL;
}

/* Returns the upload to which a command refers, if it is complete. */
static struct model_upload *find_complete(const struct model_uploads *uploads,
                                          const struct command *command)
{
    const uint8_t *reference = command->value.data;
    struct model_upload *upload = find(uploads, get_u64(reference), get_u32(reference + 8));
    return upload != NULL && upload->bytes.size == get_u32(reference + 12) ? upload : NULL;
}

/* Removes an upload. Its bytes stay valid as long as the model. */
static struct slice take(struct model_uploads *uploads, struct model_upload *upload)
{
    const struct slice bytes = buf_slice(&upload->bytes);
    buf_append(&uploads->taken, &upload->bytes, sizeof upload->bytes);
    *upload = uploads->all[--uploads->count];
    return bytes;
}

void model_uploads_advance(struct model_uploads *uploads, uint64_t time_ms)
{
    uploads->time_ms = time_ms;
    uploads->expired_count = 0;
    for (size_t i = uploads->count; i > 0; i--) {
        if (uploads->all[i - 1].expires_ms <= time_ms) {
            (void)take(uploads, &uploads->all[i - 1]);
            uploads->expired_count++;
        }
    }
}

static struct model_reply add_part(struct model_uploads *uploads, uint64_t index,
                                   const struct command *part)
{
    const uint64_t id = (uint64_t)part->last;
    const size_t offset = (size_t)part->number;
    struct model_upload *upload = find(uploads, id, part->limit);
    if (offset > (upload == NULL ? 0 : upload->bytes.size)) {
        return (struct model_reply){.status = KV_ERR_UPLOAD_GONE};
    }
    if (upload == NULL) {
        uploads->all =
            memory_make_room(uploads->all, uploads->count, &uploads->capacity, sizeof *upload);
        upload = &uploads->all[uploads->count++];
        *upload = (struct model_upload){.id = id, .number = part->limit};
    }
    /* A part that comes again has the same bytes. */
    if (offset == upload->bytes.size) {
        buf_append_slice(&upload->bytes, part->value);
    }
    const struct model_reply reply = {.revision = index, .count = upload->bytes.size};
    for (uint32_t number = part->limit; upload != NULL; upload = find(uploads, id, --number)) {
        upload->expires_ms = uploads->time_ms + LIFE_MS;
    }
    return reply;
}

static struct model_reply drop_parts(struct model_uploads *uploads, uint64_t index, uint64_t id)
{
    struct model_reply reply = {.revision = index};
    for (size_t i = uploads->count; i > 0; i--) {
        if (uploads->all[i - 1].id == id) {
            (void)take(uploads, &uploads->all[i - 1]);
            reply.count++;
        }
    }
    return reply;
}

static bool lacks_upload(const struct model_uploads *uploads, const struct command *batch)
{
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    for (struct command one; command_next(&commands, &one);) {
        if ((one.options & OPTION_UPLOADED) != 0 && find_complete(uploads, &one) == NULL) {
            return true;
        }
    }
    return false;
}

/* Puts the bytes of uploads into a command. Returns false if it lacks one. */
static bool fill_in(struct model_uploads *uploads, struct command *command)
{
    if (command->operation == OPERATION_JOIN) {
        struct model_upload *upload = find_complete(uploads, command);
        if (upload == NULL) {
            return false;
        }
        CHECK(command->limit == 0 && command_decode(take(uploads, upload), command) == 0);
    }
    if ((command->options & OPTION_UPLOADED) == 0) {
        return true;
    }
    if (command->operation == OPERATION_BATCH) {
        return !lacks_upload(uploads, command);
    }
    struct model_upload *upload = find_complete(uploads, command);
    if (upload != NULL) {
        command->value = take(uploads, upload);
        command->options &= ~(uint32_t)OPTION_UPLOADED;
    }
    return upload != NULL;
}

bool model_uploads_answer(struct model_uploads *uploads, uint64_t index, struct command *command,
                          struct model_reply *ret_reply)
{
    if (command->operation == OPERATION_PART) {
        *ret_reply = add_part(uploads, index, command);
    } else if (command->operation == OPERATION_DROP_PARTS) {
        *ret_reply = drop_parts(uploads, index, (uint64_t)command->last);
    } else if (!fill_in(uploads, command)) {
        *ret_reply = (struct model_reply){.status = KV_ERR_UPLOAD_GONE};
    } else {
        return false;
    }
    return true;
}
