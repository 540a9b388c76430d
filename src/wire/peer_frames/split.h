/* The message between the parent of a split and its new servers: src/shards/split/README.md. */
#ifndef WIRE_PEER_FRAMES_SPLIT_H
#define WIRE_PEER_FRAMES_SPLIT_H

#include "wire/native_frames/frame.h"

enum split_notice_kind {
    SPLIT_PROBE,    /* The leader asks for a report now, and another when `index` is applied. */
    SPLIT_PROGRESS, /* A new server has applied `index`, and has room for `value` bytes of state. */
    SPLIT_RELEASE,  /* The child begins after `index`, at the cluster time `value`. */
    SPLIT_REPAIRING, /* like SPLIT_PROGRESS, from a server that has lost its log */
    SPLIT_NOTICE_KINDS,
};

struct split_notice {
    enum split_notice_kind kind;
    uint64_t index;
    uint64_t value;
    uint64_t disk_capacity; /* in a report: bytes for the log and the snapshots; 0: unknown */
};

/* These follow the rules of native.h. */
void split_notice_encode(const struct split_notice *notice, struct buf *out);
int split_notice_decode(struct slice payload, struct split_notice *ret_notice);

#endif
