/*
 * Replays the history to the moment, and then on to the present. A history ends some seconds ago,
 * so the last entries come from the cluster itself. Its digest then also proves that the history is
 * this cluster's.
 */
#include "tools/undo/undo.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/glob.h"
#include "base/number.h"
#include "client/log.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/common/interrupt.h"
#include "tools/common/time_text.h"
#include "tools/recovery/log_replay.h"
#include "tools/rewind/cluster_log.h"
#include "tools/rewind/history_place.h"
#include "tools/undo/log_follower.h"
#include "tools/undo/report.h"
#include "tools/undo/writers.h"

#include <inttypes.h>

enum {
    TIMEOUT_MS = 60 * 1000, /* of each request, unless the user gives one */
    STATUS_WAIT_MS = 2000,
};

struct undo {
    const struct options *options;
    struct key_selection selection;
    struct moment_target target;
    uint64_t until_ms;    /* 0: not given */
    uint64_t until_index; /* the last entry that is not later */
    struct cli_connection connection;
    struct kvapp_client *client;
    struct log_replay replay;
    bool (*apply)(struct moment *moment, const struct entry *entry, struct slice command);
    struct log_fetch fetch;
    struct later_writes later;
    struct plan plan;
    struct log_follower follower;
    char error[2 * HISTORY_ERROR_SIZE];
};

/* ---- from the moment to the present ---- */

static bool apply_later(struct moment *moment, const struct entry *entry, struct slice command)
{
    struct undo *undo = CONTAINER_OF(moment, struct undo, replay.moment);
    if (!undo->apply(moment, entry, command)) {
        return false;
    }
    later_writes_add(&undo->later, entry, command.size == 0);
    undo->until_index = entry->time_ms <= undo->until_ms ? entry->index : undo->until_index;
    return true;
}

/* A fetch does not say which entries are void, so it ends if any are. */
static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *last)
{
    struct undo *undo = CONTAINER_OF(fetch, struct undo, fetch);
    (void)last;
    while (entries.size > 0 && fetch->voided_index == 0) {
        struct entry entry;
        size_t size;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        CHECK(apply_later(&undo->replay.moment, &entry, entry_command(entry.kind, entry.payload)));
        entries = slice_of(entries.data + size, entries.size - size);
    }
    return fetch->voided_index == 0;
}

static bool replay_history(struct undo *undo, struct history *history)
{
    struct moment *moment = &undo->replay.moment;
    if (!moment_load(moment, history, undo->target)) {
        return false;
    }
    later_writes_init(&undo->later, moment->state.kv, &undo->selection, undo->plan.first);
    undo->plan.chain = history->range_count > 1 ? moment->range->chain : 0;
    undo->apply = moment->apply;
    moment->apply = apply_later;
    return undo->plan.is_foreign ||
           moment_advance(moment, (struct moment_target){.kind = MOMENT_END});
}

/* For a cluster that does not serve its log, at least not to this user. */
static int read_cluster_id(struct undo *undo, uint64_t *ret_id)
{
    if (key_selection_is_etcd(&undo->selection)) {
        return read_etcd_cluster_id(undo->client, ret_id);
    }
    struct kvapp_member members[MEMBERS_MAX];
    size_t count = 0;
    const int err = kvapp_status(undo->client, STATUS_WAIT_MS, members, &count);
    for (size_t i = 0; i < count && err == 0; i++) {
        if (members[i].reachable) {
            *ret_id = members[i].cluster_id;
            return 0;
        }
    }
    return err != 0 ? err : KV_ERR_CONNECTION;
}

/* Applies the cluster's entries after the history. Returns 0, also with an obstacle in
 * undo->error; KV_ERR_MISMATCH for another cluster; or another error with its sentence there. */
