/*
 * The writes and scripts that wait for the next batch (cluster/propose). submit_here adds them.
 *
 * A read that follows a write of the same caller is queued after it, because the entry that the
 * read must see is not known until the write is proposed.
 */
#ifndef CLUSTER_WRITES_WRITE_QUEUE_H
#define CLUSTER_WRITES_WRITE_QUEUE_H

#include "cluster/requests/request.h"
#include "cluster/writes/write_delay.h"

struct write_queue {
    struct request_queue writes;
    uint64_t writes_queued; /* number of requests that were ever put into `writes` */
    uint64_t writes_taken;  /* number of requests that have left `writes` */
    struct request_queue scripts;
    struct write_delay delay;
};

void write_queue_done(struct write_queue *queue);

/* These four are about the writes, as for struct request_queue. */
static inline bool write_queue_peek(const struct write_queue *queue, struct request *ret_request,
                                    struct slice *ret_command)
{
    return request_queue_peek(&queue->writes, ret_request, ret_command);
}

static inline void write_queue_take(struct write_queue *queue)
{
    request_queue_take(&queue->writes);
    queue->writes_taken++;
}

static inline void write_queue_tidy(struct write_queue *queue)
{
    request_queue_tidy(&queue->writes);
}

static inline size_t write_queue_size(const struct write_queue *queue)
{
    return request_queue_size(&queue->writes);
}

static inline size_t write_queue_scripts_size(const struct write_queue *queue)
{
    return request_queue_size(&queue->scripts);
}

static inline struct request_queue *write_queue_scripts(struct write_queue *queue)
{
    return &queue->scripts;
}

/* For the functions of write_delay.h. */
static inline struct write_delay *write_queue_delay(struct write_queue *queue)
{
    return &queue->delay;
}

#endif
