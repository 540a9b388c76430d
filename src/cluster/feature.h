/*
 * What a feature adds to replication: a part of `struct feature` (server/feature.h).
 * src/features_server.c defines the functions below, through which the core calls these hooks.
 */
#ifndef CLUSTER_FEATURE_H
#define CLUSTER_FEATURE_H

#include "base/bytes.h"

struct command;
struct frame;
struct front;
struct health;
struct io_stream;
struct kvapp_node;
struct request;
struct shard_directory;

/* Runs the requests of the leader's script queue (writes/write_queue.h) on a fork of the state, and
 * stages their effects. At most one feature has a runner, and sets all of its hooks. */
struct runner_hooks {
    /* Runs queued scripts, and stages at most `room` entries for them, starting at index `first`.
     * The whole log is applied. Returns the number of entries. A long script sets
     * `is_script_running` in struct shared, and continues in the next call. */
    uint64_t (*run)(struct kvapp_node *node, uint64_t first, uint64_t time_ms, uint64_t room);
    /* Whether `run` may continue although entries are not applied yet: it has paused between two
     * requests, and its fork has the effects of the whole log. */
    bool (*may_continue)(const struct kvapp_node *node);
    /* Cancels the script that has paused, and drops the results of scripts. All scripts are in the
     * queue afterwards, unless the task needs more slices to end and has borrowed its request. */
    void (*cancel)(struct kvapp_node *node);
    /* Serves a SCRIPT_KILL request: ends the running script, and replies. */
    void (*kill)(const struct request *request, struct slice command);
    /* Whether a script is running or deferred, so that requests may take longer than usual. */
    bool (*is_busy)(const struct kvapp_node *node);
    /* Whether a fork, or a result that waits for its entries, shares the nodes of the state. */
    bool (*shares_state)(const struct kvapp_node *node);
};

enum { FEATURE_MESSAGES_MAX = 4 };

/* Each hook may be NULL. */
struct cluster_feature {
    /* ---- the log ---- */
    /* Leader: may add the server's own writes to the batch that is being staged: submit_now. */
    void (*stage)(struct kvapp_node *node);
    struct runner_hooks runner;
    /* Whether no entry may be applied in this turn, because the feature has fallen behind. */
    bool (*delays_apply)(const struct kvapp_node *node);

    /* ---- reads: at most one feature has these hooks ---- */
    /* Whether the feature serves this read instead of the state machine. */
    bool (*claims_read)(const struct command *command);
    /* Takes such a read once the state is new enough, and ends it now or later: reads_finish.
     * Returns false to get it again in the next turn. */
    bool (*take_read)(struct kvapp_node *node, const struct request *request, struct slice bytes,
                      const struct command *command);
    /* Returns the bytes that the feature keeps for reads that clients will continue. */
    uint64_t (*read_memory)(const struct kvapp_node *node);
    /* Whether a read of this feature is running on a fork, whose shared nodes cannot move. */
    bool (*reads_fork)(const struct kvapp_node *node);
    /* Whether a member, which may be this server, cannot serve such reads yet, although the others
     * probably can. It then should not become the leader. */
    bool (*is_rebuilding)(const struct kvapp_node *node, uint64_t id);

    /* ---- other servers ---- */
    /* The types of the frames that `take_message` gets; the rest of the array is 0. */
    uint8_t messages[FEATURE_MESSAGES_MAX];
    /* Returns an error if the message is malformed, which closes the sender's connection. */
    int (*take_message)(struct front *front, uint64_t from, const struct frame *frame);
    /* The connection from this server to the peer has come up, or gone down. */
    void (*on_peer_connected)(struct front *front, uint64_t id);
    void (*on_peer_disconnected)(struct front *front, uint64_t id);
    /* The last connection from the peer is closed. */
    void (*on_peer_lost)(struct front *front, uint64_t id);

    /* ---- other shards: at most one feature has these hooks ---- */
    /* Takes over a connection to the peer port whose first frame was a FRAME_SHARD_HELLO. */
    void (*take_link)(struct kvapp_node *node, struct io_stream *stream, struct slice hello);
    /* Returns the members of all shards, whose hosts may connect in protected mode; or NULL. */
    const struct shard_directory *(*shard_directory)(const struct kvapp_node *node);

    /* ---- health ---- */
    /* Adds findings that every client may see. Called only while the server is serving. Returns
     * false if it cannot serve keys, and so must not be ready. */
    bool (*check_health)(const struct kvapp_node *node, struct health *health);
    /* Adds findings that anonymous clients must not see. They do not affect readiness. */
    void (*check_private_health)(const struct kvapp_node *node, struct health *health);
    /* Called about once a second, for problems that count only if they last. */
    void (*watch_health)(const struct kvapp_node *node);
};

void features_stage(struct kvapp_node *node);
bool features_delay_apply(const struct kvapp_node *node);

/* If no feature has a runner, the caller must refuse scripts, and the functions of this group do
 * nothing. */
bool features_have_runner(void);
uint64_t features_run_scripts(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                              uint64_t room);
bool features_may_continue_scripts(const struct kvapp_node *node);
void features_cancel_scripts(struct kvapp_node *node);
void features_kill_script(const struct request *request, struct slice command);
bool features_are_busy_with_scripts(const struct kvapp_node *node);
bool features_share_state(const struct kvapp_node *node);

bool features_claim_read(const struct command *command);
bool features_take_read(struct kvapp_node *node, const struct request *request, struct slice bytes,
                        const struct command *command);
uint64_t features_read_memory(const struct kvapp_node *node);
bool features_read_fork(const struct kvapp_node *node);
bool features_are_rebuilding(const struct kvapp_node *node, uint64_t id);

bool features_accept_message(uint8_t type);
int features_take_message(struct front *front, uint64_t from, const struct frame *frame);
void features_on_peer_connected(struct front *front, uint64_t id);
void features_on_peer_disconnected(struct front *front, uint64_t id);
void features_on_peer_lost(struct front *front, uint64_t id);
/* Hands a connection from another shard's server to the shards feature. Returns false if the server
 * was built without it, and the caller must then close the connection. */
bool features_take_link(struct kvapp_node *node, struct io_stream *stream, struct slice hello);
const struct shard_directory *features_shard_directory(const struct kvapp_node *node);

bool features_check_health(const struct kvapp_node *node, struct health *health);
void features_check_private_health(const struct kvapp_node *node, struct health *health);
void features_watch_health(const struct kvapp_node *node);

#endif
