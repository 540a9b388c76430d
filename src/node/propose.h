/* Writes become log entries: propose.c. */
#ifndef NODE_PROPOSE_H
#define NODE_PROPOSE_H

#include "node/request_queue.h"
#include "node/write_delay.h"

struct core;
struct disk_full;
struct kvapp_node;
struct level;
struct pending_writes;
struct shared;
struct state_machine;

struct proposer {
    const struct shared *shared;
    const struct core *core;
    const struct state_machine *machine;
    const struct level *level;
    struct disk_full *disk_full;
    struct pending_writes *pending_writes;

    /* writes that are not proposed yet, and reads that have to see them */
    struct request_queue writes;
    uint64_t writes_queued;       /* number of requests that were ever put into `writes` */
    uint64_t writes_taken;        /* number of requests that have left `writes` */
    struct request_queue scripts; /* scripts that have not run yet */
    /* The feature level that the writes of the first script need. The script runs again when the
     * cluster has this level. 0: no script waits for a level. */
    uint32_t script_level;
    bool is_script_running; /* A script has paused; no write may be proposed until it ends. */
    uint64_t write_index;   /* of the newest entry from `writes` */
    uint64_t kept_size;     /* the most that etcd's puts on their way add beyond their own bytes */
    bool waits_for_sizes;   /* The first write waits until those before it are applied. */
    struct write_delay delay;
    uint64_t submitted_us; /* when the oldest write of the batch that is being staged was submitted;
                              UINT64_MAX: the batch has no client's write */
    /* leader: index of the newest entry that was logged because a key expires */
    uint64_t purge_index;
};

/* Takes a request that was accepted (request.h). The reads of a caller see its earlier writes. */
void request_submit(const struct request *request, struct slice command);
void propose_batch(struct kvapp_node *node);
/* Stages `command` as the log entry `index`. `request` ends when the entry is applied; NULL: this
 * entry is not the last one of a script, and the request ends with the last one. `messages`: what
 * a script has published, only with a request. */
void propose_stage(struct proposer *proposer, uint64_t index, uint64_t time_ms,
                   struct slice command, struct slice messages, const struct request *request);
/* The node stops: ends everything that is still queued. */
void propose_stop(struct kvapp_node *node);

#endif
