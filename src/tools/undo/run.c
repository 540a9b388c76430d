/* Replays the history, and then prints the plan or carries it out. README.md has the design. */
#include "tools/undo/run.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/slabs.h"
#include "client/log.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "store/kv/kv.h"
#include "store/tree/tree_memory.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/time_text.h"
#include "tools/history/history.h"
#include "tools/history/history_place.h"
#include "tools/undo/report.h"
#include "tools/undo/start.h"
#include "tools/undo/writers.h"

#include <errno.h>
#include <inttypes.h>

struct undo {
    struct undo_request *request;
    const struct cli_connection *connection;
    struct undo_totals *totals;
    struct kvapp_client *client;
    struct kept_history kept;
    struct undo_start start;
    struct tracker tracker;
    struct undo_replay replay;
    struct plan plan;
    struct moved_keys moved;
    bool has_match;
    bool is_partial;    /* The history lacks the beginning of the mistake. */
    struct map nothing; /* has no keys */
    char error[HISTORY_ERROR_SIZE];
};

/* ---- the cluster's log ---- */

/* The cluster's own log, as a substitute for entries that an archive has lost. */

struct fetching {
    struct log_fetch fetch;
    struct history_visitor *visitor;
};

/* A fetch does not say which entries are void, so it ends if any are. */
static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *)
{
    struct history_visitor *visitor = CONTAINER_OF(fetch, struct fetching, fetch)->visitor;
    bool continues = fetch->voided_index == 0;
    while (continues && entries.size > 0) {
        struct entry entry;
        size_t size;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        continues = visitor->on_entry(visitor, &entry, false);
        entries = slice_after(entries, size);
    }
    return continues;
}

static void read_entries(void *client, uint64_t cluster_id, const struct history_state *after,
                         struct history_visitor *visitor)
{
    struct fetching fetching = {
        .fetch = {.after = {cluster_id, kv_applied_index(after->kv), after->term, 0},
                  .on_entries = on_entries},
        .visitor = visitor,
    };
    (void)client_log_fetch(client, &fetching.fetch);
}

/* Lets moment_load reach a moment after a gap, if the servers still have the entries. Borrows the
 * client. The caller must later compare its state with the cluster's digest. */
static void cluster_log_attach(struct history *history, struct kvapp_client *client)
{
    history->substitute = (struct history_substitute){.read = read_entries, .context = client};
}

/* ---- the history ---- */

/* The time that the tracker takes does not count against an entry's watchdog. */
static void on_progress(struct tracker *tracker)
{
    CONTAINER_OF(tracker, struct undo, tracker)->replay.log.entry_ms = 0;
}

/* Checks that the history and the client are of the same shard, or of none. Sets undo->error. */
static bool is_right_shard(struct undo *undo, const struct history *history)
{
    const struct kvapp_client_options *options = &undo->connection->options;
    const struct shard_facts found = shard_facts_of(kv_map(undo_replay_state(&undo->replay)));
    uint32_t count = 0;
    if (options->has_shard) {
        /* An early state has no shard yet, and the cluster's digest checks the later ones. */
        return (found.count == 0 && !undo->request->is_foreign) ||
               shard_facts_check(found, (struct shard_facts){.number = options->shard},
                                 history->name, undo->error, sizeof undo->error);
    }
    if (undo->request->is_foreign) {
        (void)kvapp_shard_count(undo->client, &count);
    }
    if (found.count > 1 && (count > 1 || !undo->request->is_foreign)) {
        return EXPLAINED(false, undo->error, sizeof undo->error,
                         "%.500s holds only shard %zu of %zu; add --shard %zu, or specify the "
                         "directory that has the history of all shards",
                         history->name, found.number, found.count, found.number);
    }
    return count <= 1 ||
           EXPLAINED(false, undo->error, sizeof undo->error,
                     "copying keys from a cluster without shards does not work with shards; use "
                     "`kvapp rewind`, `kvapp export --backup` and `kvapp import`");
}

