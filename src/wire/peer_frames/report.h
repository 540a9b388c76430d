/*
 * The status reports that servers exchange for the cluster's web page.
 * docs/reference/peer-protocol.md has the layouts.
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

#endif
