/*
 * The native protocol's messages between clients and servers. docs/reference/native-protocol.md
 * specifies them for authors of other clients.
 */
#ifndef WIRE_NATIVE_FRAMES_NATIVE_H
#define WIRE_NATIVE_FRAMES_NATIVE_H

#include "kvapp/reads.h"
#include "store/encoding/command.h"
#include "wire/native_frames/frame.h"

struct client_request {
    uint64_t request_id;  /* chosen by the client, echoed by the response */
    struct slice command; /* an encoded command, see store/encoding/command.h */
};

/* A read that states its consistency. For a read in a client_request, the server decides. A
 * TraceRequest has the same fields, and its command may be a write. */
struct read_request {
    uint64_t request_id;
    enum kvapp_reads reads;
    uint8_t
        addressed; /* 1 plus the shard for which it is meant, or 0. If set, it may be a write. */
    struct slice command;
};

/* Logs the connection in as a user. The reply is a client_response with the user's name as data. */
struct login_request {
    uint64_t request_id;
    struct slice user; /* empty: only asks for the current user's name */
    struct slice password;
};

struct client_response {
    uint64_t request_id;
    struct reply reply;
    struct slice error; /* a sentence with details; only if the reply's status is not 0 */
};

/* The reply to a read that may be stale. */
struct stale_response {
    uint64_t request_id;
    uint64_t age_ms;        /* upper bound on the state's age; UINT64_MAX: unknown */
    uint64_t applied_index; /* the last entry applied to the state that was read */
    struct reply reply;
};

struct leader_redirect {
    uint64_t request_id;
    bool has_leader;
    uint64_t leader_id;
    struct slice address; /* the leader's client address, "host:port" */
    struct slice text;
};

/* The status of one server, as that server reports it. */
struct status_response {
    uint64_t request_id;
    uint64_t cluster_id;
    uint64_t id;
    struct slice address; /* the server's address for connections between servers */
    uint8_t role;         /* a number of enum raft_role: 0 follower ... 3 leader */
    uint64_t term;
    uint64_t leader; /* 0: unknown */
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t digest; /* the state digest at applied_index */
    uint64_t key_count;
    uint64_t uptime_ms;
    uint64_t log_writes; /* disk writes of the log since the start; each is synced once */
    uint64_t log_syncs;
    uint64_t log_entries;
    uint64_t log_bytes;
    struct slice io_backend; /* "io_uring", "portable" or STATUS_WITNESS */
    struct slice version;
};

/* Released clients reject new fields, but display this text. A witness has no state, so its applied
 * index, digest and key count are 0. */
#define STATUS_WITNESS "witness"

static inline bool status_is_of_witness(const struct status_response *status)
{
    return slice_equal(status->io_backend, slice_of_string(STATUS_WITNESS));
}

/* Encoders append a whole frame. Decoders read a frame's payload, from which the result borrows,
 * and return 0 or KV_ERR_MALFORMED. */
void client_request_encode(uint64_t request_id, const struct command *command, struct buf *out);
int client_request_decode(struct slice payload, struct client_request *ret_request);
void read_request_encode(uint64_t request_id, enum kvapp_reads reads, const struct command *command,
                         struct buf *out);
/* A ReadRequest or TraceRequest with the id, `reads` and `addressed` of `request`. */
void addressed_request_encode(enum frame_type type, const struct read_request *request,
                              const struct command *command, struct buf *out);
int read_request_decode(struct slice payload, struct read_request *ret_request);
void trace_request_encode(uint64_t request_id, enum kvapp_reads reads,
                          const struct command *command, struct buf *out);
void login_request_encode(const struct login_request *request, struct buf *out);
int login_request_decode(struct slice payload, struct login_request *ret_request);
void stale_response_encode(const struct stale_response *response, struct buf *out);
int stale_response_decode(struct slice payload, struct stale_response *ret_response);
void client_response_encode(const struct client_response *response, struct buf *out);
int client_response_decode(struct slice payload, struct client_response *ret_response);
void leader_redirect_encode(const struct leader_redirect *redirect, struct buf *out);
int leader_redirect_decode(struct slice payload, struct leader_redirect *ret_redirect);
void status_request_encode(uint64_t request_id, struct buf *out);
int status_request_decode(struct slice payload, uint64_t *ret_request_id);
void status_response_encode(const struct status_response *status, struct buf *out);
int status_response_decode(struct slice payload, struct status_response *ret_status);

#endif