/* This function and the following ones return an exit status. */
static int replay(struct undo *undo, struct history *history)
{
    cluster_log_attach(history, undo->client);
    const int err = undo_replay_run(&undo->replay, history, &undo->start, undo->client);
    (void)fflush(stdout);
    if (err == KV_ERR_NOT_FOUND) {
        return history_report(history, "undo");
    }
    if (!is_right_shard(undo, history)) {
        return tool_error("undo", EXIT_FAILED, "%s", undo->error);
    }
    if (err == KV_ERR_MISMATCH) {
        return tool_error(
            "undo", EXIT_FAILED,
            "the history in %s is not from the cluster at %s, or that cluster has been restored "
            "since; check --cluster, or add --other-cluster to copy the keys anyway",
            history->name, undo->connection->options.cluster);
    }
    const bool is_default = !options_given(undo->request->options, OPTION_CLUSTER);
    return err == 0 ? EXIT_DONE
                    : tool_error("undo", EXIT_NO_ANSWER, "%s%s", undo->replay.obstacle,
                                 is_default ? "; specify the servers with --cluster" : "");
}

/* ---- checking what the user has selected ---- */

static bool has_keys(const struct undo *undo, const struct mistake *mistake)
{
    const struct map *map = kv_map(undo->replay.moment);
    struct changed_keys keys = {
        .before = map, .after = &undo->nothing, .databases = mistake->databases};
    for (struct key_name key; changed_keys_next(&keys, &key);) {
        struct item room;
        if (mistake_has_key(mistake, map, key) &&
            key_value_find(map, key, map->time_ms, &room) != NULL) {
            return true;
        }
    }
    return false;
}

static int fail_without_keys(const struct undo *undo)
{
    const struct options *options = undo->request->options;
    const uint64_t revision = undo->replay.moment_point.index;
    const bool is_etcd = options_given(options, OPTION_ETCD_PREFIX);
    if (!is_etcd && !options_given(options, OPTION_PATTERN)) {
        return tool_error("undo", EXIT_FAILED, "nothing matches at revision %" PRIu64, revision);
    }
    struct mistake etcd = undo->request->mistake;
    etcd.databases = 1U << ETCD_KEYS_DATABASE;
    return tool_error(
        "undo", EXIT_FAILED, "no %s key matches '%s' at revision %" PRIu64 "%s",
        is_etcd ? "etcd" : "Redis",
        options_string(options, is_etcd ? OPTION_ETCD_PREFIX : OPTION_PATTERN), revision,
        has_keys(undo, &etcd) ? "; etcd keys do, so use --etcd-prefix instead of --pattern" : "");
}

static int check_restore_point(struct undo *undo)
{
    const struct mistake *mistake = &undo->request->mistake;
    const struct history_point moment = undo->replay.moment_point;
    const uint64_t end = kv_applied_index(undo_replay_state(&undo->replay));
    if (options_given(undo->request->options, OPTION_MISTAKE) &&
        (mistake->first <= moment.index || mistake->last > end)) {
        return tool_error("undo", EXIT_USAGE,
                          "--mistake must be after the moment, revision %" PRIu64
                          ", and end by the last known revision, %" PRIu64,
                          moment.index, end);
    }
    if (mistake->until_ms < moment.time_ms) {
        return tool_error("undo", EXIT_USAGE, "--until must be after the moment, %s",
                          time_text_local(moment.time_ms).text);
    }
    undo->has_match = !affected_keys_are_empty(&undo->tracker.keys) || has_keys(undo, mistake);
    return undo->has_match || undo->request->is_part ? EXIT_DONE : fail_without_keys(undo);
}

static int check_search(struct undo *undo, struct history *history)
{
    const struct undo_request *request = undo->request;
    if (request->selection.unknown.count > 0) {
        return write_search_fail_unknown(&request->mistake.filter, request->selection.unknown,
                                         "undo");
    }
    undo->has_match = undo->tracker.found.count > 0;
    if (!undo->has_match && !request->is_part) {
        (void)history_fail(history, "%s: no write matches the search", history->name);
        return history_report(history, "undo");
    }
    undo->is_partial = !undo->start.is_covered && undo->start.target.kind != MOMENT_END;
    if (undo->is_partial && !request->only_checks) {
        printf("Warning: the history does not reach back to --from, so only the later writes are "
               "undone.\n");
    }
    return EXIT_DONE;
}

