/*
 * Frames: every message on the native client port and on the peer port is the payload of one frame.
 *
 * A frame, little-endian:
 *
 *     0       1         2      3      4          8                16                24
 *     ├───────┼─────────┼──────┼──────┼──────────┼────────────────┼─────────────────┼────────────┐
 *     │ 0xCB  │ version │ type │ zero │ size u32 │ payload's hash │ header's hash   │ payload ...│
 *     └───────┴─────────┴──────┴──────┴──────────┴────────────────┴─────────────────┴────────────┘
 *
 * size: bytes of payload, at most FRAME_SIZE_MAX. Both hashes are XXH3-64. The header's hash covers
 * bytes 0...15. The payload's hash covers the payload, and its seed is bytes 0...7 read as a
 * number.
 *
 * The header has its own hash so that the receiver detects a corrupt size immediately. Otherwise it
 * could wait for a payload that never ends, and mistake all later frames for part of it.
 *
 * The first byte is neither a letter nor a type of RESP, so a server recognizes the protocol of a
 * new connection by it.
 */
#ifndef WIRE_NATIVE_FRAMES_FRAME_H
#define WIRE_NATIVE_FRAMES_FRAME_H

#include "base/bytes.h"
#include "base/limits.h"
#include "kvapp/err.h"

enum { FRAME_MAGIC = 0xCB, FRAME_VERSION = 1, FRAME_HEADER_SIZE = 24 };

