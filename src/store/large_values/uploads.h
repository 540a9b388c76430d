/*
 * Uploads: bytes that do not fit one log entry. They are logged in parts, which may be interleaved
 * with other entries, and a last entry refers to them:
 *
 *     PART │ PART │ ... │ PUT, APPEND or SET_RANGE with OPTION_UPLOADED   the bytes are its value
 *     PART │ PART │ ... │ CALL with OPTION_UPLOADED and OPTION_LARGE      the bytes are an element
 *     PART │ PART │ ... │ JOIN                                            the bytes are commands
 *
 * An upload is a string in a database that clients cannot select. So it is in the digest and in
 * snapshots, counts as memory, and expires. The last entry takes it out, and a PUT gives its blocks
 * to the key without copying them.
 *
 * - A part names its offset, so it may be sent again if its outcome is unknown. It cannot be in a
 *   batch.
 * - The uploads of one request or transaction share an id, and have the numbers from 0 on. A part
 *   also renews the uploads before its own, so none expires while the client sends another one.
 * - `expect` and OPTION_MAY_FREE only tell the leader whether there is memory for an upload. They
 *   have no effect on the state.
 * - A command whose upload is incomplete or gone fails with KV_ERR_UPLOAD_GONE. So does a whole
 *   batch with OPTION_UPLOADED, before it executes anything.
 */
#ifndef STORE_LARGE_VALUES_UPLOADS_H
#define STORE_LARGE_VALUES_UPLOADS_H

#include "base/limits.h"
#include "store/commands/operations.h"

enum {
    UPLOAD_TTL_MS = 60 * 1000,    /* of cluster time, after the newest part */
    UPLOADS_MAX = LIMIT(4096, 8), /* with one id; limits the work of PART and DROP_PARTS */
    /* Commands refer to an upload by: id u64 │ number u32 │ size u32 */
    UPLOAD_REFERENCE_SIZE = 16,
};

/* Applying large changes needs the upload, the JOIN's copy of it, and the keys. */
enum { APPLIED_COPIES = 3 };

/* A value that RESTORE decompresses is in its commands as well. */
enum { EXPANDED_COPIES = APPLIED_COPIES + 1 };

struct upload {
    uint64_t id; /* a random number, so that no other client can use the upload */
    uint32_t number;
    uint32_t size; /* when it is complete; at most STRING_SIZE_MAX */

    /* These are not in a reference: */
    bool may_free;    /* OPTION_MAY_FREE */
    bool has_effects; /* OPTION_EFFECTS */
    uint64_t growth;  /* what its commands will need: growth.h */
};

void upload_encode(const struct upload *upload, struct buf *out);
struct upload upload_decode(struct slice reference);

/* Whether the uploads of a command with OPTION_UPLOADED are elements or members. */
static inline bool upload_has_elements(const struct command *command)
{
    return command->operation == OPERATION_CALL &&
           (command->options & (OPTION_LARGE | OPTION_LARGE_MEMBERS)) != 0;
}

/* Whether the value of such a command has a valid size for a list of references. */
static inline bool upload_has_references(const struct command *command)
{
    const size_t count = command->value.size / UPLOAD_REFERENCE_SIZE;
    return command->value.size % UPLOAD_REFERENCE_SIZE == 0 && count >= 1 &&
           count <= (upload_has_elements(command) ? UPLOADS_MAX : 1);
}

/* Returns the PART with the bytes from `offset` on, which are at most VALUE_SIZE_MAX. */
struct command upload_part(const struct upload *upload, size_t offset, struct slice bytes);

/* Appends the JOIN of an upload that has `count` commands, which need this feature level. Each but
 * the last one has its size (u32) in front. */
void upload_encode_join(const struct upload *upload, uint32_t count, uint32_t level,
                        struct buf *out);

/* Iterates over the encoded commands in the upload of a JOIN, each of which may be a batch. They
 * are unchecked, and a command that the upload lacks is returned empty. */
struct joined_commands {
    struct reader bytes;
    uint64_t left;
};

static inline struct joined_commands joined_commands_of(const struct command *join,
                                                        struct slice upload)
{
    return (struct joined_commands){.bytes = reader_of(upload), .left = (uint64_t)join->limit + 1};
}

static inline bool joined_commands_next(struct joined_commands *joined, struct slice *ret_bytes)
{
    if (joined->left == 0) {
        return false;
    }
    joined->left--;
    *ret_bytes = joined->left > 0 ? reader_sized(&joined->bytes)
                                  : reader_bytes(&joined->bytes, joined->bytes.left);
    return true;
}

/* ---- in the state ---- */

/* The functions of PART and DROP_PARTS. */
void upload_add_part(struct store *store, const struct command *command, struct reply *reply);
void upload_drop_parts(struct store *store, const struct command *command, struct reply *reply);

/* Executes a write with OPTION_UPLOADED. Its uploads are gone afterwards, whatever the reply is. */
void upload_execute(struct store *store, const struct command *command, struct reply *reply);

/* Whether all uploads that the commands of a batch refer to are complete. */
bool uploads_are_complete(struct map *map, struct slice commands);

/* Returns the bytes that all uploads take. */
uint64_t uploads_memory(const struct map *map);

/* Appends the bytes of an upload. Returns false if it is not complete. */
bool upload_read(struct map *map, const struct upload *upload, struct buf *out);

/* Appends the bytes that have arrived, without changing the map's selected database. */
void upload_peek(const struct map *map, const struct upload *upload, struct buf *out);

/* Removes an upload. Returns false if it does not exist. */
bool upload_remove(struct map *map, const struct upload *upload);

#endif
