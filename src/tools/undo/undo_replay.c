#include "tools/undo/undo_replay.h"

#include "base/fixed_text.h"
#include "config/program/clock.h"
#include "store/kv/kv.h"
#include "tools/history/history_place.h"
#include "tools/undo/writers.h"

enum {
    STATUS_WAIT_MS = 2000,
    SKIPS_MAX = 5, /* A running server may compact its log again meanwhile. */
};

static bool apply(struct moment *moment, const struct entry *entry, struct slice command)
{
    struct undo_replay *replay = CONTAINER_OF(moment, struct undo_replay, log.moment);
    struct tracker *tracker = replay->tracker;
    const struct kv *kv = moment->state.kv;
    const bool guesses = replay->is_guessing && guess_is_open(&replay->guess);
    if (replay->request->shifts_ttls) {
        tracker->shift_to_ms = clock_wall_ms();
    }
    if (guesses) {
        guess_before_entry(&replay->guess, kv_map(kv));
    }
    selection_begin_entry(replay->request->mistake.selection, &moment->state, entry);
    tracker_begin_entry(tracker, kv, entry);
    const bool is_applied = replay->apply(moment, entry, command);
    tracker_end_entry(tracker);
    if (tracker->found.last == entry->index) {
        replay->mistake_last_ms = entry->time_ms;
    }
    if (guesses) {
        guess_after_entry(&replay->guess, kv_map(kv), entry, tracker);
    }
    return is_applied;
}

/* ---- the cluster's log ---- */

/* A fetch does not say which entries are void, so it ends if any are. */
static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *)
{
    struct undo_replay *replay = CONTAINER_OF(fetch, struct undo_replay, fetch);
    while (entries.size > 0 && fetch->voided_index == 0) {
        struct entry entry;
        size_t size;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        CHECK(apply(&replay->log.moment, &entry, entry_command(entry.kind, entry.payload)));
        (void)kv_lazy_free_step(undo_replay_state(replay), SIZE_MAX);
        entries = slice_after(entries, size);
    }
    return fetch->voided_index == 0;
}

static void fetch_after_state(struct undo_replay *replay)
{
    const struct history_state *state = &replay->log.moment.state;
    replay->fetch.on_entries = on_entries;
    replay->fetch.after = (struct log_cursor){.cluster_id = replay->cluster_id,
                                              .index = kv_applied_index(state->kv),
                                              .term = state->term};
}

static void continue_from(struct undo_replay *replay, struct history_state *newer)
{
    struct history_state *state = &replay->log.moment.state;
    if (replay->skipped_first == 0) {
        replay->skipped_first = kv_applied_index(state->kv) + 1;
    }
    replay->skipped_last = kv_applied_index(newer->kv);
    tracker_skip(replay->tracker, kv_map(state->kv), kv_map(newer->kv), replay->skipped_last);
    history_state_done(state);
    *state = *newer;
    *newer = (struct history_state){0};
    tracker_attach(replay->tracker, state->kv);
    fetch_after_state(replay);
}

/* Returns false if the place has no newer state of this cluster. */
static bool skip_to_end(struct undo_replay *replay)
{
    char ignored[HISTORY_ERROR_SIZE];
    struct history *history = history_open(replay->request->place, ignored, sizeof ignored);
    const struct history_range *newest =
        history == NULL ? NULL : &history->ranges[history->range_count - 1];
    const uint64_t index = kv_applied_index(undo_replay_state(replay));
    const bool is_newer =
        newest != NULL && newest->cluster_id == replay->cluster_id && newest->last.index > index;
    struct moment end = {0};
    if (is_newer && moment_load(&end, history, (struct moment_target){.kind = MOMENT_END}) &&
        kv_applied_index(end.state.kv) > index) {
        continue_from(replay, &end.state);
    }
    moment_done(&end);
    history_free(history);
    return is_newer;
}

int undo_replay_follow(struct undo_replay *replay, struct kvapp_client *client, bool may_skip)
{
    struct log_fetch *fetch = &replay->fetch;
    int err = client_log_fetch(client, fetch);
    for (size_t i = 0; i < SKIPS_MAX && may_skip && err == KV_ERR_NOT_FOUND && skip_to_end(replay);
         i++) {
        err = client_log_fetch(client, fetch);
    }
    if (err == 0 && kv_digest(undo_replay_state(replay)) != fetch->mark.digest) {
        err = KV_ERR_MISMATCH;
    }
    const char *detail = kvapp_client_error(client);
    text_copy(replay->obstacle, sizeof replay->obstacle,
              slice_of_string(fetch->voided_index != 0 ? "it has voided entries"
                              : detail[0] != '\0'      ? detail
                                                       : kvapp_err_sentence(err)));
    replay->is_current = err == 0;
    return err;
}