static int replay_cluster(struct undo *undo)
{
    const struct moment *moment = &undo->replay.moment;
    struct log_fetch *fetch = &undo->fetch;
    const uint64_t cluster_id = moment->range->cluster_id;
    fetch->on_entries = on_entries;
    fetch->after = (struct log_cursor){.cluster_id = cluster_id,
                                       .index = kv_applied_index(moment->state.kv),
                                       .term = moment->state.term};
    const int err = client_log_fetch(undo->client, fetch);
    const char *detail = kvapp_client_error(undo->client);
    text_copy(undo->error, sizeof undo->error,
              slice_of_string(fetch->voided_index != 0 ? "it has voided entries"
                              : detail[0] != '\0'      ? detail
                                                       : kvapp_err_sentence(err)));
    if (err == 0) {
        undo->plan.is_current = true;
        return kv_digest(moment->state.kv) == fetch->mark.digest ? 0 : KV_ERR_MISMATCH;
    }
    if (err == KV_ERR_MISMATCH || err == KV_ERR_TIMEOUT || err == KV_ERR_CONNECTION) {
        return err;
    }
    uint64_t id = fetch->mark.cluster_id;
    const int id_err = id != 0 ? 0 : read_cluster_id(undo, &id);
    if (id_err != 0) {
        (void)snprintf(undo->error, sizeof undo->error, "%s: %s", kvapp_err_sentence(id_err),
                       kvapp_client_error(undo->client));
        return id_err;
    }
    return id == cluster_id ? 0 : KV_ERR_MISMATCH;
}

/* Returns an exit status. */
static int replay(struct undo *undo, struct history *history)
{
    cluster_log_attach(history, undo->client);
    log_replay_begin(&undo->replay);
    const bool is_replayed = replay_history(undo, history);
    const int err = is_replayed && !undo->plan.is_foreign ? replay_cluster(undo) : 0;
    log_replay_end(&undo->replay);
    (void)fflush(stdout);
    if (!is_replayed) {
        return history_report(history, "undo");
    }
    if (err == KV_ERR_MISMATCH) {
        return tool_error(
            "undo", EXIT_FAILED,
            "the history in %s is not from the cluster at %s, or that cluster has been restored "
            "since; check --cluster, or add --other-cluster to copy the keys anyway",
            history->name, undo->connection.options.cluster);
    }
    const bool is_default = !options_given(undo->options, OPTION_CLUSTER);
    return err == 0 ? EXIT_DONE
                    : tool_error("undo", EXIT_NO_ANSWER, "%s%s", undo->error,
                                 is_default ? "; specify the servers with --cluster" : "");
}

/* ---- the plan ---- */

/* A revision is usually the one just before the mistake. A time is a guess, so ordinary writes may
 * follow it, and a mass deletion is the better candidate. */
static const struct notable_write *choose_mistake(struct undo *undo)
{
    const struct later_writes *later = &undo->later;
    struct plan *plan = &undo->plan;
    const bool is_guess = undo->target.kind == MOMENT_TIME && plan->first == 0 &&
                          undo->until_ms == 0 && later->largest.deleted > 1;
    const struct notable_write *mistake = is_guess ? &later->largest : &later->first;
    if (plan->first == 0 && (undo->until_ms == 0 || undo->until_index >= mistake->index)) {
        plan->first = mistake->index;
        plan->last = undo->until_ms != 0 && mistake->index != 0 ? undo->until_index : plan->first;
    }
    plan->mistake_ms = mistake->index != 0 ? mistake->time_ms : kv_time_ms(later->past);
    return mistake;
}

static bool follow(struct plan *plan)
{
    return log_follower_poll(&CONTAINER_OF(plan, struct undo, plan)->follower);
}

static int write_keys(struct undo *undo)
{
    struct plan *plan = &undo->plan;
    struct kvapp_client *client;
    interrupt_hold_all();
    if (kvapp_client_new(&undo->connection.options, &client) != 0) {
        return tool_error("undo", EXIT_NO_ANSWER, "%s", undo->connection.reason);
    }
    const bool follows = plan->is_current && !plan->replaces && plan->first != 0;
    if (follows) {
        undo->replay.progress.is_wanted = false;
        undo->follower = (struct log_follower){.plan = plan,
                                               .fetch = &undo->fetch,
                                               .options = &undo->connection.options,
                                               .client = undo->client};
        log_follower_begin(&undo->follower);
        plan->before_key = follow;
    }
    const bool is_finished =
        (key_selection_is_etcd(&undo->selection) ? write_etcd_keys : write_redis_keys)(
            plan, client, undo->connection.options.timeout_ms, undo->error, sizeof undo->error);
    const bool has_followed = !follows || log_follower_finish(&undo->follower);
    progress_end(&plan->progress);
    report_result(plan);
    if (!has_followed) {
        (void)tool_error("undo", EXIT_NO_ANSWER,
                         "cannot follow the cluster's log (%s), so keys that the application "
                         "deleted in the last few seconds may have been restored",
                         undo->follower.error);
    }
    if (!is_finished) {
        (void)tool_error("undo", EXIT_NO_ANSWER, "%s", undo->error);
    }
    if (!is_finished || !has_followed) {
        (void)fputs("Some keys may not be restored yet. It is safe to continue with:\n\n", stderr);
        report_command(plan, undo->options, stderr);
        return EXIT_NO_ANSWER;
    }
    return plan->tally.counts[OUTCOME_REFUSED] == 0
               ? EXIT_DONE
               : tool_error("undo", EXIT_FAILED, "some keys were refused: %s", undo->error);
}

