/*
 * Responses to forwarded requests that exceed a frame, such as the large reply of a script. They
 * share a connection with heartbeats, so only one part at a time enters its send buffer.
 */
#ifndef CLUSTER_PEERS_LARGE_RESPONSES_H
#define CLUSTER_PEERS_LARGE_RESPONSES_H

#include "io/send_buffer.h"
#include "wire/peer_frames/forward.h"

/* The responses that wait for one connection, oldest first. A zeroed struct is empty. */
struct large_responses {
    struct large_response *first;
    size_t size; /* bytes of their data */
};

/* Queues a response without a sentence. Takes ownership of `data`, which holds the data of its
 * reply. */
void large_responses_add(struct large_responses *responses, const struct forward_response *response,
                         struct buf *data);

/* Appends the next part if the previous one has been sent. */
void large_responses_send(struct large_responses *responses, struct send_buffer *out);

void large_responses_clear(struct large_responses *responses);

#endif