static int read_redis_cluster_id(struct kvapp_client *client, uint64_t *ret_id)
{
    struct kvapp_member members[MEMBERS_MAX];
    size_t count = 0;
    const int err = kvapp_status(client, STATUS_WAIT_MS, members, &count);
    for (size_t i = 0; i < count && err == 0; i++) {
        if (members[i].reachable) {
            *ret_id = members[i].cluster_id;
            return 0;
        }
    }
    return err != 0 ? err : KV_ERR_CONNECTION;
}

/* For a cluster that does not serve its log, at least not to this user. */
static int check_cluster_id(struct undo_replay *replay, struct kvapp_client *client)
{
    const uint32_t databases = replay->request->mistake.databases;
    const uint32_t etcd = 1U << ETCD_KEYS_DATABASE;
    uint64_t id = replay->fetch.mark.cluster_id;
    int err = 0;
    if (id == 0 && databases != etcd) {
        err = read_redis_cluster_id(client, &id);
    }
    if (id == 0 && (databases & etcd) != 0) {
        err = read_etcd_cluster_id(client, &id);
    }
    if (err != 0) {
        return EXPLAINED(err, replay->obstacle, sizeof replay->obstacle, "%s: %s",
                         kvapp_err_sentence(err), kvapp_client_error(client));
    }
    return id == replay->cluster_id ? 0 : KV_ERR_MISMATCH;
}

/* ---- the history ---- */

static void begin_tracking(struct undo_replay *replay, const struct history *history)
{
    const struct undo_request *request = replay->request;
    struct moment *moment = &replay->log.moment;
    struct kv *kv = moment->state.kv;
    replay->moment_point = (struct history_point){kv_applied_index(kv), kv_time_ms(kv)};
    replay->cluster_id = moment->range->cluster_id;
    replay->chain = history->range_count > 1 ? moment->range->chain : 0;
    replay->apply = moment->apply;
    moment->apply = apply;
    tracker_attach(replay->tracker, kv);
    if (request->mistake.is_search) {
        return;
    }
    replay->moment = kv_fork(kv);
    replay->is_guessing = request->guesses;
    replay->guess.mistake = &request->mistake;
    replay->guess.moment = kv_map(replay->moment);
    replay->guess.prefers_deletions = request->target.kind == MOMENT_TIME;
}

static int replay_to_present(struct undo_replay *replay, struct history *history,
                             struct kvapp_client *client)
{
    /* The cluster may still have the entries that the history has lost. */
    if (!moment_advance(&replay->log.moment, (struct moment_target){.kind = MOMENT_END})) {
        printf("Warning: %s.\n", history->error);
    }
    fetch_after_state(replay);
    const int err = undo_replay_follow(replay, client, true);
    const bool is_final =
        err == 0 || err == KV_ERR_MISMATCH || err == KV_ERR_TIMEOUT || err == KV_ERR_CONNECTION;
    return is_final ? err : check_cluster_id(replay, client);
}

int undo_replay_run(struct undo_replay *replay, struct history *history,
                    const struct undo_start *start, struct kvapp_client *client)
{
    const struct undo_request *request = replay->request;
    CHECK(log_replay_init(&replay->log, request->place, request->options, replay->obstacle,
                          sizeof replay->obstacle));
    replay->log.moment.chain = start->chain;
    log_replay_begin(&replay->log);
    int err = moment_load(&replay->log.moment, history, start->target) ? 0 : KV_ERR_NOT_FOUND;
    if (err == 0) {
        begin_tracking(replay, history);
        err = request->is_foreign ? 0 : replay_to_present(replay, history, client);
    }
    log_replay_end(&replay->log);
    replay->log.progress.is_wanted = false;
    replay->is_guessing = false;
    return err;
}

void undo_replay_done(struct undo_replay *replay)
{
    kv_free(replay->moment);
    moment_done(&replay->log.moment);
}
