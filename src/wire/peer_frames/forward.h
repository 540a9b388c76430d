/*
 * Forwards a command of a Redis client from a server that does not lead to the leader. Servers only
 * send on connections that they opened: the request uses the follower's connection to the leader,
 * and the response uses the leader's connection to the follower.
 *
 *     request    tag u64 │ command (size u32, bytes) │ [term u64] │ [users u64] │ [flags u32]
 *                │ [user (size u32, bytes)]
 *     response   tag u64 │ reply │ sentence │ [steps]; each of the three: size u32, bytes
 *
 * The flags are 1: is_traced, 2: takes_stream, and 4: the user follows. They are left out if all
 * are unset.
 *
 * Data of more than REPLY_SIZE_MAX bytes come in several responses. Each but the last has exactly
 * that many bytes, the status KV_ERR_REPLY_TOO_LARGE, and the reply's count. For a script, that is
 * 0 if it had no effect. A response with tag 0 is a keepalive.
 *
 * With the single byte FORWARD_REPLICAS in place of a command, the follower asks which entries the
 * leader's followers have. The reply has the last index of each as its data, in any order.
 *
 * With FORWARD_LOAN a server asks for a chunk of a large string that the receiver has lent in a
 * reply (store/large_values/loans.h). The reply has the bytes as its data, or the status
 * NOT_FOUND.
 *
 *     FORWARD_LOAN u8 │ number u64 │ last u64 │ offset u32 │ size u32
 *
 * FORWARD_AHEAD begins a chunk of a script's reply (cluster/peers/forwarding/replies_ahead.h),
 * which is part of a log entry. A leader of version 0.8 sends it as a request, whose response has
 * the status 0.
 *
 *     FORWARD_AHEAD u8 │ tag u64 │ size u64 │ offset u64 │ loan u64 │ bytes
 *
 * The byte FORWARD_ADMIN is followed by the payload of an operator's request (admin.h). A reply
 * without an error has the payload of the response as its data.
 */
#ifndef WIRE_PEER_FRAMES_FORWARD_H
#define WIRE_PEER_FRAMES_FORWARD_H

#include "base/limits.h"
#include "store/encoding/command.h"
#include "wire/native_frames/frame.h"

/* No store operation uses these numbers. FORWARD_REPLICAS equals SCRIPT_KILL, but has no second
 * byte. */
enum { FORWARD_ADMIN = 240, FORWARD_AHEAD = 248, FORWARD_LOAN = 249, FORWARD_REPLICAS = 252 };

enum { LOAN_PIECE_MAX = LIMIT(256 * 1024, 2048) };

struct loan_question {
    uint64_t number;
    uint64_t last; /* The question also renews the loans from `number` to this one. */
    uint32_t offset;
    uint32_t size; /* at most LOAN_PIECE_MAX; may be 0 */
};

struct ahead_chunk {
    uint64_t tag;    /* of the request with the script */
    uint64_t size;   /* of all chunks together */
    uint64_t offset; /* the size of the earlier ones */
    uint64_t loan; /* the number of the loan that the bytes continue; 0: they continue the reply */
    struct slice bytes;
};

struct forward_request {
    uint64_t tag; /* chosen by the follower, which never uses a tag twice, even after a restart */
    struct slice command;
    uint64_t term;     /* The leader logs the tag with the command, and only in this term. 0: the
                          cluster is too old for that */
    bool has_users;    /* The follower checked the client's permissions. Only with a term. */
    uint64_t users;    /* the users_digest of the users that it knew then */
    bool is_traced;    /* The response should have the leader's steps. Only with a term. */
    bool takes_stream; /* The follower can stream a large reply itself. Only with a term. */
    struct slice user; /* of a write, as in store/encoding/origin.h. Only with `has_users`. */
};

struct forward_response {
    uint64_t tag;
    struct reply reply;
    struct slice sentence; /* details of an error; may be empty */
    struct slice steps;    /* of the leader, by its clock: timeline.h. Empty unless traced. */
};

/* These follow the rules of native.h. */
void forward_request_encode(const struct forward_request *request, struct buf *out);
int forward_request_decode(struct slice payload, struct forward_request *ret_request);
void forward_response_encode(const struct forward_response *response, struct buf *out);
int forward_response_decode(struct slice payload, struct forward_response *ret_response);

void loan_question_encode(const struct loan_question *question, struct buf *out);
int loan_question_decode(struct slice command, struct loan_question *ret_question);

void ahead_chunk_encode(const struct ahead_chunk *chunk, struct buf *out);
int ahead_chunk_decode(struct slice command, struct ahead_chunk *ret_chunk);

/* Splits the first part off a response that does not fit a frame. Returns false if it fits. */
bool forward_response_split(struct forward_response *response, struct forward_response *ret_part);

/* Appends those of the bytes that `parts` lacks. They begin at `offset`, which is at most its size.
 */
void forward_parts_put(struct buf *parts, size_t offset, struct slice bytes);

/* Collects the parts of a response in `parts`, which may have a prefix of the data already. *offset
 * counts the bytes of the parts so far. Returns false if more will come. Otherwise the response has
 * all data, which may be in `parts`. */
bool forward_response_join(struct forward_response *response, struct buf *parts, size_t *offset);

#endif
