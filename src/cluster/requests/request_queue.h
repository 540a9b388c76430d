/*
 * Requests that wait for the next batch of writes or for memory, in one buffer. The bytes of a
 * command follow its request, unless the caller keeps them.
 */
#ifndef CLUSTER_REQUESTS_REQUEST_QUEUE_H
#define CLUSTER_REQUESTS_REQUEST_QUEUE_H

#include "cluster/requests/request.h"

/* A zeroed queue is empty. */
struct request_queue {
    struct buf records;
    size_t first; /* offset of the first request that is still queued */
    size_t size;  /* bytes of the queued requests and of their commands */
};

static inline size_t request_queue_size(const struct request_queue *queue)
{
    return queue->size;
}

/* `is_kept`: the command's bytes remain valid until the request ends. */
void request_queue_put(struct request_queue *queue, const struct request *request,
                       struct slice command, bool is_kept);

/* Returns the first request without removing it; false: the queue is empty. */
bool request_queue_peek(const struct request_queue *queue, struct request *ret_request,
                        struct slice *ret_command);

/* Removes the first request. Its command's bytes stay valid until request_queue_tidy, or as long as
 * the caller keeps them. */
void request_queue_take(struct request_queue *queue);

/* Frees memory when the queue is empty or mostly read. */
void request_queue_tidy(struct request_queue *queue);

#endif