/* Numbers 0-3 and 14 are Raft's messages: enum raft_message_type (kvapp/raft.h). */
enum frame_type {
    /* Between clients and servers: wire/native_frames/native.h. */
    FRAME_CLIENT_REQUEST = 4,
    FRAME_CLIENT_RESPONSE = 5,
    FRAME_LEADER_REDIRECT = 6,
    FRAME_STATUS_REQUEST = 9,
    FRAME_STATUS_RESPONSE = 10,
    FRAME_READ_REQUEST = 24,
    FRAME_STALE_RESPONSE = 25,
    /* Between clients and servers: wire/native_frames/admin.h and wire/native_frames/backup.h. */
    FRAME_ADMIN_REQUEST = 20,
    FRAME_ADMIN_RESPONSE = 21,
    FRAME_BACKUP_REQUEST = 22,
    FRAME_BACKUP_RESPONSE = 23,
    FRAME_CONFIG_REQUEST = 28, /* wire/native_frames/admin.h */
    FRAME_CONFIG_RESPONSE = 29,
    FRAME_LOGIN_REQUEST = 35, /* wire/native_frames/native.h */
    FRAME_TRACE_REQUEST = 39, /* wire/native_frames/timeline.h */
    FRAME_TIMELINE = 40,
    FRAME_ACTIVITY_REQUEST = 41, /* wire/native_frames/activity.h */
    FRAME_ACTIVITY_RESPONSE = 42,
    FRAME_LOG_REQUEST = 48, /* wire/native_frames/log.h */
    FRAME_LOG_RESPONSE = 49,
    FRAME_FOUND_REQUEST = 68, /* wire/native_frames/admin.h */
    FRAME_FOUND_RESPONSE = 69,
    /* Between servers: wire/peer_frames/peer.h. */
    FRAME_PEER_HELLO = 7,
    FRAME_PEER_WELCOME = 8,
    FRAME_SNAPSHOT_OFFER = 11,
    FRAME_SNAPSHOT_BYTES = 12,
    FRAME_SNAPSHOT_STATUS = 13,
    FRAME_STATE_DIGEST = 15,
    FRAME_READ_INDEX_REQUEST = 16,
    FRAME_READ_INDEX_RESPONSE = 17,
    FRAME_CLOCK = 18,
    FRAME_MEMORY = 19,
    /* Between servers: wire/peer_frames/forward.h. */
    FRAME_FORWARD_REQUEST = 26,
    FRAME_FORWARD_RESPONSE = 27,
    /* Between servers: wire/peer_frames/pubsub.h. */
    FRAME_SUBSCRIPTIONS = 30,
    FRAME_PUBLICATION = 31,
    FRAME_PUBSUB_PROGRESS = 32,
    /* Between servers: wire/peer_frames/waits.h. */
    FRAME_WAIT = 33,
    FRAME_WAIT_END = 34,
    FRAME_WAIT_OFFER = 36,
    /* Between servers: wire/peer_frames/report.h. */
    FRAME_REPORT_REQUEST = 37,
    FRAME_REPORT_RESPONSE = 38,
    /* Between servers: wire/peer_frames/peer.h. */
    FRAME_ADMISSION_REQUEST = 43,
    FRAME_ADMISSION_RESPONSE = 44,
    FRAME_USERS_APPLIED = 45,
    FRAME_KEY_USES = 46,
    FRAME_QUARANTINE_REPORT = 47, /* Between servers: wire/peer_frames/quarantine.h. */
    /* Between servers: wire/peer_frames/leases.h. */
    FRAME_RENEW_REQUEST = 50,
    FRAME_RENEW_RESPONSE = 51,
    FRAME_RENEWAL_SET = 52,
    FRAME_PROTECTIONS = 53, /* Between servers: wire/peer_frames/report.h. */
    /* Between servers: wire/peer_frames/peer.h. */
    FRAME_COPY_REQUEST = 54,
    FRAME_COPY_RESPONSE = 55,
    FRAME_DISPUTE_NOTICE = 56, /* Between servers: wire/peer_frames/report.h. */
    /* Between servers: wire/peer_frames/peer.h. */
    FRAME_OBSTACLE_NOTICE = 57,
    FRAME_REVOKED_KEYS = 58,
    /* Between shards: wire/peer_frames/shards.h. */
    FRAME_SHARD_HELLO = 59,
    FRAME_SHARD_STATUS = 60,
    FRAME_SHARD_DIRECTORY = 61,
    FRAME_SHARD_PAGE_REQUEST = 62,
    FRAME_SHARD_PAGE = 63,
    FRAME_SHARD_RELAY = 64,
    FRAME_SHARD_RELAY_RESULT = 65,
    FRAME_INTRODUCTION = 66, /* Between servers: wire/peer_frames/peer.h. */
    FRAME_SPLIT_NOTICE = 67, /* Between servers: wire/peer_frames/shards.h. */
    /* Between shards: wire/peer_frames/shards.h. */
    FRAME_SHARD_QUERY = 70,
    FRAME_SHARD_QUERY_RESULT = 71,
    /* Between a machine's agent and a server: wire/peer_frames/assignment.h. */
    FRAME_ASSIGNMENT_REQUEST = 76,
    FRAME_ASSIGNMENT_RESPONSE = 77,
    FRAME_TUNNEL = 80,   /* Between shards: wire/peer_frames/tunnel.h. */
    FRAME_RECEIPTS = 81, /* Between members: wire/peer_frames/tunnel.h. */
    FRAME_CONTACT = 90,  /* Between servers: wire/peer_frames/contact.h. */
};

struct frame {
    uint8_t type;
    struct slice payload; /* borrowed */
};

/*
 * Decodes the frame at the start of `bytes`. Returns 0, the frame and its size with the header;
 * KV_ERR_INCOMPLETE if more bytes are needed; or an error as soon as the bytes show it:
 * KV_ERR_MALFORMED (magic, reserved byte, size), KV_ERR_VERSION or KV_ERR_CHECKSUM. After an error
 * the rest of the connection cannot be decoded.
 */
int frame_decode(struct slice bytes, struct frame *ret_frame, size_t *ret_size);

/* Starts a frame at the end of `out` and returns its position, for frame_end. The caller appends
 * the payload; frame_end then fills in the size and the hashes. */
size_t frame_begin(struct buf *out, uint8_t type);
void frame_end(struct buf *out, size_t position);

/* As frame_end, for a payload that continues with `rest`, which is sent without being copied. */
enum { FRAME_PARTS_MAX = 4 };
void frame_end_before(struct buf *out, size_t position, const struct slice *rest, size_t count);

/* For messages that consist of one u64. These follow the rules of native.h. */
void frame_encode_number(uint8_t type, uint64_t number, struct buf *out);
int frame_decode_number(struct slice payload, uint64_t *ret_number);

#endif
