/*
 * Feeds the tracker with the entries from the moment before the mistake to the present:
 *
 *     the history ─► the cluster's own log ─► the same again, while undo writes
 *
 * A history ends a few seconds before the present, so the last entries come from the cluster. The
 * cluster's digest then also proves that the history belongs to this cluster. If neither has the
 * next entry, the replay skips to the newest state in the history.
 */
#ifndef TOOLS_UNDO_UNDO_REPLAY_H
#define TOOLS_UNDO_UNDO_REPLAY_H

#include "client/log.h"
#include "tools/history/log_replay.h"
#include "tools/undo/start.h"
#include "tools/undo/tracker.h"

/* ---- guess.c ---- */

/* The caller sets the first three fields, and zeroes the rest. */
struct guess {
    const struct mistake *mistake; /* selects the keys */
    const struct map *moment;
    bool prefers_deletions;
    struct found_writes found; /* the best entry so far */
    uint64_t deleted;          /* by that entry; UINT64_MAX: a whole database */
    struct map before;         /* the state before the current entry */
};

/* Whether a later entry can still be a better guess. */
static inline bool guess_is_open(const struct guess *guess)
{
    return guess->found.count == 0 || (guess->prefers_deletions && guess->deleted < UINT64_MAX);
}

/* Call these before and after each entry. If the entry is the best guess so far, the tracker
 * restarts from it. */
void guess_before_entry(struct guess *guess, const struct map *map);
void guess_after_entry(struct guess *guess, const struct map *map, const struct entry *entry,
                       struct tracker *tracker);

/* ---- undo_replay.c ---- */

/* The caller zeroes it, and sets the first two fields. */
struct undo_replay {
    const struct undo_request *request;
    struct tracker *tracker;

    struct kv *moment; /* the state at the start of the replay; NULL for a search */
    struct history_point moment_point;
    uint64_t cluster_id;
    uint64_t mistake_last_ms; /* the time of the mistake's last write */
    uint64_t chain;           /* for --chain, if a revision alone is ambiguous; 0: none */
    bool is_current;          /* The last fetch has reached the cluster's present state. */
    uint64_t skipped_first;   /* the first and last skipped entries; 0: none were skipped */
    uint64_t skipped_last;
    char obstacle[2 * HISTORY_ERROR_SIZE]; /* why it is not current, or has failed */

    struct log_replay log;
    bool (*apply)(struct moment *moment, const struct entry *entry, struct slice command);
    struct guess guess;
    bool is_guessing;
    struct log_fetch fetch;
};

static inline struct kv *undo_replay_state(const struct undo_replay *replay)
{
    return replay->log.moment.state.kv;
}

/* Whether there are later writes that the replay has not seen. */
static inline bool undo_replay_has_gap(const struct undo_replay *replay)
{
    return !undo_request_copies(replay->request) &&
           (replay->skipped_first != 0 || !replay->is_current);
}

/* Replays up to the present, or as far as possible. Returns 0; KV_ERR_NOT_FOUND with history->error
 * if the start cannot be restored; KV_ERR_MISMATCH for another cluster; or an error of `client`. */
int undo_replay_run(struct undo_replay *replay, struct history *history,
                    const struct undo_start *start, struct kvapp_client *client);

/* Applies the cluster's new entries. Returns 0, or an error of client_log_fetch. With `may_skip`,
 * no write of undo may be in flight. */
int undo_replay_follow(struct undo_replay *replay, struct kvapp_client *client, bool may_skip);

void undo_replay_done(struct undo_replay *replay);

#endif