static bool has_keys(const struct key_selection *selection, const struct map *map)
{
    struct key_walk walk = {.selection = selection, .map = map};
    const struct item *item = key_walk_next(&walk);
    while (item != NULL && map_is_expired(map, item)) {
        item = key_walk_next(&walk);
    }
    return item != NULL;
}

static int fail_without_keys(const struct undo *undo)
{
    const struct kv *past = undo->later.past;
    const bool is_etcd = key_selection_is_etcd(&undo->selection);
    struct key_selection etcd = undo->selection;
    etcd.first_database = ETCD_KEYS_DATABASE;
    etcd.end_database = ETCD_KEYS_DATABASE + 1;
    return tool_error("undo", EXIT_FAILED, "no %s key matches '%s' at revision %" PRIu64 "; %s",
                      is_etcd ? "etcd" : "Redis",
                      options_string(undo->options, is_etcd ? OPTION_ETCD_PREFIX : OPTION_PATTERN),
                      kv_applied_index(past),
                      has_keys(&etcd, kv_map(past))
                          ? "etcd keys do, so use --etcd-prefix instead of --pattern"
                          : "undo only restores keys that existed at that moment");
}

static int carry_out(struct undo *undo)
{
    struct plan *plan = &undo->plan;
    const uint64_t moment = kv_applied_index(undo->later.past);
    const uint64_t end = kv_applied_index(undo->later.kv);
    if (plan->first != 0 && (plan->first <= moment || plan->last > end)) {
        return tool_error("undo", EXIT_USAGE,
                          "--mistake must be after the moment, revision %" PRIu64
                          ", and end by the last known revision, %" PRIu64,
                          moment, end);
    }
    if (undo->until_ms != 0 && undo->until_ms < kv_time_ms(undo->later.past)) {
        return tool_error("undo", EXIT_USAGE, "--until must be after the moment, %s",
                          time_text_local(kv_time_ms(undo->later.past)).text);
    }
    if (!has_keys(&undo->selection, kv_map(undo->later.past))) {
        return fail_without_keys(undo);
    }
    plan->later = &undo->later;
    plan->now_ms = time_text_now_ms();
    plan->progress = progress_of(false);
    report_plan(plan, choose_mistake(undo), undo->error);
    if (options_number(undo->options, OPTION_YES) != 0) {
        return write_keys(undo);
    }
    struct key_walk walk = {0};
    for (struct planned_key key; plan_next(plan, &walk, &key);) {
        tally_add(&plan->tally, key.outcome, key.database, key.item->key);
    }
    progress_end(&plan->progress);
    report_preview(plan, undo->options);
    return EXIT_DONE;
}

static int run(struct undo *undo, const char *place)
{
    if (!cli_connection_init(&undo->connection, undo->options)) {
        return tool_error("undo", EXIT_USAGE, "%s", undo->connection.reason);
    }
    if (!options_given(undo->options, OPTION_TIMEOUT)) {
        undo->connection.options.timeout_ms = TIMEOUT_MS;
    }
    struct history *history = history_open(place, undo->error, sizeof undo->error);
    if (history == NULL) {
        return tool_error("undo", EXIT_USAGE, "%s", undo->error);
    }
    int exit_status = kvapp_client_new(&undo->connection.options, &undo->client) == 0
                          ? replay(undo, history)
                          : tool_error("undo", EXIT_NO_ANSWER, "%s", undo->connection.reason);
    exit_status = exit_status == EXIT_DONE ? carry_out(undo) : exit_status;
    kvapp_client_free(undo->client);
    tally_done(&undo->plan.tally);
    later_writes_done(&undo->later);
    moment_done(&undo->replay.moment);
    history_free(history);
    return exit_status;
}