/* ---- the plan ---- */

/* For --replace and --other-cluster, all selected keys of the moment count as deleted. */
static void track_all_keys(struct undo *undo)
{
    struct tracker *tracker = &undo->tracker;
    const struct history_point moment = undo->replay.moment_point;
    tracker->shift_to_ms = undo->request->shifts_ttls ? clock_wall_ms() : 0;
    tracker_restart(tracker, kv_map(undo->replay.moment), &undo->nothing, moment.index,
                    larger(tracker->found.time_ms, moment.time_ms));
}

static int finish(struct undo *undo, const struct tally *tally)
{
    const char *output = options_string(undo->request->options, OPTION_OUTPUT);
    (void)fflush(stdout);
    if (output != NULL && !report_write_lost(&undo->plan, output)) {
        return tool_error("undo", EXIT_FAILED, "%s: %s", output, strerror(errno));
    }
    return undo->is_partial || selection_is_partial(&undo->request->selection) || tally->lost > 0
               ? EXIT_STILL_LOST
               : EXIT_DONE;
}

static void keep_history(struct undo *undo)
{
    if (!kept_history_make(&undo->kept, undo->request->place, undo->tracker.found.first,
                           undo->error, sizeof undo->error)) {
        printf("Warning: the history cannot be copied to %s.\n"
               "The server may have compacted it before undo runs again.\n",
               undo->error);
    }
    (void)fflush(stdout);
}

/* Returns false if it had to stop early. */
static bool write_keys(struct undo *undo, struct key_writer *ret_writer)
{
    const struct undo_replay *replay = &undo->replay;
    const bool was_current = replay->is_current;
    const uint64_t skipped_last = replay->skipped_last;
    interrupt_hold_all();
    /* The writes from now on are not part of the mistake, even if the search has no end. */
    undo->request->mistake.last = undo->tracker.found.last;
    const bool is_finished =
        repair_run(&undo->plan, &undo->replay, &undo->connection->options, ret_writer);
    if (was_current != replay->is_current || skipped_last != replay->skipped_last) {
        report_blind_spots(replay);
    }
    return is_finished;
}

static int restore(struct undo *undo, struct tally *tally)
{
    struct key_writer writer = {0};
    if (tally->writes > 0) {
        keep_history(undo);
    }
    const bool is_finished =
        tally->writes == 0 || undo->totals->has_conflict || write_keys(undo, &writer);
    tally_done(tally);
    *tally = tally_of(&undo->plan);
    report_result(&undo->plan, tally);
    undo->totals->restored += tally->counts[OUTCOME_RESTORED];
    undo->totals->has_conflict |=
        tally->counts[OUTCOME_CONFLICT] > 0 && plan_is_blocked(&undo->plan);
    int exit_status = finish(undo, tally);
    if (!is_finished) {
        exit_status = tool_error("undo", EXIT_NO_ANSWER, "%s", writer.error);
        if (!undo->request->is_part) {
            (void)fputs(REPORT_UNFINISHED, stderr);
            report_command(&undo->replay, stderr);
        }
    } else if (tally->counts[OUTCOME_REFUSED] > 0) {
        exit_status = tool_error("undo", EXIT_FAILED, "some keys were refused: %s", writer.refusal);
    } else if (tally->writes > 0 && undo->totals->has_conflict && exit_status != EXIT_FAILED) {
        exit_status = EXIT_STILL_LOST;
        (void)tool_error("undo", EXIT_FAILED,
                         "%" PRIu64 " keys are not restored, because conflicts come first; "
                         "settle them, and run undo again",
                         tally->writes);
    }
    if (exit_status == EXIT_DONE) {
        kept_history_remove(&undo->kept);
    } else if (undo->kept.path[0] != '\0') {
        (void)fprintf(stderr,
                      "\n%s has a copy of the history. Delete it unless you run undo again.\n",
                      undo->kept.path);
    }
    return exit_status;
}

