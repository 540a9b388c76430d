/*
 * Reads whose reply does not fit into the clients' memory budget (memory/account.h). A read has no
 * effect, so it can run with a limit on its reply, and run again when there is more room:
 *
 *     execute ──too large──► wait ──more room──► execute ──► reply
 *                             │ no more room can be expected, or ten seconds have passed
 *                             └──► OOM
 *
 * Room comes from clients that read their replies or are disconnected, and from a cache, which
 * evicts up to the share of temporary memory for a waiting read.
 */
#ifndef CLUSTER_READS_STARVED_READS_H
#define CLUSTER_READS_STARVED_READS_H

#include "cluster/requests/request.h"

struct kvapp_node;
struct reads;

struct starved_reads {
    struct request_queue queue;
    size_t failed_room; /* the room with which a read last failed */
    uint64_t retry_us;  /* when to try the first read again even without more room */
    uint64_t refused;   /* reads that have failed with OOM since startup */
};

/* Whether `reply` to `command` is incomplete because it had only `room` bytes. */
bool starved_reads_lacked_room(const struct command *command, const struct reply *reply,
                               size_t room);

/* Queues a read whose reply did not fit, or fails it. */
void starved_reads_add(struct kvapp_node *node, const struct request *request, struct slice command,
                       size_t room);

/* Returns the OOM error for a reply of more than `room` bytes. It refers to `sentence`. */
struct result starved_reads_error(struct kvapp_node *node, size_t room, char *sentence,
                                  size_t size);

/* Moves the oldest waiting read to `reads->resumed`. Returns false if there is none. */
bool starved_reads_resume(struct reads *reads);

/* Resumes that read when it is due. Call it once a turn. */
void starved_reads_step(struct kvapp_node *node);

#endif