/* ---- options ---- */

static bool parse_mistake(struct slice text, struct plan *plan)
{
    const uint8_t *dash = memchr(text.data, '-', text.size);
    const struct slice first =
        dash == NULL ? text : slice_of(text.data, (size_t)(dash - text.data));
    const struct slice last = dash == NULL ? text : slice_of(dash + 1, text.size - first.size - 1);
    return number_parse_digits(first, &plan->first) && number_parse_digits(last, &plan->last) &&
           plan->first > 0 && plan->first <= plan->last;
}

/* Returns what is wrong with the options, or NULL. */
static const char *read_options(struct undo *undo)
{
    const struct options *options = undo->options;
    struct plan *plan = &undo->plan;
    const bool is_etcd = options_given(options, OPTION_ETCD_PREFIX);
    const int limits =
        options_given(options, OPTION_MISTAKE) + options_given(options, OPTION_UNTIL);
    plan->replaces = options_number(options, OPTION_REPLACE_KEYS) != 0;
    plan->shifts_ttls = options_number(options, OPTION_SHIFT_TTLS) != 0;
    plan->is_foreign = options_number(options, OPTION_OTHER_CLUSTER) != 0;
    if (options->argument_count > 1 && options_given(options, OPTION_PATTERN)) {
        return "specify one data directory or archive, and quote the pattern so that the shell "
               "does not expand it: --pattern '*'";
    }
    if (options->argument_count != 1) {
        return "specify one data directory or archive, a point in time and the keys: kvapp undo "
               "PLACE --to-time '10m ago' --pattern 'user:*'";
    }
    if (is_etcd == options_given(options, OPTION_PATTERN)) {
        return "choose Redis keys with --pattern, such as 'user:*' or '*', or etcd keys with "
               "--etcd-prefix, such as /app/ or ''";
    }
    if (is_etcd && options_given(options, OPTION_DATABASE)) {
        return "--database is only for Redis keys";
    }
    if (limits > (plan->replaces || plan->is_foreign ? 0 : 1)) {
        return "--mistake and --until cannot be combined with each other, or with --replace or "
               "--other-cluster";
    }
    if (options_given(options, OPTION_MISTAKE) &&
        !parse_mistake(options->values[OPTION_MISTAKE].text, plan)) {
        return "--mistake takes a revision or a range, such as 4712 or 4712-4800";
    }
    return NULL;
}

static struct key_selection selection_of(const struct options *options)
{
    if (options_given(options, OPTION_ETCD_PREFIX)) {
        return (struct key_selection){.first_database = ETCD_KEYS_DATABASE,
                                      .end_database = ETCD_KEYS_DATABASE + 1,
                                      .prefix = options->values[OPTION_ETCD_PREFIX].text};
    }
    const struct slice pattern = options->values[OPTION_PATTERN].text;
    const unsigned database = (unsigned)options_number(options, OPTION_DATABASE);
    return (struct key_selection){
        .first_database = database,
        .end_database = options_given(options, OPTION_DATABASE) ? database + 1 : DATABASES,
        .prefix = glob_prefix(pattern),
        .pattern = glob_new(pattern)};
}

int undo_main(const struct options *options)
{
    struct undo undo = {.options = options};
    const char *problem = read_options(&undo);
    if (problem != NULL) {
        return tool_error("undo", EXIT_USAGE, "%s", problem);
    }
    const char *place = (const char *)options->arguments[0].data;
    CHECK(log_replay_init(&undo.replay, place, options, undo.error, sizeof undo.error));
    if (!history_option_chain(options, "undo", &undo.replay.moment.chain) ||
        !history_option_target(options, "undo", stdout, &undo.target) ||
        (options_given(options, OPTION_UNTIL) &&
         !history_option_time(options, OPTION_UNTIL, "undo", stdout, &undo.until_ms))) {
        return EXIT_USAGE;
    }
    if (options_given(options, OPTION_UNTIL) && undo.target.kind == MOMENT_TIME &&
        undo.until_ms <= undo.target.value) {
        (void)fflush(stdout);
        return tool_error("undo", EXIT_USAGE, "--until must be after --to-time");
    }
    undo.selection = selection_of(options);
    const int exit_status = run(&undo, place);
    glob_free(undo.selection.pattern);
    interrupt_release();
    return exit_status;
}