static int refuse_gap(const struct undo_replay *replay)
{
    report_blind_spots(replay);
    (void)fflush(stdout);
    return tool_error("undo", EXIT_FAILED,
                      "undo cannot tell what was deleted after the mistake; use an archive that "
                      "has all of the log and a user with the permissions for a backup, or accept "
                      "that with --allow-log-gap");
}

static int carry_out(struct undo *undo)
{
    const struct undo_request *request = undo->request;
    if (undo_request_copies(request)) {
        track_all_keys(undo);
    }
    undo->plan = (struct plan){
        .tracker = &undo->tracker,
        .present = request->is_foreign ? &undo->nothing : kv_map(undo_replay_state(&undo->replay)),
        .moved = &undo->moved,
        .now_ms = clock_wall_ms(),
        .settled = request->settled,
        .replaces = request->replaces,
        .is_part = request->is_part,
        .is_foreign = request->is_foreign,
        .is_current = undo->replay.is_current};
    struct tally tally = tally_of(&undo->plan);
    undo->totals->has_conflict |=
        tally.counts[OUTCOME_CONFLICT] > 0 && plan_is_blocked(&undo->plan);
    const bool is_refused =
        tally.writes > 0 && undo_replay_has_gap(&undo->replay) && !request->allows_gap;
    if (is_refused || request->only_checks) {
        tally_done(&tally);
        return is_refused ? refuse_gap(&undo->replay) : EXIT_DONE;
    }
    report_mistake(&undo->replay);
    selection_report(&undo->request->selection);
    report_blind_spots(&undo->replay);
    (void)fflush(stdout);
    undo->totals->matching_shards++;
    undo->totals->writes += tally.writes;
    undo->totals->last_ms = larger(undo->totals->last_ms, undo->replay.mistake_last_ms);
    int exit_status;
    if (options_number(request->options, OPTION_YES) != 0) {
        exit_status = restore(undo, &tally);
    } else {
        report_preview(&undo->replay, &undo->plan, &tally,
                       tally.writes > 0 ? repair_room(undo->client) : 0);
        exit_status = finish(undo, &tally);
    }
    tally_done(&tally);
    return exit_status;
}

static int run(struct undo *undo, struct history *history)
{
    if (kvapp_client_new(&undo->connection->options, &undo->client) != 0) {
        return tool_error("undo", EXIT_NO_ANSWER, "%s", undo->connection->reason);
    }
    tracker_init(&undo->tracker, &undo->request->mistake);
    undo->tracker.on_progress = on_progress;
    undo->replay.request = undo->request;
    undo->replay.tracker = &undo->tracker;
    int exit_status = replay(undo, history);
    if (exit_status == EXIT_DONE) {
        exit_status = undo->request->mistake.is_search ? check_search(undo, history)
                                                       : check_restore_point(undo);
    }
    if (exit_status == EXIT_DONE && undo->has_match) {
        exit_status = carry_out(undo);
    } else if (exit_status == EXIT_DONE && !undo->request->only_checks) {
        printf("Nothing matches in this shard.\n");
        report_blind_spots(&undo->replay);
    }
    kvapp_client_free(undo->client);
    moved_keys_done(&undo->moved);
    undo_replay_done(&undo->replay);
    tracker_done(&undo->tracker);
    return exit_status;
}

int undo_run(struct undo_request *request, const struct cli_connection *connection,
             struct undo_totals *totals)
{
    struct undo undo = {.request = request,
                        .connection = connection,
                        .totals = totals,
                        .moved.first_indexes = request->first_indexes};
    struct history *history =
        kept_history_open(&undo.kept, request, &undo.start, undo.error, sizeof undo.error);
    if (history == NULL) {
        return tool_error("undo", EXIT_USAGE, "%s", undo.error);
    }
    /* Leaves grow and shrink with each key, which takes malloc much longer. */
    struct slabs slabs;
    slabs_init(&slabs);
    tree_memory_use(&slabs);
    const int exit_status = run(&undo, history);
    history_free(history);
    tree_memory_use(NULL);
    slabs_trim(&slabs);
    return exit_status;
}
