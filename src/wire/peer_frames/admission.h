/*
 * A server with an empty data directory asks a peer whether the peer has data, and may request
 * admission in place of the member that lost its data. docs/reference/peer-protocol.md has the
 * layouts.
 */
#ifndef WIRE_PEER_FRAMES_ADMISSION_H
#define WIRE_PEER_FRAMES_ADMISSION_H

#include "wire/native_frames/frame.h"

struct admission_request {
    uint64_t list_hash;   /* membership_hash of the sender's --cluster; not 0 */
    struct slice address; /* the sender's; it replaces the member with this address */
    bool only_asks;       /* It must not be admitted. This needs LEVEL_FOUNDING. */
};

/* What the responding server's data directory contains. */
enum admission_state {
    ADMISSION_EMPTY = 0,   /* an empty data directory, too; any `text` says why it founds nothing */
    ADMISSION_NEW = 1,     /* the directory of a new cluster with this list; it has never voted */
    ADMISSION_REFUSED = 2, /* data; `text` says why it does not admit the sender */
    ADMISSION_ADMITTED = 3, /* data, and the sender is a member now, with the id `id` */
    ADMISSION_STATE_COUNT,
};

struct admission_response {
    enum admission_state state;
    uint64_t cluster_id; /* of the responder's cluster; its list_hash if it is empty */
    uint64_t id;         /* 0 unless the sender is admitted */
    struct slice text;
};

/* These follow the rules of native.h. */
void admission_request_encode(const struct admission_request *request, struct buf *out);
int admission_request_decode(struct slice payload, struct admission_request *ret_request);
void admission_response_encode(const struct admission_response *response, struct buf *out);
int admission_response_decode(struct slice payload, struct admission_response *ret_response);

#endif
