/* Turns writes into log entries: propose.c. */
#ifndef NODE_PROPOSE_PROPOSE_H
#define NODE_PROPOSE_PROPOSE_H

#include "node/requests/request_queue.h"
#include "node/writes/write_delay.h"

struct kvapp_node;

struct proposer {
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
    /* Upper bound on the growth that in-flight writes cause beyond their own size, as with etcd's
     * ignore_value. */
    uint64_t kept_size;
    bool waits_for_sizes; /* The first write waits until those before it are applied. */
    struct buf scratch;
    struct write_delay delay;
    uint64_t submitted_us; /* when the oldest write of the batch that is being staged was submitted;
                              UINT64_MAX: the batch has no client's write */
    /* leader: index of the newest entry that was logged because a key expires */
    uint64_t purge_index;
    /* Where submit_now stages entries, during callbacks->stage_duties. */
    struct duty_room {
        uint64_t next_index;
        uint64_t end_index;
        uint64_t time_ms;
    } duty_room;
    bool was_full;         /* The last batch had no room for duties. */
    uint64_t scripts_term; /* the last term in which this leader has had scripts to run */
};

void propose_batch(struct kvapp_node *node);
/* Stages `command` as the log entry `index`. `request` ends when the entry is applied; NULL: this
 * entry is not the last one of a script, and the request ends with the last one. `messages`: what
 * a script has published, only with a request. */
void propose_stage(struct kvapp_node *node, uint64_t index, uint64_t time_ms, struct slice command,
                   struct slice messages, const struct request *request);
/* Returns the time at which the leader must log the next key expiry. */
uint64_t propose_expiry_us(struct kvapp_node *node);

/* Whether no write is queued or waits for its entry. */
bool propose_is_drained(const struct kvapp_node *node);

/* Ends all queued, pending and orphaned writes at shutdown. */
void propose_stop(struct kvapp_node *node);

#endif
