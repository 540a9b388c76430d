/* How far a split has come, for `shard split`, `shard list` and `status`. */
#ifndef TOOLS_SHELL_SPLIT_JOB_PROGRESS_H
#define TOOLS_SHELL_SPLIT_JOB_PROGRESS_H

#include "store/encoding/shard_assembly.h"
#include "tools/shell/commands.h"

enum split_stage {
    STAGE_NONE,
    STAGE_WAITING, /* for a new server */
    STAGE_COPYING,
    STAGE_HANDING_OVER,
    STAGE_SWEEPING, /* Only `parent` is set, and may also be the new shard. */
};

struct split_progress {
    enum split_stage stage;
    unsigned parent;
    unsigned child;
    unsigned slot_count;
    struct shard_row row;           /* the new servers */
    bool is_reachable[MEMBERS_MAX]; /* in the order of the row */
    uint64_t indexes[MEMBERS_MAX];  /* the last entry that each has applied, or a witness stored */
    struct split_snapshot {
        bool is_sent; /* The leader is sending one, or the server is loading it. */
        uint64_t percent;
    } snapshots[MEMBERS_MAX];
    uint64_t commit_index;         /* of the parent; 0: it has no leader */
    struct kvapp_finding obstacle; /* what the leader waits for; its sentence may be empty */
};

/* Completes a shard's report with what its leader and the new servers say. `shard` is its client.
 */
void split_progress_ask(struct kvapp_client *shard, const struct shard_report *report,
                        struct split_progress *ret_progress);

/* Appends the stage and its details as a phrase, such as "copying 90 entries: node 101 has 40%". */
void split_progress_describe(const struct split_progress *progress, struct buf *out);

/* Appends a line or two for a listing, or nothing without a split. */
void split_progress_put_lines(const struct split_progress *progress, struct buf *out);

/* Returns null without a split. */
json_t *split_progress_json(const struct split_progress *progress);

#endif
