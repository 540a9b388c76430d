/* The state of the script runner, for the files of this directory. */
#ifndef CLUSTER_SCRIPT_QUEUE_RUNNER_H
#define CLUSTER_SCRIPT_QUEUE_RUNNER_H

#include "cluster/interface/script_host.h"
#include "cluster/memory/ceiling.h"
#include "cluster/requests/request_queue.h"
#include "cluster/script_queue/script_results.h"
#include "cluster/script_queue/script_runner.h"
#include "cluster/script_queue/unlogged_messages.h"
#include "io/task.h"

struct script_runner {
    struct kvapp_node *node;
    struct script_host host;
    struct lua_interpreter interpreter;
    struct unlogged_messages unlogged;
    struct task task; /* runs the scripts of a batch */
    bool is_between;  /* It has paused between two requests, and needs no entry applied. */
    bool may_pause;   /* The script is still queued, so the next batch continues it. */
    struct script_state state;
    struct loans loans;  /* in the reply to the running request */
    struct slice script; /* the script that runs; invalid once it has ended or failed */
    struct buf copy;     /* holds `script`, unless `borrows_script` */
    bool borrows_script; /* The request is large, and its caller keeps the bytes. */
    struct buf entries;  /* the commands that it logs, each with its size */
    uint64_t next_index; /* of the next entry */
    size_t answers_size; /* of the batch; the answers wait until their entries are applied */
    uint64_t end_index;  /* the first index for which there is no room */
    struct prng seeds;   /* for the scripts of a batch, since io_random is a system call */
    struct fork_memory memory;
    size_t hungry_size; /* The cache evicts keys for a script request of this size; 0: none. */
    struct script_results results;
    uint64_t first_index;  /* of the fork's first entry */
    uint64_t result_index; /* of the first entry that has no result yet */
    size_t checked_size;   /* bytes of the fork's written keys that is_waited has seen */

    uint32_t needed_level; /* see script_runner_take_level */

    /* deferred_scripts.c */
    struct request_queue deferred;
    bool has_reservations;          /* Indexes are reserved for scripts that have given way. */
    bool awaits_retry;              /* Those scripts are queued again, but have not run yet. */
    bool awaits_index;              /* That is why the task was cancelled. */
    struct request_queue unindexed; /* the scripts that wait for a scan */
    uint64_t ended_scans;           /* of the engine, when the last one of them was cancelled */
    uint64_t unindexed_retry_ms;
};

/* ---- script_logging.c: within the task ---- */

enum { REPLY_NOT_LOGGED = 1 };

/* Logs the large reply of a forwarded script ahead of its effects. Returns 0, or REPLY_NOT_LOGGED
 * if that is unnecessary. Returns KV_ERR_FULL if the client's server has no memory for the reply,
 * and KV_ERR_BUSY if the script was cancelled or a disk is full. */
int script_log_reply(struct script_runner *runner, const struct request *request);

/* Logs the upload with the script's changes, if there is one. A write batch gets only a few parts,
 * so that heartbeats pass. Returns false if the script was cancelled, or a disk is full. */
bool script_log_upload(struct script_runner *runner);

/* Stages the entries of a script. Its request ends with the last one. */
void script_stage(struct script_runner *runner, struct request request);

/* ---- deferred_scripts.c ---- */

/* Call it once after the task was cancelled. Takes its script out of the queue if that script
 * cannot start again now. */
void deferred_scripts_add(struct script_runner *runner);

/* Puts the deferred scripts at the front of the queue. The task must have ended. */
void deferred_scripts_return(struct script_runner *runner);

/* The same for all scripts that wait, including those that wait for a scan. */
void deferred_scripts_return_all(struct script_runner *runner);

void deferred_scripts_step(struct script_runner *runner);

#endif
