/* The state of the script runner, for the files of this directory. */
#ifndef SCRIPTS_RUNNER_RUNNER_H
#define SCRIPTS_RUNNER_RUNNER_H

#include "cluster/memory/ceiling.h"
#include "cluster/requests/request.h"
#include "io/task.h"
#include "scripts/runner/script_runner.h"
#include "scripts/state/script.h"

struct front;

struct script_runner {
    struct kvapp_node *node;
    struct lua_interpreter interpreter;
    struct caller publisher; /* of the scripts whose messages are not logged */
    struct task task;        /* runs the scripts of a batch */
    bool is_between;         /* It has paused between two requests, and needs no entry applied. */
    bool may_pause;          /* The script is still queued, so the next batch continues it. */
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
    size_t hungry_size;    /* The cache evicts keys for a script request of this size; 0: none. */
    uint64_t first_index;  /* of the fork's first entry */
    uint64_t result_index; /* of the first entry that has no result yet */
    size_t checked_size;   /* bytes of the fork's written keys that is_waited has seen */

    /* deferred_scripts.c */
    struct request_queue deferred;
    bool has_reservations;          /* Indexes are reserved for scripts that have given way. */
    bool awaits_retry;              /* Those scripts are queued again, but have not run yet. */
    bool awaits_index;              /* That is why the task was cancelled. */
    struct request_queue unindexed; /* the scripts that wait for a scan */
    uint64_t ended_scans;           /* of the engine, when the last one of them was cancelled */
    uint64_t unindexed_retry_ms;
};

/* ---- script_checks.c: the first queued request, before it runs and before it is logged ---- */

/* Rejects and dequeues the request if one of its non-script commands needs disk space that is not
 * available. */
bool script_commands_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);

/* The same if one of its scripts or commands has crashed a server. */
bool script_suspects_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);
/* The same if one of its non-script commands has an absolute expiry time that would come early. */
bool script_expiries_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes);
/* The same if a split has moved one of the request's keys since the front checked them. */
bool script_slots_rejected(struct kvapp_node *node, const struct request *request,
                           struct slice bytes);

/* Whether script_effects_rejected will refuse these entries for their feature level. */
bool script_effects_lack_level(const struct kvapp_node *node, struct slice entries);

/* Rejects the request if the disk is full, or if its effects need a higher feature level or have
 * crashed a server. */
bool script_effects_rejected(struct kvapp_node *node, const struct request *request,
                             struct slice entries, size_t messages_size);

/* Fails a request whose reply could not be logged ahead of its effects. It cannot run again under
 * the same tag, because the client's server may have a part of this reply. */
void script_fail_undelivered(const struct request *request, bool lacks_memory);

/* Returns the limit on a script's changes, which every member must be able to apply. */
size_t script_changes_size_max(const struct kvapp_node *node);

/* ---- script_services.c: the Redis front ---- */

struct script_services script_services_of(struct front *front);

/* Shows the commands of a script that has ended in MONITOR and the statistics. `counts` is false if
 * the run is discarded. */
void script_report_end(struct script_runner *runner, bool counts);

/* ---- script_logging.c: within the task ---- */

void script_logging_init(struct script_runner *runner);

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

/* Within a script whose index is being built: cancels the script, so that it has no effect. It
 * starts again when a scan has ended, and fails if that takes too long. `context` is the node. */
void deferred_scripts_await_index(void *context);

/* Call it once after the task was cancelled. Takes its script out of the queue if that script
 * cannot start again now. */
void deferred_scripts_add(struct script_runner *runner);

/* The same for all scripts that wait, including those that wait for a scan. */
void deferred_scripts_return_all(struct script_runner *runner);

void deferred_scripts_step(struct script_runner *runner);

#endif
