/* The peer message about diverged states (cluster/state_machine/dispute.h). */
#ifndef WIRE_PEER_FRAMES_DISPUTE_H
#define WIRE_PEER_FRAMES_DISPUTE_H

#include "wire/native_frames/frame.h"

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
