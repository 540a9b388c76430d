/*
 * What servers report to each other about themselves: their status for the cluster's web page,
 * their security settings, and diverged states. docs/reference/peer-protocol.md has the layouts.
 */
#ifndef WIRE_PEER_FRAMES_REPORT_H
#define WIRE_PEER_FRAMES_REPORT_H

#include "wire/native_frames/frame.h"

struct report_response {
    uint64_t tag;        /* of the request */
    struct slice report; /* an object in JSON, or a witness's metrics; never empty */
};

/* These follow the rules of native.h. The tag is not 0. */
void report_request_encode(uint64_t tag, struct buf *out);
int report_request_decode(struct slice payload, uint64_t *ret_tag);
void report_response_encode(const struct report_response *response, struct buf *out);
int report_response_decode(struct slice payload, struct report_response *ret_response);

/* ---- security settings ---- */

/* Servers send these to each other, so that each can report differences. */

enum { PEER_PROTECTIONS_MAX = 32 };

struct peer_protection {
    struct slice option; /* such as "tls-clients"; borrowed */
    struct slice value;  /* borrowed */
};

struct peer_protections {
    size_t count;
    struct peer_protection at[PEER_PROTECTIONS_MAX];
};

/* These follow the rules of native.h. */
void peer_protections_encode(const struct peer_protections *protections, struct buf *out);
int peer_protections_decode(struct slice payload, struct peer_protections *ret_protections);

/* ---- diverged states ---- */

/* The peer message about diverged states (cluster/state_machine/dispute.h). */

enum dispute_notice_kind {
    DISPUTE_DIFFERS = 0,  /* to the leader: the sender's digest differs at `index` */
    DISPUTE_OPEN = 1,     /* from the leader: report a match; to a witness: there is a dispute */
    DISPUTE_AGREES = 2,   /* to a leader that asks: the sender's digest matches at `index` */
    DISPUTE_OUTVOTED = 3, /* from the leader: a majority agrees with it at `index` */
    DISPUTE_SETTLED = 4,  /* to a witness: replace the snapshots up to `index` */
    DISPUTE_NOTICE_KINDS,
};

struct dispute_notice {
    uint64_t index;
    uint32_t kind; /* enum dispute_notice_kind */
};

void dispute_notice_encode(const struct dispute_notice *notice, struct buf *out);
int dispute_notice_decode(struct slice payload, struct dispute_notice *ret_notice);

#endif
