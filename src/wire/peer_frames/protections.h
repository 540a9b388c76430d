/*
 * The security settings that servers send to each other, so that each can report differences.
 * docs/reference/peer-protocol.md has the layout.
 */
#ifndef WIRE_PEER_FRAMES_PROTECTIONS_H
#define WIRE_PEER_FRAMES_PROTECTIONS_H

#include "wire/native_frames/frame.h"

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

#endif
