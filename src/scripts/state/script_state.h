/*
 * What scripts read and write: a fork of the state machine (store/kv/kv.h).
 *
 *     the store ──► fork ◄──reads, writes── script
 *                    │
 *                    └──► the writes that changed something ──► the log
 *
 * A state is valid until the store changes. Several scripts can run on it one after the other. Each
 * sees the changes of the earlier ones, and their changes are logged in the same order.
 */
#ifndef SCRIPTS_STATE_SCRIPT_STATE_H
#define SCRIPTS_STATE_SCRIPT_STATE_H

#include "base/prng.h"
#include "redis/state/subscriptions.h"
#include "redis/state/translate.h"
#include "scripts/state/script_calls.h"
#include "scripts/state/script_reads.h"
#include "scripts/state/script_slots.h"
#include "scripts/state/script_time.h"
#include "store/encoding/origin.h"
#include "store/kv/kv.h"
#include "store/large_values/uploads.h"
#include "store/users/accounts.h"

/* Why a script or transaction is stopped, so that it has no effect. */
enum script_stop {
    STOP_NONE,
    STOP_KILLED, /* by SCRIPT KILL */
    STOP_TIME,
    STOP_MEMORY, /* It needs more memory than the server has free. */
    STOP_LIMIT,  /* any other limit: see `limit_text` */
};

/* What scripts use besides the store. The owner of the state sets it; any member may be NULL. */
struct script_services {
    const struct accounts *accounts;     /* NULL: scripts have no users */
    struct subscriptions *subscriptions; /* NULL: nobody has subscribed to anything */
    void *context;                       /* for the functions */
    /* Answers INFO and PUBSUB; NULL: scripts cannot use them. */
    void (*info)(void *context, const struct resp_request *request,
                 const struct resp_writer *writer);
    /* Notes that a script's user was not allowed to do something. */
    void (*on_refused)(void *context, const struct account *account, const char *reason,
                       struct slice object);
    /* Notes what would not work with shards, for the setting check-slots. */
    void (*on_slot_problems)(void *context, const struct script_findings *findings);
};

struct script_state {
    const struct redis_index *index;
    struct kv *kv;      /* the fork */
    uint64_t work;      /* work that the last request caused, counted as in
                           store/executor/work_budget.h */
    uint64_t now_ms;    /* cluster time */
    uint64_t ahead_ms;  /* see store/commands/check.h */
    uint32_t level;     /* the feature level that the cluster uses */
    bool is_redis_8;    /* redis-compatibility is 8.4. */
    uint8_t database;   /* the one that the script uses */
    uint64_t steps;     /* steps (script_time.h) of all scripts and commands so far */
    struct prng random; /* for commands with ROW_USES_RANDOM */
    struct script_services services;
    struct account *account; /* of the running script; NULL: it may do everything */
    /* Called every few milliseconds while scripts run, so that the server can send heartbeats and
     * answer reads. NULL: scripts do not pause. */
    void (*pause)(struct script_state *state);
    /* Whether blocked clients are waiting for a key that was written since the last call. If so,
     * they must take their elements before the pipeline's next script runs. NULL: no client
     * waits. */
    bool (*is_waited)(struct script_state *state);
    struct script_time time;
    bool is_full;           /* Memory is short, so ROW_DENYOOM commands need `may_fill`. */
    bool may_fill;          /* The script has the flag allow-oom, or has already written. */
    size_t answer_size_max; /* bytes that the server of the next script's client can receive */
    /* The state has changes that are not logged, so no other script may use it. */
    bool is_spent;
    bool has_ended; /* Only its changes remain to be logged, so it cannot be killed. */
    enum script_stop stop;
    struct buf limit_text;
    const char *limit_code; /* "ERR" or "OOM": the first word of the error for `limit_text` */
    struct slice running;   /* the request of the script that runs; empty: none */
    uint64_t begun_us;      /* when it began */
    uint64_t (*clock_us)(const struct script_state *state); /* times calls; may be NULL */
    /* Called after each permitted request of the script, with `database` as it is then. May be
     * NULL. */
    void (*on_call)(struct script_state *state, const struct command_row *row,
                    const struct resp_request *request);
    struct map_counts reads;   /* what reads outside of scripts have found, for INFO */
    struct script_calls calls; /* of scripts whose changes are not logged yet */
    struct origin_runs runs;   /* which scripts have made the effects of the current request */
    struct script_reads read_keys;
    struct script_tracking tracking;
    /* For changes that are too large for a series: how many bytes they may have, and the upload
     * that takes them. The owner of the state sets the limit and the id. */
    size_t upload_size_max;
    struct upload upload;
    struct buf upload_bytes;
    /* What scripts have published: records with the kind as u32, channel and message, both sized.
     * The owner of the state publishes it when the changes are committed. */
    struct buf messages;
    struct buf commands; /* the translation of a script's request; empty between requests */
    struct buf notes;
    size_t reply_room; /* memory available for the reply to the next command */
    size_t write_room; /* the same for what that command writes */
    bool is_executing; /* The fork is in a command. */
    struct script_slots slots;
};

enum {
    WORK_PER_STEP = 80
}; /* units of work (store/executor/work_budget.h) that count as one step */

void script_state_begin(struct script_state *state, const struct redis_index *index,
                        const struct kv *store, uint64_t now_ms);
void script_state_done(struct script_state *state);

/* Frees the data of a fork with many changes, which leaves the state spent. May pause. */
void script_state_free_if_large(struct script_state *state);

/* Begins the next script or transaction. `seed` is for commands that choose something at random. */
void script_state_next(struct script_state *state, uint64_t seed);

/* These stop the running script or transaction, unless it is already stopped. `text` explains the
 * limit. */
void script_state_stop(struct script_state *state, enum script_stop stop);
void script_state_exceed(struct script_state *state, struct slice text);

/* Appends the error of a stopped script. `memory_max` is the memory that it could use. */
void script_state_put_stop(const struct script_state *state, size_t memory_max,
                           const struct resp_writer *writer);

/* Sets the user of the next script; an empty name means unrestricted. Returns false if there is no
 * such user. */
bool script_state_set_user(struct script_state *state, struct slice name);

/* Whether the user of the running script may make the request. */
bool script_state_permits(const struct script_state *state, const struct command_row *row,
                          const struct resp_request *request);

/* Executes commands, encoded as in a batch, and returns the reply to a batch. `is_for_script`: see
 * kv_fork_execute. */
void script_state_execute(struct script_state *state, struct slice commands, bool is_for_script,
                          struct reply *ret_reply);

/* Executes a request that a script makes, and appends the reply or an error. */
void script_state_call(struct script_state *state, const struct resp_request *request,
                       bool read_only, const struct resp_writer *writer);

#endif
